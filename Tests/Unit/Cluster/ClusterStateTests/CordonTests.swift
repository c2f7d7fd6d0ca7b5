// Cordoned and drained nodes in the replicated state.

import Base
import ClusterState
import Planning
import Supervision
import Testing

@Suite struct CordonTests {
    private let second = NodeID("node-2")
    private var state = Fixture.planned

    /// An order without effect is no mistake. The operator is told, and no event is recorded.
    private func changesNothing(_ action: Order, _ told: String) -> Bool {
        var copy = state
        let refusal = copy.apply(action, Fixture.stamp)
        return refusal == nil && copy == state && state.consequence(of: action).text == told
    }

    @Test mutating func `a cordon is recorded, sorted by name, and can be removed`() {
        state.take(.cordon(NodeID("node-3"), .cordon))
        state.take(.cordon(second, .drain))
        #expect(state.taints.map(\.node.name) == ["node-2", "node-3"])
        #expect(state.eligibility(of: second) == .draining)
        #expect(state.eligibility(of: NodeID("node-3")) == .ineligible)
        #expect(state.eligibility(of: NodeID("node-1")) == .eligible)
        #expect(state.events.suffix(2).map(\.kind) == [.cordoned, .draining])
        state.take(.uncordon(second))
        #expect(state.taints.map(\.node.name) == ["node-3"])
        #expect(changesNothing(.uncordon(second), "node-2 is not cordoned; nothing changes"))
    }

    @Test
    mutating func `a drain can follow a cordon, and a forced drain a drain, but not the reverse`() {
        state.take(.cordon(second, .cordon))
        #expect(changesNothing(.cordon(second, .cordon), "node-2 is cordoned already; nothing changes"))
        state.take(.cordon(second, .drain))
        let drained = "node-2 is drained already, or being drained; nothing changes"
        #expect(changesNothing(.cordon(second, .cordon), drained))
        #expect(changesNothing(.cordon(second, .drain), drained))
        state.take(.cordon(second, .force))
        let forced = "node-2 is drained by force already, or being drained; nothing changes"
        #expect(changesNothing(.cordon(second, .force), forced))
    }

    @Test(arguments: [
        Order.cordon(NodeID("node-1"), .cordon),
        .members(.remove(NodeID("node-1"), isForced: false)),
    ])
    func `a node that is cordoned or removed gets no rank`(order: Order) {
        var (state, reconciler) = (ReplicatedState(), Reconciler())
        state.initializeRoster(Fixture.nodes)
        state.seed(Fixture.deployment("a"), from: second, Fixture.stamp)
        let isIdle = [nil, order].map { order in
            if let order { state.take(order) }
            let next = reconciler.reconcile(state, Observations(members: []), at: Fixture.stamp).next
            return next?.ranks(of: NodeID("node-1")).isEmpty
        }
        #expect(isIdle == [false, true])
    }

    @Test mutating func `an operator reads what a cordon or a drain changes`() {
        #expect(state.consequence(of: .cordon(second, .drain)).text == "node-2: drain agreed; it gets no new rank")

        #expect(
            state.consequence(of: .cordon(second, .cordon)).text.hasSuffix(
                "it keeps prefill-0 rank 1 as long as it serves") == true)
        state.take(.cordon(NodeID("node-4"), .drain))
        #expect(
            state.consequence(of: .uncordon(NodeID("node-4"))).text
                == "node-4: uncordon agreed; it is a spare while it is there")
    }

    @Test mutating func `a restart because of a drain counts as ordered by the operator`() {
        state.launch()
        state.take(.cordon(second, .drain))
        state.end(by: EndCause(.planChanged))
        #expect(state.restartHistory.records.last?.isOrdered == true)
    }
}
