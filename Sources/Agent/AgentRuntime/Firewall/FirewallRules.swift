// Who may reach which TCP port of this host, as a pure value.
//
// Engines choose many ports at random, and nftables can match the cgroup of a listener only from Linux 5.13. So the
// rules close the whole ranges in advance, and spare the ports on which other programs listen. Thus a new listener of
// an engine is closed from its first moment, also without an agent. The rules need no connection tracking.

import Ascend
import Base
import ClusterState
import Planning
import Profiles

/// The ports on which this host listens for other hosts.
struct ListeningPorts: Hashable, Sendable {
    /// Of engines, routers and the transfer store.
    var shards = PortSet([])
    /// Of all programs except the shards and the agent.
    var others = PortSet([])
    var ephemeral = PortSet([])
}

struct FirewallRules: Hashable, Sendable {
    /// MemFabric takes ports from 15000 to 25000, and SGLang takes its `nccl_port` from 22000 to 29999.
    private static let searched = PortSet(numbers: [15000...29999])

    var nodes: [NumericAddress] = []
    var revoked: [NumericAddress] = []
    /// Addresses and networks from `firewall_trusted`.
    var trusted: [String] = []
    var agentPorts = PortSet([])
    /// The ports that the profiles give to the shards of this node.
    var planned = PortSet([])
    /// The ports for clients.
    var service = PortSet([])
    /// Whether one of them belongs to an engine that demands no key.
    var servesFromEngine: Bool = false
    var listening = ListeningPorts()

    /// The ports of the shards that only nodes need, as far as they are known.
    var internalPorts: PortSet { planned.union(listening.shards).subtracting(service) }

    /// The ports that a shard may take, but on which another program listens.
    var spared: PortSet { possible.intersection(listening.others).subtracting(listening.shards) }

    private var possible: PortSet {
        [Self.searched, listening.ephemeral, listening.shards, service].reduce(planned) {
            $0.union($1)
        }
    }

    /// The rules in the language of nft. A packet that none of them matches passes.
    var lines: [String] {
        let ours = possible.subtracting(spared)
        let open = service.union(agentPorts)
        // Outgoing connections use the same ranges. So only a port that listens can refuse every packet, which also
        // ends the connections that began before the rules.
        func refuse(_ source: String, new: PortSet, all: PortSet) -> [String] {
            [(all, ""), (new, " tcp flags & (syn | ack) == syn")].filter { !$0.0.isEmpty }.map {
                "\(source)tcp dport { \($0.0) }\($0.1) reject with tcp reset"
            }
        }
        let forRevoked = Self.sources(revoked).flatMap {
            refuse($0 + " ", new: ours, all: listening.shards.union(agentPorts))
        }
        let accepted = Self.sources(nodes) + trusted.map { "\($0.contains(":") ? "ip6" : "ip") saddr \($0)" }
        return ["iif lo accept"] + forRevoked + accepted.map { "\($0) accept" }
            + refuse("", new: ours.subtracting(open), all: listening.shards.subtracting(open))
    }

    /// One match for each address family.
    private static func sources(_ addresses: [NumericAddress]) -> [String] {
        ["ip", "ip6"].compactMap { family in
            let texts = addresses.map(\.text).filter { $0.contains(":") == (family == "ip6") }
            return texts.isEmpty ? nil : "\(family) saddr { \(texts.uniqued.joined(separator: ", ")) }"
        }
    }
}

extension FirewallRules {
    /// Takes the addresses and ports from the agreed state. `members` counts only before the first roster, because it
    /// may have nodes that are not committed.
    mutating func follow(_ state: ReplicatedState, members: [ConfiguredNode], on local: NodeID) {
        let credentials = state.roster.credentials
        // An invited address belongs to nobody before a node has joined from it.
        let agreed = state.roster.nodes.filter {
            credentials[$0.node]?.key != nil || credentials[$0.node]?.token == nil
        }.compactMap { NumericAddress($0.address) }
        revoked = state.roster.departures.filter(\.credential.isRevoked)
            .compactMap { NumericAddress($0.node.address) }.filter { !agreed.contains($0) }
        nodes = state.roster.isAgreed ? agreed : members.compactMap { NumericAddress($0.address) }
        nodes += state.addresses.filter { state.roster.contains($0.node) }.flatMap(\.addresses)
            .compactMap(NumericAddress.init)
        servesFromEngine = false
        var (claimed, serving, ending) = ([ClosedRange<Int>](), [UInt16](), [UInt16]())
        for instance in state.instances {
            let group = instance.assignment
            guard let rank = group.rank(of: local),
                let profile = (state.deployment(ofRevision: instance.revision) ?? state.deployment)?.profile
            else { continue }
            // A router can be added without a restart of the engines. Then the newest profile decides.
            let stays = state.plan?.groups.contains { $0.launchHash == group.launchHash } == true
            let routers = (stays ? state.deployment?.profile ?? profile : profile).groups(of: .router)
            // Without a router, only the firewall can keep clients from wrong text.
            let mayBeWrong: Bool =
                instance.isEjectedForWrongText || !instance.takesTraffic && state.record(of: group.name).gaveWrongText
            let isService =
                group.role == .router || group.role == .mixed && rank == .master && routers == 0 && !mayBeWrong
            guard instance.isRunning else {
                if isService { ending.append(group.http.port) }
                continue
            }
            if isService { serving.append(group.http.port) }
            if isService, group.role.isEngine, profile.engineKey == nil { servesFromEngine = true }
            // The filter sees the port of the endpoint also for a router on its second port.
            if group.role == .router, let port = profile.router?.port { serving.append(UInt16(clamping: port)) }
            let map = PortMap(profile: profile, group: group, rank: rank, generation: instance.generation)
            claimed += (map.claims + map.searched).map(\.ports)
            claimed += map.mustBeFree.map { Int($0.port)...Int($0.port) }
        }
        planned = PortSet(numbers: claimed)
        // A generation that ends still answers its last requests.
        service = PortSet(each: ending).subtracting(planned).union(PortSet(each: serving))
    }
}

extension PortSet {
    init(each ports: some Sequence<UInt16>) {
        self.init(ports.compactMap { PortRange(first: $0, last: $0) })
    }

    fileprivate init(numbers: [ClosedRange<Int>]) {
        self.init(
            numbers.compactMap {
                PortRange(first: UInt16(clamping: $0.lowerBound), last: UInt16(clamping: $0.upperBound))
            })
    }
}
