import Base
import ClusterState
import Consensus
import Membership
import Testing
import WireProtocol

@testable import Node

/// Tests the directory without the rest of the node machine. It knows the nodes of the cluster and the contacts of this
/// node.
@Suite struct DirectoryTests {
    private var log: AgreedLog
    private var directory: Directory

    init() throws {
        log = try AgreedLog()
        directory = log.directory
    }

    /// The nodes to which this node connects after an input. Nil if they have not changed.
    private mutating func dials(after input: Directory.Input?) -> [String]? {
        var actions: [NodeAction] = []
        _ = directory.step(input, seeing: log.viewOfFollower, into: &actions)
        for case .connect(let contacts, _) in actions { return contacts.map(\.node.name) }
        return nil
    }

    private func roster(_ names: [String], serial: UInt64) -> Directory.Input {
        let nodes = names.map { ConfiguredNode(node: NodeID($0), address: "10.0.0.1") }
        return .roster(RosterUpdate(serial: serial, nodes: nodes, fences: []), from: NodeID("node-2"))
    }

    @Test mutating func `the nodes come from the file until a roster is committed`() {
        #expect(dials(after: nil) == ["node-2", "node-3", "node-4"])
        #expect(dials(after: nil) == nil)
        log.agree(roster: Array(log.configuration.nodes.prefix(2)))
        #expect(dials(after: nil) == ["node-2"])
    }

    @Test mutating func `a node without a leader accepts a newer roster from any other node`() {
        let dialled = dials(after: roster(["node-1", "node-2", "node-9"], serial: 5))
        #expect(dialled == ["node-2", "node-3", "node-4", "node-9"])
        #expect(!directory.nodes.isRemoved)
    }

    /// The leader may have been reinstalled during the absence of this node.
    @Test mutating func `the key and the address of a newer roster are tried in turns`() {
        let node = NodeID("node-3")
        log.agree(roster: log.configuration.nodes)
        log.commit { $0.identify([KeyedNode(node, key: NodeKey("old"))], $1) }
        let moved = ConfiguredNode(node: node, address: "10.9.9.9")
        var update = RosterUpdate(serial: 9, nodes: [log.configuration.nodes[0], moved], fences: [])
        update.credentials = [node: Credential(key: NodeKey("new"))]
        for (wait, key) in [(.zero, "new"), (Turn.duration, "old"), (Turn.cooldown, "new")] {
            log.pass(wait)
            _ = dials(after: .roster(update, from: NodeID("node-2")))
            #expect(directory.nodes.contacts.credentials[node]?.key == NodeKey(key))
            #expect(directory.others.contains(moved) == (key == "new"))
        }
    }

    /// The added node may not know the leader, and then accepts no stream from it.
    @Test mutating func `a node that does not lead sends the roster to an added node`() throws {
        var actions: [NodeAction] = []
        log.agree(roster: log.configuration.nodes)
        _ = directory.step(nil, seeing: log.viewOfFollower, into: &actions)
        actions = []
        log.agree(.members(.add(ConfiguredNode(node: NodeID("node-9"), address: "10.0.0.9"))))
        _ = directory.step(nil, seeing: log.viewOfFollower, into: &actions)
        var receivers: [String] = []
        for case .send(let frame, let node) in actions {
            if case .roster = try WireMessage(frame: frame) { receivers.append(node.name) }
        }
        #expect(receivers == ["node-9"])
    }

    @Test mutating func `a node that is missing in a newer roster leaves the cluster`() {
        _ = dials(after: roster(["node-2", "node-3"], serial: 5))
        #expect(directory.nodes.isRemoved)
        #expect(directory.outside?.wasRemoved == true)
    }

    @Test mutating func `an agent gone report of a host is valid only for a short time`() {
        let gone = NodeID("node-3")
        _ = dials(after: nil)
        _ = dials(after: .membership(.agentGone(gone)))
        #expect(log.view(nodes: directory.nodes).absentSince(gone) != nil)
        #expect(log.view(nodes: directory.nodes).hostAnswers(gone))
        log.pass(.seconds(60))
        #expect(!log.view(nodes: directory.nodes).hostAnswers(gone))
    }
}
