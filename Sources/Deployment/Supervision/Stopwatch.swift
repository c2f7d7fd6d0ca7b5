// The starts of all waits that the leader observes. A wait runs while each round asks for its start. The leader commits
// the starts, and the next leader continues from them. So an election neither restarts nor ends a wait.

public import Base

/// One condition whose duration a rule compares with its limit.
public struct TimedWait: Codable, Hashable, Sendable {
    public enum Kind: String, Codable, Hashable, Sendable {
        /// The agent of a node is out of reach.
        case absence
        /// A node of a generation is absent, and rank 0 does not report that it serves.
        case silence
        /// A load shows the same progress.
        case stall
        /// A rank cannot start.
        case obstacle
        /// A generation serves without a break.
        case steady
        /// The tests of a generation have failed, and it has shown no answer since.
        case finding
        /// A shard finishes its requests, or should have ended.
        case drain, exit
        /// The planned nodes of a group are free of its earlier generations.
        case gone
        /// The launch gate blocks a group while it has this node, or because of this node.
        case blocked, blamed
        /// A node has not reported the end of a generation.
        case report
        /// A change on trial has no load and no drain.
        case trial
        case firstPlan
        /// No agent reports a holder of the floating address.
        case holder
        /// The floating address has failed on this node, and has left it.
        case avoided
    }

    public let kind: Kind
    public let group: GroupName?
    /// The generation, or for the launch gate and a trial the revision.
    public let number: UInt64
    public let node: NodeID?
    /// Tells the waits of one kind and one generation apart. For `stall`, it is a fingerprint of the progress.
    public let progress: UInt64

    public init(
        _ kind: Kind, _ group: GroupName? = nil, _ number: UInt64 = 0, on node: NodeID? = nil, progress: UInt64 = 0
    ) {
        self.kind = kind
        self.group = group
        self.number = number
        self.node = node
        self.progress = progress
    }

    /// Most waits end sooner than this, and are not worth an entry in the log.
    fileprivate var commitDelay: Duration { kind == .stall ? .seconds(30) : .seconds(2) }
}

/// Times the waits of one leader.
public struct Stopwatch: Sendable {
    /// The waits of earlier leaders, until this one knows whether they go on.
    private var inherited: [TimedWait: Instant]
    private var previous: [TimedWait: Instant] = [:]
    private var running: [TimedWait: Instant] = [:]

    public init(inherited: [TimedWait: Instant] = [:]) { self.inherited = inherited }

    /// The condition holds in this round. A new wait begins at `start`.
    public mutating func since(_ wait: TimedWait, orFrom start: Instant) -> Instant {
        keep(wait)
        let since = running[wait] ?? start
        running[wait] = since
        return since
    }

    public mutating func elapsed(_ wait: TimedWait, at now: Instant) -> Duration { now - since(wait, orFrom: now) }

    /// This round cannot tell whether the condition holds. A wait that has begun goes on.
    public mutating func keep(_ wait: TimedWait) {
        if running[wait] == nil { running[wait] = previous[wait] ?? inherited[wait] }
    }

    /// Ends the waits that this round has not named. `isInformed`: each node has reported, or is absent.
    public mutating func endRound(isInformed: Bool = true) {
        previous = running
        running = [:]
        if isInformed { inherited = [:] }
    }

    /// The waits that belong in the agreed state, and how long each has lasted.
    public func lasting(at now: Instant) -> [TimedWait: Duration] {
        inherited.merging(previous) { $1 }.mapValues { now - $0 }.filter { $0.value >= $0.key.commitDelay }
    }
}
