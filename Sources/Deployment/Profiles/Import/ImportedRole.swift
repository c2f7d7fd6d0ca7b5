// Makes one role of a profile from the commands that a recipe starts on its nodes. What differs between nodes becomes a
// placeholder. What the commands lack on the nodes of a cluster is added, and each addition is a deviation with its
// reason.

import Base
import YAML

struct ImportedRole {
    let role: Role
    /// The commands of each group.
    let recorded: [[FoundCommand]]
    /// The profile that gets the role, with its deviations, directories and transfer store.
    var profile: Profile

    private var commands: [FoundCommand] { recorded.flatMap { $0 } }
    private var nodes: Int { example.nodes }
    private var groups: Int { recorded.count }
    /// The last rank of the first group. Its own address and the address of rank 0 are different.
    private var example: FoundCommand { recorded[0][recorded[0].count - 1] }

    static let ownAddresses = ["HCCL_IF_IP", "SGLANG_HOST_IP"]
    private static let bootstrap = "--disaggregation-bootstrap-port"
    private static let visibleDevices = "ASCEND_RT_VISIBLE_DEVICES"
    static let storeURL = "ASCEND_MF_STORE_URL"

    /// The arguments whose value the plan knows.
    private static let planned = [
        "--model-path": "{model}", "--model": "{model}", "--port": "{http_port}",
        "--node-rank": "{rank}", "--nnodes": "{nodes}", "--dist-init-addr": "{dist_init}",
        "--nccl-init-addr": "{dist_init}",
    ]

    /// Adds the role to the profile. `report` receives what a person must check.
    mutating func add(hosts: [String], report: RecipeReport) {
        let arguments = self.arguments()
        let environment = self.environment()
        let settings = Self.settings(environment, arguments)
        for setting in settings
        where setting.value.openValue != nil || setting.value.names(oneOf: hosts) {
            report(example.place, "\(setting.name) needs your own value: \(setting.value)")
        }
        for setting in settings
        where example.address == example.master && setting.value.contains("{master}") {
            report(
                example.place, "\(setting.name) has the address of rank 0; if each node needs its own, write {address}"
            )
        }
        if arguments.named(["--config"]) != nil {
            report(
                example.place,
                "--config names a file that import cannot read; write its arguments into the profile, and set `devices`"
            )
        }
        checkAgreement(settings, report)
        if arguments.named(["--enable-metrics"]) == nil {
            profile.arguments = [Argument("--enable-metrics", [])]
            deviate(
                .argument, "--enable-metrics", from: nil, to: "given once",
                because:
                    "The agent reads the metrics for `glm-agent top` and `glm-agent why --slow`.")
        }
        let first = commands[0]
        let address = first.value(Flag.distInit)
        var ports = RolePorts(http: first.number(["--port"]) ?? 30000)
        if nodes > 1 || address != nil { ports.distInit = address?.port ?? 5000 }
        if role == .prefill { ports.bootstrap = first.number([Self.bootstrap]) ?? 8998 }
        profile.roles.append(
            RoleProfile(
                role: role, groups: groups, nodes: nodes, devices: devices, ports: ports,
                environment: environment, arguments: arguments))
    }

    private static func settings(_ environment: [NamedValue], _ arguments: [Argument]) -> [NamedValue] {
        environment + arguments.map { NamedValue($0.flag, $0.text) }
    }

    /// A profile has the same settings for all nodes of a role, except for placeholders.
    private func checkAgreement(_ settings: [NamedValue], _ report: RecipeReport) {
        // Import adds some settings that no command has.
        let written = Self.settings(example.environment, example.arguments)
        let fixed = settings.filter {
            Template($0.value).placeholders.allSatisfy { $0 == "inherited" }
        }
        for command in commands {
            let own = Self.settings(command.environment, command.arguments)
            let more = own.filter { setting in !settings.contains { $0.name == setting.name } }
            for setting in fixed.filter({ !own.contains($0) && written[$0.name] != nil }) + more {
                report(
                    command.place,
                    "\(setting.name) is not the same on all \(role) nodes: "
                        + "it is \(own[setting.name] ?? "absent") here, "
                        + "and \(settings[setting.name] ?? "absent") in the profile")
            }
        }
    }

    /// One device for each rank.
    private var devices: DeviceSelection {
        func size(_ names: [String]) -> Int { max(1, example.number(names) ?? 1) }
        let replicas = example.arguments.usesDPAttention ? 1 : size(Flag.data)
        let ranks = size(Flag.tensor) * size(Flag.pipeline) * replicas
        // A node has at most 64 devices. If the ranks need more, the check of the profile reports it.
        let count = min(max(1, ranks / nodes), 64)
        let listed = (example.environment[Self.visibleDevices] ?? "").split(separator: ",").compactMap { Int($0) }
        let base = example.number(["--base-gpu-id"]) ?? 0
        let devices = listed.isEmpty ? Array(base..<base + count) : listed
        return devices == Array(0..<devices.count) ? .count(devices.count) : .list(devices)
    }

    // MARK: Arguments

    private mutating func arguments() -> [Argument] {
        var arguments = example.arguments.map { argument($0) }
        func add(_ names: [String], _ value: String, because why: String) {
            guard arguments.named(names) == nil else { return }
            arguments.append(Argument(names[0], [value]))
            deviate(.argument, names[0], from: nil, to: value, because: why)
        }
        if nodes > 1 {
            add(Flag.distInit, "{dist_init}", because: "The nodes of a group cannot meet without it.")
            add(["--node-rank"], "{rank}", because: "Without it every node takes rank 0.")
        }
        if groups > 1, role == .prefill {
            add([Self.bootstrap], "{bootstrap_port}", because: "Each group has a port of its own.")
        }
        add(["--host"], "{address}", because: "Without it only the node itself reaches the engine.")
        return arguments
    }

