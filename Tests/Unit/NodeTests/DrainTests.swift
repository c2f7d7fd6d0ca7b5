// Tests the maintenance of a node while the cluster serves.

import Base
import ClusterState
import Planning
import Supervision
import Testing
import WireProtocol

@testable import Node
@testable import Simulation

@Suite struct DrainTests {
    private func order(_ cluster: inout Cluster, _ node: Int, _ kind: Cordon, of asked: Int) throws -> PeerAnswer {
        cluster.simulation.invariants.drains(NodeID(cluster.name(node)))
        return try cluster.ask(asked, .propose(.cordon(NodeID(cluster.name(node)), kind)))
    }

    private func cordon(_ cluster: Cluster, _ node: Int, seenFrom index: Int) throws -> ClusterStatus.Member.Cordon? {
        try cluster.status(index).members.first { $0.node == cluster.name(node) }?.cordon
    }

    @Test func `the spare takes the rank of a drained node, and only that group restarts`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 5)
        cluster.settle()
        let drained = try cluster.nodes(of: "decode-0")[1]
        let spare = cluster.spare
        let prefill = cluster.processes(of: "prefill-0")
        #expect(try order(&cluster, drained, .drain, of: cluster.follower).isAccepted)
        cluster.wait { cluster in
            cluster.processes(of: "decode-0").allSatisfy { $0.shard.generation == Generation(2) }
        }
        cluster.settle()
        #expect(try cluster.nodes(of: "decode-0")[1] == spare)
        #expect(!cluster.processes.contains { $0.node == cluster.name(drained) })
        #expect(cluster.processes(of: "prefill-0") == prefill)
        for index in cluster.indices {
            cluster.wait { (try? self.cordon($0, drained, seenFrom: index)) == .drained }
        }
        let record = try cluster.machine(spare).state.restartHistory.last(of: GroupName("decode-0"))
        #expect(record?.isOrdered == true)
        #expect(record?.reason == .drained(RankPlace(NodeRank(1), on: NodeID(cluster.name(drained)))))

        // The node returns as the spare. No rank moves.
        let running = cluster.processes
        #expect(try cluster.ask(0, .propose(.uncordon(NodeID(cluster.name(drained))))).isAccepted)
        cluster.pass(.seconds(10))
        #expect(cluster.processes == running)
        #expect(try cordon(cluster, drained, seenFrom: 0) == nil)
    }

    @Test func `a group that waits for the transfer store to move does not block its owner`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 6) { $0.sharesStore() }
        cluster.settle()
        #expect(try order(&cluster, cluster.nodes(of: "decode-0")[1], .drain, of: 0).isAccepted)
        cluster.wait { (try? $0.group("decode-0", by: 0).state) == .starting }
        #expect(try order(&cluster, cluster.nodes(of: "prefill-0")[0], .drain, of: 0).isAccepted)
        cluster.settle()
        for group in ["prefill-0", "decode-0"] {
            let record = try cluster.machine(0).state.record(of: GroupName(group))
            #expect(record.failures == 0 && record.generation <= Generation(3), "\(record)")
        }
    }

    @Test func `a drained node without an agent is not reported as empty`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 5)
        cluster.settle()
        let drained = try cluster.nodes(of: "decode-0")[1]
        let asked = try #require(cluster.indices.first { $0 != drained && $0 != cluster.leader })
        cluster.simulation.crashAgent(drained)
        cluster.pass(.seconds(3))
        #expect(try order(&cluster, drained, .drain, of: asked).isAccepted)
        cluster.pass(.seconds(20))
        #expect(try cordon(cluster, drained, seenFrom: asked) == .draining)
        cluster.simulation.startAgent(drained)
        cluster.wait { (try? self.cordon($0, drained, seenFrom: asked)) == .drained }
    }

    @Test func `a healthy node that was declared dead can be cordoned soon afterwards`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 5)
        cluster.settle()
        let frozen = cluster.spare
        let asked = try #require(cluster.indices.first { $0 != frozen && $0 != cluster.leader })
        cluster.simulation.pause(frozen, for: .seconds(4))
        cluster.pass(.seconds(12))
        #expect(try order(&cluster, frozen, .cordon, of: asked).isAccepted)
    }

    @Test
    func `a repeated order is accepted, and an unknown node is refused with advice`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 5)
        cluster.settle()
        let (spare, asked) = (cluster.spare, cluster.follower)
        let node = NodeID(cluster.name(spare))
        #expect(try cluster.ask(asked, .propose(.uncordon(node))) == .accepted(.unchanged(.cordon(node, nil))))
        #expect(try order(&cluster, spare, .cordon, of: asked).isAccepted)
        #expect(try order(&cluster, spare, .cordon, of: asked) == .accepted(.unchanged(.cordon(node, .cordon))))
        let nonMember = OperatorRequest.propose(.cordon(NodeID("nobody"), .cordon))
        guard case .refused(.unknownName(.node, "nobody", _)) = try cluster.ask(asked, nonMember) else {
            Issue.record("an unknown node is not refused as unknown")
            return
        }
    }

    @Test func `a drain without a spare is refused with the reason and changes nothing`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 5)
        cluster.settle()
        let spare = cluster.spare
        let drained = try cluster.nodes(of: "decode-0")[1]
        let running = cluster.processes
        #expect(try order(&cluster, spare, .cordon, of: 0).isAccepted)
        let answer = try order(&cluster, drained, .drain, of: 1)
        #expect(answer.refusal == .unavailable)
        let text = answer.text
        #expect(text.contains("no spare can take decode-0 rank 1"), "\(text)")
        #expect(text.contains("\(cluster.name(spare)) is cordoned"), "\(text)")
        #expect(text.contains("--force"), "\(text)")
        cluster.pass(.seconds(10))
        #expect(cluster.processes == running)
    }

    @Test func `a forced drain stops the group until a spare is available`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4)
        cluster.settle()
        let drained = try cluster.nodes(of: "decode-0")[1]
        let prefill = cluster.processes(of: "prefill-0")
        let answer = try order(&cluster, drained, .force, of: 0)
        #expect(answer.isAccepted)
        cluster.wait { $0.processes(of: "decode-0").isEmpty }
        cluster.wait { (try? self.cordon($0, drained, seenFrom: 0)) == .drained }
        cluster.pass(.seconds(10))
        let group = try cluster.group("decode-0", by: 0)
        #expect(group.state == .waiting)
        #expect(group.why.contains("3 are usable; \(cluster.name(drained)) is cordoned"), "\(group.why)")
        #expect(cluster.processes(of: "prefill-0") == prefill)
        #expect(try cluster.ask(0, .propose(.uncordon(NodeID(cluster.name(drained))))).isAccepted)
        cluster.settle()
    }

    @Test
    func
        `a drain by force of the store's owner goes to the spare, and its sharers follow`()
        throws
    {
        var cluster = try Cluster(.twoPrefills, nodes: 7) { $0.sharesStore() }
        cluster.settle()
        let (owner, spare) = (try cluster.nodes(of: "prefill-0")[0], cluster.spare)
        #expect(try order(&cluster, owner, .force, of: cluster.follower).isAccepted)
        cluster.wait { (try? $0.group("prefill-0", by: spare).generation) == 2 }
        cluster.settle()
        let history = try cluster.machine(spare).state.restartHistory
        #expect(
            history.last(of: GroupName("prefill-0"))?.reason
                == .drained(RankPlace(.master, on: NodeID(cluster.name(owner)))))
        for name in ["prefill-1", "decode-0"] {
            #expect(history.last(of: GroupName(name))?.reason == .planChanged)
        }
    }

    @Test func `the next drain waits for a group that fails before it serves again`() throws {
        var cluster = try Cluster(.fourPrefills, nodes: 6)
        cluster.settle()
        let asked = 0
        let prefill = cluster.processes(of: "prefill-2")
        #expect(try cluster.ask(asked, .propose(.restart(GroupName("prefill-3")))).isAccepted)
        cluster.wait(.seconds(60)) {
            $0.processes(of: "prefill-3").contains { $0.shard.generation == Generation(2) }
        }
        try cluster.killShard("prefill-3", rank: 0)
        cluster.wait(.seconds(60)) { (try? $0.group("prefill-3", by: asked).generation) == 3 }
        #expect(try order(&cluster, 2, .drain, of: asked).isAccepted)
        cluster.wait { $0.processes(of: "prefill-2").isDisjoint(with: prefill) }

        let events = try cluster.machine(asked).state.events
        let serves = events.first {
            $0.kind == .ready && $0.group == GroupName("prefill-3") && $0.generation == Generation(3)
        }
        let ended = events.first { $0.kind == .retired && $0.group == GroupName("prefill-2") }
        #expect(try #require(serves).sequence < #require(ended).sequence, "\(cluster.story)")
    }

    @Test func `a cordoned node does not take the rank of a lost node`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 6)
        cluster.settle()
        let spares = cluster.indices.filter { index in
            !cluster.processes.contains { $0.node == cluster.name(index) }
        }
        #expect(try order(&cluster, spares[0], .cordon, of: 0).isAccepted)
        let lost = try cluster.nodes(of: "decode-0")[1]
        cluster.simulation.crashHost(lost)
        cluster.wait(.seconds(60)) { (try? $0.nodes(of: "decode-0")[1]) == spares[1] }
        #expect(try cluster.ask(0, .propose(.cordon(NodeID("node-9"), .cordon))).refusal == .notFound)
    }
}
