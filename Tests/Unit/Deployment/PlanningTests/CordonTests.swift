// Cordoned nodes get no new ranks. Drained nodes also give up the ranks that they have.

import Base
import Planning
import Profiles
import Testing

@Suite struct CordonTests {
    private let profile: Profile

    init() throws {
        profile = try shape(prefill: (1, 2), decode: (1, 2))
    }

    private func candidates(
        _ count: Int, cordoned: Set<Int> = [], draining: Set<Int> = [], down: Set<Int> = [], pods: [String?] = []
    ) -> [Candidate] {
        nodes(count, down: down, pods: pods).enumerated().map { index, node in
            Candidate(
                node: node.node, address: node.address, superPod: node.superPod,
                eligibility: draining.contains(index + 1)
                    ? .draining : cordoned.contains(index + 1) ? .ineligible : node.eligibility)
        }
    }

    @Test func `a cordoned node gets no rank and is no spare node`() throws {
        let made = try plan(profile, candidates(6, cordoned: [2]))
        #expect(told(made) == "prefill-0: n1 n3; decode-0: n4 n5; router: n1; spares: n6")
    }

    @Test func `a cordoned node keeps its ranks`() throws {
        let before = try plan(profile, nodes(5))
        let after = try plan(profile, candidates(5, cordoned: [1, 2, 3, 4, 5]), after: before)
        #expect(after.groups == before.groups)
    }

    @Test func `each rank of a drained node moves to a spare node, and no other rank moves`() throws {
        let before = try plan(profile, nodes(6))
        let after = try plan(profile, candidates(6, draining: [2]), after: before)
        #expect(told(after) == "prefill-0: n1 n5; decode-0: n3 n4; router: n1; spares: n6")
    }

    @Test func `the router leaves a drained node`() throws {
        let before = try plan(profile, nodes(5))
        let after = try plan(profile, candidates(5, draining: [1]), after: before)
        #expect(told(after) == "prefill-0: n5 n2; decode-0: n3 n4; router: n5")
    }

    @Test func `without a spare node a rank stays on a drained node`() throws {
        let before = try plan(profile, nodes(4))
        for candidates in [
            candidates(4, draining: [2]), candidates(5, cordoned: [5], draining: [2]),
            candidates(5, draining: [2], down: [5]),
            candidates(5, draining: [2], pods: ["a", "a", "a", "a", "b"]),
        ] {
            #expect(try plan(profile, candidates, after: before).groups == before.groups)
        }
    }

    @Test func `a cordoned spare node does not take the rank of a lost node`() throws {
        let before = try plan(profile, nodes(6))
        let after = try plan(profile, candidates(6, cordoned: [5], down: [3]), after: before)
        #expect(told(after) == "prefill-0: n1 n2; decode-0: n6 n4; router: n1")
    }

    @Test func `a cordoned node without a rank does not count as usable`() throws {
        #expect(failure(profile, candidates(5, cordoned: [2], draining: [4])) == .notEnoughNodes(needed: 4, usable: 3))
    }

    @Test func `a group without nodes gets the only spare before a drain does`() throws {
        let before = try plan(profile, nodes(5))
        let after = try plan(profile, candidates(5, draining: [2], down: [4]), after: before)
        #expect(told(after) == "prefill-0: n1 n2; decode-0: n3 n5; router: n1")
    }

    @Test func `a group without nodes does not return to a node that was drained meanwhile`() throws {
        let lost = try plan(profile, nodes(4, down: [4]), after: plan(profile, nodes(4)))
        let after = try plan(profile, candidates(4, draining: [4]), after: lost)
        #expect(after.unplaced.map(\.name.name) == ["decode-0"])
    }

    @Test func `a node that returns after a drain is a spare node`() throws {
        let before = try plan(profile, nodes(5))
        let drained = try plan(profile, candidates(5, draining: [2]), after: before)
        let after = try plan(profile, nodes(5), after: drained)
        #expect(after.groups == drained.groups)
        #expect(after.spares == [NodeID("n2")])
    }

    @Test func `the plan explains that a rank moved because its node was drained`() throws {
        let before = try plan(profile, nodes(5))
        let drained = candidates(5, draining: [2])
        let after = try plan(profile, drained, after: before)
        let told = PlanExplanation(plan: after, previous: before, candidates: drained)
        #expect(told.ranks[1].reason == .moved(from: NodeID("n2"), because: .drained))
        #expect(told.idle.map(\.isCordoned) == [true])
    }
}
