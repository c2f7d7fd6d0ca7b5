// Nodes whose loss has ended an engine. Such a node must stay for some time before groups load on it again, because each
// load on a node that flaps is wasted. The record is replicated, so a new leader continues the wait.

public import Base
import Planning
import Profiles
import Supervision

/// A node in a series of losses.
public struct LostNode: Hashable, Sendable {
    public let node: NodeID
    /// The number of generations that its losses have ended.
    public internal(set) var losses = 0
    /// Nil while it is away.
    public internal(set) var returnedAt: WallTime?
}

extension ReplicatedState {
    /// The record of a node that has not stayed long enough since its last loss. Nil for any other node.
    public func recovery(of node: NodeID, at time: WallTime) -> LostNode? {
        guard let lost = lostNodes.first(where: { $0.node == node }) else { return nil }
        guard let returned = lost.returnedAt else { return lost }
        // The clock of a new leader may be behind.
        return max(time - returned, returned - time) < timing.returnHold(afterLosses: lost.losses)
            ? lost : nil
    }

    /// Counts the end of an engine against the node whose loss caused it.
    mutating func noteLoss(of group: Assignment, _ reason: EndReason, at time: WallTime) {
        let node: NodeID? =
            switch reason {
            case .accused(let place, _): place.node
            // The store on a lost node may end before the engine on it does.
            case .storeLost: group.ranks.first { !present.contains($0.node) }?.node
            default: reason.kind == .nodeLost ? reason.place?.node : nil
            }
        if let node, group.role.isEngine { noteLoss(of: node, at: time) }
    }

    mutating func noteLoss(of node: NodeID, at time: WallTime) {
        guard roster.contains(node) else { return }
        forgetOldLosses(at: time)
        var lost = lostNodes.first { $0.node == node } ?? LostNode(node: node)
        lost.losses = min(lost.losses + 1, 100)
        lost.returnedAt = present.contains(node) ? time : nil
        lostNodes.put(lost, sortedBy: \.node)
    }

    mutating func notePresence(of nodes: [NodeID], _ isPresent: Bool, at time: WallTime) {
        forgetOldLosses(at: time)
        for index in lostNodes.indices where nodes.contains(lostNodes[index].node) {
            lostNodes[index].returnedAt = isPresent ? time : nil
        }
    }

    /// A series ends when the node has stayed for twice the longest wait.
    private mutating func forgetOldLosses(at time: WallTime) {
        let limit = timing.returnHold(afterLosses: .max) * 2
        lostNodes.removeAll { $0.returnedAt.map { time - $0 > limit } == true }
    }

    private var timing: Timing { deployment?.policy.timing ?? Timing() }
}
