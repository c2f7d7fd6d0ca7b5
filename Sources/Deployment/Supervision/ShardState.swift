// What a node reports about a shard. The end of a process is data, not an error.

public import Base
public import Diagnosis

/// The state of a shard.
public enum ShardState: String, Codable, Hashable, Sendable, CaseIterable {
    /// The shard has not started. An older generation is still ending, its ports are in use, or its start is due.
    case waiting
    /// The shim is starting the process.
    case starting
    /// The process runs and loads. This may take half an hour.
    case loading
    /// On rank 0: the engine answers. On other ranks: the process runs while rank 0 answers.
    case ready
    /// The process runs, but its engine does not answer or a scheduler is lost.
    case unresponsive
    /// The process was told to stop.
    case stopping
    /// The process ended by itself.
    case exited
    /// The agent ended the process, and nothing of it is left.
    case stopped

    /// Whether no process of the shard runs any more.
    public var isOver: Bool { self == .exited || self == .stopped }
}

/// How a process ended.
public enum ExitStatus: Hashable, Sendable {
    case code(Int32)
    case signal(Int32)
    /// The process could not be started.
    case notStarted(String)
    /// The shim is gone, so nobody observed the end.
    case unknown

    /// The kind of failure if a process ends like this without an order.
    public var failureKind: FailureKind {
        switch self {
        // If a signal ends a process, its shell returns 128 plus the signal number.
        case .code(let code): (129...192).contains(code) ? .ended(bySignal: code - 128) : .exited
        case .signal(let number): .ended(bySignal: number)
        case .notStarted: .notStarted
        case .unknown: .ended
        }
    }

}

extension ExitStatus: Codable {
    /// The JSON form. It has one of these members.
    private struct Members: Codable {
        var code, signal: Int32?
        var notStarted: String?
        var unknown: Bool?

        enum CodingKeys: SparseKey, VerbatimKey { case code, signal, notStarted, unknown }
    }

    public func encode(to encoder: any Encoder) throws {
        switch self {
        case .code(let code): try Members(code: code).encode(to: encoder)
        case .signal(let number): try Members(signal: number).encode(to: encoder)
        case .notStarted(let reason): try Members(notStarted: reason).encode(to: encoder)
        case .unknown: try Members(unknown: true).encode(to: encoder)
        }
    }

    public init(from decoder: any Decoder) throws {
        let members = try Members(from: decoder)
        self =
            members.code.map(Self.code) ?? members.signal.map(Self.signal)
            ?? members.notStarted.map(Self.notStarted) ?? .unknown
    }
}

/// When a process ended, by the wall clock of its node. It is in microseconds, because several ranks can end within a
/// millisecond. Its accuracy is limited by the difference between the nodes' clocks.
public struct EndTime: JSONScalar, Hashable, Comparable, Sendable {
    public let microsecondsSinceEpoch: Int64

    public init(microsecondsSinceEpoch: Int64) {
        self.microsecondsSinceEpoch = microsecondsSinceEpoch
    }

    /// The start of that millisecond.
    public init(_ time: WallTime) {
        let (product, overflows) = time.millisecondsSinceEpoch.multipliedReportingOverflow(by: 1000)
        microsecondsSinceEpoch = overflows ? .max : product
    }

    public static func < (left: EndTime, right: EndTime) -> Bool {
        left.microsecondsSinceEpoch < right.microsecondsSinceEpoch
    }

    public var scalar: Int64 { microsecondsSinceEpoch }
    public init(scalar: Int64) { self.init(microsecondsSinceEpoch: scalar) }
}

/// The report about one shard from its node to the leader.
public struct ShardReport: Hashable, Sendable {
    public let shard: ShardID
    public var state: ShardState
    /// The engine's main process. Nil before it starts and after it ends.
    public var processID: Int32?
    /// When the state began, by the node's wall clock.
    public var since: WallTime
    /// Nil if the state says enough. A ready shard without a reason is healthy.
    public var reason: ShardReason?
    /// The last lines of its log. Only set for `exited`.
    public var logTail: [String]
    /// When its process or its first lost scheduler ended. Nil if all of them run or nobody observed the end.
    public var endedAt: EndTime?
    /// The loading progress. Nil if the shard is not loading or its log shows no progress.
    public var progress: LoadingProgress?
    /// Increases while the processes of a loading shard read, touch new memory or compile. Later it increases while
    /// they tokenize, compile or write files.
    public var work = 0
    /// The cluster that launched the shard, if it is a former cluster whose engines were not adopted.
    public var formerCluster: ClusterNumber?
    /// Its processes that are stopped or stuck in the kernel.
    public var blocked: BlockedProcesses?
    /// Nil unless the shard is a running router with a floating address.
    public var address: AddressState?
    /// For a router: the URLs of the workers to which it sends requests. Nil until it has told them.
    public var workers: [String]?
    /// On rank 0: the time from the start of its process to its first answer. Nil if the agent has missed that.
    public var loadTime: Duration?
    /// Whether the shard has ended because its host or its pod has started again.
    public var hasBooted = false

    public init(
        shard: ShardID, state: ShardState, processID: Int32?, since: WallTime,
        reason: ShardReason? = nil, logTail: [String] = [],
        endedAt: EndTime? = nil, progress: LoadingProgress? = nil
    ) {
        self.shard = shard
        self.state = state
        self.processID = processID
        self.since = since
        self.reason = reason
        self.logTail = logTail
        self.endedAt = endedAt
        self.progress = progress
    }

    /// Whether an agent has adopted the engine and has not got any answer from it yet.
    var isUnasked: Bool {
        switch reason {
        case .notServingYet, .loadsLong: false
        default: state == .loading
        }
    }

    /// Whether rank 0 answers, and nothing is wrong with it.
    public var isHealthy: Bool { state == .ready && reason == nil }
}

extension ShardReport {
    /// The most lines that `logTail` has.
    public static let logTailLines = 40

    /// The last lines, each shortened. They become part of the agreed state, and Raft refuses a large entry.
    public static func logTail(of lines: [String]) -> [String] {
        lines.suffix(logTailLines).map { $0.shortened(to: 2000) }
    }
}
