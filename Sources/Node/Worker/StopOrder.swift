// The order in which ranks stop. Rank 0 of SGLang finishes its open requests before it ends. It needs the other ranks
// for their collective operations. From version 0.5.21 on, the other ranks end on a message from rank 0 and ignore
// SIGTERM. Therefore, in a healthy generation rank 0 stops first. The others stop once it is gone, or after a time
// limit.
//
// A failed generation stops everywhere at once. Its collective operations are broken, so it cannot answer any request,
// and rank 0 would only hang until it is killed.

import Base
import ClusterState
import Consensus
import Planning
import Profiles
import Supervision
import WireProtocol

extension Worker {
    /// The time for the report of rank 0's end to arrive here, in addition to its grace period.
    static let propagationTime = Duration.seconds(5)

    /// The time that a balancer gets to notice the router that was started last.
    static let balancerDelay = Duration.seconds(5)

    /// Whether a shard whose generation is over must wait before it stops.
    mutating func waitsToStop(_ shard: ShardID) -> Bool {
        guard let delay = longestDelay(of: shard) else {
            stopLimits[shard] = nil
            return false
        }
        let limit = stopLimits[shard] ?? now + delay
        stopLimits[shard] = now < limit ? limit : nil
        return now < limit
    }

    private func longestDelay(of shard: ShardID) -> Duration? {
        if shard.group.role == .router, shards[shard]?.isRunning == true,
            state.instance(shard.id)?.isDraining ?? false, case .balancer = deployment?.endpoint
        {
            return Self.balancerDelay
        }
        // The requests of a predecessor go on while the agent of rank 0 restarts.
        let hasRequests = state.instance(shard.id)?.isDraining ?? false
        guard let master = masterToWaitFor(shard),
            absentSince(master) == nil || hasRequests && view.hostAnswers(master),
            !isMasterGone(of: shard, on: master)
        else { return nil }
        return grace(of: ShardID(group: shard.group, generation: shard.generation, rank: .master))
            + Self.propagationTime
    }

    /// The node of rank 0, if this shard must wait for it.
    private func masterToWaitFor(_ shard: ShardID) -> NodeID? {
        guard shard.rank != .master, shards[shard]?.isRunning == true,
            let instance = state.instance(shard.id), instance.endReason?.leavesEngineHealthy ?? false
        else { return nil }
        return instance.nodes[0]
    }

    /// Whether rank 0 has ended, according to its node's last report.
    private func isMasterGone(of shard: ShardID, on node: NodeID) -> Bool {
        guard let report = view.reportOfMaster(on: node) else { return false }
        let master = ShardID(group: shard.group, generation: shard.generation, rank: .master)
        // A node without this shard will not start it either if it has applied the end of the generation.
        return report[master]?.state.isOver ?? (report.applied >= view.agreed.endings[shard.group] ?? .zero)
    }
}
