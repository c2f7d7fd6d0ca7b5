// Checks 2, 3, 4 and 15: the network of the host, over which the ranks connect. A working fabric does not prove that
// this network works. Connections between agents do not prove that the ports of the engines are reachable.

import Ascend
import Base

extension Checker {
    mutating func checkInterface() -> String {
        for (node, found) in answered { checkInterface(node, found) }
        checkFloatingAddress()
        compare(
            .info, "interface of HCCL and Gloo",
            values(\.interface), remedy: "nothing, if the hosts are connected in this way")
        return "every address is on its interface, which is up"
    }

    private mutating func checkInterface(_ node: NodeID, _ found: NodeExamination) {
        guard let address = found.address else {
            return reportLocal("only the agents know the address that engines use")
        }
        let carriers = found.inventory.interfaces.filter { $0.addresses.contains(address) }
        // All addresses in 127.0.0.0/8 belong to the loopback interface, even if it does not list them.
        let isLoopback = address.hasPrefix("127.") || address == "::1"
        if carriers.isEmpty && !isLoopback {
            report(
                .error, node, "no interface has the address \(address)",
                remedy:
                    "give this address to an interface, or correct the node's entry in agent.yaml")
        }
        for carrier in carriers where !carrier.isUp {
            report(
                .error, node, "\(carrier.name), which has \(address), is down",
                remedy: "ip link set \(carrier.name) up")
        }
        guard let name = found.interface, !isLoopback else { return }
        if !carriers.isEmpty, !carriers.contains(where: { $0.name == name }) {
            report(
                .warning, node,
                "engines use the interface \(name), but \(address) is on \(carriers[0].name)",
                remedy: "correct `interface` in agent.yaml, or remove it")
        }
    }

    private mutating func checkFloatingAddress() {
        let surveys = values(\.floating)
        let ofNodes = Set(surveys.flatMap(\.value.hardwareAddresses))
        for (node, survey) in surveys {
            if let error = survey.error {
                report(
                    .unknown, node, "cannot ask who has the endpoint \(survey.address): \(error)",
                    remedy: "run the agent under the unit that `glm-agent apply` writes")
            } else if survey.interface == nil {
                report(
                    .error, node,
                    "no interface is in the network of the endpoint \(survey.address)",
                    remedy: "set `endpoint` to a free address in a network that all nodes are in")
            }
        }
        // The hardware addresses of a silent node are unknown, and it may be the holder.
        let isCertain = cluster.silent.isEmpty
        for mac in surveys.flatMap(\.value.answers).uniqued where !ofNodes.contains(mac) {
            report(
                isCertain ? .error : .warning, nil,
                "the host \(mac) has the endpoint \(surveys[0].value.address), and it is "
                    + (isCertain ? "no node of this cluster" : "none of the nodes that answered"),
                remedy: "set `endpoint` to a free address, or take the address from that host")
        }
    }

    // MARK: - Check 3: TCP connections

    mutating func checkReachability() -> String {
        for dial in cluster.dials {
            guard let failure = dial.failure else { continue }
            let searched = answered.first { $0.node == dial.to }?.found.ports
                .first { $0.endpoint == dial.endpoint }?.searched
            let filter = "a packet filter on \(dial.to) and between"
            // Ranks need the ports that they search. They need only some of the others, and none of another group.
            let isPeer = answered.contains { $0.node == dial.to }
            let isCutOff = cluster.dials.allSatisfy {
                ($0.from, $0.to) != (dial.from, dial.to) || $0.failure != nil
            }
            report(
                !cluster.isOneGroup || isPeer && (searched != nil || isCutOff) ? .error : .warning,
                dial.from,
                "cannot reach \(dial.endpoint) of \(dial.to)" + (searched.map { " (\($0))" } ?? "") + ": \(failure)",
                remedy: searched.map { "look for \(filter): all of \($0.range) must be open" }
                    ?? "look for \(filter), and check the route")
        }
        for (node, found) in answered {
            let firewall = found.inventory.firewall
            if !firewall.running.isEmpty {
                report(
                    .warning, node,
                    "packet filters run: \(firewall.running.joined(separator: ", "))",
                    remedy: "open the planned ports, or stop it (systemctl disable --now)")
            } else if !firewall.startingAtBoot.isEmpty {
                report(
                    .warning, node,
                    "will run after a boot: \(firewall.startingAtBoot.joined(separator: ", "))",
                    remedy: "systemctl disable it, or open the planned ports")
            }
            checkRules(node, firewall.rules)
        }
        guard cluster.dials.isEmpty else { return "\(cluster.dials.count) connections succeeded" }
        if cluster.isLocal { reportLocal("only the agents know the other nodes") }
        if cluster.nodes.count < 2 { return "there is only one node" }
        report(
            .unknown, nil, "no port was tested, because there is no plan yet",
            remedy: "run the doctor again when there is a plan")
        return ""
    }

