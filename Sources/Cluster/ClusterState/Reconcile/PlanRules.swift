// The rules for the plan.

public import Base

public import Planning
import Profiles
import Supervision

/// Why the leader makes no plan.
public enum PlanWait: Codable, Hashable, Sendable {
    case firstReport(NodeID)
    /// Engines run that the agreed state does not know, and these hosts without an agent may run more.
    case runningEngines([NodeID], until: WallTime)
    /// The deployment does not fit without these nodes.
    case absentNodes([NodeID], until: WallTime)
    case invalid(ValidationError)
    /// No deployment is agreed, and the file of this leader has no key, and does not say so.
    case keyChoice(NodeID)
}

/// What the scheduler says about the agreed plan. `Reconciler` asks before it runs the rules, because many rules act
/// only on a current plan.
struct PlanProposal {
    enum Outcome {
        /// The agreed plan is the one that the scheduler would make now.
        case current
        case new(Plan)
        case waits(PlanWait)
    }

    let outcome: Outcome
    /// What becomes of the ranks of absent nodes.
    var takeovers: [GroupName: Takeover] = [:]

    var wait: PlanWait? {
        if case .waits(let reason) = outcome { reason } else { nil }
    }
}

struct PlanRules: Rules {
    let situation: Situation

    private var nodes: SchedulerInput { situation.nodes }

    func propose() -> PlanProposal {
        let candidates = nodes.candidates()
        var plan = situation.schedule(deployment, on: candidates, keeping: nodes.holdings(on: candidates))
        plan.revision = state.revision
        if state.plan == nil, let wait = wait(beforeFirst: plan) { return PlanProposal(outcome: .waits(wait)) }
        // An absent node becomes unusable after some time, even if nothing else happens.
        for (node, absence) in seen.absences {
            situation.decideAgain(at: nodes.patience(with: node), elapsed: absence.duration)
            situation.decideAgain(at: timing.stableView, elapsed: absence.duration)
        }
        return PlanProposal(outcome: outcome(of: plan), takeovers: takeovers())
    }

    /// Makes a new plan the agreed one.
    func accept(_ proposal: PlanProposal, _ next: inout ReplicatedState) {
        guard case .new(let plan) = proposal.outcome else { return }
        invariant(plan.revision == next.revision, "a plan of revision \(plan.revision) is proposed for another one")
        next.replan(plan, stamp)
    }

    /// The first plan must know the engines that already run, and waits for missing nodes that may only be late.
    private func wait(beforeFirst plan: Plan) -> PlanWait? {
        func pendingDeadline(_ limit: Duration) -> WallTime? {
            situation.hasPassed(limit, seen.unplannedFor) ? nil : (stamp.wall + (limit - seen.unplannedFor)).second
        }
        if let node = seen.awaitedReporter { return .firstReport(node) }
        let hostsWithoutAgent = seen.absences.filter(\.value.hostAnswers).keys.sorted()
        if seen.hasUnplannedEngines, !hostsWithoutAgent.isEmpty, let deadline = pendingDeadline(Limits.adoption) {
            return .runningEngines(hostsWithoutAgent, until: deadline)
        }
        let absent = nodes.members.map(\.node).filter { seen.absences[$0] != nil }
        guard !plan.unplaced.isEmpty, !absent.isEmpty else { return nil }
        return pendingDeadline(timing.planGrace).map { .absentNodes(absent, until: $0) }
    }

    private func outcome(of plan: Plan) -> PlanProposal.Outcome {
        if let agreed = state.plan, agreed.assigns(as: plan) { return .current }
        if let error = plan.validationError { return .waits(.invalid(error)) }
        return .new(plan)
    }

    private func takeovers() -> [GroupName: Takeover] {
        guard !seen.absences.isEmpty else { return [:] }
        var byGroup: [GroupName: Takeover] = [:]
        for group in plannedGroups { byGroup[group.name] = takeover(in: group) }
        return byGroup
    }

    /// Which node takes the rank of an absent node. The result has the time if the group does not run. Otherwise the
    /// rank moves when the instance ends. Nil if no node is absent, or if the node keeps its rank.
    private func takeover(in group: Assignment) -> Takeover? {
        guard let rank = group.nodes.firstIndex(where: { seen.absences[$0] != nil }),
            let absence = seen.absences[group.nodes[rank]]
        else { return nil }
        let node = group.nodes[rank]
        let runsOtherGroup = state.current.contains { $0.name != group.name && $0.role != .router && $0.has(node) }
        guard !runsOtherGroup else { return nil }
        let plan = situation.schedule(
            deployment, on: nodes.candidates(assuming: [node: .unusable]), keeping: nodes.holdings)
        guard let new = plan.group(group.name)?.nodes, new.indices.contains(rank), new[rank] != node
        else { return .noSpare(nodes.rejectedSpares(for: node, in: plan)) }
        let isSpare = state.plan?.spares.contains(new[rank]) == true
        let delay = isSpare ? timing.stableView : nodes.patience(with: node)
        let rest = delay - absence.duration
        let isTimed = state.current(of: group.name) == nil && rest > .zero
        return .successor(RankPlace(NodeRank(rank), on: new[rank]), at: isTimed ? (stamp.wall + rest).second : nil)
    }
}

extension ReplicatedState {
    /// Makes a plan the agreed one. An instance that runs exactly what the plan wants belongs to the plan's revision.
    public mutating func replan(_ plan: Plan, _ stamp: Stamp) {
        self.plan = plan
        for old in instances where old.revision < plan.revision {
            if isUnchanged(old, in: plan) { update(old.id) { $0.revision = plan.revision } }
        }
        let nodes = plan.names.map {
            ClusterEvent.GroupNodes(group: $0, nodes: plan.group($0)?.nodes ?? [])
        }
        note(stamp, .planned(plan.epoch, nodes))
    }

    private func isUnchanged(_ instance: Instance, in plan: Plan) -> Bool {
        guard instance.isRetired else { return plan.group(instance.name) == instance.assignment }
        // `plan` describes the successor of a retired instance, so only `deployment` can tell.
        guard let deployment else { return false }
        return deployment.profile.hasCommand(for: instance.assignment) && deployment.keeps(instance.assignment)
    }
}

extension WallTime {
    /// The time without its milliseconds, so that a repeated message does not change when two clocks drift.
    public var second: WallTime {
        WallTime(millisecondsSinceEpoch: millisecondsSinceEpoch - (millisecondsSinceEpoch % 1000 + 1000) % 1000)
    }
}
