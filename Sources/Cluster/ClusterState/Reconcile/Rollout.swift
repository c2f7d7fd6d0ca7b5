// The rules for all orders. They take one step at a time from what runs to what is planned: a serving instance retires,
// its successor is admitted, and the old one is withdrawn and drains. Succession.swift chooses which instance retires
// next.

import Base
import Doctor
import Planning
import Profiles
import Supervision

struct Rollout: Rules {
    let situation: Situation

    init(_ situation: Situation) { self.situation = situation }

    /// A current instance that must be replaced.
    typealias Outdated = (instance: Instance, replacement: Replacement)

    var changes: [Outdated] {
        supervised.compactMap { instance in
            let stale = instance.isCurrent && hasStaleWorkers(instance) ? Replacement(.workersChanged) : nil
            return (state.change(of: instance) ?? stale).map { (instance, $0) }
        }.filter { !waitsForResume($0.replacement) }
    }

    /// A pause also holds the changes that the leader has begun by itself, as long as the old groups serve.
    private func waitsForResume(_ replacement: Replacement) -> Bool {
        guard state.pause != nil, state.isServing, state.maintenance == nil else { return false }
        if case .order = state.revisions.last?.author { return false }
        return [.deploymentChanged, .removed].contains(replacement.reason)
    }

    // MARK: - Ends without a handover

    func endAtOnce(_ next: inout ReplicatedState) {
        for instance in supervised where situation.isPlanCurrent {
            if let place = forcedOut(instance) {
                next.end(instance.id, EndCause(.forcedOut(place)), stamp)
            }
        }
        for (instance, replacement) in changes where endsAtOnce(instance, replacement) {
            // The next plan may take the change back.
            guard situation.isPlanCurrent || replacement.reason.kind != .planChanged,
                obstacle(toReplacing: instance) == nil
            else { continue }
            next.end(instance.id, EndCause(replacement.reason), stamp)
        }
    }

    /// The rank on a node that is drained by force, if no spare can take it.
    private func forcedOut(_ instance: Instance) -> RankPlace? {
        guard let place = state.cordonedRank(of: instance.assignment, .force) else { return nil }
        guard let planned = state.plan?.group(instance.name) else { return place }
        let isUnfit = state.taints.contains {
            $0.isAvoided && $0.isInForce(at: stamp.time) && planned.rank(of: $0.node) != nil
        }
        return isUnfit ? place : nil
    }

    /// Whether an instance that must be replaced just ends, because there is nothing to hand over.
    private func endsAtOnce(_ instance: Instance, _ replacement: Replacement) -> Bool {
        guard instance.takesTraffic, instance.role != .store else { return true }
        switch replacement.reason {
        // One failed probe must not end a group that waits for its turn. An operator may end a group that hangs.
        case .restarted where seen[instance].verdict.answers == .no,
            .stopped where seen[instance].verdict.answers == .no,
            .removed where seen[instance].verdict.answers == .no:
            return true
        case .preempted, .decodeRankLimit: return !state.isServing
        case .planChanged, .workersChanged: return false
        default:
            return replacement.strategy.isAtOnce || state.isObsolete(instance) && !state.isServing
        }
    }

    /// Why an instance that has served is not replaced yet. After a change of the deployment every successor must be
    /// able to start, because the end of one group can end others. A rank moves only to a node that can run it.
    func obstacle(toReplacing instance: Instance) -> GroupWait? {
        guard instance.hasServed, state.isWanted,
            !state.record(of: instance.name).isStoppedByOperator,
            state.isServing || !state.delaysService(instance)
        else {
            return nil
        }
        for group in state.isOutdated(instance) ? state.plan?.groups ?? [] : []
        where state.isSuccessor(group) {
            let found = seen[group.name].gate.obstacle(expires: false) {
                !state.isOfRunningEngine($0)
            }
            if let found { return found }
        }
        guard let group = state.plan?.group(instance.name), group.role.isEngine else { return nil }
        let newcomers = state.newcomers(to: group)
        // Findings on nodes that already run the group did not prevent it from running.
        return newcomers.isEmpty ? nil : seen[group.name].gate.obstacle { $0.node.map(newcomers.contains) ?? true }
    }

    // MARK: - Handovers