    /// Reports packet filter rules. A rule with a condition may not affect our ports. Only a connection attempt shows
    /// that.
    private mutating func checkRules(_ node: NodeID, _ rules: Fact<[FilterRule]>) {
        switch rules {
        case .known(let rules):
            for rule in rules {
                report(
                    rule.isForAll ? .warning : .info, node,
                    "a packet filter rejects packets: \(rule.text)",
                    remedy: rule.isForAll ? "add a rule before it that accepts the planned ports" : "")
            }
        case .unknown(let gap) where [.notAsked, .notInstalled].contains(gap.kind): break
        case .unknown(let gap):
            report(.info, node, "packet filter is unknown: \(gap)")
        }
    }

    // MARK: - Check 4: ports

    mutating func checkPorts() -> String {
        for (node, found) in answered {
            for port in found.ports where port.state == .taken {
                report(
                    .error, node, "\(port.endpoint) \(port.reason)",
                    remedy: "end this process, or use other ports in the profile")
            }
            checkReservedPorts(node, found)
            checkExposure(node, found)
        }
        if cluster.isLocal { reportLocal("only the agents know the plan") }
        let count = answered.reduce(0) { $0 + $1.found.ports.count }
        return count == 0 ? "no ports are planned here" : "\(count) ports"
    }

    private mutating func checkExposure(_ node: NodeID, _ found: NodeExamination) {
        switch found.exposure {
        case .open(let ports, let failure):
            if let failure {
                report(
                    .warning, node, "the firewall is not up to date: \(failure)",
                    remedy: "remove the cause; the agent tries again by itself")
            }
            // A cluster on loopback addresses is a rehearsal.
            guard !ports.isEmpty, found.address?.hasPrefix("127.") != true else { return }
            let more = ports.count > 24 ? " and \(ports.count - 24) more" : ""
            report(
                .warning, node,
                "glm-agent does not close the ports \(PortSet(Array(ports.prefix(24))))\(more). "
                    + "A host that reaches an engine can run code on this node",
                remedy: failure == nil
                    ? "remove `firewall: check` from agent.yaml; or write firewall: off, if the network is closed"
                    : "")
        case .closed(let spared) where !spared.isEmpty:
            // The command of an operator may start the engine where the agent does not recognise it.
            report(
                found.engine == .command ? .warning : .info, node,
                "the firewall leaves \(PortSet(spared)) open, because other programs listen there",
                remedy: "make sure that none of them is an engine: ss -ltnp")
        case .closed, nil: break
        }
    }

    private mutating func checkReservedPorts(_ node: NodeID, _ found: NodeExamination) {
        let ephemeral = known(found.inventory.kernel.ephemeralPorts, on: node)
        let reserved = known(found.inventory.kernel.reservedPorts, on: node)
        guard let ephemeral, let reserved else { return }
        // Without a plan, assume that HCCL listens on its default ports.
        let usual = [PortRange(first: 60000, last: 60031)].compactMap { $0 }
        let claimed = found.address == nil ? usual : found.shards.flatMap(\.reservedPorts)
        let atRisk = PortSet(claimed).intersection(PortSet([ephemeral])).subtracting(PortSet(reserved))
        guard !atRisk.isEmpty else { return }
        report(
            .warning, node,
            "any outgoing connection may take \(atRisk): the ephemeral range is \(ephemeral)",
            remedy: "host_tuning: apply in agent.yaml reserves them; or sysctl -w "
                + "net.ipv4.ip_local_reserved_ports=\(PortSet(reserved).union(atRisk))")
    }

    // MARK: - Check 15: host name

    mutating func checkHostName() -> String {
        for (node, found) in answered {
            let name = found.inventory.hostName
            let addresses = found.inventory.ownAddressesInHosts
            let loopback = addresses.filter { $0.hasPrefix("127.") }
            if !loopback.isEmpty {
                report(
                    .warning, node,
                    "/etc/hosts gives \(name) the address \(loopback.joined(separator: ", "))",
                    remedy:
                        "write the address of the node there; otherwise Gloo may use the loopback interface"
                )
            } else if addresses.isEmpty {
                report(.info, node, "/etc/hosts does not contain \(name)")
            } else if let own = found.address, !own.hasPrefix("127."), !addresses.contains(own) {
                report(.info, node, "/etc/hosts gives \(name) \(addresses.joined(separator: ", ")), not \(own)")
            }
        }
        return "/etc/hosts gives no node name a loopback address"
    }
}
