// One group under test, as its leader sees it. It has two ranks by default.

import Base
import Diagnosis
import Supervision

struct GroupDriver {
    static let policy = SupervisionPolicy()
    static let wallStart: Int64 = 1_795_547_128_120

    private var machine: GroupMachine
    private var stopwatch = Stopwatch()
    var now = Instant.zero + .seconds(1000)
    var view: GroupView

    init(ranks: Int = 2) {
        machine = GroupMachine(policy: Self.policy)
        view = GroupView(ranks: (0..<ranks).map { Self.rank($0, nil) })
        view.group = GroupName("prefill-0")
    }

    /// A generation that serves and was polled once.
    static func serving(ranks: Int = 2) -> GroupDriver {
        var group = GroupDriver(ranks: ranks)
        group.view.hasLoaded = true
        for index in 0..<ranks { group.set(index, index == 0 ? .ready : .loading) }
        _ = group.decide()
        return group
    }

    static func rank(
        _ index: Int, _ state: ShardState?, since: Int64 = wallStart, absentSince: Instant? = nil,
        hostAnsweredAt: Instant? = nil, hasReported: Bool = true, reason: ShardReason? = nil,
        logTail: [String] = [],
        endedAt: EndTime? = nil, progress: LoadingProgress? = nil, blocked: BlockedProcesses? = nil,
        work: Int = 0, clockAhead: Duration = .zero
    ) -> RankView {
        let shard = ShardID(group: GroupName("prefill-0"), generation: Generation(3), rank: NodeRank(index))
        var report = state.map {
            ShardReport(
                shard: shard, state: $0, processID: 1,
                since: WallTime(millisecondsSinceEpoch: since), reason: reason, logTail: logTail,
                endedAt: endedAt, progress: progress)
        }
        report?.blocked = blocked
        report?.work = work
        return RankView(
            node: NodeID("node-\(index + 1)"), rank: NodeRank(index), absentSince: absentSince,
            hostAnsweredAt: hostAnsweredAt, hasReported: hasReported, report: report,
            clockAhead: clockAhead)
    }

    mutating func set(
        _ index: Int, _ state: ShardState?, after: Duration = .zero, hasReported: Bool = true,
        reason: ShardReason? = nil, logTail: [String] = [], endedAfterMicroseconds: Int64? = nil,
        progress: LoadingProgress? = nil, work: Int = 0, clockAhead: Duration = .zero
    ) {
        view.ranks[index] = Self.rank(
            index, state, since: Self.wallStart + after.nanoseconds / 1_000_000,
            hasReported: hasReported, reason: reason, logTail: logTail,
            endedAt: endedAfterMicroseconds.map {
                EndTime(microsecondsSinceEpoch: Self.wallStart * 1000 + $0)
            }, progress: progress, work: work, clockAhead: clockAhead)
    }

    /// The node of a rank becomes unreachable. The leader discards its last report.
    mutating func lose(_ index: Int, since: Instant? = nil, hostAnswers: Bool = false) {
        view.ranks[index] = Self.rank(
            index, nil, absentSince: since ?? now, hostAnsweredAt: hostAnswers ? now : nil, hasReported: false)
    }

    /// The agent is still absent, and its host answers again.
    mutating func hostAnswers(_ index: Int) {
        lose(index, since: view.ranks[index].absentSince, hostAnswers: true)
    }

    mutating func decide() -> GroupDecision {
        defer { stopwatch.endRound() }
        let decision = machine.decide(view, &stopwatch, at: now)
        if decision.badTime.differs(from: view.badTime) { view.badTime = decision.badTime }
        return decision
    }

    mutating func decide(after duration: Duration) -> GroupDecision {
        now = now + duration
        return decide()
    }

    mutating func engineAnswers(_ result: ProbeResult) {
        machine.masterProbed(result, at: now)
    }

    var nextDeadline: Instant? { machine.nextDeadline }

    /// A new leader starts, and no wait was agreed.
    mutating func changeLeader(to policy: SupervisionPolicy = Self.policy) {
        machine = GroupMachine(policy: policy)
        stopwatch = Stopwatch()
    }

    /// A new leader continues the waits after this time.
    mutating func elect(after duration: Duration) {
        now = now + duration
        machine = GroupMachine(policy: Self.policy)
    }
}

/// The place of a rank in the driver's group.
func rankPlace(_ rank: Int) -> RankPlace {
    RankPlace(NodeRank(rank), on: NodeID("node-\(rank + 1)"))
}

extension ShardReason {
    static let crash = exited(.code(1))
    static let silence = probesFail(for: .seconds(25), .failing("timed out"))
}

extension EndReason {
    static let crash = rankFailed(RankProblem(rankPlace(1), .exited, .crash))
}
