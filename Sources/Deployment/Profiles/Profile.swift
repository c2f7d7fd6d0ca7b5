// One deployment recipe as data. A profile defines what runs and with which topology, but not on which nodes. Nodes and
// addresses come from the plan and replace the placeholders (see `Template`). Protocols/profile.md specifies the text
// format and its merge rules.

public import Base

/// A complete deployment recipe. Inherited values are already merged.
public struct Profile: Codable, Hashable, Sendable {
    public var name: String
    /// One line that describes the profile to people.
    public var summary: String?
    /// The entry in the publication. Nil if the profile is not a published one.
    public var published: Publication?
    public var model: String
    public var hardware: String
    /// The number of accelerator cards that all groups need together.
    public var cards: Int
    public var devicesPerCard: Int
    public var quantization: String?
    /// The SGLang versions that accept the arguments. Nil if unknown.
    public var sglang: VersionRange?
    /// The command before the engine arguments: `python3 -m sglang.launch_server`.
    public var command: [String]
    /// Additional directories by the name of their placeholder, for example `draft_model`.
    public var paths: [NamedValue] = []
    /// Kernel parameters that every node must have before an engine starts.
    public var sysctl: [NamedValue] = []
    /// The CPU frequency governor. Nil means no change.
    public var governor: String?
    /// Environment variables that engines must not inherit.
    public var unset: [String] = []
    /// Shell files that set up the environment.
    public var source: [String] = []
    /// The environment of every engine.
    public var environment: [NamedValue] = []
    /// The arguments of every engine.
    public var arguments: [Argument] = []
    /// Prefill, then decode. Or only mixed.
    public var roles: [RoleProfile] = []
    public var store: StoreProfile?
    public var router: RouterProfile?
    public var benchmark: BenchmarkProfile?
    /// The differences from the publication, with reasons.
    public var deviations: [Deviation] = []
    /// Remarks about the publication that did not lead to a change, by topic.
    public var notes: [NamedValue] = []
}

/// An entry of the published table.
public struct Publication: Codable, Hashable, Sendable {
    /// The heading of the entry. The name of the profile is derived from it.
    public let heading: String
    /// `Low Latency` or `High Throughput`.
    public let category: String?
    public let deployMode: String
    public let dataset: String?
    /// The published time per output token: `50ms`. A tutorial has none.
    public let tpot: String?
    public let configuration: String?
    /// The date of the page, as exactly as it is known: `2026-12-19` or `2026`.
    public var date: String?
    /// The published time to first token: `13.1s`. Most entries have none.
    public var ttft: String?

    public var tpotSeconds: Double? { tpot.flatMap(Self.seconds) }
    public var ttftSeconds: Double? { ttft.flatMap(Self.seconds) }

    /// The value of a positive time such as `56.4ms` or `13.1s`. Nil for other texts.
    static func seconds(_ text: String) -> Double? {
        let digits = text.prefix { $0.isNumber || $0 == "." }
        let exponents: [Substring: String] = ["ms": "e-3", "s": ""]
        let number = exponents[text[digits.endIndex...]].flatMap { Double("\(digits)\($0)") }
        return number.flatMap { $0.isNormal ? $0 : nil }
    }
}

/// The template of a role's groups, and their number.
public struct RoleProfile: Codable, Hashable, Sendable {
    public let role: Role
    public var groups: Int
    /// The number of nodes in each group.
    public var nodes: Int
    public var devices: DeviceSelection
    public var ports: RolePorts
    public var environment: [NamedValue] = []
    public var arguments: [Argument] = []
}

/// The devices of a node that a group uses.
public enum DeviceSelection: Codable, Hashable, Sendable {
    /// The first devices, starting with 0.
    case count(Int)
    /// The same devices for every group.
    case list([Int])
    /// The groups use these lists in turn.
    case perGroup([[Int]])

    public func devices(ofGroup index: Int) -> [Int] {
        switch self {
        case .count(let count): Array(0..<count)
        case .list(let devices): devices
        case .perGroup(let lists): lists[index % lists.count]
        }
    }
}

