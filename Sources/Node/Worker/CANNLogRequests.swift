// If an engine does not answer or its loading makes no progress, its own log rarely gives the reason. The reason is
// usually in the CANN log of another node. Therefore all nodes of the group read these logs as soon as the leader
// considers the group degraded, long before it decides to end the generation.

import Base
import ClusterState
import Supervision
import WireProtocol

/// Asks the agent to read the CANN logs once each time a group becomes degraded.
struct CANNLogRequests: Sendable {
    /// The suspect shards whose CANN logs were already read.
    private var alreadyRead: Set<ShardID> = []

    mutating func request(
        for machines: [ShardID: ShardMachine], leaderView: LeaderView, into actions: inout [NodeAction]
    ) {
        let suspects = machines.filter { Self.isSuspect($0.value.report, leaderSays: leaderView[$0.key.group]) }
        if suspects.isEmpty, alreadyRead.isEmpty { return }
        for shard in machines.keys.sorted() where machines[shard]?.isRunning == true {
            if suspects[shard] == nil {
                alreadyRead.remove(shard)
            } else if !alreadyRead.contains(shard) {
                alreadyRead.insert(shard)
                actions.append(.readLogsNow(shard))
            }
        }
        alreadyRead.formIntersection(machines.keys)
    }

    /// Whether this node sees a problem with the shard, or the leader sees one with its group.
    private static func isSuspect(_ report: ShardReport, leaderSays summary: GroupSummary?) -> Bool {
        if report.state == .unresponsive { return true }
        if report.state == .ready, !report.isHealthy { return true }
        return summary?.condition == .degraded || summary?.condition == .down
    }
}
