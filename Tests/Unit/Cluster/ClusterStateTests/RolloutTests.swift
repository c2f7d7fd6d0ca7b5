// What the replicated state records when one deployment replaces another.

import Base
import CBOR
import ClusterState
import Planning
import Profiles
import Supervision
import Testing

@Suite struct RolloutTests {
    private var state = ReplicatedState()
    private let a = Fixture.deployment("a")
    private let b = Fixture.deployment("b")

    init() {
        state.take(Fixture.seed)
        state.take(.plan(Fixture.plan(1)))
        state.take(.launch(Fixture.group("prefill-0"), Generation(1)))
    }

    @Test mutating func `a revision has its number, its time and its author`() {
        let alice = Requester(name: "user alice", node: NodeID("node-2"))
        state.apply(
            Command(.apply(b), at: Fixture.time + .seconds(9), askedBy: alice))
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
        state.take(.plan(Fixture.plan(2, revision: 2)))
        #expect(state.record(of: GroupName("prefill-0")).revision == 2)
    }

    @Test mutating func `no group is launched from the plan of an earlier revision`() {
        state.take(.apply(Fixture.deployment("next")))
        let launch = Command(.launch(Fixture.group("router"), Generation(1)), at: Fixture.time)
        #expect(state.apply(launch) == .wrongPlan(Epoch(1)))
    }

    @Test(arguments: [Duration.zero, .seconds(1 << 32)])
    func `a deployment with a time that no file can have is not decoded`(time: Duration) {
        var new = a
        new.policy.timing.stableView = time
        #expect(throws: CBORError.self) { try Deployment(decoding: new.encoded) }
    }

    @Test mutating func `scale keeps a change that was applied just before it`() {
        let role = b.profile.roles[0].role
        let order = Command.Action.scale([RoleCount(role, groups: 3)])
        state.take(.apply(b))
        #expect(state.consequence(of: order) == .deploy(revision: state.revision + 1))
        state.take(order)
        #expect(state.deployment?.profile == b.profile.scaled(to: [role: 3]))
        #expect(state.apply(Command(order, at: Fixture.time)) == .redundant)
    }

    @Test mutating func `a fallback is not scaled`() {
        var new = b
        new.fallbacks = [a.profile]
        state.take(.apply(new))
        let wanted = state.revision
        state.take(.fallBack(from: wanted, to: 0))
        let order = Command.Action.scale([RoleCount(a.profile.roles[0].role, groups: 3)])
        #expect(state.apply(Command(order, at: Fixture.time)) == .fallbackRuns(wanted: wanted))
    }

    @Test mutating func `an operator can let the rest of a gradual change happen at once`() {
        state.take(.apply(b))
        #expect(!state.strategy.isAtOnce)
        let revision = state.revision
        state.take(.apply(b, .atOnce))
        #expect(state.strategy.isAtOnce)
        #expect(state.revision == revision)
        let before = state
        #expect(
            state.consequence(of: .apply(b, .atOnce)).text
                == "b: agreed already; nothing changes")
        #expect(state.apply(Command(.apply(b, .atOnce), at: Fixture.time)) == .redundant)
        #expect(state == before)
    }
}
