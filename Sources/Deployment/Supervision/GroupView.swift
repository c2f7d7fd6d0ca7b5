// The leader's knowledge about one group: the replicated state and the reports.

public import Base

/// A group as its leader sees it at one moment.
public struct GroupView: Hashable, Sendable {
    public enum Phase: Hashable, Sendable {
        case idle, running
        case ended(EndCause)
        case failed(EndCause)
    }

    public var phase: Phase
    public var generation: Generation
    public var failures: Int
    /// What follows from these failures.
    public var restartRule = RestartRule.served
    public var isWanted = true
    /// Set if the plan requires another launch than the running one.
    public var change: EndReason?
    /// What the change of the running generation waits for. If it has a change and this is nil, it must end.
    public var heldBack: GroupWait?
    /// Whether this generation has served, or would lose no loading progress if it ended.
    public var hasServed = false
    /// Set if a node or a group that this generation needs is gone. Then this generation must end.
    public var lostDependency: EndReason?
    /// How long all ranks must have been gone before a launch, so that other groups notice it. Nil if no group must
    /// notice.
    public var silence: Duration?
    /// Whether no request is answered until this group serves.
    public var isAwaited = false
    /// Why the group has no nodes. Nil if it has them.
    public var unplaced: GroupWait?
    /// Why a launch must wait. Nil if it need not.
    public var prerequisite: GroupWait?
    /// A launch obstacle, or a note that the launch gate is still running. It should disappear within moments.
    public var obstacle: GroupWait?
    /// What the leader waits for before it adopts a running generation that is not in the replicated state. Nil if
    /// there is none.
    public var orphan: GroupWait?
    /// Which node will take the rank of a lost node, and when. Nil if unknown.
    public var takeover: Takeover?
    /// What the test requests say about the running generation. Nil if none has failed.
    public var canary: CanaryFinding?
    /// The ranks in order, as launched if the group runs, else as planned.
    public var ranks: [RankView]
    /// Shards of any generation of the group that still run.
    public var leftovers: [Leftover] = []

    public init(phase: Phase, generation: Generation, failures: Int, ranks: [RankView]) {
        self.phase = phase
        self.generation = generation
        self.failures = failures
        self.ranks = ranks
    }
}

/// One rank of a group as its leader sees it.
public struct RankView: Hashable, Sendable {
    public let node: NodeID
    public let rank: NodeRank
    /// Since when its node is unreachable. Nil if the node is present.
    public let absentSince: Instant?
    /// When its host last answered. Either the host reported that the agent is gone, for example by refusing a
    /// connection, or the agent connected again. Nil if it never answered.
    public let hostAnsweredAt: Instant?
    /// Whether its node has reported to this leader.
    public let hasReported: Bool
    /// The node's report about its shard of the newest generation.
    public let report: ShardReport?
    /// How far the clock of its node is ahead of the leader's clock.
    public let clockAhead: Duration

    public init(
        node: NodeID, rank: NodeRank, absentSince: Instant?, hostAnsweredAt: Instant? = nil,
        hasReported: Bool, report: ShardReport?, clockAhead: Duration = .zero
    ) {
        self.clockAhead = clockAhead
        self.node = node
        self.rank = rank
        self.absentSince = absentSince
        self.hostAnsweredAt = hostAnsweredAt
        self.hasReported = hasReported
        self.report = report
    }

    var place: RankPlace { RankPlace(rank, on: node) }
    var problem: RankProblem { RankProblem(place, report?.state ?? .waiting, report?.reason) }
    var logTail: [String] { report?.logTail ?? [] }

    /// How long an answer of the host is valid. The leader tries to connect every second.
    static let hostAnswerLifetime = Duration.seconds(5)

    /// Whether the host of an unreachable node reports that only the agent is gone.
    public func hostAnswers(at now: Instant) -> Bool {
        guard let absentSince, let hostAnsweredAt else { return false }
        return hostAnsweredAt >= absentSince && now - hostAnsweredAt < Self.hostAnswerLifetime
    }

    /// Whether the host has not answered recently. Its last answer may be what showed that the agent is gone.
    func isHostSilent(at now: Instant) -> Bool {
        hostAnsweredAt.map { now - $0 >= Self.hostAnswerLifetime } ?? true
    }

    /// Whether its process ended without an order.
    var hasEnded: Bool {
        absentSince == nil && report?.state.isOver == true
    }

    /// Whether the process runs but permanently lost a scheduler.
    private var isBroken: Bool {
        absentSince == nil && report?.state == .unresponsive && report?.endedAt != nil
    }

    /// Whether the rank ended or permanently lost a scheduler. The time shows which rank was the first.
    var hasFailed: Bool { hasEnded || isBroken }

    /// When its process ended, by the leader's clock. If nobody observed the end, the time when its agent noticed it.
    var failedAt: EndTime {
        guard let report else { return EndTime(microsecondsSinceEpoch: .max) }
        let reported = report.endedAt ?? EndTime(report.since)
        let (time, overflows) = reported.microsecondsSinceEpoch.subtractingReportingOverflow(
            clockAhead.nanoseconds / 1000)
        return overflows ? reported : EndTime(microsecondsSinceEpoch: time)
    }
}

/// The state of a group in one word.
public enum GroupCondition: String, Codable, Hashable, Sendable, CaseIterable {
    /// The group waits for a node, a report or another group.
    case waiting
    case starting
    case ready
    /// A part of the group is unreachable, answers badly or makes no loading progress.
    case degraded
    /// The group has served, but a node is unreachable and the engine does not answer. The generation has not ended yet.
    case down
    case stopping
    /// The group waits before the next launch after a failure.
    case backoff
    /// Another start would fail too. The operator must act.
    case failed
    /// The operator stopped the group.
    case stopped
}

/// The leader's decision about a group.
public struct GroupDecision: Hashable, Sendable {
    public enum Proposal: Hashable, Sendable {
        case launch
        case end(EndCause)
        case giveUp
        case settle
    }

    public let condition: GroupCondition
    /// Nil if the condition says enough.
    public let reason: GroupReason?
    public var proposal: Proposal?
    /// Whether the engine is known to answer.
    public var serves = false
    /// Whether the engine may answer although this leader does not know it yet.
    public var mayServe = false
    /// When the next launch is due, if there is no other obstacle. Nil if the group does not wait for a time.
    public var launchAt: Instant?
    /// How long the group waits at most. Nil if there is no limit.
    public var until: Instant?
    /// What happens after that time, if known.
    public var then: Takeover?
    /// Whether the leader must probe the engine, because the agent of rank 0 cannot.
    public var probesMaster = false
    /// Whether the group probably needs an operator.
    public var needsOperator = false
    /// Whether a launch may follow soon, so the launch gate should examine the nodes.
    public var isLaunchNear = false

    init(
        _ condition: GroupCondition, _ reason: GroupReason? = nil, proposal: Proposal? = nil,
        probesMaster: Bool = false
    ) {
        self.condition = condition
        self.reason = reason
        self.proposal = proposal
        self.probesMaster = probesMaster
    }
}
