// When a leader lets a running generation continue, and when it ends it.

import Base
import Supervision
import Testing

@Suite struct GroupRunningTests {
    @Test func `an engine that does not answer is reported long before its generation ends`() {
        var group = GroupDriver.serving()
        group.set(0, .ready, reason: .silence)
        let decision = group.decide(after: .seconds(3600))
        #expect(decision.condition == .degraded && decision.end == nil)
        #expect(decision.reason == .rank(RankProblem(rankPlace(0), .ready, .silence)))
    }

    /// One row of the decision table: the states of the two ranks and the expected decision.
    @Test(
        arguments: [
            (nil, nil, .starting, ""),
            (.waiting, .loading, .starting, ""),
            (.starting, .starting, .starting, ""),
            (.loading, .loading, .starting, ""),
            (.loading, .waiting, .starting, ""),
            (.ready, .loading, .ready, ""),
            (.ready, nil, .ready, ""),
            (.unresponsive, .loading, .stopping, "node-1"),
            (.ready, .exited, .stopping, ""),
            (.exited, .exited, .stopping, "node-1"),
            (.stopped, .stopped, .stopping, "node-1"),
        ] as [(ShardState?, ShardState?, GroupCondition, String)])
    func `the states of the ranks determine the decision`(
        first: ShardState?, second: ShardState?, condition: GroupCondition, blamed: String
    ) {
        var group = GroupDriver()
        group.set(0, first)
        group.set(1, second)
        let decision = group.decide()
        #expect(decision.condition == condition)
        #expect((decision.end?.node?.name ?? "") == blamed)
        #expect(!decision.probesMaster)
    }

