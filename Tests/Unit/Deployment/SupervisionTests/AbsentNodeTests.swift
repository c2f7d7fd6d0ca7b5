// The stable view: if a node is unreachable, its generation ends only if the engine is gone too. A wrong restart costs
// a whole load.

import Base
import Supervision
import Testing

@Suite struct AbsentNodeTests {
    private let stableView = GroupDriver.policy.stableView

    @Test func `an unreachable node ends no generation while rank 0 reports a working engine`() {
        var group = GroupDriver.serving()
        group.lose(1)
        #expect(group.decide().probesMaster)
        for _ in 0..<100 {
            let decision = group.decide(after: .seconds(60))

            #expect(decision.condition == .degraded && decision.end == nil)
            #expect(!decision.probesMaster)
        }
        group.set(1, .loading)
        #expect(group.decide().condition == .ready)
    }

    @Test func `a group with a silent host is down until its engine answers again`() {
        var group = GroupDriver.serving()
        group.lose(1)
        let first = group.decide()
        #expect(first.probesMaster && first.answers == .unknown)
        #expect(group.decide(after: GroupDriver.policy.doubtLimit).condition == .down)
        group.engineAnswers(.answers)
        #expect(group.decide().answers == .yes)
    }

    @Test func `a group with a silent host ends when the leader and rank 0 both get no answer`() {
        var group = GroupDriver.serving()
        group.lose(1)
        _ = group.decide()
        group.engineAnswers(.erring("HTTP 503"))
        #expect(group.decide(after: stableView).end == nil)
        group.set(0, .ready, reason: .silence)
        #expect(group.decide().end?.kind == .nodeLost)
    }

    @Test(arguments: [0, 1])
    func `a lost node ends its generation although no leader stays for the result of its probe`(
        rank: Int
    ) {
        var group = GroupDriver.serving()
        group.set(0, .ready, reason: .silence)
        group.lose(rank)
        let ends = (1...10).map { _ in
            group.elect(after: .zero)
            return group.decide().end ?? group.decide(after: .seconds(10)).end
        }
        #expect(ends.firstIndex { $0?.kind == .nodeLost } == 5)
    }

    @Test func `a new leader probes the engine again before it ends a generation`() {
        var group = GroupDriver.serving()
        group.lose(0)
        #expect(group.decide().probesMaster)
        group.engineAnswers(.answers)
        #expect(group.decide(after: .seconds(1)).end == nil)
        group.elect(after: stableView * 3)
        let decision = group.decide()
        #expect(decision.end == nil && decision.probesMaster)
        group.engineAnswers(.refused)
        #expect(group.decide(after: stableView).end?.kind == .nodeLost)
    }

    @Test(arguments: [ProbeResult.answers, .idle("HTTP 503")])
    func `a leader that runs late probes again before it ends a generation`(last: ProbeResult) {
        var group = GroupDriver.serving()
        group.lose(0)
        #expect(group.decide().probesMaster)
        group.engineAnswers(last)
        group.now = group.now + stableView * 3
        group.hostAnswers(0)
        group.view.load = .zero
        let decision = group.decide()
        #expect(decision.end == nil && decision.probesMaster)
        group.engineAnswers(.refused)
        #expect(group.decide(after: stableView).end?.kind == .nodeLost)
    }

    @Test func `an absence shorter than the stable view time restarts nothing`() {
        var group = GroupDriver()
        group.set(0, .loading)
        for _ in 0..<10 {
            group.lose(1)
            #expect(group.decide().condition == .degraded)
            #expect(group.decide(after: stableView - .seconds(1)).end == nil)
            group.set(1, .loading)
            #expect(group.decide(after: .milliseconds(500)).condition == .starting)
        }
    }

    @Test func `a lost node ends the generation after the stable view time`() {
        var group = GroupDriver.serving()
        group.set(0, .loading)
        group.lose(1)
        let asking = group.decide()
        #expect(asking.end == nil && asking.reason == .nodeAbsent(NodeID("node-2"), .probing))
        group.engineAnswers(.refused)
        let waiting = group.decide()
        #expect(waiting.end == nil && waiting.until == group.now + stableView)
        #expect(waiting.reason == .nodeAbsent(NodeID("node-2"), .engineSilent))
        let cause = group.decide(after: stableView).end
        #expect(cause?.kind == .nodeLost && cause?.node == NodeID("node-2"))
        #expect(cause?.rank == NodeRank(1))
    }

