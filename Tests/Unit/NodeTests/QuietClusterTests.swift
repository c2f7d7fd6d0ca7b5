// In a quiet cluster the leader's heartbeats replace most probes. These tests show that this saves work, and that every
// fault is still detected within four seconds.

import Base
import ClusterState
import Membership
import Node
import Testing

@testable import Simulation

@Suite struct QuietClusterTests {
    enum Loss: CaseIterable { case incoming, outgoing, both }

    private func quietCluster(nodes: Int, seed: UInt64 = 1) throws -> Cluster {
        var cluster = try Cluster(.onePrefill, nodes: nodes, seed: seed)
        cluster.settle()
        cluster.pass(.milliseconds(2000 + 170 * seed))
        return cluster
    }

    @Test func `an idle node takes fewer than fifteen steps per second`() throws {
        var cluster = try quietCluster(nodes: 4)
        let before = cluster.simulation.steps
        cluster.pass(.seconds(20))
        #expect((cluster.simulation.steps - before) / 20 / 4 < 15)
    }

    @Test(arguments: [4, 6, 16])
    func `both sides detect lost messages of one node within four seconds`(nodes: Int) throws {
        let lastSeed: UInt64 = nodes < 16 || isNightly ? 3 : 1
        for seed in 1...lastSeed { try expectDetection(nodes: nodes, seed: seed) }
    }

    private func expectDetection(nodes: Int, seed: UInt64) throws {
        let quiet = try quietCluster(nodes: nodes, seed: seed)
        for victim in [try #require(quiet.leader), quiet.follower] {
            let others = quiet.indices.filter { $0 != victim }
            for loss in Loss.allCases {
                var cluster = quiet
                for other in others {
                    if loss != .incoming { cluster.simulation.cut(from: victim, to: other) }
                    if loss != .outgoing { cluster.simulation.cut(from: other, to: victim) }
                }
                cluster.simulation.disturbanceChanged()
                cluster.pass(.seconds(4))
                let fault: Comment = "seed \(seed): \(loss) of node \(victim), leader \(quiet.leader ?? -1)"
                #expect(try dead(for: victim, in: cluster) == others, fault)
                for other in others {
                    #expect(try dead(for: other, in: cluster) == [victim], fault)
                }
            }
        }
    }

    private func dead(for observer: Int, in cluster: Cluster) throws -> [Int] {
        let members = try cluster.machine(observer).membership.members
        return members.filter { $0.state == .dead }.map { cluster.index($0.node.name) }.sorted()
    }
}