    @Test func `a rank that waits is named while the group starts`() {
        var group = GroupDriver()
        group.set(0, .loading, reason: .notServingYet(.refused))
        #expect(group.decide().reason == .loading(.notServingYet(.refused)))
        group.set(1, .waiting, reason: .portInUse(Endpoint(host: "10.0.0.1", port: 8000), "held"))
        #expect(
            group.decide().reason
                == .rank(
                    RankProblem(rankPlace(1), .waiting, .portInUse(Endpoint(host: "10.0.0.1", port: 8000), "held"))))
    }

    @Test func `the rank that failed first is named even if its report arrives last`() {
        var group = GroupDriver.serving(ranks: 4)
        group.set(3, .exited, after: .milliseconds(1250), reason: .crash)
        #expect(group.decide().end == nil)
        #expect(group.nextDeadline == group.now + GroupDriver.policy.collectWindow)
        group.set(2, .exited, after: .milliseconds(1000), reason: .exited(.signal(9)), logTail: ["x"])
        #expect(group.decide(after: .milliseconds(200)).end == nil)
        let cause = group.decide(after: .milliseconds(100)).end
        #expect(cause == EndCause(.rankFailed(RankProblem(rankPlace(2), .exited, .exited(.signal(9)))), logTail: ["x"]))
    }

    /// For each rank, the time of its agent's report and the end of its process.
    @Test(
        arguments: [
            ([(0, 900), (5, 200)], 1), ([(5, 200), (0, 900)], 0), ([(0, 200), (0, 200)], 0),
            // Nobody observed the second end. The process had already ended when it was checked.
            ([(0, 900), (1, nil)], 0), ([(2, 1900), (1, nil)], 1),
        ] as [([(Int, Int64?)], Int)])
    func `the rank whose process ended first is named, whichever report arrives first`(
        ranks: [(told: Int, endedMicroseconds: Int64?)], named: Int
    ) {
        var group = GroupDriver.serving()
        for (index, rank) in ranks.enumerated() {
            group.set(index, .exited, after: .milliseconds(rank.told), endedAfterMicroseconds: rank.endedMicroseconds)
        }
        #expect(group.decide().end?.rank == NodeRank(named))
    }

    @Test func `different clocks on the nodes do not change which rank failed first`() {
        var group = GroupDriver.serving()
        group.set(0, .exited, after: .milliseconds(5), endedAfterMicroseconds: 200_000)
        group.set(1, .exited, after: .milliseconds(5), endedAfterMicroseconds: 30_000_000, clockAhead: .seconds(30))
        #expect(group.decide().end?.rank == NodeRank(1))
    }

    @Test func `if several ranks fail at the same time, the lowest one is named`() {
        var group = GroupDriver.serving(ranks: 3)
        group.set(2, .exited)
        group.set(1, .exited)
        _ = group.decide()
        #expect(group.decide(after: .seconds(1)).end?.rank == NodeRank(1))
    }

    @Test func `once every rank has ended, the leader decides without further waiting`() {
        var group = GroupDriver.serving()
        group.set(0, .exited, after: .seconds(2))
        group.set(1, .exited, after: .seconds(1))
        #expect(group.decide().end?.rank == NodeRank(1))
    }

    @Test func `if a rank ends after a node became unreachable, the lost node is the cause`() {
        var group = GroupDriver.serving()
        group.set(0, .exited, reason: .crash)
        group.lose(1)
        let cause = group.decide().end
        #expect(cause?.kind == .nodeLost && cause?.node == NodeID("node-2"))
        #expect(cause?.reason == .failedAfterLoss(of: rankPlace(1), RankProblem(rankPlace(0), .exited, .crash)))
    }

    @Test func `if an engine hangs after a node became unreachable, the lost node is the cause`() {
        var group = GroupDriver.serving()
        group.lose(1)
        _ = group.decide()
        group.view.load = .seconds(360)
        group.set(0, .unresponsive, reason: .silence)
        #expect(group.decide().end == nil)
        group.engineAnswers(.failing("timeout"))
        #expect(group.decide(after: .seconds(89)).end == nil)
        group.engineAnswers(.failing("timeout"))
        #expect(group.decide(after: .seconds(1)).end?.kind == .nodeLost)
    }

    @Test func `a new leader gives a silent engine the time to recover from a cut`() {
        var group = GroupDriver()
        group.view.hasLoaded = true
        group.view.load = .seconds(360)
        group.set(0, .unresponsive, reason: .probesFail(for: .seconds(60), .unreachable("timeout")))
        #expect(group.decide().end == nil)
        #expect(group.decide(after: .seconds(89)).end == nil)
        #expect(group.decide(after: .seconds(1)).end != nil)
    }

    /// Rank 0 has ended or hangs. The agent of rank 1 has been absent for the given time, and its host answers or does
    /// not.
    @Test(arguments: [ShardState.exited, .unresponsive], [(1, true), (3600, true), (3600, false)])
    func `a rank that fails by itself is the cause, even if another rank's agent is absent`(
        state: ShardState, absence: (seconds: Int64, hostAnswers: Bool)
    ) {
        var group = GroupDriver.serving()
        group.lose(1)
        _ = group.decide()
        _ = group.decide(after: .seconds(absence.seconds))
        if absence.hostAnswers { group.hostAnswers(1) }
        group.set(0, state, reason: .crash, logTail: ["last words"])
        let absent = AbsentRank(rankPlace(1), for: .seconds(absence.seconds))
        let reason = EndReason.rankFailed(RankProblem(rankPlace(0), state, .crash), absent: [absent])
        #expect(group.decide().end == EndCause(reason, logTail: ["last words"]))
    }

    @Test func `a lost node does not use up the restart budget`() {
        var group = GroupDriver(ranks: 2)
        group.set(0, .exited)
        group.lose(1)
        #expect(group.decide().end?.isFailure == false)
    }

    @Test func `an interruption resets the time since which a generation is healthy`() {
        var group = GroupDriver.serving()
        let first = group.now
        #expect(group.decide(after: .seconds(200)).healthySince == first && group.nextDeadline == nil)
        group.set(0, .loading)
        #expect(group.decide().healthySince == nil)
        group.set(0, .ready)
        #expect(group.decide(after: .seconds(1)).healthySince == first + .seconds(201))
    }

    @Test(arguments: [Health.busy, .unknown])
    func `a restart of its agent does not end an engine that is too busy for probes`(health: Health) {
        var group = GroupDriver.serving()
        group.view.health = health
        group.set(0, .unresponsive, reason: .servesOnlyInLog(for: .seconds(60), .starting("HTTP 503")))
        #expect(group.decide().end == nil && group.decide(after: .seconds(239)).end == nil)
        #expect((group.decide(after: .seconds(1)).end == nil) == (health == .busy))
    }
}
