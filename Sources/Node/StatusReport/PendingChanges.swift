// Changes that are not complete: a rollout, and drained nodes.

import Base
import ClusterState
import Doctor
import Membership
import Planning
import Profiles
import Supervision
import WireProtocol

/// A rollout under way.
struct RolloutProgress: Hashable {
    enum Wait: Hashable {
        /// The launch gate keeps the change of this group from beginning.
        case gate(GroupName, GateFinding)
        case service(of: GroupName)
        /// This group cannot be replaced without an interruption, or not at all, so the rollout needs an operator.
        case nodes(GroupName, GroupWait)
        /// This group has failed for good, so the rollout needs an operator.
        case failure(GroupName, EndReason)
        /// This group has failed in a rollout without a trial, so no other group changes.
        case recovery(GroupName, EndReason?)
        case trial(of: GroupName)
    }

    let profile: String
    /// The groups that do not run as ordered yet, or that have a predecessor, in the plan's order.
    let pending: [GroupName]
    /// Nil if the next of these groups does not wait.
    let wait: Wait?
    let predecessors: [ClusterStatus.Predecessor]
}

extension StatusReport {
    // MARK: - The roll-out

    /// The rollout under way. Every node can compute it. Nil if everything runs as ordered.
    var rollout: RolloutProgress? {
        guard let deployment = state.deployment, let plan = state.plan else { return nil }
        let changing = state.instances.filter {
            $0.isRetired
                || $0.isRunning
                    && ($0.revision != state.revision
                        || $0.isPending && !state.record(of: $0.name).wasDown
                        || state.change(of: $0) != nil)
        }.map(\.name)
        let pending = (plan.names + changing).uniqued.filter(changing.contains)
        guard !pending.isEmpty else { return nil }
        let held = pending.compactMap { name -> (group: GroupName, wait: GroupWait)? in
            guard case .heldBack(let wait) = summary(of: state.record(of: name))?.reason else {
                return nil
            }
            return (name, wait)
        }
        let blocked = held.first { [.interruption, .spare].contains($0.wait) }
        // Other groups may be down for their own reasons.
        let down = plan.groups.map(\.name).filter { name in
            state.isWanted(name) && !(state.current(of: name)?.takesTraffic ?? false)
                && (pending.contains(name) || held.contains { $0.wait == .service(of: name) })
                && !(blocked != nil && awaitsPartner(name))
        }.map(wait(for:))
        let steadiness = held.lazy.compactMap { _, wait -> RolloutProgress.Wait? in
            guard case .steadiness(let group) = wait else { return nil }
            return state.hasTrial
                ? .trial(of: group) : .recovery(group, state.record(of: group).lastFailure?.cause.reason)
        }
        return RolloutProgress(
            profile: deployment.profile.name, pending: pending,
            wait: gateWait(among: pending) ?? down.first(where: \.needsOperator) ?? steadiness.first ?? down.first
                ?? (isHandoverDue ? nil : blocked.map { .nodes($0.group, $0.wait) }),
            predecessors: state.retired.map { ClusterStatus.Predecessor($0) })
    }

    /// Whether a handover that has begun can go on by itself.
    private var isHandoverDue: Bool { state.retired.contains { !$0.takesTraffic || !awaitsPartner($0.name) } }

    /// Whether a group has loaded, and can get requests only when the other role has been replaced.
    private func awaitsPartner(_ group: GroupName) -> Bool {
        guard let new = state.current(of: group), new.stage == .testing else { return false }
        return !state.running.contains {
            $0.role.isEngine && $0.role != new.role && state.canPair(new, $0)
        } && new.role != .mixed
    }

    var trial: ClusterStatus.Trial? {
        guard state.hasTrial, let wanted = state.wantedRevision, let good = state.lastGood else { return nil }
        let serving = state.firstWithChange.filter(\.takesTraffic)
        let ends = serving.map {
            (group: $0.name.name, time: (state.trialBegin(of: $0) ?? stamp.time) + timing.settleAfter)
        }
        let open = ends.filter { $0.time > stamp.time }
        return ClusterStatus.Trial(
            revision: wanted.number, returnsTo: good.number, groups: open.map(\.group),
            until: open.map(\.time).max().map { state.wallTime(of: $0).second })
    }

