// Nodes that other nodes reach but this leader does not, because the path between the two is broken. SWIM does not
// declare such a node dead, since a relay reaches it. Its last report may be long out of date. The leader therefore
// treats the node as absent since that report, but does not end its shards any sooner. First the leader hands over,
// because another node may reach all of them.

import Base
import ClusterState
import Consensus
import Membership

extension Controller {
    /// The minimum time between two handovers. The new leader may not reach more nodes than the old one.
    static let handoverInterval = Duration.seconds(600)

    /// The nodes that this leader cannot reach, sorted by name.
    var unreachable: [NodeID] {
        view.contacts.names.filter {
            $0 != local && view.isLive($0) && view.unreachableSince($0) != nil
        }.sorted()
    }

    /// Discards the reports of unreachable nodes, and asks another node to lead.
    mutating func reconcileUnreachable() {
        let unreachable = unreachable
        guard !unreachable.isEmpty else { return }
        for node in unreachable { forgetReports(of: node) }
        let mayHandOver = handedOverAt.map { now - $0 >= Self.handoverInterval } ?? true
        let isDue = handoverDue.map { $0 <= now } ?? true
        guard mayHandOver, isDue, let successor else { return }
        let limit = configuration.reportInterval * NodeView.missedReports
        log(
            .warning,
            "no report of \(unreachable.names) for \(limit.wholeSeconds), while other nodes hear it: "
                + "\(successor) is to lead instead")
        handsOverTo = successor
        handoverDue = now + limit
        handOver(to: successor)
    }

    /// The voter that should lead next: the one after the last attempt, in the order of the names. The last one may
    /// fail to reach the same node.
    private var successor: NodeID? {
        let voters = view.participants.voters
        let last = handsOverTo ?? local
        let turn = voters.filter { $0 > last } + voters.filter { $0 <= last }
        return turn.first { $0 != local && absentSince($0) == nil }
    }
}
