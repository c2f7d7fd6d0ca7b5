// All reasons for which a rank can run on its node.

import Base
import Planning
import Profiles
import Testing

@Suite struct PlanExplanationTests {
    let profile: Profile

    init() throws {
        profile = try ProfileCatalog.profile(named: ProfileCatalog.names[0])
    }

    private func reasons(_ plan: Plan, after previous: Plan?, on candidates: [Candidate]) -> [PlanExplanation.Reason] {
        PlanExplanation(plan: plan, previous: previous, candidates: candidates).ranks.map(\.reason)
    }

    @Test func `the first plan follows the configured order, with the router beside prefill-0`() throws {
        let first = try plan(profile, nodes(5))
        let router = PlanExplanation.Reason.besideMaster(of: GroupName("prefill-0"))
        #expect(reasons(first, after: nil, on: nodes(5)) == Array(repeating: .configuredOrder, count: 4) + [router])
    }

    @Test func `if the previous plan is unknown, the explanation says so and does not guess`() throws {
        let later = try plan(profile, nodes(4), after: plan(profile, nodes(4)))
        #expect(reasons(later, after: nil, on: nodes(4)) == Array(repeating: .unknown, count: 5))
    }

    @Test func `the explanation names a removed node as the reason for a moved rank`() throws {
        let first = try plan(profile, nodes(4))
        let others = nodes(5).filter { $0.node != NodeID("n2") }
        let second = try plan(profile, others, after: first)
        #expect(reasons(second, after: first, on: others)[1] == .moved(from: NodeID("n2"), because: .notConfigured))
    }

    @Test func `if a planned move did not happen, its spare node is not called unusable`() throws {
        let first = try plan(profile, nodes(5))
        let others = nodes(5).filter { $0.node != NodeID("n2") }
        let moved = try plan(profile, others, after: first)
        let back = try plan(profile, nodes(5), after: first)
        #expect(reasons(back, after: moved, on: nodes(5))[1] == .moved(from: NodeID("n5"), because: .notMoved))
    }

    @Test func `the explanation names groups that the new profile no longer has`() throws {
        let first = try plan(profile, nodes(4))
        let mixed = try ProfileCatalog.profile(named: "glm-5.1-w4a8-16p-in3k5-out1k5-50ms")
        let second = try plan(mixed, nodes(4), after: first)
        let explanation = PlanExplanation(plan: second, previous: first, candidates: nodes(4))
        #expect(explanation.ended.map(\.name) == ["prefill-0", "decode-0", "router"])
        #expect(explanation.ranks.map(\.reason) == [.configuredOrder, .configuredOrder])
        #expect(explanation.idle.map(\.node.name) == ["n3", "n4"])
    }

    @Test func `the explanation names a full node as the reason for a moved rank`() throws {
        let group = try plan(profile, nodes(4)).groups[0]
        func made(_ epoch: UInt64, _ names: [String: String]) -> Plan {
            let groups = names.keys.sorted().map { name in
                Assignment(
                    name: GroupName(name), role: .prefill, index: 0,
                    ranks: [PlannedRank(node: NodeID(names[name] ?? ""), address: "10.0.0.1")],
                    distInit: nil, http: group.http, bootstrap: nil, store: nil)
            }
            return Plan(epoch: Epoch(epoch), groups: groups, spares: [])
        }
        let second = made(2, ["prefill-0": "n2", "prefill-1": "n1"])
        let first = made(1, ["prefill-0": "n1"])
        #expect(
            reasons(second, after: first, on: nodes(2)) == [
                .moved(from: NodeID("n1"), because: .noRoom), .configuredOrder,
            ])
    }
}
