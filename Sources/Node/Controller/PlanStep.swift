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
        planAgainAt = nil
        let profile = deployment.profile
        decodePatience = profile.decodePatience
        let candidates = candidates { isUsable($0) }
        if let wait = waitBeforeFirstPlan(profile, candidates) {
            planAgainAt = wait.until
            planFailure = wait.why
        } else {
            proposePlan(profile, candidates)
        }
    }

    /// Why the first plan must wait, and until when. Nil if it can be made now.
    private mutating func waitBeforeFirstPlan(
        _ profile: Profile, _ candidates: [Candidate]
    ) -> (why: String, until: Instant)? {
        guard state.plan == nil else { return nil }
        let graceEnd = reportTimes.since + timing.planGrace
        // Engines may already run, and the first plan must know them.
        let silent = view.contacts.names.first { absentSince($0) == nil && reports[$0] == nil }
        if let silent, now < graceEnd {
            return ("waits for the first report of \(silent)", graceEnd)
        }
        if let wait = waitForRunningEngines(since: reportTimes.since) { return wait }
        let absent = candidates.filter { !$0.isUsable }.map(\.node)
        guard !absent.isEmpty, now < graceEnd else { return nil }
        let present = plans.plan(
            profile: profile, candidates: candidates.filter(\.isUsable), previous: nil,
            epoch: state.epoch.next)
        guard case .failure = present else { return nil }
        let until = wall.text(of: graceEnd, at: now)
        return ("waits for \(absent.names), not here yet, until \(until)", graceEnd)
    }

    private mutating func proposePlan(_ profile: Profile, _ candidates: [Candidate]) {
        // An absent node becomes unusable after some time, even if nothing else happens.
        let gates = view.contacts.names.compactMap { absentSince($0) }
            .map { $0 + timing.stableView }
        planAgainAt = gates.filter { $0 > now }.min()
        let held = state.planWithoutVoidMoves {
            absentSince($0) == nil && view.contacts.isMember($0)
        }
        let kept = forgottenGroups.isEmpty ? held : planWithForgotten(held, profile)
        let planned = plans.plan(
            profile: profile, candidates: candidates, previous: kept, epoch: state.epoch.next)
        switch planned {
        case .success(let plan):
            planFailure = nil
            guard plan.groups != state.plan?.groups else { return }
            // The planner may return `kept` unchanged, with its old epoch.
            let next = Plan(epoch: state.epoch.next, groups: plan.groups, spares: plan.spares)
            planFailure = Command.Action.plan(next).validationError.map(\.text).map {
                "the plan cannot be used: \($0). Check that `router.host` is an IP address"
            }
            propose(.plan(next), about: .plan)
        case .failure(let failure): planFailure = "\(failure)"
        }
    }

    /// The nodes of the cluster as input for the planner.
    func candidates(where isUsable: (NodeID) -> Bool) -> [Candidate] {
        members.map {
            $0.candidate(isUsable: isUsable($0.node), standing: state.standing(of: $0.node))
        }
    }

    /// Whether the planner may use a node. A rank moves only if its node is absent for long or cannot launch anything,
    /// and only while its group does not run. A running engine keeps its nodes.
    func isUsable(_ node: NodeID) -> Bool {
        let isBlocked = isUnfit(node) || isOccupied(node)
        if !isBlocked, absentSince(node) == nil { return true }
        let running = state.groups.filter {
            $0.phase == .running && $0.launched?.rank(of: node) != nil
        }
        // A running router does not protect its node, because a router follows its workers anyway.
        if isBlocked, running.allSatisfy({ $0.launched?.role == .router }) { return false }
        guard let absentSince = absentSince(node) else { return true }
        // An absent node keeps its rank for a while, and gets no new one.
        return !running.isEmpty
            || !state.ranks(of: node).isEmpty
                && now - absentSince < timing.stableView
    }

    // MARK: - Ranks of absent nodes

    /// The other nodes without a rank in a plan that could not move the ranks of `node`.
    func rejectedSpares(for node: NodeID, in plan: Plan) -> [RejectedSpare] {
        let idle = view.contacts.names.filter { other in
            other != node && !plan.groups.contains { $0.rank(of: other) != nil }
        }
        return idle.map { RejectedSpare($0, reasonAgainst($0)) }
    }

    private func reasonAgainst(_ node: NodeID) -> RejectedSpare.Reason {
        if absentSince(node) != nil { return .absent }
        if isUnfit(node) { return .unfit }
        return state.cordon(of: node) != nil ? .cordoned : .noRoom
    }

    /// Which node takes the rank of an absent node. The result has the time if the group does not run. Otherwise the
    /// rank moves when the generation ends. Nil if no node is absent, or if the node keeps its rank.
    mutating func takeover(of planned: PlannedGroup?, _ record: GroupRecord) -> Takeover? {
        guard let planned, let profile = state.deployment?.profile,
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
        let candidates = candidates { $0 != node && isUsable($0) }
        let next = plans.plan(
            profile: profile, candidates: candidates, previous: state.plan, epoch: state.epoch.next)
        // The rank stays if no other node can take it.
        guard case .success(let plan) = next else { return .noPlan }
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
