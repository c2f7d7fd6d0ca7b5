// What the leader knows about one running generation, and its judgement.

import Profiles
public import Base

/// A running generation as its leader sees it at one moment.
public struct GroupView: Hashable, Sendable {
    /// They name its waits in the ``Stopwatch``.
    public var group: GroupName?
    public var generation = Generation.none
    /// Whether this generation has loaded, or would lose no loading progress if it ended.
    public var hasLoaded = false
    /// Whether no request is answered until this group serves.
    public var isAwaited = false
    public var health = Health.unknown
    /// How long a load of the group takes. Nil if none was measured.
    public var load: Duration?
    /// The agreed value. A leader continues from it.
    public var badTime = BadTime()
    public var takesTraffic = true
    /// Whether it is a router that cannot become ready, because no engine of some role gets requests.
    public var lacksWorkers: Bool = false
    /// Whether the group has ``EndHistory/failedTests``, and no other nodes to try.
    public var repeatsRestart = false
    /// The ranks in order.
    public var ranks: [RankView]

    public init(ranks: [RankView]) { self.ranks = ranks }

    var isEngine: Bool { group?.role?.isEngine == true }

    /// The probe of a busy engine fails too. So it counts only if the test requests say nothing.
    var withoutOverruledProbe: GroupView {
        guard health.overrulesProbe, let report = ranks.first?.report,
            report.shard.group.role != .router, report.reason?.failsProbes == true
        else { return self }
        var view = self
        view.ranks[0].report?.state = .ready
        view.ranks[0].report?.reason = nil
        return view
    }

    /// Whether a rank has failed, or its host is gone.
    public func isBroken(at now: Instant) -> Bool {
        ranks.contains { rank in
            let isHostGone = rank.absentSince != nil && !rank.hostAnswers(at: now)
            return rank.hasFailed || isHostGone
        }
    }

    /// The rank whose processes are stopped or hang in the kernel.
    public var blockedEvidence: CanaryFinding.Evidence? {
        guard let rank = ranks.blocked, let processes = rank.report?.blocked else { return nil }
        return .blocked(rank.place, processes)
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
    public fileprivate(set) var report: ShardReport?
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
        guard let hostAnsweredAt else { return true }
        return now - hostAnsweredAt >= Self.hostAnswerLifetime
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
    /// The group has served, but a node is unreachable and the engine does not answer. The generation has not ended
    /// yet.
    case down
    case stopping
    /// The group waits before the next launch after a failure.
    case backoff
    /// Its revision has never served, and another start would fail too. The operator must act.
    case failed
    /// The operator stopped the group.
    case stopped
}

/// Whether an engine or a router answers requests.
public enum Answer: String, Hashable, Sendable {
    case yes, no
    /// It has served, and the leader cannot tell whether it still does.
    case unknown
}

/// The leader's judgement of a running generation.
public struct GroupDecision: Hashable, Sendable {
    public let condition: GroupCondition
    /// Nil if the condition says enough.
    public let reason: GroupReason?
    /// Set if the generation has failed.
    public var end: EndCause?
    public var answers = Answer.no
    public var badTime = BadTime()
    /// Since when rank 0 is ready. Nil unless it is healthy now.
    public var healthySince: Instant?
    /// How long the group waits at most. Nil if there is no limit.
    public var until: Instant?
    /// Whether the leader must probe the engine, because the agent of rank 0 cannot.
    public var probesMaster = false

    init(_ condition: GroupCondition, _ reason: GroupReason? = nil) {
        self.condition = condition
        self.reason = reason
    }

    init(ending cause: EndCause) {
        self.init(.stopping, .ending(cause.reason))
        end = cause
    }

    /// The decision as the rules read it. `view` is the one that was decided.
    public func verdict(on view: GroupView, at now: Instant) -> HealthVerdict {
        if let end { return .failed(end, at: nil) }
        if let finding = view.health.finding { return .failing(finding) }
        if case .neverAnswered(let finding) = view.health { return .neverAnswered(finding) }
        switch answers {
        case .yes: return .serving(steadyFor: healthySince.map { now - $0 }, tests: view.health)
        case .unknown: return .unknown
        case .no: return .down
        }
    }
}