    @Test func `the leader probes an engine whose own node is unreachable`() {
        var group = GroupDriver.serving()
        group.lose(0)
        #expect(group.decide().probesMaster)
        group.engineAnswers(.answers)
        #expect(!group.decide(after: .seconds(1)).probesMaster, "once an interval")
        #expect(group.decide(after: .seconds(4)).probesMaster)
    }

    @Test func `a first silence ends no generation before the leader's probe has a result`() {
        var policy = GroupDriver.policy
        policy.probeLimit = .seconds(300)
        var group = GroupDriver.serving()
        group.changeLeader(to: policy)
        group.lose(0)
        let ends = (0..<200).compactMap { _ in group.decide(after: .seconds(1)).end }
        #expect(ends.isEmpty)
        group.engineAnswers(.unreachable("no route"))
        #expect(group.decide().end != nil)
    }

    @Test func `the leader repeats its probe before the last answer is too old`() {
        var policy = GroupDriver.policy
        policy.stableView = .seconds(2)
        var group = GroupDriver.serving()
        group.changeLeader(to: policy)
        group.lose(0)
        _ = group.decide()
        for _ in 0..<20 {
            group.engineAnswers(.answers)
            let next = group.nextDeadline ?? group.now + .seconds(60)
            let decision = group.decide(after: next - group.now)
            #expect(decision.condition == .degraded && decision.end == nil)
            #expect(decision.probesMaster)
        }
    }

    @Test func `an engine that answers the leader's probes keeps running without its agent`() {
        var group = GroupDriver.serving()
        group.lose(0)
        _ = group.decide()
        for _ in 0..<200 {
            group.engineAnswers(.answers)
            let decision = group.decide(after: GroupDriver.policy.livenessInterval)
            #expect(decision.condition == .degraded && decision.end == nil)
            #expect(decision.probesMaster)
        }
        var ended: Duration?
        let silent = group.now
        while ended == nil, group.now - silent < .seconds(60) {
            group.engineAnswers(.refused)
            if group.decide(after: .seconds(1)).end?.kind == .nodeLost {
                ended = group.now - silent
            }
        }
        #expect(ended.map { $0 <= stableView } == true)
    }

    /// A busy engine may need longer for its answer than the stable view time.
    @Test func `a pending probe delays the end of a generation`() {
        var group = GroupDriver.serving()
        group.lose(0)
        #expect(group.decide().probesMaster)
        for _ in 0..<10 {
            for _ in 0..<24 {
                let decision = group.decide(after: .seconds(1))
                #expect(decision.end == nil)
                #expect(!decision.probesMaster, "one question at a time")
            }
            group.engineAnswers(.answers)
            #expect(group.decide(after: .seconds(1)).probesMaster)
        }
    }

    @Test func `a probe without an answer ends after a time limit`() {
        var group = GroupDriver.serving()
        group.lose(0)
        let lost = group.now
        _ = group.decide()
        while group.decide(after: .seconds(1)).end == nil, group.now - lost < .seconds(600) {}
        #expect(group.now - lost <= GroupDriver.policy.probeLimit * 2 + .seconds(1))
    }

    /// A serving engine has one minute to answer while its agent is present. Without the agent it has at least as long.
    @Test(arguments: [ProbeResult.failing("timed out"), .starting("HTTP 503")])
    func `an engine that accepts connections gets as much time without its agent as with it`(answer: ProbeResult) {
        var group = GroupDriver.serving()
        group.lose(0)
        let lost = group.now
        repeat { group.engineAnswers(answer) } while group.decide(after: .seconds(1)).end == nil
        #expect(group.now - lost >= GroupDriver.policy.unresponsiveAfter)
        #expect(group.now - lost <= GroupDriver.policy.unresponsiveAfter + .seconds(7))
    }

    /// The machine returns the time of its next poll. If that time were not in the future, the event loop would spin.
    @Test(arguments: [nil, 0, 1, 4, 7, 14] as [Int?])
    func `the next poll of an absent rank 0 is always in the future`(answerAfterSeconds: Int?) {
        var group = GroupDriver.serving()
        group.lose(0)
        for step in 0..<200 {
            let decision = group.decide()
            guard decision.end == nil else { return }
            if step == answerAfterSeconds { group.engineAnswers(.answers) }
            let next = group.nextDeadline ?? group.now
            #expect(next > group.now, "step \(step)")
            group.now = min(max(next, group.now + .milliseconds(1)), group.now + .seconds(1))
        }
        Issue.record("the generation was never ended")
    }

