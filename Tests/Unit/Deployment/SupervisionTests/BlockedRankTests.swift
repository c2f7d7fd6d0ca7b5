// Rank 0 does not answer because a process of another rank is stopped or blocked. That other rank is named.

import Base
import Diagnosis
import Supervision
import Testing

@Suite struct BlockedRankTests {
    private static let stopped = BlockedProcesses(stopped: [.init(77)])
    private static let stuck = BlockedProcesses(inKernel: [.init(9, scheduler: SchedulerID("TP3"))])
    private static let blockedProblem = RankProblem(rankPlace(1), .loading, stopped.map(ShardReason.blocked))

    /// Rank 0 reports its own state, and rank 1 reports a stopped or blocked process.
    private func group(
        _ state: ShardState, _ blocked: BlockedProcesses?, ofMaster: BlockedProcesses? = nil
    ) -> GroupDriver {
        var group = GroupDriver.serving()
        group.view.ranks[0] = GroupDriver.rank(0, state, reason: .silence, blocked: ofMaster)
        group.view.ranks[1] = GroupDriver.rank(1, .loading, logTail: ["last"], blocked: blocked)
        return group
    }

    @Test func `the rank with a stopped process is the cause, not the rank that does not answer`() {
        var group = group(.unresponsive, Self.stopped)
        let end = group.decide().end
        #expect(end?.kind == .failure && end?.rank == NodeRank(1) && end?.node?.name == "node-2")
        #expect(
            end?.reason
                == .rankFailed(Self.blockedProblem, silentRank: RankProblem(rankPlace(0), .unresponsive, .silence)))
        #expect(end?.logTail == ["last"])
    }

    @Test func `a stopped process is reported as soon as rank 0 does not answer, but not earlier`() {
        var group = group(.ready, Self.stopped)
        let suspected = group.decide()
        #expect(suspected.condition == .degraded && suspected.answers == .no)
        #expect(suspected.reason == .rank(Self.blockedProblem, silentRank: RankProblem(rankPlace(0), .ready, .silence)))
        group.view.ranks[0] = GroupDriver.rank(0, .ready)
        #expect(group.decide().condition == .ready)
    }

    @Test func `a stopped process is named as the cause before one that is blocked in the kernel`() {
        var group = group(.unresponsive, Self.stopped, ofMaster: Self.stuck)
        #expect(group.decide().end?.rank == NodeRank(1))
    }

    @Test func `rank 0 is the cause if its own process is blocked`() {
        var group = group(.unresponsive, nil, ofMaster: Self.stuck)
        let end = group.decide().end
        let blockedProblem = RankProblem(rankPlace(0), .unresponsive, Self.stuck.map(ShardReason.blocked))
        #expect(
            end?.reason == .rankFailed(blockedProblem, silentRank: RankProblem(rankPlace(0), .unresponsive, .silence)))
    }

    @Test func `if loading makes no progress, the rank with a stopped process is the cause`() {
        var group = GroupDriver()
        let far = LoadingProgress(phase: .memory, moves: 40)
        group.view.ranks[0] = GroupDriver.rank(0, .loading, progress: LoadingProgress(phase: .weights, moves: 3))
        group.view.ranks[1] = GroupDriver.rank(1, .loading, progress: far, blocked: Self.stopped)
        _ = group.decide()
        let end = group.decide(after: GroupDriver.policy.loadStall).end
        #expect(end?.rank == NodeRank(1))
        #expect(end?.reason == .loadStalled(rankPlace(1), far, Self.stopped, for: GroupDriver.policy.loadStall))
    }

    @Test func `stopped processes are reported without those that wait for them in the kernel`() {
        #expect(BlockedProcesses(stopped: [.init(77)], inKernel: [.init(9)]) == Self.stopped)
        #expect(Self.stopped?.failureKind == .stopped && Self.stuck?.failureKind == .inKernel)
        #expect(BlockedProcesses() == nil)
    }
}

@Suite struct ProbeReasonTests {
    @Test func `the report updates the time without an answer while the next probe is pending`() {
        var shard = ShardDriver.ready()
        shard.wait(ShardDriver.policy.livenessInterval)
        shard.wait(.seconds(25))
        shard.take(.probed(.failing("timed out")))
        shard.wait(ShardDriver.policy.readinessInterval)
        var told: Set<ShardReason?> = []
        for _ in 0..<4 where shard.waitForDeadline() { told.insert(shard.report.reason) }
        #expect(told.contains(.probesFail(for: .seconds(31), .failing("timed out"))), "\(told)")
        #expect(told.count == 4 && shard.state == .ready)
    }

    @Test func `an engine that answers with an error is not reported as silent`() {
        var shard = ShardDriver.ready()
        shard.wait(ShardDriver.policy.livenessInterval)
        shard.take(.probed(.starting("HTTP 503 no worker")))
        #expect(shard.report.reason == .probesFail(for: .zero, .starting("HTTP 503 no worker")))
    }
}

@Suite struct GroupAnswerTests {
    @Test func `with one node unreachable, the report still says that the engine does not answer`() {
        var group = GroupDriver.serving()
        group.lose(1, hostAnswers: true)
        let answering = group.decide()
        #expect(answering.reason == .agentsAbsent([NodeID("node-2")]) && answering.answers == .yes)
        group.set(0, .ready, reason: .silence)
        let decision = group.decide()
        #expect(decision.answers == .no && decision.condition == .degraded && decision.end == nil)
        #expect(decision.reason == .agentsAbsent([NodeID("node-2")], master: .silence))
    }

    @Test func `a leader without a report from rank 0 does not say that the group is down`() {
        var group = GroupDriver.serving()
        group.set(0, nil, hasReported: false)
        let decision = group.decide()
        #expect(decision.condition == .waiting && decision.answers == .unknown)
    }
}
