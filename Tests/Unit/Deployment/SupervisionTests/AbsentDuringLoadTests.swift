// A node is unreachable from the leader while its engine loads. A restart would cost half an hour, and an engine that
// loads answers no probe.

import Base
import Diagnosis
import Supervision
import Testing

@Suite struct AbsentDuringLoadTests {
    private let policy = GroupDriver.policy

    private static func weights(_ moves: Int) -> LoadingProgress {
        LoadingProgress(phase: .weights, steps: LoadingProgress.Steps(done: min(moves, 29), total: 29), moves: moves)
    }

    /// A group of two ranks that load. The node of the given rank has just become unreachable.
    private func absent(_ index: Int = 1, hostAnswers: Bool, progress: LoadingProgress? = weights(0)) -> GroupDriver {
        var group = GroupDriver()
        for rank in 0..<2 { group.set(rank, .loading, progress: progress) }
        _ = group.decide()
        group.lose(index, hostAnswers: hostAnswers)
        _ = group.decide()
        return group
    }

    @Test(arguments: [0, 1])
    func `a slow restart of an agent does not interrupt the loading of its engine`(index: Int) {
        var group = absent(index, hostAnswers: true)
        for second in 1...300 {
            group.hostAnswers(index)
            if second % 60 == 0 {
                group.set(1 - index, .loading, progress: Self.weights(second / 60))
            }
            let decision = group.decide(after: .seconds(1))
            #expect(decision.condition == .degraded && decision.end == nil, "\(second) s")
        }
        group.set(index, .loading, progress: Self.weights(9))
        #expect(group.decide().condition == .starting)
    }

    @Test func `the decision says what the group waits for, and until when`() {
        var group = absent(hostAnswers: true)
        let decision = group.decide()
        #expect(decision.reason == .nodeAbsent(NodeID("node-2"), .loadProgress))
        #expect(decision.until == group.now + policy.loadStall)
        group = absent(hostAnswers: false)
        #expect(group.decide().reason == .nodeAbsent(NodeID("node-2"), .hostSilent))
        #expect(group.decide().until == group.now + policy.unresponsiveAfter)
    }

    @Test func `an unreachable node gets as much time as an engine that does not answer`() {
        var group = absent(hostAnswers: false)
        group.set(0, .loading, progress: Self.weights(1))
        #expect(group.decide(after: policy.unresponsiveAfter - .seconds(1)).end == nil)
        group.set(0, .loading, progress: Self.weights(2))
        let cause = group.decide(after: .seconds(1)).end
        #expect(cause?.kind == .nodeLost && cause?.node == NodeID("node-2"))
    }

    @Test func `if the host stops answering later, the limit counts from that time`() {
        var group = absent(hostAnswers: true)
        for _ in 0..<100 {
            group.hostAnswers(1)
            #expect(group.decide(after: .seconds(1)).end == nil)
        }
        group.hostAnswers(1)
        #expect(group.decide(after: policy.unresponsiveAfter - .seconds(1)).end == nil)
        #expect(group.decide(after: .seconds(1)).end?.kind == .nodeLost)
    }

    @Test func `the wait for an absent agent ends when no rank makes progress any more`() {
        var group = absent(hostAnswers: true)
        let lost = group.now
        while group.now - lost < policy.loadStall - .seconds(1) {
            group.hostAnswers(1)
            #expect(group.decide(after: .seconds(1)).end == nil)
        }
        group.hostAnswers(1)
        let cause = group.decide(after: .seconds(1)).end
        #expect(cause?.reason == .nodeLost(rankPlace(1), hostAnswers: true, stalledFor: policy.loadStall))
    }

    /// The first engine's log shows no progress. The second engine is in its warm-up, which has its own limit.
    @Test(arguments: [nil, LoadingProgress(phase: .warmup, moves: 90)])
    func `where little progress can be seen, the wait lasts five times as long`(progress: LoadingProgress?) {
        var group = absent(hostAnswers: true, progress: progress)
        let lost = group.now
        #expect(group.decide().until == lost + policy.loadStall * 5)
        while group.now - lost < policy.loadStall * 5 - .seconds(2) {
            group.hostAnswers(1)
            #expect(group.decide(after: .seconds(2)).end == nil)
        }
        group.hostAnswers(1)
        #expect(group.decide(after: .seconds(2)).end?.kind == .nodeLost)
    }

    @Test func `the wait for an absent agent lasts as long as another rank works`() {
        var group = absent(hostAnswers: true)
        for work in 1...2000 {
            group.hostAnswers(1)
            group.set(0, .loading, progress: Self.weights(0), work: work)
            #expect(group.decide(after: .seconds(4)).end == nil)
        }
    }

    @Test func `if two nodes are absent, the one whose host does not answer ends the wait`() {
        var group = GroupDriver(ranks: 3)
        for rank in 0..<3 { group.set(rank, .loading, progress: Self.weights(0)) }
        _ = group.decide()
        group.lose(1, hostAnswers: true)
        group.lose(2)
        _ = group.decide()
        _ = group.decide(after: policy.unresponsiveAfter - .seconds(1))
        group.hostAnswers(1)
        #expect(group.decide(after: .seconds(1)).end?.node == NodeID("node-3"))
    }
}
