// What can delay the launch of the next generation.

import Base
import Supervision
import Testing

@Suite struct GroupLaunchTests {
    private static let failure = EndCause(.crash)
    private static let lost = EndCause(.nodeLost(rankPlace(1)))

    @Test func `a group without a launch obstacle is launched`() {
        var group = GroupDriver(.idle)
        #expect(group.decide().proposal == .launch)
        #expect(group.decide().condition == .starting)
    }

    enum Hindrance: CaseIterable {
        case leftovers, unwanted, absentNode, silentNode, prerequisite, failed
    }

    @Test(
        arguments: [
            (.leftovers, .stopping, .waits(.leftovers([.sample]), lastEnd: lost.reason)),
            (.unwanted, .stopped, nil),
            (.absentNode, .waiting, .waits(.absentRank(rankPlace(1), nil), lastEnd: lost.reason)),
            (.silentNode, .waiting, .waits(.firstReport(NodeID("node-2")), lastEnd: lost.reason)),
            (.prerequisite, .waiting, .waits(.role(.prefill))),
            (.failed, .failed, .gaveUp(.served, lastEnd: lost.reason)),
        ] as [(Hindrance, GroupCondition, GroupReason?)])
    func `each launch obstacle delays the launch and is named`(
        hindrance: Hindrance, condition: GroupCondition, reason: GroupReason?
    ) {
        var group = GroupDriver(.ended(Self.lost))
        switch hindrance {
        case .leftovers: group.view.leftovers = [.sample]
        case .unwanted: group.view.isWanted = false
        case .absentNode: group.lose(1)
        case .silentNode: group.set(1, nil, hasReported: false)
        case .prerequisite: group.view.prerequisite = .role(.prefill)
        case .failed: group.view.phase = .failed(Self.lost)
        }
        for _ in 0..<3 {
            let decision = group.decide(after: .seconds(3600))
            #expect(decision.proposal == nil && decision.condition == condition)
            #expect(decision.reason == reason)
        }
    }

    @Test func `a stopped group still waits until its last processes have ended`() {
        var group = GroupDriver(.ended(Self.lost))
        group.view.isWanted = false
        group.view.leftovers = [.sample]
        #expect(group.decide().condition == .stopping)
    }

    @Test(arguments: [(1, 5), (2, 10), (3, 20), (4, 40)])
    func `the backoff grows with each failure, and then the group is launched`(
        failures: Int, seconds: Int
    ) {
        for seed in UInt64(0)..<20 {
            var group = GroupDriver(.ended(Self.failure), failures: failures, seed: seed)
            let decision = group.decide()
            #expect(decision.condition == .backoff && decision.proposal == nil)
            #expect(decision.reason == .backoff(.served, lastEnd: .crash))
            let deadline = (group.nextDeadline ?? group.now) - group.now
            // During a long backoff the machine checks the nodes again before the launch is due.
            let wait = decision.isLaunchNear ? deadline : deadline + .seconds(10)
            let full = Duration.seconds(seconds)
            #expect(full / 2 <= wait && wait <= full, "seed \(seed): \(wait)")
            let last = group.decide(after: wait - .milliseconds(1))
            #expect(last.condition == .backoff && last.isLaunchNear)
            #expect(group.decide(after: .milliseconds(1)).isLaunch, "seed \(seed)")
        }
    }

    @Test func `the length of a backoff is chosen once per generation`() {
        var group = GroupDriver(.ended(Self.failure), failures: 3)
        _ = group.decide()
        let due = group.nextDeadline
        for _ in 0..<5 { _ = group.decide(after: .milliseconds(10)) }
        #expect(group.nextDeadline == due)
    }

    @Test func `an end without a failure causes no backoff`() {
        for cause in [Self.lost, EndCause(.stopped), EndCause(.planChanged)] {
            var group = GroupDriver(.ended(cause))
            #expect(group.decide().isLaunch)
        }
    }

    @Test func `a restart by the operator ends the backoff`() {
        var group = GroupDriver(.ended(Self.failure), failures: 4)
        #expect(group.decide().condition == .backoff)
        group.view.failures = 0
        group.view.phase = .ended(EndCause(.restarted))
        #expect(group.decide().isLaunch)
    }

    @Test func `a group is given up after its last processes have ended`() {
        var group = GroupDriver(.ended(Self.failure), failures: 1)
        group.view.restartRule = .cannotHeal
        group.view.leftovers = [.sample]
        #expect(group.decide().proposal == nil)
        group.view.leftovers = []
        #expect(group.decide().proposal == .giveUp)
    }

    @Test func `a group that has failed for good tells the operator to restart it`() {
        var group = GroupDriver(.failed(Self.failure), failures: 5)
        group.view.restartRule = .repeated
        let decision = group.decide()
        #expect(decision.condition == .failed)
        #expect(
            decision.reason == .gaveUp(.repeated, lastEnd: .crash))
        #expect(group.nextDeadline == nil)
    }
}
