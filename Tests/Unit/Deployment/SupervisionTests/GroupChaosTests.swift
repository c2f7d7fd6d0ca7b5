// A group receives reports in random order. Some rules must always hold.

import Base
import Supervision
import Testing

@Suite struct GroupChaosTests {
    private static let states: [ShardState?] = [nil] + ShardState.allCases

    @Test(arguments: UInt64(0)..<40) func `no order of reports breaks a rule`(seed: UInt64) {
        var generator = SeededGenerator(seed: seed)
        var group = GroupDriver(ranks: 3)
        for step in 0..<400 {
            change(&group, using: &generator)
            let decision = group.decide(after: generator.duration(in: .zero...(.seconds(4))))
            check(decision, of: group, "seed \(seed), step \(step)")
        }
    }

    private func change(_ group: inout GroupDriver, using generator: inout SeededGenerator) {
        let rank = Int.random(in: 0..<3, using: &generator)
        switch Int.random(in: 0..<6, using: &generator) {
        case 0: group.lose(rank)
        case 1: group.engineAnswers(generator.chance(0.5) ? .answers : .failing("no"))
        case 2: group.view.hasLoaded = generator.chance(0.5)
        case 3: group.changeLeader()
        default:
            let state = Self.states[Int.random(in: 0..<Self.states.count, using: &generator)]
            group.set(rank, state, hasReported: state != nil || generator.chance(0.5))
        }
    }

    private func check(_ decision: GroupDecision, of group: GroupDriver, _ place: String) {
        let view = group.view
        if let cause = decision.end {
            #expect(decision.reason == .ending(cause.reason), "\(place)")
        }
        if decision.healthySince != nil {
            #expect(view.ranks[0].report?.state == .ready, "\(place)")
        }
        #expect((group.nextDeadline ?? group.now + .seconds(1)) > group.now, "\(place)")
        if decision.condition == .ready {
            #expect(view.ranks.allSatisfy { $0.absentSince == nil }, "\(place)")
        }
    }
}
