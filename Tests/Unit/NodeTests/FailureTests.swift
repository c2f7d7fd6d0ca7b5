// Tests that a failure affects only its own group.

import Base
import ClusterState
import Node
import Planning
import Supervision
import Testing
import WireProtocol

@testable import Simulation

@Suite struct FailureTests {
    @Test func `a killed shard restarts its own group and no other`() throws {
        var cluster = try Cluster(.twoPrefills, nodes: 6)
        cluster.settle()
        let others = cluster.processes(outside: "prefill-1")
        try cluster.killShard("prefill-1", rank: 1)
        cluster.wait { (try? $0.group("prefill-1", by: 0).generation) == 2 }
        cluster.settle()
        #expect(cluster.processes(outside: "prefill-1") == others)
        #expect(try cluster.group("prefill-1", by: 0).restarts == 1)
        let causes = try cluster.machine(0).state.events.filter { $0.kind == .ended }
        #expect(causes.count == 1)
        let lost = try cluster.nodes(of: "prefill-1")[1]
        let text = try #require(causes.first?.text)
        #expect(text.contains("rank 1 on \(cluster.name(lost))"), "\(text)")
    }

    @Test(arguments: [2, 3])
    func `a load ends with its last peer only if both have failed three times on their nodes`(rounds: Int) throws {
        var cluster = try Cluster(.twoPrefills, nodes: 6) { $0.memfabric = "1.1.4" }
        cluster.settle()
        for round in 1...rounds {
            try cluster.killShard("prefill-0", rank: 1)
            cluster.wait(.seconds(120)) { $0.processes(of: "prefill-0").contains { $0.shard.generation.value > round } }
            if round < rounds { cluster.settle() }
            try cluster.killShard("prefill-1", rank: 1)
            cluster.pass(.seconds(1))
            cluster.settle(within: .seconds(120))
        }
        #expect(try cluster.group("prefill-0", by: 0).generation == (rounds == 3 ? 5 : 3), "\(cluster.story)")
    }

