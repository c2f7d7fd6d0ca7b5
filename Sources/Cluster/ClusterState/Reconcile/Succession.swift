// Which serving instance retires next, and what the others wait for. Succession+Ways.swift chooses where its successor
// loads.

import Base
import Doctor
import Planning
import Profiles
import Supervision

/// The retirement of one instance.
struct Retirement: Equatable {
    let id: InstanceID
    let replacement: Replacement
    /// Whether it serves until its successor does.
    let keepsTraffic: Bool

    init(_ outdated: Rollout.Outdated, keepsTraffic: Bool) {
        invariant(outdated.instance.takesTraffic, "\(outdated.instance.id) has no traffic to hand over")
        id = outdated.instance.id
        replacement = outdated.replacement
        self.keepsTraffic = keepsTraffic
    }
}

extension ReplicatedState {
    mutating func take(_ step: Retirement, _ stamp: Stamp) {
        retire(step.id, for: step.replacement, stamp)
        if !step.keepsTraffic { withdraw(step.id, stamp) }
    }
}

struct Succession: Rules {
    typealias Outdated = Rollout.Outdated
    /// What the outdated instance of each group waits for.
    typealias Held = [GroupName: GroupWait]

    /// After so many failed starts of a group, it no longer counts as down for an order.
    private static let failedStartLimit = 2

    let rollout: Rollout
    var situation: Situation { rollout.situation }

    init(_ rollout: Rollout) { self.rollout = rollout }

    /// The instances that retire now. `held` gets what the others wait for.
    func next(among outdated: [Outdated], _ held: inout Held) -> [Retirement] {
        let removed = removal(of: outdated, &held)
        guard removed.isEmpty else { return removed }
        // A new leader does not know yet which groups could take over the requests.
        let lacksVerdict = state.instances.contains { $0.takesTraffic && seen[$0].verdict.answers == .unknown }
        guard !lacksVerdict else { return [] }
        return replacement(of: outdated, &held)
    }

    /// Groups that get no successor retire without a turn.
    private func removal(of outdated: [Outdated], _ held: inout Held) -> [Retirement] {
        var retirements: [Retirement] = []
        for (old, replacement) in outdated {
            let getsSuccessor = state.isWanted(old.name) && state.plan?.group(old.name) != nil
            if getsSuccessor { continue }
            switch replacement.reason {
            case .planChanged:
                held[old.name] = state.plan?.unplaced(old.name).map { .unplaced($0.reason, []) }
                continue
            case .preempted where lacksConsent(toEnd: old, replacement):
                held[old.name] = .interruption
                continue
            case .removed:
                // `replacement(of:_:)` retires all groups of a former layout together.
                if changesLayout { continue }
                held[old.name] = obstacle(toRemoving: old, replacement)
                if held[old.name] != nil { continue }
            default: break
            }
            retirements.append(Retirement((old, replacement), keepsTraffic: false))
        }
        return retirements
    }

    /// A removed group serves until a group that stays in its role does, unless it keeps another group from starting.
    private func obstacle(toRemoving old: Instance, _ replacement: Replacement) -> GroupWait? {
        let blocksLaunch = isInTheWay(old)
        if old.role.isEngine, blocksLaunch, lacksConsent(toEnd: old, replacement) { return .interruption }
        if let wait = rollout.obstacle(toReplacing: old) { return wait }
        let staying = state.groups.map(\.name).filter { $0.role == old.role && state.isWanted($0) }
        let isRoleServed = staying.contains { state.current(of: $0)?.takesTraffic == true }
        guard !isRoleServed, !blocksLaunch, let awaited = staying.first else { return nil }
        return .service(of: awaited)
    }

    /// Whether the order forbids an interruption, and no other instance of the role takes traffic and keeps its nodes.
    private func lacksConsent(toEnd old: Instance, _ replacement: Replacement) -> Bool {
        guard state.isServing, !replacement.strategy.mayInterrupt else { return false }
        let roleKeepsWorker = state.workers.contains { worker in
            let keepsNodes = worker.isRetired || state.plan?.group(worker.name) != nil
            return worker.role == old.role && keepsNodes
        }
        return !roleKeepsWorker
    }

    /// The instances that retire now to make way for a successor.
    private func replacement(of outdated: [Outdated], _ held: inout Held) -> [Retirement] {
        holdFollowers(among: outdated, &held)
        let candidates = withoutObstacle(outdated, &held)
        if changesLayout { return interruption(candidates, &held) }
        let engines = candidates.filter { $0.instance.role != .router }
        if engines.contains(where: { restartsAll($0.instance) }) { return interruption(engines, &held) }
        let obsolete = engines.filter { state.isObsolete($0.instance) }
        let first = firstOfNewRevision(among: obsolete, &held)
        guard first.isEmpty else { return first }
        return nextInTurn(among: candidates, engines: engines, &held)
    }

    /// No other engine gets a new revision while one is on trial, or after a failure in a rollout without a trial.
    private func holdFollowers(among outdated: [Outdated], _ held: inout Held) {
        let onTrial = Trial(situation: situation).onTrial.first { $0.role.isEngine && $0.takesTraffic }
        guard state.isServing, let awaited = onTrial?.name ?? state.groupThatHaltsRollout else { return }
        for (old, replacement) in outdated where replacement.reason == .deploymentChanged && old.role.isEngine {
            if !isInTheWay(old) { held[old.name] = .steadiness(of: awaited) }
        }
    }

