// The waits of whole agents go on when the leader changes, and stand still while no agent runs.

import Base
import ClusterState
import Planning
import Supervision
import Testing

@testable import Node
@testable import Simulation

@Suite struct AgreedWaitTests {
    private let patience = Duration.seconds(30)

    /// 1P1D with two spares, and the node of the second rank of decode.
    private func cluster() throws -> (Cluster, victim: Int) {
        var cluster = try Cluster(.onePrefill, nodes: 6) { $0.deployment.policy.timing.stableView = patience }
        cluster.settle()
        return (cluster, try cluster.nodes(of: "decode-0")[1])
    }

    private func hasDecodeEnded(_ cluster: Cluster) -> Bool {
        cluster.simulation.newestMachine?.state.record(of: GroupName("decode-0")).lastFailure != nil
    }

    /// The other rank of decode hangs, so only the wait ends the group.
    private func loseSilently(_ victim: Int, in cluster: inout Cluster) {
        cluster.simulation.configuration.hangChance = 1
        cluster.simulation.crashHost(victim)
    }

    @Test(arguments: [7, 11]) func `elections do not prolong the wait for a lost node`(secondsApart: Int) throws {
        var (cluster, victim) = try cluster()
        loseSilently(victim, in: &cluster)
        let lostAt = cluster.simulation.now
        while !hasDecodeEnded(cluster), cluster.simulation.now - lostAt < patience * 3 {
            if let leader = cluster.leader { cluster.simulation.restartAgent(leader) }
            cluster.pass(.seconds(secondsApart))
        }
        #expect((patience...patience * 2).contains(cluster.simulation.now - lostAt), "\(cluster.story)")
    }

    @Test func `a suspension of all agents does not count towards a wait`() throws {
        var (cluster, victim) = try cluster()
        loseSilently(victim, in: &cluster)
        cluster.pass(.seconds(10))
        for index in cluster.indices where index != victim { cluster.simulation.pause(index, for: patience * 4) }
        cluster.pass(patience * 4 + .seconds(10))
        #expect(!hasDecodeEnded(cluster), "\(cluster.story)")
        cluster.wait(patience, until: hasDecodeEnded)
    }
}