    @Test func `every node shows the last failure after the group serves again`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4)
        cluster.settle()
        #expect(try cluster.group("prefill-0", by: 0).lastFailure == nil)
        try cluster.killShard("prefill-0", rank: 1)
        cluster.wait { (try? $0.group("prefill-0", by: 0).generation) == 2 }
        cluster.settle()
        #expect(try cluster.ask(2, .propose(.restart(GroupName("prefill-0")))).isAccepted)
        cluster.wait { (try? $0.group("prefill-0", by: 0).generation) == 3 }
        cluster.settle()
        for index in cluster.indices {
            let group = try cluster.group("prefill-0", by: index)
            let failure = try #require(group.lastFailure)
            #expect(failure.generation == 1 && failure.rank == 1 && failure.kind == .failure)
            #expect(failure.logTail == ["last words of prefill-0.g1.r1"])
            #expect(group.restarts == 1, "the operator's restart is not counted")
            #expect(
                try cluster.group("decode-0", by: index).lastFailure == nil, "it went with its store, and did not fail")
        }
    }

    @Test func `the leader learns of an exit in the same step in which the node detects it`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4)
        cluster.settle()
        let process = try #require(cluster.processes.first { cluster.index($0.node) != cluster.leader })
        let index = cluster.index(process.node)
        var machine = try cluster.machine(index)
        var actions: [NodeAction] = []
        machine.step(
            .shard(process.shard, .exited(.signal(9), logTail: [])), at: cluster.simulation.now,
            wall: cluster.simulation.wall(of: index), into: &actions)
        let told = actions.contains {
            guard case .send(let frame, _) = $0, case .report(let report)? = try? WireMessage(frame: frame)
            else { return false }
            return report.shards.contains { $0.shard == process.shard && $0.state == .exited }
        }
        #expect(told, "\(actions)")
    }

    @Test func `if the leader's agent ends, another node leads and no engine restarts`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4)
        cluster.settle()
        let before = cluster.processes
        let launches = cluster.launches
        let first = try #require(cluster.leader)
        cluster.simulation.crashAgent(first)
        cluster.wait(.seconds(3)) { $0.leader != nil && $0.leader != first }
        cluster.pass(.seconds(20))
        #expect(cluster.processes == before)
        cluster.simulation.startAgent(first)
        cluster.settle()
        #expect(cluster.processes == before, "the agent takes over the processes it finds")
        #expect(cluster.launches == launches)
    }

    @Test func `a group with a lost node waits for it and reports this`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4)
        cluster.settle()
        let lost = try cluster.nodes(of: "decode-0")[1]
        let others = cluster.processes(outside: "decode-0")
        cluster.simulation.crashHost(lost)
        cluster.pass(.seconds(20))
        for index in cluster.indices where index != lost {
            let group = try cluster.group("decode-0", by: index)
            #expect(group.state == .waiting)
            #expect(group.why.contains("3 are usable; \(cluster.name(lost)) is out of reach"))
            #expect(try cluster.group("prefill-0", by: index).state == .ready)
            #expect(try !cluster.status(index).ready)
        }
        #expect(cluster.processes(outside: "decode-0") == others)

        cluster.simulation.repair { $0.boot(lost) }
        cluster.settle()
        #expect(try cluster.nodes(of: "decode-0")[1] == lost)
        #expect(try cluster.group("decode-0", by: 0).generation == 2)
        #expect(try cluster.group("prefill-0", by: 0).generation == 1)
    }

    @Test func `a spare takes the rank of a lost node, which then returns as the spare`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 5)
        cluster.settle()
        let spare = try #require(
            cluster.indices.first { index in
                !cluster.processes.contains { $0.node == cluster.name(index) }
            })
        let lost = try cluster.nodes(of: "decode-0")[1]
        let others = cluster.processes(outside: "decode-0")
        cluster.simulation.crashHost(lost)
        cluster.wait { (try? $0.nodes(of: "decode-0")[1]) == spare }
        cluster.wait { (try? $0.group("decode-0", by: spare).state) == .ready }
        #expect(cluster.processes(outside: "decode-0") == others)

        let launches = cluster.launches
        cluster.simulation.repair { $0.boot(lost) }
        cluster.settle()
        cluster.pass(.seconds(10))
        #expect(cluster.launches == launches)
        let plan = try #require(try cluster.machine(lost).state.plan)
        let holders = plan.groups.flatMap(\.ranks).map(\.node.name)
        #expect(!holders.contains(cluster.name(lost)))
    }

    @Test func `three of four prefill groups continue without the fourth`() throws {
        var cluster = try Cluster(.fourPrefills, nodes: 6)
        cluster.settle()
        let lost = try cluster.nodes(of: "prefill-2")[0]
        let others = cluster.processes(outside: "prefill-2").filter {
            $0.node != cluster.name(lost)
        }
        cluster.simulation.crashHost(lost)
        cluster.pass(.seconds(20))
        let witness = try #require(cluster.indices.first { $0 != lost })
        for name in ["prefill-0", "prefill-1", "prefill-3", "decode-0"] {
            #expect(try cluster.group(name, by: witness).state == .ready, "\(name)")
        }
        #expect(try cluster.group("prefill-2", by: witness).state == .waiting)
        #expect(others.isSubset(of: cluster.processes))
    }

    @Test func `an engine that does not answer restarts its group`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4)
        cluster.settle()
        let shard = ShardID(group: GroupName("decode-0"), generation: Generation(1), rank: NodeRank(1))
        cluster.simulation.wedge(try cluster.nodes(of: "decode-0")[1], shard)
        cluster.wait { (try? $0.group("decode-0", by: 0).generation) == 2 }
        cluster.settle()
        #expect(try cluster.group("prefill-0", by: 0).generation == 1)
    }
}