    private mutating func argument(_ argument: Argument) -> Argument {
        let (flag, value) = (argument.flag, argument.values.first ?? "")
        if let place = Self.planned[flag] { return Argument(flag, [place]) }
        if flag == Self.bootstrap, role == .prefill {
            return Argument(flag, ["{bootstrap_port}"])
        }
        if flag == "--host", !["0.0.0.0", "::"].contains(value) {
            if value.hasPrefix("127.") || value == "localhost" {
                deviate(
                    .argument, "--host", from: value, to: "{address}",
                    because: "On the loopback address only the node itself reaches the engine.")
            }
            return Argument(flag, ["{address}"])
        }
        let filled = argument.values.map(fill)
        // The operator changes a directory in one place, under `paths`.
        if filled == argument.values, flag.hasSuffix("-path") || value.hasPrefix("/") {
            var name = String(flag.drop { $0 == "-" }).replacing("-path", with: "").replacing("-", with: "_")
            if profile.paths[name] != nil { name += "_\(role)" }
            profile.paths.append(NamedValue(name, value))
            return Argument(flag, ["{\(name)}"])
        }
        return Argument(flag, filled)
    }

    // MARK: Environment

    private mutating func environment() -> [NamedValue] {
        var environment = example.environment.map { NamedValue($0.name, value(of: $0)) }
        func add(_ name: String, _ value: String, because why: String) {
            if environment.contains(where: { $0.name == name }) { return }
            environment.append(NamedValue(name, value))
            deviate(.environment, name, from: nil, to: value, because: why)
        }
        if environment.contains(where: { $0.value == "={interface}" }) {
            add("HCCL_IF_IP", "{address}", because: "The ranks meet at the address that the plan gives the node.")
            add(
                "SGLANG_HOST_IP", "{address}",
                because:
                    "Without it SGLang takes the address of the default route, which can be in "
                    + "another network.")
        }
        if example.value(["--disaggregation-transfer-backend"]) == "ascend" {
            profile.store = profile.store ?? StoreProfile(port: 24670)
            add(Self.storeURL, "tcp://{store}", because: "Prefill and decode meet there.")
            if role == .prefill {
                let why = "Without it, one failed KV write bans a decode rank until prefill restarts."
                add("SGLANG_FAILED_SESSION_IDLE_TIMEOUT_S", "0.001", because: why)
                add("SGLANG_FAILED_SESSION_PROBE_INTERVAL_S", "5", because: why)
            }
        }
        return environment
    }

    private mutating func value(of variable: NamedValue) -> String {
        let value = variable.value
        switch variable.name {
        case Self.visibleDevices: return "{devices}"
        case let name where Self.ownAddresses.contains(name): return "{address}"
        case Self.storeURL where role != .mixed:
            profile.store = profile.store ?? StoreProfile(port: value.port ?? 24670)
            return "tcp://{store}"
        case "HCCL_SOCKET_IFNAME" where value.isInterface:
            deviate(
                .environment, "HCCL_SOCKET_IFNAME", from: value, to: "={interface}",
                because: "HCCL takes a bare name for the beginning of a name. With = it is exact.")
            return "={interface}"
        case let name where name.hasSuffix("_SOCKET_IFNAME") && value.isInterface:
            return "{interface}"
        default: return fill(value)
        }
    }

    private mutating func deviate(
        _ kind: Deviation.Place.Kind, _ name: String, from published: String?, to ours: String, because why: String
    ) {
        profile.deviations.append(
            Deviation(place: .init(role, kind, name), published: published ?? Deviation.absent, ours: ours, why: why))
    }

    // MARK: Placeholders

    /// Replaces the addresses of the group and the directory of the weights.
    private func fill(_ text: String) -> String {
        let address = "{address}"
        let master = example.master
        var places: [(String, String)] = []
        if let host = example.address, host != master || nodes == 1 {
            places.append((host, address))
        }
        if let master, nodes > 1 { places.append((master, "{master}")) }
        if let model = example.value(Flag.model), model.contains("/") {
            places.append((model, "{model}"))
        }
        places += profile.paths.filter { $0.value.contains("/") }.map { ($0.value, "{\($0.name)}") }
        return places.reduce(text) { $0.replacing(whole: $1.0, with: $1.1) }
    }
}

extension String {
    /// The port in `10.0.0.1:5000` and `tcp://10.0.0.1:24670`.
    var port: Int? { lastIndex(of: ":").flatMap { UInt16(self[$0...].dropFirst()) }.map(Int.init) }

    /// Whether the text names one network interface. `lo` and exclusions mean the same on every node.
    fileprivate var isInterface: Bool { self != "lo" && !hasPrefix("^") && !hasPrefix("=lo") }

    func names(oneOf hosts: [String]) -> Bool {
        hosts.contains { replacing(whole: $0, with: "") != self }
    }

    /// Replaces a name or an address where it is not a part of a longer one: `10.0.0.1`, but not `10.0.0.12`.
    public func replacing(whole name: String, with replacement: String) -> String {
        func continues(_ character: Character?) -> Bool {
            character.map { $0.isLetter || $0.isNumber || $0 == "-" || $0 == "_" } ?? false
        }
        var (result, rest) = ("", self[...])
        while !name.isEmpty, let range = rest.firstRange(of: name) {
            let before = rest[..<range.lowerBound]
            let isPart = continues(before.last ?? result.last) || continues(rest[range.upperBound...].first)
            result += before + (isPart ? name : replacement)
            rest = rest[range.upperBound...]
        }
        return result + rest
    }
}