/// The ports of a role's groups on their nodes.
public struct RolePorts: Codable, Hashable, Sendable {
    public var http: Int
    /// The port at which the ranks of a group connect. Nil if a group has only one node and needs none.
    public var distInit: Int?
    /// The bootstrap port of the first group. Group `i` uses this port plus `i`.
    public var bootstrap: Int?
    /// Added to `http` and `distInit` for each further group, so that groups can share a node.
    public var step = 0
    /// The number of dist-init ports that the generations of a group use in turn. They start at `distInit` and are 16
    /// apart.
    public var turns = 1
}

/// The transfer store, through which prefill and decode find each other's memory. It listens on the node of rank 0 of
/// the first group.
public struct StoreProfile: Codable, Hashable, Sendable {
    /// Which process runs the store.
    public enum Process: String, Codable, Hashable, Sendable, CaseIterable {
        /// Rank 0 of the first prefill group, as published.
        case owner
        /// A separate process, so the store survives the end of an engine.
        case standalone
    }

    public var port: Int
    public var process = Process.owner
    /// The command of the separate process.
    public var command = standardCommand

    /// Opens the store and waits for a signal. The launcher in the wheel is not used, because its name and its variable
    /// differ between versions. MemFabric reports a failure only by its result.
    public static let standardCommand = [
        "python3", "-c",
        "import os, signal, sys, memfabric_hybrid; url = os.environ['ASCEND_MF_STORE_URL']; "
            + "memfabric_hybrid.create_config_store(url) "
            + "and sys.exit('the transfer store cannot listen at ' + url); signal.pause()",
    ]
}

/// The template of the routers, and their number. Each router runs on another node.
public struct RouterProfile: Codable, Hashable, Sendable {
    public var groups = 1
    public var command: [String]
    /// The address that the router binds. `{address}` is the address of its node.
    public var host: String
    public var port: Int
    /// The port of the router's Prometheus metrics.
    public var metricsPort: Int
    /// The arguments of the router. An argument with a worker placeholder is repeated for every worker of that role.
    public var arguments: [Argument] = []
    /// What was changed because the profile is written for another router.
    public internal(set) var translations: [Translation] = []
}

public struct BenchmarkProfile: Codable, Hashable, Sendable {
    public var command: [String]
    public var arguments: [Argument] = []
}

/// One difference between a profile and its publication.
public struct Deviation: Codable, Hashable, Sendable {
    /// What differs. Its text is for example `prefill environment SGLANG_HOST_IP` or `benchmark argument --host`.
    public struct Place: JSONScalar, Hashable, Sendable, CustomStringConvertible {
        public enum Kind: String, Sendable { case environment, argument, command }

        /// Nil for the benchmark.
        public let role: Role?
        public let kind: Kind
        /// The variable or the flag. Empty for a command.
        public let name: String

        public init(_ role: Role?, _ kind: Kind, _ name: String = "") {
            (self.role, self.kind, self.name) = (role, kind, name)
        }

        public init?(scalar text: String) {
            let words = text.split(separator: " ").map(String.init)
            guard words.count >= 2, let kind = Kind(rawValue: words[1]) else { return nil }
            self.init(Role(rawValue: words[0]), kind, words.dropFirst(2).first ?? "")
            guard description == words.joined(separator: " "), name.isEmpty == (kind == .command) else { return nil }
        }

        public var scalar: String { description }
        public var description: String {
            "\(role?.rawValue ?? "benchmark") \(kind.rawValue)" + (name.isEmpty ? "" : " \(name)")
        }
    }

    /// The value of `published` or `ours` if that side does not have the variable or the flag.
    public static let absent = "absent"

    public let place: Place
    public let published: String
    public var ours: String
    public var why: String

    public init(place: Place, published: String, ours: String, why: String) {
        self.place = place
        self.published = published
        self.ours = ours
        self.why = why
    }

    enum CodingKeys: String, CodingKey {
        case place = "where"
        case published, ours, why
    }
}

extension Profile {
    public func role(_ role: Role) -> RoleProfile? {
        roles.first { $0.role == role }
    }

    /// The environment of a role's engines. The values of the role override the common ones.
    public func environment(of role: RoleProfile) -> [NamedValue] {
        environment.overridden(by: role.environment) { $0.name }
    }

    /// The search paths of the first role, for a question to the engines' Python that needs no plan.
    public var searchPaths: [NamedValue] {
        roles.prefix(1).flatMap(environment(of:)).searchPaths.map {
            NamedValue($0.name, Template($0.value).expanded(paths.byName))
        }
    }

