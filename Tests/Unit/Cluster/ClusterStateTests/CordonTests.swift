// Cordoned and drained nodes in the replicated state.

import Base
import ClusterState
import Planning
import Supervision
import Testing

@Suite struct CordonTests {
    private let second = NodeID("node-2")
    private var state = ReplicatedState()

    init() {
        state.take(Fixture.seed)
        state.take(.plan(Fixture.plan(1)))
    }

    private func refusal(_ action: Command.Action) -> CommandRefusal? {
        var copy = state
        let refusal = copy.apply(Command(action, at: Fixture.time))
        #expect(refusal == nil || copy == state, "a refusal changes nothing")
        return refusal
    }

    /// A command without effect is no mistake. The operator is told, and no event is recorded.
    private func changesNothing(_ action: Command.Action, _ told: String) -> Bool {
        var copy = state
        let refusal = copy.apply(Command(action, at: Fixture.time))
        return refusal == nil && copy == state && state.consequence(of: action).text == told
    }

    @Test mutating func `a cordon is recorded, sorted by name, and can be removed`() {
        state.take(.cordon(NodeID("node-3"), .cordon))
        state.take(.cordon(second, .drain))
        #expect(state.cordons.map(\.node.name) == ["node-2", "node-3"])
        #expect(state.eligibility(of: second) == .draining)
        #expect(state.eligibility(of: NodeID("node-3")) == .ineligible)
        #expect(state.eligibility(of: NodeID("node-1")) == .eligible)
        #expect(state.ledger.suffix(2).map(\.kind) == [.cordoned, .draining])
        state.take(.uncordon(second))
        #expect(state.cordons.map(\.node.name) == ["node-3"])
        #expect(changesNothing(.uncordon(second), "node-2 is not cordoned; nothing changes"))
    }

    @Test
    mutating func `a drain can follow a cordon, and a forced drain a drain, but not the reverse`() {
        state.take(.cordon(second, .cordon))
        #expect(
            changesNothing(.cordon(second, .cordon), "node-2 is cordoned already; nothing changes"))
        state.take(.cordon(second, .drain))
        let drained = "node-2 is drained already, or being drained; nothing changes"
        #expect(changesNothing(.cordon(second, .cordon), drained))
        #expect(changesNothing(.cordon(second, .drain), drained))
        state.take(.cordon(second, .force))
        let forced = "node-2 is drained by force already, or being drained; nothing changes"
        #expect(changesNothing(.cordon(second, .force), forced))
    }

    @Test mutating func `a plan that gives a cordoned node a rank is refused, whoever proposed it`()
    {
        state.take(.cordon(NodeID("node-4"), .cordon))
        let moved = Plan(
            epoch: Epoch(2),
            groups: [
                Fixture.group("prefill-0", nodes: ["node-1", "node-4"]), Fixture.group("decode-0"),
                Fixture.group("router"),
            ], spares: [])
        #expect(
            refusal(.plan(moved))
                == .cordoned(NodeID("node-4"), HeldRank(NodeRank(1), of: GroupName("prefill-0"))))
        state.take(.uncordon(NodeID("node-4")))
        state.take(.plan(moved))
        state.take(.cordon(NodeID("node-4"), .drain))
        // The node may keep the ranks that it has.
        state.take(.plan(Plan(epoch: Epoch(3), groups: moved.groups, spares: [])))
    }

    @Test mutating func `an operator reads what a cordon or a drain changes`() {
        #expect(
            state.consequence(of: .cordon(second, .drain)).text
                == "node-2: drain agreed; prefill-0 rank 1 moves to a spare, and node-2 gets no rank "
                + "until: glm-agent uncordon node-2")
        #expect(
            state.consequence(of: .cordon(second, .cordon)).text.hasSuffix(
                "it keeps prefill-0 rank 1 as long as it serves") == true)
        state.take(.cordon(NodeID("node-4"), .drain))
        #expect(
            state.consequence(of: .uncordon(NodeID("node-4"))).text
                == "node-4: uncordon agreed; it is a spare while it is there")
    }

    @Test mutating func `a drain of the only group of a role warns that no request is answered`() {
        state.take(.launch(Fixture.group("prefill-0"), Generation(1)))
        #expect(
            state.consequence(of: .cordon(second, .drain)).text
                == "node-2: drain agreed; prefill-0 rank 1 moves to a spare; prefill-0 is the only "
                + "prefill group that runs: no request is answered while it restarts and loads, and node-2 gets "
                + "no rank until: glm-agent uncordon node-2")
        // A group that does not run causes no outage.
        let idle = state.consequence(of: .cordon(NodeID("node-3"), .drain))
        #expect(idle.text.contains("no request") == false)
    }

    @Test mutating func `a forced drain names the ranks that no spare node can take`() {
        state.take(.launch(Fixture.group("prefill-0"), Generation(1)))
        let order = Command.Action.cordon(second, .force)
        #expect(
            state.consequence(of: order, unmoved: []).text.contains(
                "; prefill-0 rank 1 moves to a spare; prefill-0 is the only") == true)
        #expect(
            state.consequence(of: order, unmoved: [GroupName("prefill-0")]).text
                == "node-2: drain agreed; no spare can take prefill-0 rank 1, so prefill-0 ends and "
                + "starts again once a spare can, or node-2 is uncordoned; prefill-0 is the only prefill "
                + "group that runs: no request is answered until it serves again, and node-2 gets no "
                + "rank until: glm-agent uncordon node-2")
        let unknown = state.consequence(of: order)
        #expect(unknown.text.contains("a group whose rank no spare can take ends") == true)
    }

    @Test mutating func `a command that ends the only group of a role warns of the outage`() {
        let (prefill, router) = (GroupName("prefill-0"), GroupName("router"))
        #expect(state.outage(restarting: prefill) == nil, "it does not run")
        state.take(.launch(Fixture.group("prefill-0"), Generation(1)))
        let sole = "prefill-0 is the only prefill group that runs: no request is answered"
        #expect(
            state.consequence(of: .restart(prefill)).text.contains(
                "; \(sole) while it restarts and loads. ") == true)
        #expect(
            state.consequence(of: .stop(prefill)).text.hasSuffix("; \(sole) until it serves again")
                == true)
        #expect(state.outage(restarting: router) == nil, "it does not run")
    }

    @Test func `a restart causes no outage if another group has the same role`() {
        let groups = ["prefill-0", "prefill-1", "decode-0", "router"].map { GroupName($0) }
        #expect(groups.outage(ending: [groups[0], groups[3]]) == nil)
        #expect(
            groups.outage(ending: groups)?.text
                == "decode-0 is the only decode group that runs: no request is answered while it restarts and loads"
        )
        #expect(
            Array(groups.dropFirst()).outage(ending: [groups[2], groups[1]])?.text
                == "prefill-1 and decode-0 are the only groups of their roles that run: no request is answered "
                + "while one restarts and loads")
    }

    @Test mutating func `a restart because of a drain counts as ordered by the operator`() {
        state.take(.launch(Fixture.group("prefill-0"), Generation(1)))
        state.take(.cordon(second, .drain))
        state.take(
            .end(
                GroupName("prefill-0"), Generation(1),
                EndCause(.planChanged), isTerminal: false))
        #expect(state.restartLedger.records.last?.isOrdered == true)
    }
}
