// Nodes that other nodes reach but this leader does not, because the path between the two is broken. SWIM does not
// declare such a node dead, since a relay reaches it. Its last report may be long out of date. The leader therefore
// treats the node as absent since that report, but does not end its shards any sooner. First the leader hands over,
// because another node may reach all of them.

import Base
import ClusterState
import Consensus
import Membership

/// Asks another node to lead while some nodes are unreachable, or some rows are unreadable.
struct LeadershipTransfer: Sendable {
    /// The minimum time between two handovers. The new leader may not reach more nodes than the old one.
    private static let handoverInterval = Duration.seconds(600)
    /// How long a leader that cannot read all rows waits for another voter to take over.
    private static let newerLeaderWait = Duration.seconds(30)

    /// When this node last handed over the leadership because it could not reach some nodes.
    private let handedOverAt: Instant?
    /// The node that this leader last asked to lead instead.
    private var handsOverTo: NodeID?
    /// When to ask the next node. Nil if no node was asked yet.
    private var handoverDue: Instant?

    init(handedOverAt: Instant?) {
        self.handedOverAt = handedOverAt
    }

    mutating func step(_ cluster: ClusterKnowledge, unreachable: [NodeID], steps: inout StepQueue) {
        guard !unreachable.isEmpty || awaitsNewerLeader(cluster) else { return }
        if let handedOverAt, cluster.now - handedOverAt < Self.handoverInterval { return }
        if let due = handoverDue, cluster.now < due { return }
        guard let successor = successor(cluster) else { return }
        let limit = cluster.configuration.reportInterval * NodeView.missedReports
        let why =
            unreachable.isEmpty
            ? "this agent cannot read all agreed rows"
            : "no report of \(unreachable.names) for \(limit.wholeSeconds), while other nodes hear it"
        steps.log(.warning, "\(why): \(successor) is to lead instead")
        handsOverTo = successor
        handoverDue = cluster.now + limit
        steps.handOver(to: successor)
    }

    /// A leader that cannot read all rows changes nothing for a while, because another voter may have a newer program.
    /// If none takes over, it goes on without these rows.
    func awaitsNewerLeader(_ cluster: ClusterKnowledge) -> Bool {
        let hasUnreadableRows = !cluster.view.agreed.replica.gaps.isEmpty
        return hasUnreadableRows && cluster.leadsFor < Self.newerLeaderWait
    }

    /// The voter that should lead next: the one after the last attempt, in the order of the names. The last one may
    /// fail to reach the same node.
    private func successor(_ cluster: ClusterKnowledge) -> NodeID? {
        let voters = cluster.view.participants.voters
        let last = handsOverTo ?? cluster.local
        let turn = voters.filter { $0 > last } + voters.filter { $0 <= last }
        return turn.first { $0 != cluster.local && cluster.absentSince($0) == nil }
    }
}
