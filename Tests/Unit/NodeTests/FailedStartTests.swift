// Tests that the restart follows the cause of a failure.

import Base
import ClusterState
import Node
import Planning
import Supervision
import Testing
import WireProtocol

@testable import Simulation

@Suite struct FailedStartTests {
    private let decode = GroupName("decode-0")

    /// A cluster in which rank 1 of decode-0 fails at the start of its first generations.
    private func failing(_ generations: UInt64, _ profile: Shape = .onePrefill, nodes: Int) throws -> Cluster {
        try Cluster(profile, nodes: nodes, seed: 2) {
            $0.hangChance = 0
            $0.failsAtStart = {
                $0.group.name == "decode-0" && $0.rank == NodeRank(1) && $0.generation.value <= generations
            }
        }
    }

    private func waitUntilFailed(_ cluster: inout Cluster) throws -> ClusterStatus.Group {
        cluster.wait(.seconds(60)) { (try? $0.group("decode-0", by: 1).state) == .failed }
        cluster.pass(.seconds(20))
        return try cluster.group("decode-0", by: 1)
    }

    @Test func `without a spare the same failure ends two starts, and no third one is made`() throws {
        var cluster = try failing(2, nodes: 4)
        let group = try waitUntilFailed(&cluster)
        #expect(group.generation == 2 && group.lastFailure?.node == "node-4")
        #expect(group.why.contains("repeated failures on node-4, and no other node"))
        #expect(try cluster.machine(1).state.events.count { $0.kind == .failed } == 1)
        #expect(try cluster.group("prefill-0", by: 1).generation == 1)

        #expect(try cluster.ask(1, .propose(.uncordon(NodeID("node-4")))).isAccepted)
        cluster.settle()
    }

    @Test func `a spare replaces the node on which two starts failed, and that node is avoided`() throws {
        var cluster = try failing(2, nodes: 5)
        cluster.settle()
        #expect(try cluster.nodes(of: "decode-0") == [2, 4])
        let group = try cluster.group("decode-0", by: 1)
        #expect(group.generation == 3)
        #expect(group.lastFailure?.restartRule?.contains("Another node is tried") == true)
        #expect(try !cluster.machine(1).state.events.contains { $0.kind == .failed })
        #expect(try cluster.status(1).members[3].taints.map(\.cause) == [.failures])

        #expect(try cluster.ask(1, .propose(.uncordon(NodeID("node-4")))).isAccepted)
        cluster.pass(.seconds(2))
        #expect(try cluster.status(1).members[3].taints.isEmpty)
    }

    @Test func `the same failure on the spare shows that no node is at fault`() throws {
        var cluster = try failing(100, nodes: 6)
        let group = try waitUntilFailed(&cluster)
        #expect(group.generation == 3 && group.why.hasPrefix("the same failure at two starts: "))
        #expect(try cluster.status(1).members[3].taints.isEmpty)
    }

    @Test func `a failed group starts by itself when a spare comes`() throws {
        var cluster = try failing(2, nodes: 5)
        cluster.wait { (try? $0.group("decode-0", by: 1).generation) == 1 }
        #expect(try cluster.ask(1, .propose(.cordon(NodeID("node-5"), .cordon))).isAccepted)
        #expect(try waitUntilFailed(&cluster).generation == 2)
        #expect(try cluster.ask(1, .propose(.uncordon(NodeID("node-5")))).isAccepted)
        cluster.settle()
        #expect(try cluster.nodes(of: "decode-0") == [2, 4])
    }

    @Test func `the only decode group takes a prefill node if one of its own is at fault`() throws {
        var cluster = try failing(2, .fourPrefills, nodes: 6)
        cluster.wait(.seconds(90)) { $0.simulation.serves }
        #expect(try !cluster.nodes(of: "decode-0").contains(5))
    }

    @Test func `the failure of a rolled-back revision does not count against the one in force`() throws {
        var state = try settledState()
        var changed = try #require(state.deployment)
        changed.modelPath = "/other"
        let stamp = Stamp(WallTime(millisecondsSinceEpoch: 0))
        let crash = EndReason.loadStalled(RankPlace(.master, on: NodeID("node-3")), nil, nil, for: .seconds(1))
        #expect(state.apply(.restart(decode, .atOnce), stamp) == nil)
        state.launch(try #require(state.plan?.group(decode)), stamp)
        #expect(state.apply(.apply(changed), stamp) == nil)
        state.end(state.record(of: decode).id, EndCause(crash), stamp)
        #expect(state.record(of: decode).lastEnd == crash)
        #expect(state.record(of: decode).ends == EndHistory())
    }

    private func settledState() throws -> ReplicatedState {
        var cluster = try Cluster(.onePrefill, nodes: 4)
        cluster.settle()
        return try cluster.machine(0).state
    }

    @Test func `a group that has served restarts however often it fails`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4) { $0.restartBudget = 1 }
        cluster.settle()
        let nodes = try cluster.nodes(of: "decode-0")
        for generation in UInt64(2)...8 {
            let shard = ShardID(group: decode, generation: Generation(generation - 1), rank: .master)
            cluster.simulation.engineEnds(nodes[0], shard, .code(1))
            cluster.wait { (try? $0.group("decode-0", by: 0).generation) == generation }
            cluster.settle()
        }
        #expect(try cluster.nodes(of: "decode-0") == nodes)
        let rule = try cluster.group("decode-0", by: 0).lastFailure?.restartRule
        #expect(rule == RestartRule.served.sentence)
    }

    @Test func `a group that has served is not given up, however many of its starts fail`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4) {
            $0.restartBudget = 1
            $0.failsAtStart = {
                $0.group.name == "decode-0" && (2...5).contains($0.generation.value)
            }
        }
        cluster.settle()
        try cluster.killShard("decode-0", rank: 0)
        cluster.wait(.seconds(120)) { (try? $0.group("decode-0", by: 0).generation) == 6 }
        cluster.settle()
    }

    @Test func `two crashes in which the same node is first move its rank to the spare`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 5)
        cluster.settle()
        for (generation, nodes) in [(2, [2, 3]), (3, [2, 4])] as [(UInt64, [Int])] {
            try cluster.killShard("decode-0", rank: 1)
            cluster.wait { (try? $0.group("decode-0", by: 0).generation) == generation }
            cluster.settle()
            #expect(try cluster.nodes(of: "decode-0") == nodes)
        }
    }
}
