// The agreed deployment, and the plan that assigns each rank to a node.

import Base
import ClusterState
import Planning
import Profiles
import Supervision
import WireProtocol

extension Controller {
    // MARK: - The deployment

    /// The leader's file seeds the first deployment. After that, only an operator changes it.
    mutating func reconcileDeployment() {
        guard state.revisions.isEmpty else { return }
        propose(.seed(configuration.deployment, from: local), about: .deployment)
    }

    // MARK: - The plan

    mutating func reconcilePlan() {
        guard let deployment = state.deployment else { return }
        decodePatience = deployment.profile.decodePatience
        let kept =
            forgottenGroups.isEmpty ? keptPlan : planWithForgotten(keptPlan, deployment.profile)
        var next = plans.schedule(deployment, on: candidates(), keeping: kept)
        next.revision = state.revision
        if state.plan == nil, let wait = waitBeforeFirstPlan(next) {
            (planWait, planAgainAt) = wait
            return
        }
        // An absent node becomes unusable after some time, even if nothing else happens.
        let limits = view.contacts.names.compactMap { absentSince($0) }.map {
            $0 + timing.stableView
        }
        (planWait, planAgainAt) = (nil, limits.filter { $0 > now }.min())
        if let plan = state.plan,
            (plan.revision, plan.groups, plan.unplaced) == (
                next.revision, next.groups, next.unplaced
            )
        {
            return
        }
        planWait = Command.Action.plan(next).validationError.map { .invalid($0) }
        propose(.plan(next), about: .plan)
    }

    /// Whether the agreed plan is the one that this leader would make now.
    var isPlanCurrent: Bool { planWait == nil && !underway.contains(.plan) }

    /// The assignments that the next plan keeps if it can.
    var keptPlan: Plan? {
        state.planWithoutVoidMoves { absentSince($0) == nil && view.contacts.isMember($0) }
    }

    /// Why the first plan must wait, and when to look again. Nil if it can be made now.
    private func waitBeforeFirstPlan(_ plan: Plan) -> (PlanWait?, Instant?)? {
        let graceEnd = reportTimes.since + timing.planGrace
        // Engines may already run, and the first plan must know them.
        let silent = view.contacts.names.first { absentSince($0) == nil && reports[$0] == nil }
        if let silent, now < graceEnd { return (.firstReport(silent), graceEnd) }
        if let wait = waitForRunningEngines(since: reportTimes.since) { return wait }
        let absent = members.map(\.node).filter { absentSince($0) != nil }
        guard !absent.isEmpty, !plan.unplaced.isEmpty, now < graceEnd else { return nil }
        return (.absentNodes(absent, until: wall.second(of: graceEnd, at: now)), graceEnd)
    }

    /// The nodes of the cluster as input for the scheduler. `assumed` overrides what is known about some of them.
    func candidates(assuming assumed: [NodeID: Candidate.Eligibility] = [:]) -> [Candidate] {
        let holders = Set(forgottenGroups.compactMap(forgottenGeneration).flatMap(\.holders.values))
        return members.map { member in
            let known = eligibility(of: member.node)
            let isTaken = known == .eligible && holders.contains(member.node)
            return member.candidate(assumed[member.node] ?? (isTaken ? .ineligible : known))
        }
    }

    /// A rank leaves its node by itself only if the node is absent for long or cannot launch anything, and only while
    /// its group does not run.
    func eligibility(of node: NodeID) -> Candidate.Eligibility {
        let ordered = state.eligibility(of: node)
        let isBlocked = isUnfit(node) || isOccupied(node)
        guard ordered != .unusable, isBlocked || absentSince(node) != nil else { return ordered }
        let running = state.groups.filter {
            $0.phase == .running && $0.launched?.rank(of: node) != nil
        }
        let closed = ordered == .eligible ? .ineligible : ordered
        if let since = absentSince(node) {
            let isRecent = now - since < timing.stableView && !state.ranks(of: node).isEmpty
            return isRecent || !running.isEmpty ? closed : .unusable
        }
        // A router starts within seconds, so it does not keep the ranks of other groups on a blocked node.
        guard running.allSatisfy({ $0.launched?.role == .router }) else { return closed }
        return ordered == .eligible && !isOccupied(node) ? .avoided : .draining
    }

    // MARK: - Groups without nodes

    /// Why a wanted group has no nodes. Nil if it has them.
    func shortage(of group: GroupName) -> GroupWait? {
        guard let plan = state.plan, let unplaced = plan.unplaced(group) else { return nil }
        let idle = members.map(\.node).filter { node in
            eligibility(of: node) != .eligible
                && !plan.groups.contains { $0.role.isEngine && $0.rank(of: node) != nil }
        }
        return .unplaced(unplaced.reason, idle.map { RejectedSpare($0, reasonAgainst($0)) })
    }

    /// The other nodes without a rank in a plan that could not move the ranks of `node`.
    func rejectedSpares(for node: NodeID, in plan: Plan) -> [RejectedSpare] {
        let holders = Set(plan.names.flatMap(plan.nodes) + [node])
        return view.contacts.names.filter { !holders.contains($0) }.map {
            RejectedSpare($0, reasonAgainst($0))
        }
    }

    private func reasonAgainst(_ node: NodeID) -> RejectedSpare.Reason {
        if absentSince(node) != nil { return .absent }
        if isUnfit(node) { return .unfit }
        return state.cordon(of: node) != nil ? .cordoned : .noRoom
    }

    /// Which node takes the rank of an absent node. The result has the time if the group does not run. Otherwise the
    /// rank moves when the generation ends. Nil if no node is absent, or if the node keeps its rank.
    mutating func takeover(of planned: PlannedGroup?, _ record: GroupRecord) -> Takeover? {
        guard let planned, let deployment = state.deployment,
            let lost = planned.ranks.firstIndex(where: { absentSince($0.node) != nil }),
            let since = absentSince(planned.ranks[lost].node)
        else { return nil }
        let node = planned.ranks[lost].node
        // The node keeps its ranks while another group runs on it.
        let holdsAnother = state.groups.contains { other in
            other.phase == .running && other.name != record.name
                && other.launched?.rank(of: node) != nil
        }
        guard !holdsAnother else { return nil }
        let plan = plans.schedule(
            deployment, on: candidates(assuming: [node: .unusable]), keeping: state.plan)
        guard let ranks = plan.group(planned.name)?.ranks, ranks.indices.contains(lost),
            ranks[lost].node != node
        else { return .noSpare(rejectedSpares(for: node, in: plan)) }
        let due = since + timing.stableView
        let isTimed = record.phase != .running && due > now
        return .successor(
            RankPlace(NodeRank(lost), on: ranks[lost].node),
            at: isTimed ? wall.second(of: due, at: now) : nil)
    }
}
