// Which serving generation retires next, and whether it keeps its traffic until its successor serves.

import Base
import Planning
import Profiles
import Supervision

extension Rollout {
    /// Groups that get no successor retire without a turn.
    func removal(of outdated: [Outdated], _ waits: inout [GroupName: GroupWait]) -> RolloutStep? {
        var step = RolloutStep()
        for (record, reason) in outdated
        where !state.isWanted(record.name) || state.plan?.group(record.name) == nil {
            switch reason {
            case .planChanged:
                waits[record.name] = state.plan?.unplaced(record.name).map {
                    .unplaced($0.reason, [])
                }
            case .removed where changesLayout: break
            case .removed:
                let staying = state.groups.filter {
                    $0.name.role == record.name.role && state.isWanted($0.name)
                }
                let isLast = !staying.contains(where: \.takesTraffic) && !isInTheWay(record)
                waits[record.name] =
                    facts.obstacle(record)
                    ?? (isLast ? staying.first.map { .service(of: $0.name) } : nil)
                if waits[record.name] == nil {
                    step.retire(record, because: reason, keepsTraffic: false)
                }
            default: step.retire(record, because: reason, keepsTraffic: false)
            }
        }
        return step.retire.isEmpty ? nil : step
    }

    func replacement(of outdated: [Outdated], _ waits: inout [GroupName: GroupWait]) -> RolloutStep?
    {
        var open = outdated.filter { waits[$0.record.name] == nil }
        for (record, _) in open { waits[record.name] = facts.obstacle(record) }
        if let blocked = open.first(where: {
            waits[$0.record.name] != nil && restartsAll($0.record)
        }) {
            for (record, _) in open where waits[record.name] == nil {
                waits[record.name] = .turn(of: blocked.record.name)
            }
        }
        open.removeAll { waits[$0.record.name] != nil }
        let engines = open.filter { $0.record.name.role != .router }
        if changesLayout || engines.contains(where: { restartsAll($0.record) }) {
            return interruption(changesLayout ? open : engines, &waits)
        }
        let obsolete = engines.filter { state.isObsolete($0.record) }
        if let step = firstOfNewRevision(among: obsolete, &waits) { return step }
        var earlier: [Role: GroupName] = [:]
        for next in open where waits[next.record.name] == nil {
            let (record, kind) = (
                next.record, next.record.name.role == .router ? Role.router : .mixed
            )
            if let wait = turn(of: next, after: earlier[kind]), !isInTheWay(record) {
                waits[record.name] = wait
            } else if let step = replace(next, among: engines, &waits) {
                return step
            }
            if waits[record.name] != .interruption { earlier[kind] = earlier[kind] ?? record.name }
        }
        return nil
    }

    /// Whether the deployment has other roles than those that serve. The routers of one layout cannot serve the other.
    private var changesLayout: Bool {
        workers.contains { $0.name.role.map(roles.contains) != true }
    }

    /// Whether the installed MemFabric lets no other group continue when this one restarts.
    private func restartsAll(_ record: GroupRecord) -> Bool {
        let moves =
            state.plan?.group(record.name).map { $0.store != record.launched?.store } == true
        return state.sharesStore && (moves || record.launched?.storeOwner == record.name)
            || record.name.role.map { state.restartsJointly($0, with: record.pairing.rule) } == true
    }

    /// Whether a group that does not run waits for this one.
    private func isInTheWay(_ record: GroupRecord) -> Bool {
        facts.blocksAnother(record)
            || (state.plan?.groups ?? []).contains { other in
                state.isWanted(other.name) && state.record(of: other.name).phase != .running
                    && state.occupants(of: other).contains { $0.id == record.id }
            }
    }

