// Checks on the committed commands that a rollout never takes down two groups at the same time.

import Base
import ClusterState
import Planning
import Supervision

struct TurnWatch {
    private var launched: [GroupName: (group: Assignment, generation: Generation)] = [:]
    private(set) var running: [GroupName: Assignment] = [:]
    private var serving: Set<GroupName> = []
    /// Groups that ended for a change and do not serve again yet.
    private var changing: Set<GroupName> = []
    /// Groups that ended because a node was removed and do not serve again yet. The groups that use their transfer
    /// store end too.
    private var displaced: Set<GroupName> = []
    private var stopped: Set<GroupName> = []
    private var isAtOnce = false
    private var isStopped = false

    /// Records a committed command.
    /// - Returns: the message if an invariant is broken, else nil.
    mutating func agreed(
        _ action: Command.Action?, _ plan: Plan?, _ departed: Set<NodeID>
    ) -> String? {
        switch action {
        case .launch(let group, let generation, _, _, _):
            launched[group.name] = (group, generation)
            running[group.name] = group
            // The command `serves` of the last generation may have come after its end.
            serving.remove(group.name)
        case .serves(let group, let generation):
            guard launched[group]?.generation == generation else { return nil }
            serving.insert(group)
            changing.remove(group)
            displaced.remove(group)
        case .end(let group, let generation, let cause, let isTerminal, _):
            guard launched[group]?.generation == generation else { return nil }
            running[group] = nil
            let wasServing = serving.remove(group) != nil
            // After a lost node or a terminal failure, a group may be down for long. The rollout does not wait for it.
            if cause.kind == .nodeLost || isTerminal { changing.remove(group) }
            guard cause.kind == .planChanged else { return nil }
            if [.planChanged, .deploymentChanged].contains(cause.reason),
                plan?.group(group) == launched[group]?.group
            {
                return "\(group) is ended for a change, although its assignment is the same"
            }
            defer { changing.insert(group) }
            let ranks = launched[group]?.group.ranks.map(\.node) ?? []
            guard departed.isDisjoint(with: ranks) else {
                displaced.insert(group)
                return nil
            }
            return wasServing ? overlap(of: group, plan) : nil
        case .restart(let group, _): serving.remove(group)
        case .apply(_, let strategy): isAtOnce = strategy.isAtOnce
        case .fallBack: isAtOnce = true
        case .stop(let group?, _): stopped.insert(group)
        case .start(let group?): stopped.remove(group)
        case .stop(nil, _): isStopped = true
        case .start(nil):
            isStopped = false
            stopped = []
        default: break
        }
        return nil
    }

    /// The message if another group is still down for a change. A group that needs a node of this group does not count.
    private func overlap(of group: GroupName, _ plan: Plan?) -> String? {
        guard !isAtOnce, !isStopped, let plan, let held = launched[group]?.group,
            held.role.isEngine, plan.group(group) != nil
        else { return nil }
        let other = plan.groups.first { other in
            other.name != group && other.role.isEngine && changing.contains(other.name)
                && !stopped.contains(other.name) && !displaced.contains(other.name)
                && !other.ranks.contains { held.rank(of: $0.node) != nil }
                // A group that needs the new address of the transfer store cannot serve before the store's owner has
                // moved.
                && (plan.storeOwner != group || other.store == nil || other.store == held.store)
        }
        return other.map { "\(group) is taken down by a change while \($0.name) is not back" }
    }
}