    func takeStep(_ next: inout ReplicatedState) {
        guard situation.isPlanCurrent, seen.orphans.isEmpty else { return }
        let changes = changes
        var held: [GroupName: GroupWait] = [:]
        defer {
            for (instance, replacement) in changes where endsAtOnce(instance, replacement) {
                held[instance.name] = obstacle(toReplacing: instance)
            }
            situation.decision.held = held
        }
        guard !changes.isEmpty || state.instances.contains(where: { $0.isRetired || $0.isPending }) else { return }
        for step in [drain, handOver, admit] {
            step(&next)
            guard next == state else { return }
        }
        let outdated = inTurn(changes.filter { !endsAtOnce($0.instance, $0.replacement) })
        for step in Succession(self).next(among: outdated, &held) { next.take(step, stamp) }
    }

    /// A sole group comes first, because the groups whose nodes it borrows then load only once. Routers come last, and
    /// the holder of the address is the last of them.
    private func inTurn(_ outdated: [Outdated]) -> [Outdated] {
        func order(_ instance: Instance) -> (Int, Int, GroupName) {
            let count = instance.role.isEngine ? deployment.profile.groups(of: instance.role) : .max
            return (count, holdsAddress(instance) ? .max : instance.name.name.count, instance.name)
        }
        return outdated.sorted { order($0.instance) < order($1.instance) }
    }

    /// A withdrawn instance begins to drain when no router has it any more.
    private func drain(_ next: inout ReplicatedState) {
        for old in state.instances where old.stage == .withdrawn {
            guard let retirement = old.retirement,
                retirement.strategy.isAtOnce || awaitedRouter(of: old) == nil && !hasFormerRouter(old)
            else { continue }
            next.end(old.id, EndCause(retirement.reason), stamp)
        }
    }

    /// A retired instance is withdrawn when its successor serves, and reinstated if no successor will.
    private func handOver(_ next: inout ReplicatedState) {
        for old in state.retired {
            if !old.isRunning, seen[old].isGone { next.forget(old) }
            guard old.takesTraffic else { continue }
            let new = state.current(of: old.name)
            let isHurried = old.retirement?.strategy.isAtOnce ?? false && !isTakenBack(old)
            if new.map(isInUse) ?? false || !state.isWanted(old.name) || isHurried
                || lacksNodesForService && !freesEnoughNodes(old)
            {
                next.withdraw(old.id, stamp)
            } else if !(new?.takesTraffic ?? false), next.current(of: old.name)?.id == new?.id,
                isTakenBack(old) || cannotBeReplaced(old) || lacksNodesForService
            {
                next.reinstate(old, stamp)
            } else if Succession(self).lacksConsent(toRetry: old) {
                // After a lost node, the order goes on. After a failure, it could cost a prefill group in each round.
                if state.record(of: old.name).failures > 0 { next.giveUp(old.name, stamp) }
                next.reinstate(old, stamp)
            }
        }
    }

    private func cannotBeReplaced(_ old: Instance) -> Bool {
        guard let planned = state.plan?.group(old.name) else { return true }
        // A later plan may put the successor of a router at the very address on which that router listens.
        return old.role == .router && planned.http == old.assignment.http
            && planned.ranks == old.assignment.ranks
            || state.isOptional(old) && state.record(of: old.name).isGivenUp
    }

    /// Whether the order for which an instance retired was taken back.
    private func isTakenBack(_ old: Instance) -> Bool {
        switch old.retirement?.reason {
        case .deploymentChanged, .drained:
            old.revision == state.revision && state.cordonedRank(of: old.assignment, .drain) == nil
                && state.faultyRank(of: old.assignment) == nil && !old.pairing.isAtRankLimit
                && old.restartOrder == nil
        default: false
        }
    }

    /// Whether a role has neither a serving instance nor nodes. The retired instances then serve nobody.
    private var lacksNodesForService: Bool {
        roles.contains { role in
            !state.workers.contains { $0.role == role } && !(state.plan?.has(role) ?? false)
        }
    }

    /// Whether every role has nodes if a retired instance stays on its drained nodes, and its successor is given up.
    private func freesEnoughNodes(_ old: Instance) -> Bool {
        guard case .drained = old.retirement?.reason else { return false }
        let plan = plan { $0.reinstate(old, stamp) }
        return roles.allSatisfy(plan.has)
    }

