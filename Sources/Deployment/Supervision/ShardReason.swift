// Why a shard is in its state. Texts in these cases are foreign: an HTTP response, or an error of the system.

public import Base
public import Diagnosis
public import Profiles

/// Why a shard is in its state, if the state alone does not say it. Durations are whole seconds, so that a repeated
/// report does not change with every step.
public enum ShardReason: Codable, Hashable, Sendable {
    /// The first port that is not free. The text is the system's: who holds the port, or why it cannot be bound.
    case portInUse(Endpoint, String)
    /// The node cannot use the file of `api_key_file`. The text says why.
    case noKey(String)
    /// The cluster has never served, and the node cannot close the ports of its engines.
    case openPorts(error: String)
    /// The file of the node does not allow the deployment.
    case notAllowed(AllowanceRefusal)
    /// The command cannot be translated for the installed program.
    case untranslatable(DialectRefusal)
    /// The node no longer has the router that the launch gate found.
    case softwareChanged
    /// Its generation was replaced before it could start.
    case superseded
    /// The shim could not be started or reached.
    case launchFailed(String)
    /// The shard cannot be probed, because its node does not know yet what it serves.
    case deploymentUnknown
    /// The shard loads, and its last probe showed that it does not serve yet.
    case notServingYet(ProbeResult)
    /// The same, after the load limit. This is only a warning.
    case loadsLong(over: Duration, ProbeResult)
    /// The log says that the engine serves, but no probe has succeeded since.
    case servesOnlyInLog(for: Duration, ProbeResult)
    /// The engine has served, and its probes fail.
    case probesFail(for: Duration, ProbeResult)
    /// The router is healthy but has no workers. The text is its response.
    case noWorkers(String)
    case blocked(BlockedProcesses)
    case broken(ShardDamage)
    /// The process ended by itself. `after`: the damage that the shard had before.
    case exited(ExitStatus, after: ShardDamage? = nil)
    /// The shim was told to stop, but not by this agent.
    case stoppedByOther(ExitStatus)

    /// Whether an engine that should answer fails its probes. After a restart of its agent, only its log says that it
    /// should.
    public var failsProbes: Bool { failedProbe != nil }

    var failedProbe: ProbeResult? {
        switch self {
        case .probesFail(_, let result), .servesOnlyInLog(_, let result): result
        default: nil
        }
    }

    /// The kind of failure if a shard ends for this reason.
    public var failureKind: FailureKind {
        switch self {
        case .exited(let status, _), .stoppedByOther(let status): status.failureKind
        case .launchFailed, .superseded, .notAllowed, .untranslatable: .notStarted
        default: .ended
        }
    }
}

/// A permanent fault of a shard that still has processes.
public enum ShardDamage: Codable, Hashable, Sendable {
    case schedulersLost([SchedulerID], running: Int, expected: Int)
    /// SIGKILL does not end these processes.
    case unkillable(processIDs: [Int32])
}

/// A rank of a group, and the node that holds it.
public struct RankPlace: Codable, Hashable, Sendable {
    public let rank: NodeRank
    public let node: NodeID

    public init(_ rank: NodeRank, on node: NodeID) {
        self.rank = rank
        self.node = node
    }
}

/// What a rank reports about its shard.
public struct RankProblem: Codable, Hashable, Sendable {
    public let place: RankPlace
    public let state: ShardState
    public let reason: ShardReason?

    public init(_ place: RankPlace, _ state: ShardState, _ reason: ShardReason?) {
        self.place = place
        self.state = state
        self.reason = reason
    }
}

extension Duration {
    /// The duration without its fraction of a second.
    var flooredToSeconds: Duration { .seconds(components.seconds) }
}

extension ShardReason {
    /// Whether somebody else has asked the process to end. A shell reports SIGTERM as the code 143. An engine that
    /// handles it ends with 0.
    var isEndFromOutside: Bool {
        switch self {
        case .stoppedByOther, .exited(.signal(15), _), .exited(.code(143), _), .exited(.code(0), _): true
        default: false
        }
    }
}
