// The agreed deployment, and the plan that assigns each rank to a node.

import Base
import ClusterState
import Planning
import Profiles
import Supervision
import WireProtocol

/// Proposes the first deployment, and each new plan.
struct PlanReconciler: Sendable {
    /// Why there is no plan, or no new plan.
    private(set) var wait: PlanWait?
    private(set) var nextDeadline: Instant?
    private var plans = KnownPlans()

    mutating func reconcile(_ nodes: SchedulerInput, steps: inout StepQueue) {
        let cluster = nodes.cluster
        // The leader's file seeds the first deployment. After that, only an operator changes it.
        if cluster.state.revisions.isEmpty {
            steps.propose(
                .seed(cluster.configuration.deployment, from: cluster.local), about: .deployment)
        }
        guard let deployment = cluster.state.deployment else { return }
        let candidates = nodes.candidates()
        let holdings = nodes.holdings(of: cluster.state, on: candidates)
        var next = plans.schedule(deployment, on: candidates, keeping: holdings)

        next.revision = cluster.state.revision
        if cluster.state.plan == nil, let first = waitBeforeFirstPlan(next, cluster) {
            (wait, nextDeadline) = first
            return
        }
        // An absent node becomes unusable after some time, even if nothing else happens.
        let limits = cluster.view.contacts.names.compactMap { cluster.absentSince($0) }.map {
            $0 + cluster.timing.stableView
        }
        (wait, nextDeadline) = (nil, limits.filter { $0 > cluster.now }.min())
        let sound = deployment.fallbacks.isEmpty ? candidates : withoutErrors(candidates, nodes)
        if needsFallback(
            holdings.missingRoles(
                in: plans.schedule(deployment, on: sound, keeping: holdings), of: deployment.profile
            ), cluster),
            let index = firstFallback(of: deployment, on: sound, keeping: holdings)
        {
            steps.propose(.fallBack(from: cluster.state.revision, to: index), about: .deployment)
        }
        if cluster.state.plan?.assigns(as: next) == true { return }

        wait = Command.Action.plan(next).validationError.map { .invalid($0) }
        steps.propose(.plan(next), about: .plan)
    }

    /// A group on a node with errors cannot start. Only the errors that the gate finds now count, because they may have
    /// passed, or an operator may have repaired the node to end a fallback.
    private func withoutErrors(_ candidates: [Candidate], _ nodes: SchedulerInput) -> [Candidate] {
        let unfit = nodes.unfit.filter {
            $0.value.revision == nodes.state.revision && $0.value.isCurrent(nodes.cluster)
        }.map(\.key.node)
        return candidates.map {
            $0.eligibility == .avoided && unfit.contains($0.node) ? $0.with(.unusable) : $0
        }
    }

    /// Only an operator ends a fallback, so it must not begin while the nodes are only late. A role must have lost its
    /// groups. If no engine has survived, as after a power cut, the other nodes get as much time as the way back would cost.
    private func needsFallback(_ missing: [Role], _ cluster: ClusterKnowledge) -> Bool {
        let records = cluster.state.groups.filter {
            $0.name.role.map(missing.contains) == true && $0.launched != nil
        }
        // The nodes of a predecessor become free when it gets no more requests.
        let holdsNodes = cluster.state.predecessors.contains {
            $0.takesTraffic && $0.name.role?.isEngine == true
        }
        guard !records.isEmpty, !records.contains(where: { $0.phase == .running }), !holdsNodes,
            OrphanGenerations(cluster: cluster).orphanGroups.isEmpty
        else { return false }
        let began = cluster.reportTimes.since
        let hasSurvivor = cluster.reports.all.values.flatMap(\.shards).contains { report in
            let launch = cluster.state.record(of: report.shard.id)?.launchedAt
            return report.shard.group.role?.isEngine == true && report.state == .ready
                && launch.map { $0 < cluster.wall + (began - cluster.now) } != false
        }
        let load = records.compactMap { cluster.state.expectedLoad(of: $0.name) }.max() ?? .zero
        return hasSurvivor || cluster.now >= began + max(cluster.timing.planGrace, load)
    }

    /// The index of the first fallback of which one group of each role fits.
    private mutating func firstFallback(
        of deployment: Deployment, on candidates: [Candidate], keeping holdings: Holdings
    ) -> Int? {
        deployment.fallbacks.indices.first { index in
            guard let fallback = deployment.fallingBack(to: index) else { return false }
            let plan = plans.schedule(fallback, on: candidates, keeping: holdings)
            return holdings.missingRoles(in: plan, of: fallback.profile).isEmpty
        }
    }

    /// Why the first plan must wait, and when to look again. Nil if it can be made now.
    private func waitBeforeFirstPlan(_ plan: Plan, _ cluster: ClusterKnowledge) -> (
        PlanWait?, Instant?
    )? {
        let graceEnd = cluster.reportTimes.since + cluster.timing.planGrace
        // Engines may already run, and the first plan must know them.
        let silent = cluster.view.contacts.names.first {
            cluster.absentSince($0) == nil && cluster.reports[$0] == nil
        }
        if let silent, cluster.now < graceEnd { return (.firstReport(silent), graceEnd) }
        if let wait = OrphanGenerations(cluster: cluster).waitForRunningEngines() { return wait }
        let absent = cluster.members.map(\.node).filter { cluster.absentSince($0) != nil }
        guard !absent.isEmpty, !plan.unplaced.isEmpty, cluster.now < graceEnd else { return nil }
        return (
            .absentNodes(absent, until: cluster.wall.second(of: graceEnd, at: cluster.now)),
            graceEnd
        )
    }

    /// Which node takes the rank of an absent node. The result has the time if the group does not run. Otherwise the
    /// rank moves when the generation ends. Nil if no node is absent, or if the node keeps its rank.
    mutating func takeover(
        of planned: Assignment?, _ record: GroupRecord, _ nodes: SchedulerInput
    ) -> Takeover? {
        let cluster = nodes.cluster
        guard let planned, let deployment = cluster.state.deployment,
            let lost = planned.ranks.firstIndex(where: { cluster.absentSince($0.node) != nil }),
            let since = cluster.absentSince(planned.ranks[lost].node)
        else { return nil }
        let node = planned.ranks[lost].node
        // The node keeps its ranks while another group runs on it.
        let holdsAnother = cluster.state.groups.contains { other in
            other.name != record.name && other.name.role != .router
                && other.runningRank(on: node) != nil
        }
        guard !holdsAnother else { return nil }
        let plan = plans.schedule(
            deployment, on: nodes.candidates(assuming: [node: .unusable]),
            keeping: nodes.holdings)
        guard let ranks = plan.group(planned.name)?.ranks, ranks.indices.contains(lost),
            ranks[lost].node != node
        else { return .noSpare(nodes.rejectedSpares(for: node, in: plan)) }
        let due = since + cluster.timing.stableView
        let isTimed = record.phase != .running && due > cluster.now
        return .successor(
            RankPlace(NodeRank(lost), on: ranks[lost].node),
            at: isTimed ? cluster.wall.second(of: due, at: cluster.now) : nil)
    }

    /// Whether the agreed plan is the one that this leader would make now.
    func isCurrent(_ steps: StepQueue) -> Bool { wait == nil && !steps.inFlight.contains(.plan) }
}