    /// The arguments of a role's engines. The arguments of the role override the common ones.
    public func arguments(of role: RoleProfile) -> [Argument] {
        arguments.overridden(by: role.arguments) { $0.flag }
    }

    /// How long a prefill group must be down before all decode groups forget it. This is the number of failed
    /// heartbeats that SGLang allows, plus half an interval. Without this wait, decode would take a new generation at
    /// the same addresses for the old one.
    public var decodeHeartbeatTimeout: Duration {
        let variables = role(.decode).map { environment(of: $0) } ?? []
        func number(_ name: String, _ standard: Double, atLeast least: Double) -> Double {
            let number = Double(variables["SGLANG_DISAGGREGATION_HEARTBEAT_\(name)"] ?? "")
            return max(least, number.flatMap { $0 < 3600 ? $0 : nil } ?? standard)
        }
        let interval = number("INTERVAL", 5, atLeast: 2)
        return .seconds(interval * (number("MAX_FAILURE", 2, atLeast: 1) + 0.5))
    }

    /// `mixed`, `1P1D`, `2P1D` or `4P1D`: the numbers of prefill and decode groups.
    public var topology: String {
        guard let prefill = role(.prefill), let decode = role(.decode) else { return "mixed" }
        return "\(prefill.groups)P\(decode.groups)D"
    }
}

extension Array {
    /// Replaces the elements with the same names and appends the others.
    func overridden(by others: Self, name: (Element) -> String) -> Self {
        var merged = self
        for other in others {
            if let index = firstIndex(where: { name($0) == name(other) }) {
                merged[index] = other
            } else {
                merged.append(other)
            }
        }
        return merged
    }
}

extension Profile {
    /// The key that the router demands from its clients, or the name of its file. Nil if it demands none.
    public var routerKey: String? { router?.arguments.value(["--api-key"]) }

    /// The key that the engines demand. All need the same one, because the router sends one request to two of them.
    public var engineKey: String? { roles.flatMap(arguments(of:)).value(["--api-key"]) }
}

extension Profile {
    /// The flags that decide the content or the layout of the cache, or how it is sent.
    private static let sharedFlags =
        Flag.model + [
            "--served-model-name", "--tokenizer-path", "--dtype", "--quantization",
            "--kv-cache-dtype", "--page-size",
            "--disaggregation-transfer-backend", "--speculative-algorithm",
            "--speculative-draft-model-path",
        ]

    /// The settings of a role that prefill and decode must change together, as words to compare.
    public func sharedSettings(of role: Role) -> [String] {
        let arguments = self.role(role).map(arguments(of:)) ?? []
        return command + source + paths.map(\.value) + Self.sharedFlags.map { arguments.value([$0]) ?? "" }
    }
}

extension Profile {
    /// Whether the numbers are in the ranges on which the scheduler relies. The reader of profiles checks much more.
    public var isWithinLimits: Bool {
        let ports =
            roles.flatMap { [$0.ports.http, $0.ports.distInit, $0.ports.bootstrap] }
            + [store?.port, router?.port, router?.metricsPort]
        return ports.allSatisfy { (0...65535).contains($0 ?? 0) }
            && (1...65536).contains(cards) && (1...64).contains(devicesPerCard)
            && (1...256).contains(router?.groups ?? 1)
            && !roles.isEmpty && Set(roles.map(\.role)).count == roles.count
            && roles.allSatisfy(\.isWithinLimits)
    }
}

extension RoleProfile {
    fileprivate var isWithinLimits: Bool {
        let lists: [[Int]] =
            switch devices {
            case .count(let count): [count > 0 ? [count - 1] : []]
            case .list(let devices): [devices]
            case .perGroup(let lists): lists
            }
        return role.isEngine && (1...256).contains(groups) && (1...1024).contains(nodes)
            && (0...10000).contains(ports.step) && (1...64).contains(ports.turns)
            && !lists.isEmpty
            && lists.allSatisfy { !$0.isEmpty && $0.allSatisfy((0...63).contains) }
    }
}

extension Profile {
    public static let metricsFlag = "--enable-metrics"

    /// Whether `metricsFlag` is our addition to the recipe of this role.
    public func addsMetrics(to role: Role) -> Bool {
        deviations.contains { $0.place == Deviation.Place(role, .argument, Self.metricsFlag) }
    }
}
