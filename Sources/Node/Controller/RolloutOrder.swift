// The leader rolls out a changed deployment group by group. A group whose launch stays the same keeps running. The
// leader restarts the others in the order of the plan, and ends a serving group only while all other groups serve. A
// deployment that cannot start therefore stops the rollout at its first group. Two kinds of groups end without waiting:
// those that do not serve, and those that occupy a place that another group needs.

import Base
import ClusterState
import Doctor
import Planning
import Supervision
import WireProtocol

/// Which running generations must be replaced, and when each may end.
struct RolloutOrder: ClusterReader {
    let cluster: ClusterKnowledge
    let gates: GateReconciler
    let conditions: [GroupName: GroupSummary]

    private var rules: GateRules { GateRules(cluster: cluster) }

    /// Why a running generation must be replaced. Nil if it runs what the plan wants.
    func change(of record: GroupRecord) -> EndReason? {
        guard record.phase == .running, let launched = record.launched else { return nil }
        guard let planned = state.plan?.group(record.name) else {
            guard state.plan?.contains(record.name) == true else { return .removed }
            let taker = state.plan?.groups.first {
                $0.role.isEngine && $0.nodes.contains(where: launched.nodes.contains)
            }
            return launched.role.isEngine
                ? taker.map { .preempted(by: $0.name) } ?? .planChanged : .planChanged
        }
        guard planned != launched else { return hasStaleWorkers(record) ? .workersChanged : nil }
        for (index, (before, after)) in zip(launched.ranks, planned.ranks).enumerated()
        where before.node != after.node && state.cordon(of: before.node)?.isDraining == true {
            return .drained(RankPlace(NodeRank(index), on: before.node), successor: after.node)
        }
        return record.revision != state.revision ? .deploymentChanged : .planChanged
    }

    /// Whether a router that cannot change its workers lacks one that serves, or has one that is no longer wanted.
    private func hasStaleWorkers(_ router: GroupRecord) -> Bool {
        guard let group = router.launched, group.role == .router, let plan = state.plan,
            reports[group.ranks[0].node]?.notes.contains(.fixedWorkers(router.shard(.master)))
                == true
        else { return false }
        let serving = state.groups.filter(\.hasServed).compactMap(\.launched).filter(
            \.role.isEngine)
        return serving.contains {
            plan.group($0.name) == $0 && !router.workers.contains(PlannedWorker($0))
        }
            || router.workers.contains { !plan.contains($0.group) }
    }

    // MARK: - Order of the groups

    /// Why a generation that must be replaced keeps running for now. Nil if it may end.
    func heldBack(_ record: GroupRecord) -> GroupWait? {
        // A new leader assumes that a group that has served still serves, even before it gets the reports.
        guard let plan = state.plan, record.hasServed, change(of: record) != nil,
            !isInTheWay(record)
        else { return nil }
        guard let role = plan.group(record.name)?.role else {
            if case .preempted = change(of: record) { return nil }
            // `recover` has removed one of its nodes. An end would gain nothing.
            return plan.unplaced(record.name).map { .unplaced($0.reason, []) }
        }
        let isRollout = record.revision != plan.revision
        if isRollout, state.isRolloutAtOnce { return obstacle(toMoving: record) }
        // All groups that share a store wait for it.
        guard role != .store else { return nil }
        let isRouter = role == .router
        if isRouter, !isRollout, let worker = stayingWorker(in: plan) { return worker }
        var isEarlier = true
        // A group without nodes may be away for hours, so no group waits for it.
        for (name, otherRole) in plan.groups.map({ ($0.name, $0.role) }) where state.isWanted(name)
        {
            if name == record.name {
                isEarlier = false
                continue
            }
            // Only routers wait for routers. Outside of a rollout, they wait for nothing else.
            guard otherRole == .router ? isRouter : !isRouter || isRollout else { continue }
            let theirs = state.record(of: name)
            let hasTurn = isEarlier || !theirs.hasServed || isInTheWay(theirs)
            if hasTurn, change(of: theirs) != nil { return .turn(of: name) }
            if !serves(theirs), isRollout || isDownByOrder(theirs) { return .service(of: name) }
        }
        return isRouter && !isRollout ? nil : obstacle(toMoving: record)
    }

    /// A router that restarted before its workers would look for them at places where none runs yet.
    private func stayingWorker(in plan: Plan) -> GroupWait? {
        plan.groups.first { $0.role.isEngine && heldBack(state.record(of: $0.name)) != nil }
            .map { .move(of: $0.name) }
    }

    /// Whether the engine of a group answers, as far as the leader knows. It may be degraded.
    private func serves(_ record: GroupRecord) -> Bool {
        record.hasServed && conditions[record.name]?.serves == true
    }

    /// Whether a group was ended for a change and does not serve again yet, even if it has failed since. Other groups
    /// do not wait for a group that was given up or has lost a node, because it may be gone for long.
    private func isDownByOrder(_ record: GroupRecord) -> Bool {
        if case .failed = record.phase { return false }
        return state.restartLedger.sinceServed(record.name).prefix { $0.kind != .nodeLost }
            .contains { $0.kind == .planChanged }
    }

    /// Whether a stopped group waits for this one. It may need a node that this group must leave, devices that this
    /// group occupies there, or the transfer store that this group will open at its new place.
    private func isInTheWay(_ record: GroupRecord) -> Bool {
        if holdsNeededPort(record) { return true }
        let planned = state.plan?.group(record.name)
        let hasStore = state.plan?.storeOwner == record.name && state.sharesStore
        for other in state.plan?.groups ?? []
        where other.name != record.name && other.role.isEngine {
            guard state.isWanted(other.name), state.record(of: other.name).phase != .running else {
                continue
            }
            if hasStore, other.store != nil, other.store != record.launched?.store { return true }
            for rank in other.ranks where record.launched?.rank(of: rank.node) != nil {
                let found = gates[other.name]?.obstacles ?? []
                if planned?.rank(of: rank.node) == nil || !found.isEmpty { return true }
            }
        }
        return false
    }

    /// Whether a rank of another group cannot start, because this group listens on its port.
    private func holdsNeededPort(_ record: GroupRecord) -> Bool {
        guard let group = record.launched else { return false }
        return (reports[group.ranks[0].node]?.shards ?? []).contains {
            guard case .portInUse(let endpoint, _) = $0.reason else { return false }
            return $0.shard.group != record.name && endpoint.port == group.http.port
        }
    }

    // MARK: - Successors that cannot start

    /// Why a rank of a serving group cannot move yet: its new node cannot run it, or was not examined yet.
    private func obstacle(toMoving record: GroupRecord) -> GroupWait? {
        guard let group = state.plan?.group(record.name) else { return nil }
        let newcomers = rules.newcomers(to: group)
        // Ignore findings on nodes that already run the group. They did not prevent it from running.
        return newcomers.isEmpty
            ? nil : gates.obstacle(to: group, cluster) { $0.node.map(newcomers.contains) ?? true }
    }

    /// Why a serving group does not end for a changed deployment yet. Every successor must be able to start, because
    /// the end of one group can end others.
    func obstacle(toReplacing record: GroupRecord) -> GroupWait? {
        guard rules.isOutdated(record) else { return nil }
        return (state.plan?.groups ?? []).filter(rules.isSuccessor).lazy.compactMap { group in
            gates.obstacle(to: group, cluster, expires: false) { !rules.isOfRunningEngine($0) }
        }.first
    }
}
