// The nodes of the cluster according to the log. Launches and ends are judged by it.

import Base
import ClusterState

/// Follows the nodes of a cluster.
struct RosterWatch {
    /// All nodes that were ever removed.
    private(set) var departed: Set<NodeID> = []
    private(set) var changedAt = Instant.zero
    private var serial: UInt64 = 0
    mutating func note(_ roster: Roster, at now: Instant) {
        guard roster.serial > serial else { return }
        (serial, changedAt) = (roster.serial, now)
        departed.formUnion(roster.departures.map(\.node.node))
    }

    /// No group may be launched on a node outside the cluster.
    func violation(from old: ReplicatedState, to new: ReplicatedState) -> String? {
        for instance in new.roster.isAgreed ? new.running : []
        where old.instance(instance.id) == nil {
            if let outsider = instance.nodes.first(where: { !new.roster.contains($0) }) {
                return "\(instance.name) is launched with \(outsider), which is not a node of the cluster"
            }
        }
        return nil
    }
}
