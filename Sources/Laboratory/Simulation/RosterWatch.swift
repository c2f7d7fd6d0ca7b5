// The nodes of the cluster according to the log. Launches and ends are judged by it.

import Base
import ClusterState
import Consensus
import Planning

/// Follows the nodes of a cluster.
struct RosterWatch {
    /// All nodes that were ever removed.
    private(set) var departed: Set<NodeID> = []
    private(set) var changedAt = Instant.zero
    private var serial: UInt64 = 0
    /// The log index of the removal, for nodes that are outside the cluster now.
    private var removedAt: [NodeID: LogIndex] = [:]
    /// The nodes of the cluster. Nil before a roster is committed.
    private(set) var members: Set<NodeID>?

    mutating func note(_ roster: Roster, at now: Instant) {
        guard roster.serial > serial else { return }
        (serial, changedAt) = (roster.serial, now)
        departed.formUnion(roster.departures.map(\.node.node))
    }

    /// Records the committed commands, in log order.
    mutating func agreed(_ action: Command.Action?, at index: LogIndex) {
        switch action {
        case .initializeRoster(let nodes): members = members ?? Set(nodes.map(\.node))
        // The last node cannot be removed. An older proposal to do so has no effect.
        case .removeNode(let node) where members != [node]:
            members?.remove(node)
            departed.insert(node)
            removedAt[node] = index
        case .admit(let new):
            members?.insert(new.node)
            removedAt[new.node] = nil
        default: break
        }
    }

    /// A node of the group that was outside the cluster when the generation was launched.
    func nonMember(in group: Assignment?, launchedAt place: LogIndex?) -> NodeID? {
        guard let place else { return nil }
        return group?.ranks.map(\.node).first { node in
            removedAt[node].map { $0 < place } ?? false
        }
    }
}
