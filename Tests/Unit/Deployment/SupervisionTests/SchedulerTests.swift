// A scheduler process ends while the main process of its engine continues.

import Base
import Supervision
import Testing

@Suite struct SchedulerTests {
    private static let loss = ShardDamage.schedulersLost([SchedulerID("TP3")], running: 15, expected: 16)

    private static func finding(running: Int, ended: [String] = [], at time: Int64? = nil) -> SchedulerReport {
        SchedulerReport(
            expected: 16, running: running, ended: ended.map { SchedulerID($0) },
            endedAt: time.map { EndTime(microsecondsSinceEpoch: $0) })
    }

    @Test(arguments: [3, 15, 16])
    func `schedulers that start do not change the state of the shard`(running: Int) {
        var shard = ShardDriver.loading(rank: 1)
        shard.take(.schedulers(Self.finding(running: running)))
        #expect(shard.state == .loading && shard.actions.isEmpty)
    }

    @Test(arguments: [
        (15, ["TP19"]), (14, ["PP1 TP0", "PP1 TP1"]),
        // It was killed during loading, before all schedulers had started.
        (4, ["TP2"]),
    ])
    func `a lost scheduler is named and makes the shard unresponsive`(running: Int, ended: [String]) {
        let loss = ShardDamage.schedulersLost(ended.map { SchedulerID($0) }, running: running, expected: 16)
        for rank in [0, 1] {
            var shard = ShardDriver.loading(rank: rank)
            shard.take(.schedulers(Self.finding(running: running, ended: ended, at: 7)))
            #expect(shard.state == .unresponsive && shard.report.reason == .broken(loss))
            #expect(shard.report.endedAt == EndTime(microsecondsSinceEpoch: 7))
            #expect(shard.report.processID == 4711, "it runs")
        }
    }

    @Test func `answers of rank 0 do not clear the loss of a scheduler`() {
        var shard = ShardDriver.ready()
        shard.wait(.seconds(5))
        #expect(shard.wanted == [.probe(.liveness)])
        shard.take(.schedulers(Self.finding(running: 15, ended: ["TP3"], at: 7)))
        let report = shard.report
        shard.take(.probed(.answers), .schedulers(Self.finding(running: 16)), .tick)
        #expect(shard.report == report)
        #expect(shard.machine.nextDeadline == nil, "nothing is asked any more")
    }

    @Test func `if the main process ends later, the report keeps the first cause and its time`() {
        var shard = ShardDriver.ready()
        shard.take(.schedulers(Self.finding(running: 15, ended: ["TP3"], at: 7)))
        let end = EndTime(microsecondsSinceEpoch: 9)
        shard.take(.exited(.signal(9), at: end, logTail: ["last"]))
        #expect(shard.state == .exited && shard.report.logTail == ["last"])
        #expect(shard.report.reason == .exited(.signal(9), after: Self.loss))
        #expect(shard.report.endedAt == EndTime(microsecondsSinceEpoch: 7))
    }

    @Test func `schedulers that end while the shard is being stopped are no failure`() {
        var shard = ShardDriver.ready()
        shard.take(.end, .schedulers(Self.finding(running: 3, ended: ["TP3"], at: 7)))
        #expect(shard.state == .stopping)
        shard.take(.stopped(.signal(9)))
        #expect(shard.state == .stopped)
    }

    @Test func `a lost scheduler ends the generation, and its rank is named`() {
        var group = GroupDriver.serving()
        group.set(1, .unresponsive, reason: .broken(Self.loss), endedAfterMicroseconds: 100)
        #expect(group.decide().end == nil, "others may have fallen before it")
        let decision = group.decide(after: GroupDriver.policy.collectWindow)
        #expect(decision.end?.kind == .failure && decision.end?.rank == NodeRank(1))
        #expect(decision.end?.reason == .rankFailed(RankProblem(rankPlace(1), .unresponsive, .broken(Self.loss))))
    }

    @Test func `the rank that lost a scheduler is named, not a rank that ended because of it`() {
        var group = GroupDriver.serving(ranks: 3)
        group.set(2, .exited, reason: .crash, endedAfterMicroseconds: 900)
        group.set(1, .unresponsive, reason: .broken(Self.loss), endedAfterMicroseconds: 100)
        _ = group.decide()
        let decision = group.decide(after: GroupDriver.policy.collectWindow)
        #expect(decision.end?.rank == NodeRank(1))
        #expect(decision.end?.reason == .rankFailed(RankProblem(rankPlace(1), .unresponsive, .broken(Self.loss))))
    }
}
