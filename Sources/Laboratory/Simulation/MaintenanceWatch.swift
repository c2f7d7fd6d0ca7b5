// Invariants about the maintenance of nodes. They are checked on the committed commands, in the order in which every
// node applies them.

import Base
import ClusterState
import Planning

struct MaintenanceWatch {
    /// All nodes that an operator has ever drained. Groups on them may end for that reason.
    var drained: Set<NodeID> = []
    /// All nodes that an operator has ever cordoned, or on which the launch gate has found an error. A fallback may begin for that reason.
    var everClosed: Set<NodeID> = []
    private var cordoned: Set<NodeID> = []
    /// The launches whose end is not in the log.
    private var running: [GenerationID: Assignment] = [:]
    private var plan: Plan?
    /// Plans in the log that must not take effect, with the reasons.
    private var forbidden: [Plan: String] = [:]

    /// Records a committed command. Each command is recorded once, in log order, after the rosters have recorded it.
    mutating func agreed(_ action: Command.Action?, _ rosters: RosterWatch) {
        switch action {
        case .launch(let group, let generation, _, _, _):
            running[GenerationID(group.name, generation)] = group
        case .adopt(let group, let generation, let launched, _):
            running[GenerationID(group, generation)] = launched
        case .end(let group, let generation, _, _):
            running[GenerationID(group, generation)] = nil

        case .cordon(let node, _, _):
            cordoned.insert(node)
            everClosed.insert(node)
        case .uncordon(let node): cordoned.remove(node)
        case .removeNode(let node) where rosters.members?.contains(node) != true:
            cordoned.remove(node)
        case .plan(let next): planned(next, rosters.members)
        default: break
        }
    }

    private mutating func planned(_ next: Plan, _ members: Set<NodeID>?) {
        let epoch = plan?.epoch ?? .none
        // An outdated plan has no effect. If a part of the log is missing here, nothing can be checked.
        guard next.epoch > epoch else { return }
        // A plan with a removed node has no effect either.
        let ranks = next.groups.flatMap(\.ranks)
        if let members, ranks.contains(where: { !members.contains($0.node) }) { return }
        if next.epoch == epoch.next, let sentence = newRank(in: next) {
            forbidden[next] = sentence
        } else {
            plan = next
            // The same plan may have been forbidden before the cordon was removed.
            forbidden[next] = nil
        }
    }

    /// A cordoned node must not get a new rank. A rank that still runs there is not new.
    private func newRank(in next: Plan) -> String? {
        for node in cordoned.sorted() {
            for group in next.groups where group.role != .store {
                guard let rank = group.rank(of: node),
                    plan?.nodes(of: group.name).firstIndex(of: node) != rank.value,
                    !running.values.contains(where: {
                        $0.name == group.name && $0.rank(of: node) == rank
                    })
                else { continue }
                return "\(node) is cordoned, and epoch \(next.epoch) gives it rank \(rank) of "
                    + "\(group.name)"
            }
        }
        return nil
    }

    /// Why the current plan is forbidden. Nil if it is allowed.
    func violation(of plan: Plan) -> String? { forbidden[plan] }

    /// Whether a generation may end because an operator drained one of its nodes.
    func excuses(_ launched: Assignment?) -> Bool {
        launched?.ranks.contains { drained.contains($0.node) } ?? false
    }
}
