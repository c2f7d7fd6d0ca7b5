// Tests the order in which the ranks of a group are stopped.

import Base
import ClusterState
import Node
import Planning
import Supervision
import Testing

@testable import Simulation

@Suite struct StopOrderTests {
    private static let decode = GroupName("decode-0")

    /// Continues until the agent stops rank 1 of decode-0.
    /// - Returns: the engine of rank 0 at that moment.
    private func masterAtStopOfRank1(_ cluster: inout Cluster) -> SimulatedHost.Engine? {
        for _ in 0..<20_000 {
            if cluster.engine("decode-0", rank: 1)?.isStopping != false { break }
            cluster.pass(.milliseconds(1))
        }
        #expect(cluster.engine("decode-0", rank: 1)?.isStopping == true)
        return cluster.engine("decode-0", rank: 0)
    }

    @Test(arguments: [Order.stop(decode), .restart(decode)])
    func `rank 0 ends before the other ranks are stopped`(order: Order) throws {
        var cluster = try Cluster(.wideDecode, nodes: 6) { $0.hangChance = 1 }
        cluster.settle()
        let nodes = try cluster.nodes(of: "decode-0")
        #expect(try cluster.ask(nodes[1], .propose(order)).isAccepted)
        #expect(masterAtStopOfRank1(&cluster) == nil)
        let isStop = order == .stop(Self.decode)
        cluster.wait {
            isStop ? $0.processes(of: "decode-0").isEmpty : (try? $0.group("decode-0", by: nodes[1]).generation) == 2
        }
    }

    @Test func `the other ranks do not wait for a rank 0 whose node is lost`() throws {
        var cluster = try Cluster(.wideDecode, nodes: 6) { $0.hangChance = 1 }
        cluster.settle()
        let nodes = try cluster.nodes(of: "decode-0")
        cluster.simulation.crashAgent(nodes[0])
        cluster.wait { (try? $0.group("decode-0", by: nodes[1]).state) == .degraded }
        let asked = cluster.simulation.now
        // The answer may arrive after an engine has ended.
        cluster.simulation.invariants.operatorTouched(Self.decode)
        cluster.simulation.ask(nodes[1], .propose(.stop(Self.decode, .atOnce)))
        #expect(masterAtStopOfRank1(&cluster) != nil)
        #expect(cluster.simulation.now - asked < .seconds(3))
        cluster.simulation.startAgent(nodes[0])
        cluster.wait { $0.processes(of: "decode-0").isEmpty }
    }

    @Test func `the other ranks wait only for a limited time for rank 0 to end`() throws {
        var cluster = try Cluster(.wideDecode, nodes: 6) { $0.hangChance = 1 }
        cluster.settle()
        let nodes = try cluster.nodes(of: "decode-0")
        // The agent of rank 0 is paused, and no other node has noticed it yet.
        #expect(try cluster.ask(nodes[1], .propose(.stop(Self.decode))).isAccepted)
        let asked = cluster.simulation.now
        cluster.simulation.pause(nodes[0], for: .milliseconds(1500))
        _ = masterAtStopOfRank1(&cluster)
        #expect(cluster.simulation.now - asked < .seconds(9))
    }

    @Test func `all ranks of a failed generation are stopped at the same time`() throws {
        var cluster = try Cluster(.wideDecode, nodes: 6) { $0.hangChance = 1 }
        cluster.settle()
        try cluster.killShard("decode-0", rank: 3)
        #expect(masterAtStopOfRank1(&cluster) != nil, "what hangs in a collective answers nothing")
        cluster.settle()
    }
}
