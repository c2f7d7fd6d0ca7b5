// The agreed list of the cluster's nodes.

import Base
import ClusterState
import Planning
import Testing

@Suite struct RosterTests {
    private let nodes = (1...4).map {
        ConfiguredNode(node: NodeID("node-\($0)"), address: "10.0.0.\($0)")
    }

    private func begun() -> ReplicatedState {
        var state = ReplicatedState()
        state.take(.initializeRoster(nodes))
        return state
    }

    private func refusal(_ state: ReplicatedState, _ action: Command.Action) -> CommandRefusal? {
        var state = state
        return state.apply(Command(action, at: Fixture.time))
    }

    @Test func `a cluster is formed only once, and its nodes have different names`() {
        let state = begun()
        #expect(state.roster.nodes == nodes)
        #expect(state.roster.serial == 1)
        #expect(refusal(state, .initializeRoster(nodes)) != nil)
        #expect(refusal(ReplicatedState(), .initializeRoster([])) != nil)
        #expect(refusal(ReplicatedState(), .initializeRoster([nodes[0], nodes[0]])) != nil)
        #expect(refusal(ReplicatedState(), .admit(nodes[0])) != nil, "the files rule")
    }

    @Test func `a node is added at the end of the list, with its own name and address`() {
        var state = begun()
        let new = ConfiguredNode(node: NodeID("node-5"), address: "10.0.0.5", superPod: "1")
        state.take(.admit(new))
        #expect(state.roster.nodes == nodes + [new])
        #expect(state.roster.serial == 2)
        #expect(state.ledger.last?.kind == .added)
        let duplicate = ConfiguredNode(node: NodeID("node-6"), address: "10.0.0.5")
        #expect(refusal(state, .admit(duplicate)) == .conflict(new: duplicate, member: new))
        #expect(refusal(state, .admit(new)) == .redundant)
    }

    @Test func `a removed node is remembered and can be added again`() {
        var state = begun()
        state.take(.joined(nodes.map(\.node)))
        state.take(.removeNode(NodeID("node-2")))
        #expect(!state.roster.contains(NodeID("node-2")))
        #expect(!state.present.contains(NodeID("node-2")))
        #expect(state.roster.departures.map(\.serial) == [2])
        #expect(state.roster.knownNode(NodeID("node-2")) == nodes[1])
        #expect(refusal(state, .removeNode(NodeID("node-2"))) != nil)
        state.take(.admit(nodes[1]))
        #expect(state.roster.departures.isEmpty)
        for node in ["node-1", "node-3", "node-4"] { state.take(.removeNode(NodeID(node))) }
        #expect(refusal(state, .removeNode(NodeID("node-2"))) != nil, "the last stays")
    }

    @Test func `a command without effect is distinguished from a wrong one`() {
        var state = begun()
        state.take(.removeNode(NodeID("node-2")))
        state.take(.setVoter(NodeID("node-3"), mayVote: false))
        let repeated: [Command.Action] = [
            .admit(nodes[0]), .removeNode(NodeID("node-2")),
            .setVoter(NodeID("node-1"), mayVote: true),
            .setVoter(NodeID("node-3"), mayVote: false),
        ]
        for action in repeated {
            #expect(refusal(state, action) == .redundant)
            #expect(state.consequence(of: action).text.hasSuffix("nothing changes"))
        }
        let elsewhere = ConfiguredNode(node: NodeID("node-1"), address: "10.0.0.9")
        let inPod = ConfiguredNode(node: NodeID("node-1"), address: "10.0.0.1", superPod: "1")
        let wrong: [Command.Action] = [
            .admit(elsewhere), .admit(inPod), .removeNode(NodeID("node-9")),
            .setVoter(NodeID("node-2"), mayVote: true),
        ]
        for action in wrong {
            #expect(![nil, .redundant].contains(refusal(state, action)))
            #expect(state.holds(action) == nil)
        }
    }

    @Test func `only the last removed nodes are remembered`() {
        var state = begun()
        for number in 10..<50 {
            let node = ConfiguredNode(node: NodeID("n\(number)"), address: "10.0.1.\(number)")
            state.take(.admit(node))
            state.take(.removeNode(node.node))
        }
        #expect(state.roster.departures.count == Roster.departureLimit)
        #expect(state.roster.departures.last?.node.node == NodeID("n49"))
    }

    @Test func `at least one node always remains a possible voter`() {
        var state = begun()
        for node in ["node-1", "node-2", "node-3"] {
            state.take(.setVoter(NodeID(node), mayVote: false))
            #expect(refusal(state, .setVoter(NodeID(node), mayVote: false)) != nil)
        }
        #expect(refusal(state, .setVoter(NodeID("node-4"), mayVote: false)) != nil)
        state.take(.setVoter(NodeID("node-1"), mayVote: true))
        #expect(state.ledger.suffix(2).map(\.kind) == [.demoted, .promoted])
    }

    @Test func `no group is planned or launched on a removed node`() {
        var state = begun()
        state.take(Fixture.seed)
        state.take(.plan(Fixture.plan(1)))
        state.take(.removeNode(NodeID("node-2")))
        let launch = Command.Action.launch(
            Fixture.group("prefill-0"), Generation(1))
        #expect(refusal(state, launch) == .notMember(NodeID("node-2")))
        #expect(refusal(state, .plan(Fixture.plan(2))) == .notMember(NodeID("node-2")))
        state.take(.launch(Fixture.group("decode-0"), Generation(1)))
    }

    @Test
    func `a node that is recovered alone removes all others, with a much higher serial number`() {
        var state = begun()
        state.take(.recoverAlone(nodes[2]))
        #expect(state.roster.nodes == [nodes[2]])
        #expect(state.roster.departures.count == 3)
        #expect(state.roster.serial > 1 << 20)
        #expect(state.ledger.last?.kind == .recovered)
    }
}