    /// What a group waits for before it retires. One engine group and one router change at a time. For a new revision,
    /// all other groups must serve. Otherwise only those must that are down for an order.
    private func turn(of next: Outdated, after earlier: GroupName?) -> GroupWait? {
        let isRouter = next.record.name.role == .router
        // An engine may wait for a router that lacks it, so that router must not wait for the engine.
        let isRollout = next.reason == .deploymentChanged && !hasStaleWorkers(next.record)
        let movesAddress =
            holdsAddress(next.record) && next.reason != .workersChanged
            && state.plan?.group(next.record.name)?.ranks != next.record.launched?.ranks
        if let earlier { return .turn(of: earlier) }
        for other in state.plan?.groups ?? []
        where other.name != next.record.name && state.isWanted(other.name) {
            // Only routers wait for routers. They wait for engines only in a rollout, or if the address must move.
            guard other.role == .router ? isRouter : !isRouter || isRollout || movesAddress else {
                continue
            }
            let theirs = state.record(of: other.name)

            let isHandingOver =
                state.servingPredecessor(of: other.name) != nil && !theirs.hasFailedForGood
            let isJoining = theirs.takesTraffic && awaitedRouter(of: theirs) != nil
            if isHandingOver || isJoining
                || !isInUse(theirs) && (isRollout || isDownByOrder(theirs))
            {
                return .service(of: other.name)
            }
            if isRollout, theirs.revision == state.revision, facts.hasJustRecovered(theirs) {
                return .steadiness(of: other.name)
            }
        }
        return state.servingPredecessor(of: next.record.name).map { .service(of: $0.name) }
    }

    /// Other groups do not wait for a group that was given up or has lost a node, because it may be gone for long.
    private func isDownByOrder(_ record: GroupRecord) -> Bool {
        if record.hasFailedForGood { return false }
        // A router needs no test request, so it is admitted while it starts.
        return (record.name.role == .router ? !record.hasServed : record.traffic != .admitted)
            && state.restartLedger.sinceServed(record.name).first?.kind != .nodeLost
    }

    // MARK: - Where the successor loads

    private func replace(
        _ next: Outdated, among engines: [Outdated], _ waits: inout [GroupName: GroupWait]
    ) -> RolloutStep? {
        switch way(toReplace: next) {
        case .step(let step): return step
        case .needsSpare:
            waits[next.record.name] = .spare
            return nil
        case .interruption:
            // A group that would interrupt the service a second time for the same revision loads now too.
            let others = engines.filter {
                next.record.name.role != .router && $0.record.id != next.record.id
                    && waits[$0.record.name] == nil
                    && [next.reason, $0.reason].allSatisfy { $0 == .deploymentChanged }
                    && way(toReplace: $0) == .interruption
            }
            return interruption([next] + others, &waits)
        }
    }

    private enum Way: Equatable {
        case step(RolloutStep)
        case needsSpare, interruption
    }

    private func way(toReplace next: Outdated) -> Way {
        let record = next.record
        var (beside, pause) = (RolloutStep(), RolloutStep())
        beside.retire(record, because: next.reason, keepsTraffic: true)
        pause.retire(record, because: next.reason, keepsTraffic: false)
        guard record.name.role != .router else {
            let redirects =
                holdsAddress(record) && facts.addressHolder?.canRedirect == true
                && state.deployment?.endpoint?.address != nil
            if redirects || state.plan?.group(record.name)?.ranks != record.launched?.ranks {
                return .step(beside)
            }
            return hasPeer(record) || next.reason == .workersChanged ? .step(pause) : .interruption
        }
        // Without a router, clients would not find a successor at another address.
        let lenders =
            state.plan?.routers.isEmpty == false && !isInTheWay(record) ? lenders(for: beside) : nil
        if lenders != nil, let first = prefillStep(before: beside, of: record) {
            return .step(first)
        }
        if lenders?.isEmpty == true { return .step(beside) }
        if hasPeer(record) { return .step(pause) }
        if lenders != nil { return .step(beside) }
        let hasNodes = plan(after: pause)?.groups.contains { $0.role == record.name.role } == true
        return hasNodes ? .interruption : .needsSpare
    }