    /// Nil unless the wanted revision has rolled back a change.
    var undone: ClusterStatus.RolledBackChange? {
        guard case .undo(let revision, let id, let reason) = state.wantedRevision?.author else {
            return nil
        }
        return ClusterStatus.RolledBackChange(
            revision: revision, group: id.group.name, generation: id.generation.value,
            why: reason.textWithNode, failure: failure(of: id))
    }

    /// Nil if the group has failed again since.
    private func failure(of id: InstanceID) -> ClusterStatus.Failure? {
        state.record(of: id.group).lastFailure.flatMap { $0.generation == id.generation ? .init($0) : nil }
    }

    private func gateWait(among groups: [GroupName]) -> RolloutProgress.Wait? {
        groups.lazy.compactMap { group in
            leaderView[group]?.gate.first { $0.effect == .blocks }.map { .gate(group, $0) }
        }.first
    }

    private func wait(for group: GroupName) -> RolloutProgress.Wait {
        let record = state.record(of: group)
        guard record.isGivenUp, let reason = record.lastEnd else {
            return .service(of: group)
        }
        return .failure(group, reason)
    }

    // MARK: - A pause and a fallback

    var isPaused: Bool { state.pause != nil }

    var pause: ClusterStatus.Pause? {
        state.pause.map {
            ClusterStatus.Pause(
                since: $0.since, until: $0.until.map(state.wallTime), by: $0.askedBy?.name,
                wouldDo: leaderView.withheld.map(Self.withheldText))
        }
    }

    var fallbackStatus: ClusterStatus.Fallback? {
        guard state.isFallback, let wanted = state.wantedRevision else { return nil }
        let times = isPaused ? nil : state.returnTimes
        let failed = state.launchThatKeepsFallback
        return ClusterStatus.Fallback(
            wantedRevision: wanted.number, wantedProfile: wanted.deployment.profile.name,
            earliestReturn: times.map { state.wallTime(of: $0.earliest) },
            latestReturn: times.map { state.wallTime(of: $0.latest) },
            failedReturns: state.fallback.failedReturns,
            isManual: !wanted.deployment.policy.returnsFromFallback,
            failedGroup: failed?.group.name, failure: failed.flatMap(failure),
            isForMaintenance: state.maintenance?.fallback != nil)
    }

    // MARK: - Drained nodes

    /// Nil if the node is not cordoned. A node counts as drained only if it reports that nothing runs there.
    func cordonState(of node: NodeID) -> ClusterStatus.Member.Cordon? {
        guard let cordon = state.cordon(of: node) else { return nil }
        guard cordon.isDraining else { return .cordoned }
        let left = state.ranks(of: node).filter {
            // A forced drain ends a rank even if no other node can take it.
            cordon != .force || state.record(of: $0.group).hasCurrent
        }
        let runsNothing = report(of: node)?.shards.allSatisfy(\.state.isOver) == true
        let hasPredecessor = state.retired.contains { $0.has(node) }
        return left.isEmpty && runsNothing && !hasPredecessor ? .drained : .draining
    }
}

extension RolloutProgress {
    var isHalted: Bool { wait?.needsOperator == true }
}

extension RolloutProgress.Wait {
    var needsOperator: Bool {
        switch self {
        case .failure, .recovery, .nodes: true
        case .gate, .service, .trial: false
        }
    }
}

extension ClusterStatus.Predecessor {
    fileprivate init(_ old: Instance) {
        let state: State =
            switch old.stage {
            case .serving: .serving
            case .ejected, .standby, .withdrawn, .draining: .finishing
            case .loading, .testing, .ended: .stopping
            }
        self.init(group: old.name.name, generation: old.generation.value, nodes: old.nodes.map(\.name), state: state)
        if old.stage == .standby { isStandby = true }
    }
}
