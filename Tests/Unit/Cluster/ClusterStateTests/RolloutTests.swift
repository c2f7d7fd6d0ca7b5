// What the replicated state records when one deployment replaces another.

import Base
import CBOR
@testable import ClusterState
import Planning
import Profiles
import Supervision
import Testing

@Suite struct RolloutTests {
    private var state = Fixture.planned
    private let a = Fixture.deployment("a")
    private let b = Fixture.deployment("b")

    init() { state.launch() }

    @Test mutating func `a revision has its number, its time and its author`() {
        let alice = Requester(name: "user alice", node: NodeID("node-2"))
        state.apply(.apply(b), Stamp(Fixture.time + .seconds(9), askedBy: alice))
        #expect(state.revisions.map(\.number) == [1, 2] && state.deployment == b)
        #expect(state.revisions.map(\.author) == [.file(of: NodeID("node-1")), .order(alice)])
        #expect(state.revisions.last?.time == Fixture.time + .seconds(9))
    }

    @Test mutating func `the history keeps the newest revisions, and those that a group runs`() {
        for number in 2...40 { state.take(.apply(Fixture.deployment("\(number)"))) }
        #expect(state.revisions.map(\.number) == [1] + (21...40))
        #expect(state.deployment(ofRevision: 1) == a)
    }

    @Test mutating func `a history of large deployments stays near one megabyte`() {
        for number in 2...20 {
            var large = b
            large.modelPath = String(repeating: "/", count: 250_000 + number)
            state.take(.apply(large))
        }
        #expect(state.revisions.map(\.number) == [1, 17, 18, 19, 20])
    }

    @Test mutating func `a group whose assignment stays the same runs the new revision`() {
        var new = a
        new.policy.timing.loadLimit = .seconds(7200)

        state.take(.apply(new))
        state.replan(Fixture.plan(2, revision: 2), Fixture.stamp)
        #expect(state.current(of: GroupName("prefill-0"))?.revision == 2)
    }

    @Test(arguments: [Duration.zero, .seconds(1 << 32)])
    func `a deployment with a time that no file can have is not decoded`(time: Duration) {
        var new = a
        new.policy.timing.stableView = time
        #expect(throws: CBORError.self) { try Deployment(decoding: new.encoded) }
    }

    @Test mutating func `scale keeps a change that was applied just before it`() {
        let role = b.profile.roles[0].role
        let order = Order.scale([RoleCount(role, groups: 3)])
        state.take(.apply(b))
        #expect(state.consequence(of: order) == .deploy(revision: state.revision + 1))
        state.take(order)
        #expect(state.deployment?.profile == b.profile.scaled(to: [role: 3]))
        #expect(state.refusal(order) == .redundant)
    }

    @Test mutating func `a fallback is not scaled`() {
        var new = b
        new.fallbacks = [a.profile]
        state.take(.apply(new))
        let wanted = state.revision
        state.switchOver(to: a, Fixture.stamp)
        let order = Order.scale([RoleCount(a.profile.roles[0].role, groups: 3)])
        #expect(state.refusal(order) == .fallbackRuns(wanted: wanted))
    }

    @Test mutating func `an operator can let the rest of a gradual change happen at once`() {
        state.take(.apply(b))
        #expect(!state.strategy.isAtOnce)
        let revision = state.revision
        state.take(.apply(b, .atOnce))
        #expect(state.strategy.isAtOnce)
        #expect(state.revision == revision)
        #expect(state.consequence(of: .apply(b, .atOnce)).text == "b: agreed already; nothing changes")
        #expect(state.refusal(.apply(b, .atOnce)) == .redundant)
    }

    // MARK: - The strategy of each order

    private static let (prefill, second) = (GroupName("prefill-0"), NodeID("node-2"))
    private static let careful = Strategy(mayBorrow: false, mayInterrupt: false)

    @Test(
        arguments: [
            ([], nil),
            ([.restart(prefill, careful)], careful),
            ([.cordon(second, .drain, careful)], careful),
            // These second orders concern other instances, or replace none.
            ([.restart(prefill, careful), .cordon(NodeID("node-3"), .drain, .atOnce)], careful),
            ([.restart(prefill, careful), .cordon(second, .cordon, .atOnce)], careful),
            ([.restart(prefill, careful), .apply(Fixture.deployment("b"), .atOnce)], careful),
            // Haste, consent and a ban count if one order has them.
            (
                [.restart(prefill, careful), .cordon(second, .drain, .atOnce)],
                Strategy(isAtOnce: true, mayBorrow: false)
            ),
        ] as [([Order], Strategy?)])
    mutating func `an instance is replaced with the strategy of the orders that concern it`(
        orders: [Order], strategy: Strategy?
    ) {
        state.load()
        for order in orders { state.take(order) }
        #expect(state.current.map { state.change(of: $0)?.strategy } == [strategy])
    }

    @Test
    mutating func
        `a changed deployment keeps its strategy when another group is restarted at once`()
    {
        state.take(.apply(b, Self.careful))
        state.replan(Fixture.plan(2, revision: 2, nodes: ["node-4"]), Fixture.stamp)
        state.take(.restart(GroupName("decode-0"), .atOnce))
        #expect(state.current.map(state.change) == [Replacement(.deploymentChanged, Self.careful)])
    }
}