    /// A decode successor needs a prefill group that can still meet its ranks. If there is none, and no room to load one at
    /// the same time, one prefill group is replaced first.
    private func prefillStep(before step: RolloutStep, of decode: GroupRecord) -> RolloutStep? {
        let prefills = state.groups.filter { $0.takesTraffic && $0.name.role == .prefill }
        let limits = prefills.compactMap { state.rankLimit(of: $0, meeting: [decode]) }
        guard decode.name.role == .decode, let first = prefills.first,
            limits.count == prefills.count
        else { return nil }
        var (both, alone) = (step, RolloutStep())
        both.retire(first, because: limits[0], keepsTraffic: true)
        guard lenders(for: both) == nil else { return nil }
        alone.retire(first, because: limits[0], keepsTraffic: true)
        if lenders(for: alone)?.isEmpty == true { return alone }
        alone.withdraw = [first.id]
        return hasPeer(first) ? alone : nil
    }

    /// One group of each role starts beside the obsolete ones. The others keep their traffic until these take it.
    private func firstOfNewRevision(
        among obsolete: [Outdated], _ waits: inout [GroupName: GroupWait]
    ) -> RolloutStep? {
        guard !obsolete.isEmpty else { return nil }
        let new = (state.plan?.groups ?? []).filter {
            $0.role.isEngine && state.isWanted($0.name)
                && !state.isObsolete(state.record(of: $0.name))
        }
        var step = RolloutStep()
        for role in roles where !new.contains(where: { $0.role == role }) {
            guard let first = obsolete.first(where: { $0.record.name.role == role }) else {
                continue
            }
            step.retire(first.record, because: first.reason, keepsTraffic: true)
        }
        if !step.retire.isEmpty {
            return lenders(for: step) != nil ? step : interruption(obsolete, &waits)
        }
        if obsolete.contains(where: { isInTheWay($0.record) }) {
            return interruptionOrPause(obsolete, &waits)
        }
        let awaited = new.first { !state.record(of: $0.name).hasServed } ?? new.first
        for (record, _) in obsolete { waits[record.name] = awaited.map { .service(of: $0.name) } }
        return nil
    }

    private func interruptionOrPause(_ obsolete: [Outdated], _ waits: inout [GroupName: GroupWait])
        -> RolloutStep?
    {
        guard let next = obsolete.first(where: { isInTheWay($0.record) && hasPeer($0.record) })
        else {
            return interruption(obsolete, &waits)
        }
        var step = RolloutStep()
        step.retire(next.record, because: next.reason, keepsTraffic: false)
        return step
    }

    /// The groups that give up their nodes if these generations keep theirs. Nil if a successor does not fit, or if a role
    /// would have nothing that serves.
    private func lenders(for step: RolloutStep) -> [GroupName]? {
        guard let plan = plan(after: step), step.retire.allSatisfy({ plan.group($0.group) != nil })
        else { return nil }
        let lenders = state.groups.filter {
            $0.phase == .running && $0.name.role?.isEngine == true && plan.unplaced($0.name) != nil
        }
        let left = workers.filter { worker in !lenders.contains { $0.id == worker.id } }
        return lenders.isEmpty || canServe(left) ? lenders.map(\.name) : nil
    }

    func plan(after step: RolloutStep) -> Plan? {
        var after = state
        after.apply(
            Command(.rollOut(step, at: state.nextSequence), at: WallTime(millisecondsSinceEpoch: 0))
        )
        return schedule(after)
    }

    /// These generations retire before their successors serve, if the operator has accepted that.
    private func interruption(_ groups: [Outdated], _ waits: inout [GroupName: GroupWait])
        -> RolloutStep?
    {
        let isOrdered = groups.contains { !$0.record.isAtRankLimit && $0.reason != .planChanged }
        var step = RolloutStep()
        for (record, reason) in groups {
            if state.strategy.mayInterrupt || !isOrdered || !isServing {
                step.retire(record, because: reason, keepsTraffic: false)
            } else {
                waits[record.name] = .interruption
            }
        }
        return step.retire.isEmpty ? nil : step
    }
}