    /// Gives traffic to the successors that have passed their test. If they cannot pair with the old groups, one of
    /// each role must be ready, and the old groups lose their traffic in the same step.
    private func admit(_ next: inout ReplicatedState) {
        let workers = state.workers
        // While no request is answered, a test could only delay the service.
        let isServing = workers.filter { seen[$0].verdict.answers != .no }.canServe
        // The routers of another layout could not use them.
        guard !isServing || state.formerLayout.isEmpty else { return }
        let ready = state.current.filter { new in
            guard new.stage == .testing, state.change(of: new) == nil else { return false }
            if seen[new].verdict.passesFor != nil { return true }
            return !isServing || !hasTests
        }
        let compatible = ready.filter { new in workers.allSatisfy { state.canPair(new, $0) } }
        guard compatible.isEmpty else { return compatible.forEach { next.admit($0.id, stamp) } }
        let conflicts = workers.filter { old in ready.contains { !state.canPair($0, old) } }
        let others = workers.filter { old in !conflicts.contains { $0.id == old.id } }
        guard (ready + others).canServe || !state.isServing else { return }
        for old in conflicts {
            next.retire(old.id, for: state.change(of: old) ?? Replacement(.deploymentChanged), stamp)
        }
        for new in ready { next.admit(new.id, stamp) }
        for old in conflicts { next.withdraw(old.id, stamp) }
    }

    // MARK: - What serves

    var roles: [Role] { deployment.profile.roles.map(\.role) }

    /// Whether an instance answers, and all routers send requests to it.
    func isInUse(_ instance: Instance) -> Bool {
        instance.takesTraffic && seen[instance].verdict.answers == .yes && awaitedRouter(of: instance) == nil
    }

    /// The plan that would follow from a change of the state.
    func plan(after change: (inout ReplicatedState) -> Void) -> Plan {
        var after = state
        change(&after)
        let nodes = SchedulerInput(after, seen, at: stamp.time)
        let candidates = nodes.candidates()
        return situation.schedule(deployment, on: candidates, keeping: nodes.holdings(on: candidates))
    }

    // MARK: - Routers

    /// Whether this is a router on the node with the floating address.
    func holdsAddress(_ instance: Instance) -> Bool {
        instance.role == .router && seen.addressHolder.map { instance.has($0.node) } ?? false
    }

    /// Whether a router that cannot change its workers lacks one that serves, or has one that must get no requests.
    func hasStaleWorkers(_ router: Instance) -> Bool {
        guard router.role == .router, seen[router].workers == .fixed, state.isServing else {
            return false
        }
        let wanted = state.lastingWorkers
        let closed = state.running.filter { !$0.isAdmitted }.map { PlannedWorker($0.assignment) }
        return wanted.contains { !router.workers.contains($0) }
            || router.workers.contains {
                !wanted.contains($0) && (closed.contains($0) || !(state.plan?.contains($0.group) ?? false))
            }
    }

    /// A router that does not agree yet with the traffic of an engine.
    func awaitedRouter(of engine: Instance) -> GroupName? {
        guard engine.role.isEngine else { return nil }
        let worker = PlannedWorker(engine.assignment)
        return state.instances.first { router in
            guard router.role == .router, router.takesTraffic else { return false }
            return switch seen[router].workers {
            case .fixed: state.isServing && router.workers.contains(worker) != engine.takesTraffic
            case .listed(let urls):
                urls.contains(worker.url) != engine.takesTraffic && !isReachedElsewhere(engine)
            case .untold: !isAbandoned(router)
            case .irrelevant: false
            }
        }?.name
    }

    /// Whether the agent of a router has long been away, and clients have another router.
    private func isAbandoned(_ router: Instance) -> Bool {
        guard let absence = seen.absences[router.nodes[0]], situation.hasPassed(timing.obstacleLimit, absence.duration)
        else { return false }
        return state.current.contains {
            $0.role == .router && seen.absences[$0.nodes[0]] == nil && seen[$0].verdict.answers == .yes
        }
    }

    /// Whether an engine has long served through some router. One that still lacks it cannot reach it, and is not
    /// awaited.
    private func isReachedElsewhere(_ engine: Instance) -> Bool {
        guard engine.takesTraffic, let since = engine.servesSince, situation.hasCome(since + timing.obstacleLimit)
        else { return false }
        return seen.instances.values.contains {
            if case .listed(let urls) = $0.workers {
                urls.contains(PlannedWorker(engine.assignment).url)
            } else {
                false
            }
        }
    }

    /// Whether a router that was replaced for its workers has this one. It accepts requests for some seconds more.
    private func hasFormerRouter(_ engine: Instance) -> Bool {
        state.instances.contains {
            $0.retirement?.reason == .workersChanged && $0.workers.contains(PlannedWorker(engine.assignment))
        }
    }
}

extension Plan {
    /// Whether a group of this role has nodes.
    func has(_ role: Role) -> Bool { groups.contains { $0.role == role } }
}