    @Test func `a new leader does not end a serving generation because a node was absent for long`() {
        var group = GroupDriver.serving()
        group.lose(1, since: group.now)
        group.now = group.now + .seconds(3600)
        group.changeLeader()
        group.set(0, nil, hasReported: false)
        #expect(group.decide().end == nil)
        #expect(group.decide(after: .seconds(2)).end == nil)
        group.set(0, .ready)
        #expect(group.decide(after: .seconds(1)).end == nil)
        group.engineAnswers(.answers)
        #expect(group.decide().answers == .yes)
    }

    @Test(arguments: [0, 1], [1, 10, 19])
    func `an election ends no busy engine that answers beside a silent host`(lost: Int, electionSeconds: Int) {
        var group = GroupDriver.serving()
        group.view.load = .seconds(360)
        group.set(0, .ready, reason: .silence)
        group.lose(lost)
        func wait(seconds: Int) {
            for _ in 0..<seconds { #expect(group.decide(after: .seconds(1)).end == nil) }
        }
        for _ in 1...10 {
            wait(seconds: 20)
            group.engineAnswers(.answers)
        }
        wait(seconds: electionSeconds)
        group.elect(after: .seconds(600))
        wait(seconds: 20)
    }

    @Test func `one late probe ends no engine that has long served beside a silent host`() {
        var group = GroupDriver.serving()
        group.lose(1)
        _ = group.decide()
        group.engineAnswers(.answers)
        #expect(group.decide(after: .seconds(600)).answers == .yes)
        group.set(0, .ready, reason: .silence)
        #expect(group.decide().end == nil)
    }

    @Test func `an adopted engine has time to answer, even if another node was absent for long`() {
        var group = GroupDriver.serving()
        group.lose(1)
        _ = group.decide(after: .seconds(3600))
        group.set(0, .loading)
        #expect(group.decide().end == nil)
        group.set(0, .ready)
        #expect(group.decide(after: .seconds(1)).condition == .degraded)
        group.set(0, .loading)
        _ = group.decide(after: .seconds(3600))
        group.engineAnswers(.refused)
        #expect(group.decide(after: stableView).end?.kind == .nodeLost)
    }

    /// Its first probe may take longer than the stable view time, so the leader probes it as well.
    @Test func `the group waits for an adopted engine that answers slowly`() {
        var group = GroupDriver.serving()
        group.lose(1)
        group.set(0, .loading)
        #expect(group.decide().probesMaster)
        #expect(group.decide(after: GroupDriver.policy.probeLimit).end == nil)
        group.engineAnswers(.answers)
        #expect(group.decide().condition == .degraded)
    }

    @Test func `if rank 0 becomes unreachable long after another node, its engine is probed first`() {
        var group = GroupDriver.serving(ranks: 3)
        group.lose(1)
        _ = group.decide()
        _ = group.decide(after: .seconds(3600))
        group.lose(0)
        let decision = group.decide()
        #expect(decision.probesMaster && decision.end == nil)
    }

    @Test func `a new leader waits for the first report before it judges a group`() {
        var group = GroupDriver()
        group.set(0, nil, hasReported: false)
        let decision = group.decide()
        #expect(decision.condition == .waiting && decision.reason == .waits(.firstReport(NodeID("node-1"))))
    }

    @Test func `an old answer does not shorten the wait that begins when the agent of rank 0 goes too`() throws {
        func wait(afterOldAnswer: Bool) throws -> Duration {
            var group = GroupDriver.serving()
            group.lose(1)
            if afterOldAnswer {
                _ = group.decide()
                group.engineAnswers(.answers)
                _ = group.decide(after: .seconds(60))
            }
            group.lose(0)
            _ = group.decide()
            group.engineAnswers(.unreachable("no answer"))
            let until = group.decide().until
            return try #require(until) - group.now
        }
        #expect(try wait(afterOldAnswer: true) == wait(afterOldAnswer: false))
    }
}
