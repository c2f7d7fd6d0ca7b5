// The leader rolls out a changed deployment group by group. A group whose launch stays the same keeps running. The
// leader restarts the others in the order of the plan, and ends a serving group only while all other groups serve. A
// deployment that cannot start therefore stops the rollout at its first group. Two kinds of groups end without waiting:
// those that do not serve, and those that occupy a place that another group needs.

import Base
import ClusterState
import Planning
import Supervision
import WireProtocol

extension Controller {
    /// Whether the plan or the deployment needs a different launch from the one that runs.
    func launchDiffers(_ record: GroupRecord) -> Bool {
        guard state.plan?.group(record.name) == record.launched else { return true }
        guard record.revision != state.revision else { return false }
        // A generation that has not served yet loses nothing by a restart. Ranks that have not started yet could not
        // start any more.
        guard record.phase == .running, record.servesSince != nil,
            let isSame = view.launches.isSame(record, state)
        else { return true }
        return !isSame
    }

    // MARK: - Order of the groups

    /// Why a generation that must be replaced keeps running for now. Nil if it may end.
    func heldBack(_ record: GroupRecord) -> GroupWait? {
        // A new leader assumes that a group that has served still serves, even before it gets the reports.
        guard let plan = state.plan, record.hasServed, launchDiffers(record),
            let place = plan.groups.firstIndex(where: { $0.name == record.name }),
            !isInTheWay(record)
        else { return nil }
        let isRollout = record.revision != state.revision
        if isRollout, state.isRolloutAtOnce { return obstacle(toMoving: record) }
        // Only a changed router waits for its turn. Otherwise the router restarts as soon as no worker has to wait.
        if !isRollout, plan.groups[place].role == .router { return stayingWorker(in: plan) }
        // All groups that share a store wait for it.
        guard plan.groups[place].role != .store else { return nil }
        for (index, other) in plan.groups.enumerated()
        where index != place && other.role != .router && state.isWanted(other.name) {
            let theirs = state.record(of: other.name)
            let hasTurn = index < place || !theirs.hasServed || isInTheWay(theirs)
            if hasTurn, theirs.phase == .running, launchDiffers(theirs) {
                return .turn(of: other.name)
            }
            if !serves(theirs), isRollout || isDownByOrder(theirs) {
                return .service(of: other.name)
            }
        }
        return obstacle(toMoving: record)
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
        let planned = state.plan?.group(record.name)
        let hasStore = state.plan?.storeOwner == record.name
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
}
