// The settings of a test's cluster, and the configuration files of its nodes. Times are short because nothing real is
// loaded. Everything else is as in production.

import Base
import EventLoop

/// The four published topologies. One profile stands for each.
enum Topology: String, CaseIterable, Sendable {
    case onePrefill = "glm-5.1-w4a8-1p1d-32p-in64k-out1k-20ms"
    case mixed = "glm-5.1-w4a8-16p-in3k5-out1k5-50ms"
    case twoPrefills = "glm-5.1-w4a8-2p1d-48p-in128k-out1k-prefix90-50ms"
    case fourPrefills = "glm-5.1-w4a8-4p1d-48p-in64k-out1k-prefix90-50ms"

    /// The number of nodes that the topology needs.
    var nodeCount: Int {
        switch self {
        case .mixed: 2
        case .onePrefill: 4
        case .twoPrefills, .fourPrefills: 6
        }
    }

    var hasRouter: Bool { self != .mixed }
}

/// The settings in which the clusters of the tests differ.
struct ClusterSettings {
    var topology = Topology.onePrefill
    var spares = 0
    /// Where the nodes keep their state. `/dev/shm` is never slow, but a container has room there for only one cluster.
    var parentDirectory = "/tmp"
    /// The files of the first nodes name only each other. The files of the other nodes name all.
    var founderCount: Int?
    /// `rehearsal`, or a YAML map with a command.
    var engine = "rehearsal"
    /// The key that clients send to the router.
    var apiKey: String?
    /// Variables that the profile sets for every engine.
    var environment: [String: String] = [:]
    /// Replaces lines of `timing:`.
    var timing: [String: String] = [:]
    /// The text of a profile file that replaces the published profile.
    var profileFile: String?
    /// `check`, a map that accepts findings, or `off` for engines that count as real on hosts without dies.
    var launchGate = "check"
    var preflight = "off"
    var hostTuning = "off"
    /// The directory of the weights, within the host roots.
    var weights = Self.modelPath
    /// The version that the rehearsal engine imitates; nil is the newest.
    var memfabric: String?
    /// The transfer store runs in its own process. Only an old MemFabric uses it, so that is the default then.
    var hasOwnStore = false
    /// The directory with the tools and files of each node, by position; `/` for nodes beyond the list.
    var hostRoots: [String] = []
}

/// A load that lasts over several polls of a command that shows its progress.
let visibleLoad = ["GLM_REHEARSAL_LOAD_SECONDS": "2"]

/// One node of a cluster, with its address and directory.
struct TestNode: Hashable, Sendable {
    let name: String
    let address: String
    let directory: String

    var socket: String { "\(directory)/agent.sock" }
    var log: String { "\(directory)/agent.log" }
    var configuration: String { "\(directory)/agent.yaml" }
}

extension ClusterSettings {
    private static let usualTiming = [
        "load_limit": "60s", "stop_grace": "3s", "stable_view": "2s", "backoff_initial": "300ms",
        "backoff_limit": "2s", "plan_grace": "10s", "unresponsive_after": "5s",
    ]
    private static let usualEnvironment = [
        "GLM_REHEARSAL_LOAD_SECONDS": "0.5", "GLM_REHEARSAL_WARMUP_SECONDS": "0.1",
        "SGLANG_HEALTH_CHECK_TIMEOUT": "1", "SGLANG_DISAGGREGATION_HEARTBEAT_INTERVAL": "2",
        "SGLANG_DISAGGREGATION_HEARTBEAT_MAX_FAILURE": "1",
    ]

    /// No test reads the weights.
    static let modelPath = "/nonexistent/weights"

    /// The agent.yaml of one node.
    func configuration(of node: TestNode, among nodes: [TestNode], in directory: String) -> String {
        let initialNodes = nodes.prefix(founderCount ?? nodes.count)
        let listed = initialNodes.contains(node) ? Array(initialNodes) : nodes
        let list = listed.map { "  - {name: \($0.name), address: \($0.address)}\n" }.joined()
        let timing = Self.usualTiming.merging(timing) { $1 }.lines(indentation: "  ")
        var usual = Self.usualEnvironment
        usual["GLM_REHEARSAL_MEMFABRIC"] = memfabric ?? (hasOwnStore ? "1.0.8" : nil)
        let environment = usual.merging(environment) { $1 }.mapValues { "\"\($0)\"" }.lines(indentation: "    ")
        let profile = profileFile == nil ? "profile: \(topology.rawValue)" : "profile_file: \(directory)/profile.yaml"
        let place = nodes.firstIndex(of: node) ?? 0
        let root = hostRoots.indices.contains(place) ? hostRoots[place] : "/"
        return """
            cluster: end-to-end
            nodes:
            \(list)node: \(node.name)
            secret_file: \(node.directory)/secret
            state_directory: \(node.directory)
            control_socket: \(node.socket)
            http_listen: \(node.address):7601
            engine: \(engine)
            \(profile)
            model_path: \(weights)
            api_key_file: none
            host_tuning: "\(hostTuning)"
            preflight: "\(preflight)"
            launch_gate: \(launchGate == "off" ? "\"off\"" : launchGate)
            host_root: \(root)
            timing:
            \(timing)overrides:
            \(topology.hasRouter ? "  router: {host: \"{address}\"}\n" : "")\
            \(hasOwnStore ? "  store: {process: standalone}\n" : "")  environment:
            \(environment)
            """
    }
}

extension [String: String] {
    /// As a block of a YAML map.
    fileprivate func lines(indentation: String) -> String {
        sorted { $0.key < $1.key }.map { "\(indentation)\($0.key): \($0.value)\n" }.joined()
    }
}