    /// Holds the instances whose successors cannot start, and returns those that are not held.
    private func withoutObstacle(_ outdated: [Outdated], _ held: inout Held) -> [Outdated] {
        let candidates = outdated.filter { held[$0.instance.name] == nil }
        for (old, _) in candidates { held[old.name] = rollout.obstacle(toReplacing: old) }
        // An instance that restarts all groups skips `way(toReplace:)`, so its drain waits for a spare here.
        for next in candidates where held[next.instance.name] == nil && restartsAll(next.instance) {
            if case .drained = next.replacement.reason, lacksSpare(next) { held[next.instance.name] = .spare }
        }
        // A group that is replaced before `blocked` would have to load a second time with it.
        let blocked = candidates.first { held[$0.instance.name] != nil && restartsAll($0.instance) }
        if let blocked {
            for (old, _) in candidates where held[old.name] == nil {
                held[old.name] = .turn(of: blocked.instance.name)
            }
        }
        return candidates.filter { held[$0.instance.name] == nil }
    }

    /// One engine group and one router change at a time.
    private enum Queue {
        case engines, routers
    }

    private func nextInTurn(among candidates: [Outdated], engines: [Outdated], _ held: inout Held) -> [Retirement] {
        var heads: [Queue: GroupName] = [:]
        for next in candidates where held[next.instance.name] == nil {
            let name = next.instance.name
            let queue: Queue = next.instance.role == .router ? .routers : .engines
            // An instance that is in the way skips the queue, because the awaited group may need its nodes.
            if let wait = turn(of: next, behind: heads[queue]), !isInTheWay(next.instance), !joinsOutage(next) {
                held[name] = wait
            } else {
                let step = replace(next, among: engines, &held)
                if !step.isEmpty { return step }
            }
            // Consent may never come, so no group queues behind one that waits for it.
            let awaitsConsent = held[name] == .interruption
            if heads[queue] == nil, !awaitsConsent { heads[queue] = name }
        }
        return []
    }

    /// Whether the deployment has other roles than those that serve. The routers of one layout cannot serve the other.
    private var changesLayout: Bool { !state.formerLayout.isEmpty }

    /// Whether the installed MemFabric lets no other group continue when this one restarts.
    func restartsAll(_ old: Instance) -> Bool {
        guard state.sharesStore else { return false }
        if old.assignment.storeOwner == old.name { return true }
        guard let planned = state.plan?.group(old.name) else { return false }
        return planned.store != old.assignment.store
    }

    /// Whether a group that does not run waits for the nodes, the devices or the port of this instance.
    func isInTheWay(_ old: Instance) -> Bool {
        if seen[old].holdsAwaitedPort { return true }
        return plannedGroups.contains { other in
            guard other.role.isEngine, other.nodes.contains(where: old.has) else { return false }
            let awaitsLaunch = state.isWanted(other.name) && state.current(of: other.name) == nil
            guard awaitsLaunch else { return false }
            let isOccupant = state.occupants(of: other).contains { $0.id == old.id }
            return isOccupant || !seen[other.name].gate.obstacles.isEmpty
        }
    }

    // MARK: - Turns

    /// What an instance waits for before it retires. For a new revision, the other groups must serve. Otherwise only
    /// those must that are down for an order.
    private func turn(of next: Outdated, behind head: GroupName?) -> GroupWait? {
        if let head { return .turn(of: head) }
        // An engine may wait for a router that lacks it, so that router must not wait for the engine.
        let isRollout = next.replacement.reason == .deploymentChanged && !rollout.hasStaleWorkers(next.instance)
        let awaited = awaitedRoles(of: next, isRollout: isRollout)
        for other in plannedGroups where other.name != next.instance.name {
            guard awaited.contains(other.role), state.isWanted(other.name), !isLeftBehind(other) else { continue }
            let isInUse = state.current(of: other.name).map(rollout.isInUse) == true
            if isChanging(other.name) { return .service(of: other.name) }
            if !isInUse, isRollout || isDownByOrder(other.name) { return .service(of: other.name) }
        }
        return state.servingPredecessor(of: next.instance.name).map { .service(of: $0.name) }
    }

    /// Whether a group fails for reasons of its own, while another one serves its role. No change waits for it.
    func isLeftBehind(_ group: Assignment) -> Bool { keepsFailing(group) && hasHealthyPeer(group.name) }

    /// Engines never wait for routers. A router waits for engines only in a rollout, or if the address must move.
    private func awaitedRoles(of next: Outdated, isRollout: Bool) -> [Role] {
        guard next.instance.role == .router else { return Role.allCases.filter { $0 != .router } }
        if isRollout { return Role.allCases }
        guard rollout.holdsAddress(next.instance), next.replacement.reason != .workersChanged else { return [.router] }
        return changesNodes(next.instance) ? Role.allCases : [.router]
    }

    /// Whether the plan takes an instance from its nodes.
    func changesNodes(_ old: Instance) -> Bool {
        state.plan?.group(old.name)?.ranks != old.assignment.ranks
    }

    /// Whether the requests of a group are passing from one instance to the next.
    private func isChanging(_ group: GroupName) -> Bool {
        if let new = state.current(of: group), new.takesTraffic, rollout.awaitedRouter(of: new) != nil {
            return true
        }
        return state.servingPredecessor(of: group) != nil
    }

    /// Other groups do not wait for a group that keeps failing or has lost a node, because it may be gone for long.
    private func isDownByOrder(_ group: GroupName) -> Bool {
        let record = state.record(of: group)
        guard !record.isGivenUp, record.ends.failedStarts < Self.failedStartLimit else { return false }
        // A router needs no test request, so it is admitted while it starts.
        let hasLoaded = state.current(of: group)?.hasLoaded == true
        let isDown = group.role == .router ? !hasLoaded : record.needsTest
        guard isDown else { return false }
        return state.restartHistory.sinceServed(group).first?.kind != .nodeLost
    }
}
