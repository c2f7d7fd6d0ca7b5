// Invariants about the maintenance of nodes.

import Base
import ClusterState
import Planning

struct MaintenanceWatch {
    /// All nodes that an operator has ever drained. Groups on them may end for that reason.
    var drained: Set<NodeID> = []
    /// All nodes that an operator has ever cordoned, or on which the launch gate has found an error. A fallback may
    /// begin for that reason.
    var everClosed: Set<NodeID> = []

    mutating func note(_ state: ReplicatedState) {
        everClosed.formUnion(state.taints.map(\.node).filter { state.cordon(of: $0) != nil })
    }

    /// A cordoned node must not get a new rank. A rank that still runs there is not new.
    func violation(from old: ReplicatedState, to new: ReplicatedState) -> String? {
        guard let plan = new.plan, plan.epoch != old.epoch else { return nil }
        for node in new.taints.map(\.node) where new.cordon(of: node) != nil {
            for group in plan.groups where group.role != .store {
                guard let rank = group.rank(of: node),
                    old.plan?.nodes(of: group.name).firstIndex(of: node) != rank.value,
                    !old.running.contains(where: {
                        $0.name == group.name && $0.rank(on: node) == rank
                    })
                else { continue }
                return "\(node) is cordoned, and epoch \(plan.epoch) gives it rank \(rank) of \(group.name)"
            }
        }
        return nil
    }

    /// Whether an instance may end because an operator drained one of its nodes.
    func excuses(_ instance: Instance) -> Bool { instance.nodes.contains(where: drained.contains) }
}
