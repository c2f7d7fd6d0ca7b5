// The agreed list of the cluster's nodes.

import Base
import ClusterState
import Testing

@Suite struct RosterTests {
    private let nodes = Array(Fixture.nodes.prefix(4))

    private func begun() -> ReplicatedState {
        var state = ReplicatedState()
        state.initializeRoster(nodes)
        return state
    }

    @Test func `a cluster is formed only once, and until then the files rule`() {
        var state = begun()
        state.initializeRoster([nodes[0]])
        #expect(state.roster.nodes == nodes && state.roster.serial == 1)
        #expect(ReplicatedState().refusal(.members(.add(nodes[0]))) == .noRoster)
    }

    @Test func `a node is added at the end of the list, with its own name and address`() {
        var state = begun()
        let new = ConfiguredNode(node: NodeID("node-5"), address: "10.0.0.5", superPod: "1")
        state.take(.members(.add(new)))
        #expect(state.roster.nodes == nodes + [new])
        #expect(state.roster.serial == 2)
        #expect(state.events.last?.kind == .added)
        let duplicate = ConfiguredNode(node: NodeID("node-6"), address: "10.0.0.5")
        #expect(state.refusal(.members(.add(duplicate))) == .conflict(new: duplicate, member: new))
        #expect(state.refusal(.members(.add(new))) == .redundant)
    }

    @Test func `a removed node is remembered and can be added again`() {
        var state = begun()
        state.notePresence(joined: nodes.map(\.node), Fixture.stamp)
        state.take(.members(.remove(NodeID("node-2"), isForced: false)))
        #expect(!state.roster.contains(NodeID("node-2")))
        #expect(!state.present.contains(NodeID("node-2")))
        #expect(state.roster.departures.map(\.serial) == [2])
        #expect(state.roster.knownNode(NodeID("node-2")) == nodes[1])
        #expect(state.refusal(.members(.remove(NodeID("node-2"), isForced: false))) != nil)
        state.take(.members(.add(nodes[1])))
        #expect(state.roster.departures.isEmpty)
        for node in ["node-1", "node-3", "node-4"] {
            state.take(.members(.remove(NodeID(node), isForced: false)))
        }
        #expect(state.refusal(.members(.remove(NodeID("node-2"), isForced: false))) != nil, "the last stays")
    }

    @Test func `an order without effect is distinguished from a wrong one`() {
        var state = begun()
        state.take(.members(.remove(NodeID("node-2"), isForced: false)))
        state.take(.members(.demote(NodeID("node-3"))))
        let repeated: [Order] = [
            .members(.add(nodes[0])), .members(.remove(NodeID("node-2"), isForced: false)),
            .members(.promote(NodeID("node-1"))),
            .members(.demote(NodeID("node-3"))),
        ]
        for action in repeated {
            #expect(state.refusal(action) == .redundant)
            #expect(state.consequence(of: action).text.hasSuffix("nothing changes"))
        }
        let elsewhere = ConfiguredNode(node: NodeID("node-1"), address: "10.0.0.9")
        let inPod = ConfiguredNode(node: NodeID("node-1"), address: "10.0.0.1", superPod: "1")
        let wrong: [Order] = [
            .members(.add(elsewhere)), .members(.add(inPod)),
            .members(.remove(NodeID("node-9"), isForced: false)),
            .members(.promote(NodeID("node-2"))),
        ]
        for action in wrong {
            #expect(![nil, .redundant].contains(state.refusal(action)))
            #expect(state.holds(action) == nil)
        }
    }

    @Test func `only the last removed nodes are remembered`() {
        var state = begun()
        for number in 10..<50 {
            let node = ConfiguredNode(node: NodeID("n\(number)"), address: "10.0.1.\(number)")
            state.take(.members(.add(node)))
            state.take(.members(.remove(node.node, isForced: false)))
        }
        #expect(state.roster.departures.count == Roster.departureLimit)
        #expect(state.roster.departures.last?.node.node == NodeID("n49"))
    }

    @Test func `at least one node always remains a possible voter`() {
        var state = begun()
        for node in ["node-1", "node-2", "node-3"] {
            state.take(.members(.demote(NodeID(node))))
            #expect(state.refusal(.members(.demote(NodeID(node)))) != nil)
        }
        #expect(state.refusal(.members(.demote(NodeID("node-4")))) != nil)
        state.take(.members(.promote(NodeID("node-1"))))
        #expect(state.events.suffix(2).map(\.kind) == [.demoted, .promoted])
    }

    @Test
    func `a node that is recovered alone removes all others, with a much higher serial number`() {
        var state = begun()
        state.recoverAlone(nodes[2], Fixture.stamp)
        #expect(state.roster.nodes == [nodes[2]])
        #expect(state.roster.departures.count == 3)
        #expect(state.roster.serial > 1 << 20)
        #expect(state.events.last?.kind == .recovered)
    }
}
