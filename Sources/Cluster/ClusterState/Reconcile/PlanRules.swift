// The rules for the plan.

public import Base

public import Planning
import Profiles
import Supervision

struct PlanRules: Rules {
    let situation: Situation

    init(_ situation: Situation) { self.situation = situation }

    private var nodes: SchedulerInput { situation.nodes }

    func schedule(_ next: inout ReplicatedState) {
        let candidates = nodes.candidates()
        var plan = situation.schedule(deployment, on: candidates, keeping: nodes.holdings(on: candidates))
        plan.revision = state.revision
        if state.plan == nil {
            guard !seen.awaitsEngines else { return }
            if !plan.unplaced.isEmpty,
                nodes.members.contains(where: { seen.absences[$0.node] != nil }),
                !situation.hasPassed(timing.planGrace, seen.leadsFor)
            {
                return situation.decision.planWait = .absentNodes
            }
        }
        // An absent node becomes unusable after some time, even if nothing else happens.
        for (node, absence) in seen.absences {
            _ = situation.hasPassed(nodes.patience(with: node), absence.duration)
            _ = situation.hasPassed(timing.stableView, absence.duration)
        }
        for group in seen.absences.isEmpty ? [] : state.plan?.groups ?? [] {
            situation.decision.takeovers[group.name] = takeover(in: group)
        }
        if state.plan?.assigns(as: plan) ?? false { return situation.isPlanCurrent = true }
        if let error = plan.validationError { return situation.decision.planWait = .invalid(error) }
        next.replan(plan, stamp)
    }

    /// Which node takes the rank of an absent node. The result has the time if the group does not run. Otherwise the
    /// rank moves when the instance ends. Nil if no node is absent, or if the node keeps its rank.
    private func takeover(in group: Assignment) -> Takeover? {
        guard let rank = group.nodes.firstIndex(where: { seen.absences[$0] != nil }),
            let absence = seen.absences[group.nodes[rank]]
        else { return nil }
        let node = group.nodes[rank]
        guard
            !state.current.contains(where: {
                $0.name != group.name && $0.role != .router && $0.has(node)
            })
        else { return nil }
        let plan = situation.schedule(
            deployment, on: nodes.candidates(assuming: [node: .unusable]), keeping: nodes.holdings)
        guard let new = plan.group(group.name)?.nodes, new.indices.contains(rank), new[rank] != node
        else { return .noSpare(nodes.rejectedSpares(for: node, in: plan)) }
        let isSpare = state.plan?.spares.contains(new[rank]) ?? false
        let rest = (isSpare ? timing.stableView : nodes.patience(with: node)) - absence.duration
        let isTimed = state.current(of: group.name) == nil && rest > .zero
        return .successor(RankPlace(NodeRank(rank), on: new[rank]), at: isTimed ? (stamp.time + rest).second : nil)
    }

}

extension ReplicatedState {
    /// Makes a plan the agreed one. An instance that runs exactly what the plan wants belongs to the plan's revision.
    public mutating func replan(_ plan: Plan, _ stamp: Stamp) {
        self.plan = plan
        for old in instances where old.revision < plan.revision {
            let isKept =
                old.isRetired
                ? deployment.map {
                    $0.profile.hasCommand(for: old.assignment) && $0.keeps(old.assignment)
                } ?? false
                : plan.group(old.name) == old.assignment
            if isKept { update(old.id) { $0.revision = plan.revision } }
        }
        let nodes = plan.names.map {
            ClusterEvent.GroupNodes(group: $0, nodes: plan.group($0)?.nodes ?? [])
        }
        note(stamp, .planned(plan.epoch, nodes))
    }
}

extension WallTime {
    /// The time without its milliseconds, so that a repeated message does not change when two clocks drift.
    public var second: WallTime {
        WallTime(millisecondsSinceEpoch: millisecondsSinceEpoch - (millisecondsSinceEpoch % 1000 + 1000) % 1000)
    }
}
