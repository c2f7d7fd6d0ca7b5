// Which serving instance retires next, and whether it keeps its traffic until its successor serves. The preferred ways
// are, in this order: free nodes for the successor; a pause, if the role has other groups; nodes that are borrowed from
// another role; an interruption of the service.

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
        (id, replacement, self.keepsTraffic) = (outdated.instance.id, outdated.replacement, keepsTraffic)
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
    typealias Held = [GroupName: GroupWait]

    private let rollout: Rollout
    var situation: Situation { rollout.situation }

    init(_ rollout: Rollout) { self.rollout = rollout }

    /// The instances that retire now. `held` gets what the others wait for.
    func next(among outdated: [Outdated], _ held: inout Held) -> [Retirement] {
        let removed = removal(of: outdated, &held)
        // A new leader does not know yet which groups could take over the requests.
        guard removed.isEmpty,
            !state.instances.contains(where: {
                $0.takesTraffic && seen[$0].verdict.answers == .unknown
            })
        else { return removed }
        return replacement(of: outdated, &held)
    }

    /// Groups that get no successor retire without a turn.
    private func removal(of outdated: [Outdated], _ held: inout Held) -> [Retirement] {
        outdated.filter { old, replacement in
            guard !state.isWanted(old.name) || state.plan?.group(old.name) == nil else {
                return false
            }
            switch replacement.reason {
            case .planChanged:
                held[old.name] = state.plan?.unplaced(old.name).map { .unplaced($0.reason, []) }
                return false
            case .preempted where lacksConsent(toEnd: old, replacement):
                held[old.name] = .interruption
                return false
            case .removed where changesLayout: return false
            case .removed
            where old.role.isEngine && isInTheWay(old) && lacksConsent(toEnd: old, replacement):
                held[old.name] = .interruption
                return false
            case .removed:
                let staying = state.groups.map(\.name).filter {
                    $0.role == old.role && state.isWanted($0)
                }
                let isLast = !staying.contains { state.current(of: $0)?.takesTraffic ?? false } && !isInTheWay(old)
                held[old.name] =
                    rollout.obstacle(toReplacing: old)
                    ?? (isLast ? staying.first.map { .service(of: $0) } : nil)
                return held[old.name] == nil
            default: return true
            }
        }.map { Retirement($0, keepsTraffic: false) }
    }

    /// Whether the order forbids an interruption, and no other instance of the role takes traffic and keeps its nodes.
    private func lacksConsent(toEnd old: Instance, _ replacement: Replacement) -> Bool {
        state.isServing && !replacement.strategy.mayInterrupt
            && !state.workers.contains {
                $0.role == old.role && ($0.isRetired || state.plan?.group($0.name) != nil)
            }
    }

    private func replacement(of outdated: [Outdated], _ held: inout Held) -> [Retirement] {
        var open = outdated.filter { held[$0.instance.name] == nil }
        for (old, _) in open { held[old.name] = rollout.obstacle(toReplacing: old) }
        if let blocked = open.first(where: {
            held[$0.instance.name] != nil && restartsAll($0.instance)
        }) {
            for (old, _) in open where held[old.name] == nil {
                held[old.name] = .turn(of: blocked.instance.name)
            }
        }
        open.removeAll { held[$0.instance.name] != nil }
        let engines = open.filter { $0.instance.role != .router }
        if changesLayout || engines.contains(where: { restartsAll($0.instance) }) {
            return interruption(changesLayout ? open : engines, &held)
        }
        let first = firstOfNewRevision(among: engines.filter { state.isObsolete($0.instance) }, &held)
        guard first.isEmpty else { return first }
        // One engine group and one router change at a time.
        var earlier: [Bool: GroupName] = [:]
        for next in open where held[next.instance.name] == nil {
            let (name, isRouter) = (next.instance.name, next.instance.role == .router)
            if let wait = earlier[isRouter].map(GroupWait.turn) ?? turn(of: next), !isInTheWay(next.instance) {
                held[name] = wait
            } else if case let step = replace(next, among: engines, &held), !step.isEmpty {
                return step
            }
            if held[name] != .interruption { earlier[isRouter] = earlier[isRouter] ?? name }
        }
        return []
    }

    /// Whether the deployment has other roles than those that serve. The routers of one layout cannot serve the other.
    private var changesLayout: Bool { !state.formerLayout.isEmpty }

    /// Whether the installed MemFabric lets no other group continue when this one restarts.
    private func restartsAll(_ old: Instance) -> Bool {
        let moves = state.plan?.group(old.name).map { $0.store != old.assignment.store } ?? false
        return state.sharesStore && (moves || old.assignment.storeOwner == old.name)
    }

    /// Whether a group that does not run waits for the nodes, the devices or the port of this instance.
    private func isInTheWay(_ old: Instance) -> Bool {
        seen[old].holdsAwaitedPort
            || (state.plan?.groups ?? []).contains { other in
                guard other.role.isEngine, other.nodes.contains(where: old.has),
                    state.isWanted(other.name),
                    state.current(of: other.name) == nil
                else { return false }
                return state.occupants(of: other).contains { $0.id == old.id }
                    || !(seen[other.name].gate.examination?.obstacles.isEmpty ?? true)
            }
    }

    // MARK: - Turns

    /// What an instance waits for before it retires. For a new revision, the other groups must serve. Otherwise only
    /// those must that are down for an order.
    private func turn(of next: Outdated) -> GroupWait? {
        // An engine may wait for a router that lacks it, so that router must not wait for the engine.
        let isRollout = next.replacement.reason == .deploymentChanged && !rollout.hasStaleWorkers(next.instance)
        let awaited = awaitedRoles(of: next, isRollout: isRollout)
        for other in state.plan?.groups ?? []
        where other.name != next.instance.name && awaited.contains(other.role)
            && state.isWanted(other.name) && !isLeftBehind(other)
        {
            let current = state.current(of: other.name)
            let isInUse = current.map(rollout.isInUse) ?? false
            if isChanging(other.name) || !isInUse && (isRollout || isDownByOrder(other.name)) {
                return .service(of: other.name)
            }
            if isRollout, let current, hasJustRecovered(current) {
                return .steadiness(of: other.name)
            }
        }
        return state.servingPredecessor(of: next.instance.name).map { .service(of: $0.name) }
    }

    /// Whether a group fails for reasons of its own, while another one serves its role. No change waits for it.
    private func isLeftBehind(_ group: Assignment) -> Bool {
        let isBlocked = seen[group.name].gate.examination?.hasBlocked(group.nodes, for: timing.obstacleLimit) ?? false
        let isFailing = state.record(of: group.name).isFailing || hasUnfitNode(group) || isBlocked
        return isFailing && hasHealthyPeer(group.name)
    }

    /// Engines never wait for routers. A router waits for engines only in a rollout, or if the address must move.
    private func awaitedRoles(of next: Outdated, isRollout: Bool) -> [Role] {
        guard next.instance.role == .router else { return Role.allCases.filter { $0 != .router } }
        let movesAddress =
            rollout.holdsAddress(next.instance) && next.replacement.reason != .workersChanged
            && state.plan?.group(next.instance.name)?.ranks != next.instance.assignment.ranks
        return isRollout || movesAddress ? Role.allCases : [.router]
    }

    /// Whether the requests of a group are passing from one instance to the next.
    private func isChanging(_ group: GroupName) -> Bool {
        if let new = state.current(of: group), new.takesTraffic, rollout.awaitedRouter(of: new) != nil {
            return true
        }
        return state.servingPredecessor(of: group) != nil && !state.record(of: group).isGivenUp
    }

    /// Other groups do not wait for a group that keeps failing or has lost a node, because it may be gone for long.
    private func isDownByOrder(_ group: GroupName) -> Bool {
        let record = state.record(of: group)
        guard !record.isGivenUp, record.series.failedStarts < 2 else { return false }
        // A router needs no test request, so it is admitted while it starts.
        let isDown = group.role == .router ? !(state.current(of: group)?.hasServed ?? false) : record.needsTest
        return isDown && state.restartHistory.sinceServed(group).first?.kind != .nodeLost
    }

    /// Whether an instance of the new revision follows a failure, and has served too briefly to be trusted.
    private func hasJustRecovered(_ instance: Instance) -> Bool {
        guard instance.revision == state.revision, let since = instance.servesSince,
            since <= stamp.time,
            state.restartHistory.record(of: instance.name, launched: instance.generation)?.kind == .failure
        else { return false }
        return !situation.hasPassed(
            timing.returnHold, max(stamp.time - since, seen[instance].verdict.steadyFor ?? .zero))
    }

    // MARK: - Where the successor loads

    private enum Way: Equatable {
        case step([Retirement])
        case needsSpare, interruption
    }

    private func replace(_ next: Outdated, among engines: [Outdated], _ held: inout Held) -> [Retirement] {
        switch next.instance.role == .router ? way(toReplaceRouter: next) : way(toReplace: next) {
        case .step(let step): return step
        case .needsSpare:
            held[next.instance.name] = .spare
            return []
        case .interruption:
            // A group that would interrupt the service a second time for the same revision loads now too.
            let others = engines.filter {
                next.instance.role != .router && $0.instance.id != next.instance.id
                    && held[$0.instance.name] == nil
                    && [next, $0].allSatisfy { $0.replacement.reason == .deploymentChanged }
                    && way(toReplace: $0) == .interruption
            }
            return interruption([next] + others, &held)
        }
    }

    private func way(toReplaceRouter next: Outdated) -> Way {
        let old = next.instance
        let redirects =
            rollout.holdsAddress(old) && seen.addressHolder?.canRedirect ?? false
            && deployment.endpoint?.address != nil
        if redirects || state.plan?.group(old.name)?.ranks != old.assignment.ranks {
            return .step([Retirement(next, keepsTraffic: true)])
        }
        return hasPeer(old) || next.replacement.reason == .workersChanged
            ? .step([Retirement(next, keepsTraffic: false)]) : .interruption
    }

    private func way(toReplace next: Outdated) -> Way {
        let old = next.instance
        let (beside, pause) = ([Retirement(next, keepsTraffic: true)], [Retirement(next, keepsTraffic: false)])
        // Without a router, clients would not find a successor at another address.
        let lenders = state.plan?.has(.router) ?? false && !isInTheWay(old) ? lenders(for: beside) : nil
        if lenders != nil, let first = prefillStep(before: beside, of: old) { return first }
        if lenders == [] { return .step(beside) }
        if hasPeer(old) { return .step(pause) }
        if lenders != nil { return .step(beside) }
        return plan(after: pause).has(old.role) ? .interruption : .needsSpare
    }

    /// Whether another instance of the role answers if this one gets no more requests.
    private func hasPeer(_ old: Instance) -> Bool {
        state.instances.contains {
            $0.name != old.name && $0.role == old.role && rollout.isInUse($0)
        }
    }

    /// A decode successor needs a prefill group that can still meet its ranks. If there is none, and no room to load
    /// one at the same time, one prefill group is replaced first.
    private func prefillStep(before step: [Retirement], of decode: Instance) -> Way? {
        let prefills = state.current.filter { $0.takesTraffic && $0.role == .prefill }
        let limits = prefills.compactMap { state.rankLimit(of: $0, meeting: [decode]) }
        guard decode.role == .decode, let first = prefills.first, limits.count == prefills.count else { return nil }
        let outdated = (first, Replacement(limits[0], step[0].replacement.strategy))
        let beside = [Retirement(outdated, keepsTraffic: true)]
        guard lenders(for: step + beside) == nil else { return nil }
        if lenders(for: beside) == [] { return .step(beside) }
        if hasPeer(first) { return .step([Retirement(outdated, keepsTraffic: false)]) }
        // The only prefill group will have to end before its successor serves.
        return step[0].replacement.strategy.mayInterrupt ? nil : .interruption
    }

    /// Whether another decode successor would end the last prefill group, because that has met the ranks of a failed
    /// one.
    func lacksConsent(toRetry decode: Instance) -> Bool {
        let prefills = state.current.filter {
            $0.takesTraffic && $0.role == .prefill && state.plan?.group($0.name) != nil
        }
        guard decode.role == .decode, decode.retirement?.strategy.mayInterrupt == false,
            state.record(of: decode.name).failureOfLatest != nil, prefills.count == 1,
            let limit = state.rankLimit(of: prefills[0], meeting: [decode])
        else { return false }
        let outdated = (prefills[0], Replacement(limit))
        return lenders(for: [Retirement(outdated, keepsTraffic: true)]) == nil
    }

    /// One group of each role starts beside the obsolete ones. The others keep their traffic until these take it.
    private func firstOfNewRevision(among obsolete: [Outdated], _ held: inout Held) -> [Retirement] {
        guard !obsolete.isEmpty else { return [] }
        let new = (state.plan?.groups ?? []).filter {
            $0.role.isEngine && state.isWanted($0.name) && !isLeftBehind($0)
                && !(state.current(of: $0.name).map(state.isObsolete) ?? false)
        }
        let step = rollout.roles.filter { role in !new.contains { $0.role == role } }
            .compactMap { role in obsolete.first { $0.instance.role == role } }
            .map { Retirement($0, keepsTraffic: true) }
        if !step.isEmpty { return lenders(for: step) != nil ? step : interruption(obsolete, &held) }
        let inTheWay = obsolete.filter { isInTheWay($0.instance) }
        if let next = inTheWay.first(where: { hasPeer($0.instance) }) {
            return [Retirement(next, keepsTraffic: false)]
        }
        guard inTheWay.isEmpty else { return interruption(obsolete, &held) }
        let awaited = new.first { !(state.current(of: $0.name)?.hasServed ?? false) } ?? new.first
        for (old, _) in obsolete { held[old.name] = awaited.map { .service(of: $0.name) } }
        return []
    }

    /// The groups that give up their nodes if these instances keep theirs. Nil if a successor does not fit, or if a
    /// role would have nothing that serves.
    private func lenders(for step: [Retirement]) -> [GroupName]? {
        let plan = plan(after: step)
        guard step.allSatisfy({ plan.group($0.id.group) != nil }) else { return nil }
        // A failure on a node that is known to be bad would roll a good change back.
        let tried = step.filter { $0.replacement.reason == .deploymentChanged }.flatMap {
            plan.nodes(of: $0.id.group)
        }
        guard
            !tried.contains(where: {
                state.taints(of: $0, at: stamp.time).contains(where: \.isAvoided)
            })
        else { return nil }
        let lenders = state.current.filter { $0.role.isEngine && plan.unplaced($0.name) != nil }
        let left = state.workers.filter { worker in !lenders.contains { $0.id == worker.id } }
        return lenders.isEmpty || left.canServe ? lenders.map(\.name) : nil
    }

    private func plan(after step: [Retirement]) -> Plan {
        rollout.plan { after in for retirement in step { after.take(retirement, stamp) } }
    }

    /// These instances retire before their successors serve, if their orders allow that. Those without an order follow
    /// the others.
    private func interruption(_ outdated: [Outdated], _ held: inout Held) -> [Retirement] {
        let ordered = outdated.filter {
            !$0.instance.pairing.isAtRankLimit && $0.replacement.reason != .planChanged
        }
        let isAllowed = !state.isServing || ordered.isEmpty || ordered.contains { $0.replacement.strategy.mayInterrupt }
        guard isAllowed else {
            for (old, _) in outdated { held[old.name] = .interruption }
            return []
        }
        let isChange = outdated.contains {
            [.deploymentChanged, .removed].contains($0.replacement.reason)
        }
        if isChange, answersRequests, !outdated.contains(where: { restartsAll($0.instance) }) {
            if let first = state.plan?.groups.first(where: loadsOnFreeNodes) {
                for (old, _) in outdated { held[old.name] = .service(of: first.name) }
                return []
            }
            if let step = firstLoadOnSpares { return step }
        }
        return outdated.map { Retirement($0, keepsTraffic: false) }
    }

    // MARK: - A load before the interruption

    private var answersRequests: Bool {
        let answering = state.instances.filter {
            $0.takesTraffic && seen[$0].verdict.answers == .yes
        }
        return answering.canServe && answering.contains { $0.role == .router }
    }

    /// Whether a group makes its first attempt beside those that serve. If it fails, no request has been lost for it.
    private func loadsOnFreeNodes(_ group: Assignment) -> Bool {
        guard group.role.isEngine, state.isWanted(group.name), !hasFailedOrIsBlocked(group) else { return false }
        guard let new = state.current(of: group.name) else {
            return !state.occupants(of: group).contains(where: \.takesTraffic) && state.awaitedStore(of: group) == nil
        }
        // Without a partner it has no test.
        return new.isPending && (!new.hasServed || !new.hasPassed && seen[new].verdict.isTested)
    }

    /// The retirement that lets one group of a change load on spares. Nil if none fits there, or if one has had its
    /// turn.
    private var firstLoadOnSpares: [Retirement]? {
        guard state.hasTrial, !state.workers.contains(where: \.isRetired),
            !state.current.contains(where: {
                $0.role.isEngine && $0.revision == state.revision && state.isOnTrial($0.assignment)
            })
        else { return nil }
        // Prefill comes first, because a decode successor counts towards the limit of MemFabric.
        return rollout.changes.reversed().filter {
            $0.instance.role.isEngine && $0.instance.takesTraffic && $0.replacement.reason == .deploymentChanged
        }
        .map { [Retirement($0, keepsTraffic: true)] }.first { lenders(for: $0) == [] }
    }
}
