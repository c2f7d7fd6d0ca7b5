// The transitions between the stages of an instance (Instance.swift), with their records and events. The rules in
// Reconcile/ and the orders decide when they happen.

public import Base
import Diagnosis
public import Planning
public import Profiles
public import Supervision

extension ReplicatedState {
    // MARK: - Beginnings

    /// Launches the next generation of a group that has no current instance.
    /// `stoppedAt` is when the last process of the previous generation ended. With `mustPass`, it gets requests only
    /// after a test.
    public mutating func launch(
        _ group: Assignment, sglang: Version? = nil, weights: String? = nil, transfer: TransferRule? = nil,
        stoppedAt: WallTime? = nil, mustPass: Bool = false, _ stamp: Stamp
    ) {
        let record = record(of: group.name)
        let id = InstanceID(group.name, record.nextGeneration)
        let stage = Stage.loading(needsTest: isUntestedEngine(group, record))
        var new = Instance(id: id, assignment: group, revision: revision, stage: stage)
        new.workers = group.role == .router ? initialWorkers : []
        new.sglang = sglang
        new.weights = weights
        new.launchedAt = stamp.wall
        new.stageSince = stamp.time
        new.pairing.rule = transfer
        begin(id, new)
        // `sharesStore` is read after `begin`, because it depends on the `TransferRule` of the new instance.
        if sharesStore, let owner = group.storeOwner {
            let storeGeneration = self.record(of: owner).generation
            update(id) { $0.storeGeneration = storeGeneration }
        }
        pairLaunched(id)
        if group.role.isEngine { endHolds(of: group.nodes, at: stamp.time) }
        // `mustPass` concerns only this launch, so the record of the group does not keep it.
        let needsTest = instance(id)?.isPending == true
        if mustPass { update(id) { $0.stage = .loading(needsTest: true) } }
        update(group.name) {
            $0.needsTest = needsTest
            if record.countsNextLaunchAsRestart { $0.restarts += 1 }
        }
        restartHistory.launched(group.name, id.generation, epoch: epoch, stoppedAt: stoppedAt, at: stamp.wall)
        note(stamp, .launched(group.name, id.generation, after: record.lastEnd))
    }

    /// Whether an engine gets requests only after a test: it is a successor, its launch has changed, or its group was
    /// added after the first start.
    private func isUntestedEngine(_ group: Assignment, _ record: GroupRecord) -> Bool {
        guard group.role.isEngine else { return false }
        let isAddedGroup = record.generation == .none && provenRevision > 0
        if record.needsTest || record.gaveWrongText { return true }
        return differsFromProven(group) || isAddedGroup || servingPredecessor(of: group.name) != nil
    }

    /// Takes over a generation whose launch was lost with disks. Without an assignment, the generation ends.
    /// `cluster` is the cluster that launched it, if that is another one.
    public mutating func adopt(
        _ id: InstanceID, _ group: Assignment?, of cluster: ClusterNumber? = nil, _ stamp: Stamp
    ) {
        let adopted = group.map { adoptedInstance(id, $0) }
        begin(id, adopted)
        update(id.group) {
            $0.formerCluster = cluster ?? $0.formerCluster
            $0.needsTest = false
        }
        note(stamp, .adopted(id.group, id.generation, runs: group != nil))
    }

    private func adoptedInstance(_ id: InstanceID, _ group: Assignment) -> Instance {
        var new = Instance(id: id, assignment: group, revision: revision, stage: .loading(needsTest: false))
        if group.role == .router { new.workers = plan?.workers ?? [] }
        guard let owner = group.storeOwner, sharesStore else { return new }
        if owner == group.name {
            new.storeGeneration = id.generation
        } else {
            new.storeGeneration = current(of: owner)?.generation ?? Generation.none
        }
        return new
    }

    /// Makes `id` the generation that stands for its group. Without `new`, that generation counts as ended.
    private mutating func begin(_ id: InstanceID, _ new: Instance?) {
        if let new { invariant(new.id == id && new.isCurrent, "\(id) must begin as the current instance") }
        instances.removeAll { $0.name == id.group && !$0.isRetired }
        if let new { instances.put(new, sortedBy: \.id) }
        update(id.group) {
            $0.generation = id.generation
            $0.lastGeneration = id.generation
            $0.lastEnd = new == nil ? .launchLost : nil
            $0.isGivenUp = false
        }
    }

    /// The workers with which a router starts. It waits for those that still load. During a rollout it gets only those
    /// that may have requests.
    private var initialWorkers: [PlannedWorker] {
        let hasRestrictedInstance = instances.contains { $0.isRetired || $0.isPending || $0.isEjected }
        if hasRestrictedInstance { return lastingWorkers }
        return plan?.workers ?? []
    }

    /// The engines that take traffic, except retired ones whose successors do too. A router with fixed workers gets
    /// these, so that one restart adds the successor and drops the predecessor.
    var lastingWorkers: [PlannedWorker] {
        let lasting = workers.filter { worker in
            guard worker.isRetired, let successor = current(of: worker.name) else { return true }
            return !successor.takesTraffic
        }
        return lasting.map { PlannedWorker($0.assignment) }
    }

    /// A loading instance answers. `measured` is nil if the agent of rank 0 has missed the end of the load.
    public mutating func loaded(_ id: InstanceID, in measured: Duration? = nil, _ stamp: Stamp) {
        guard var new = instance(id), case .loading(let needsTest) = new.stage else { return }
        let load = measured ?? new.stageSince.map { max(stamp.time - $0, .zero) }
        new.enter(needsTest ? .testing : .serving, stamp)
        new.servesSince = stamp.wall
        update(id) { $0 = new }
        let isService = !needsTest && !awaitsFirstAnswer(new)
        update(id.group) {
            $0.lastLoad = measured ?? $0.lastLoad
            if isService { $0.ends.noteService() }
        }
        pairServes(new)
        restartHistory.serves(id.group, id.generation, at: stamp.wall)
        let restart = restartHistory.record(of: id.group, launched: id.generation)
        note(stamp, .ready(id.group, id.generation, load: load, restart: restart))
    }

    /// A tested or an ejected instance gets requests.
    mutating func admit(_ id: InstanceID, _ stamp: Stamp) {
        update(id) { $0.enter(.serving, stamp) }
        let isService = instance(id).map(awaitsFirstAnswer) == false
        update(id.group) {
            $0.needsTest = false
            $0.gaveWrongText = false
            if isService { $0.ends.noteService() }
        }
        note(stamp, .admitted(id))
    }

    /// An instance has failed its tests, and gets no requests until `admit`.
    mutating func eject(_ id: InstanceID, _ finding: CanaryFinding, _ stamp: Stamp) {
        update(id) { $0.enter(.ejected(finding), stamp) }
        if finding.symptom.isWrongText, instance(id)?.isCurrent == true { update(id.group) { $0.gaveWrongText = true } }
        note(stamp, .ejected(id, finding))
    }

    // MARK: - Replacement

    /// The instance keeps its stage, but is no longer current. So its group may launch a successor.
    mutating func retire(_ id: InstanceID, for replacement: Replacement, _ stamp: Stamp) {
        guard let old = instance(id), old.isCurrent else { return }
        openRestart(of: old, EndCause(replacement.reason), failedAt: nil, stamp)
        update(id) { $0.retirement = replacement }
        update(id.group) {
            $0.lastEnd = replacement.reason
            $0.needsTest = true
            // The group has served since, so its successor has one attempt like any other.
            $0.wasDown = false
        }
        note(stamp, .retired(id, replacement.reason))
    }

    mutating func withdraw(_ id: InstanceID, asStandby: Bool = false, _ stamp: Stamp) {
        update(id) { $0.enter(asStandby ? .standby : .withdrawn, stamp) }
        note(stamp, .withdrawn(id, staysLoaded: asStandby ? true : nil))
    }

    /// Admits `ready`, and takes the requests in the same step from the workers that cannot pair with them. A cluster
    /// that serves does so only if each role still has a group.
    mutating func switchTraffic(to ready: [Instance], _ stamp: Stamp, keepsLoaded: (Instance) -> Bool = { _ in false })
    {
        let conflicts = workers.filter { old in ready.contains { !canPair($0, old) } }
        guard (ready + workers.filter { !conflicts.contains($0) }).canServe || !isServing else { return }
        for new in ready { admit(new.id, stamp) }
        for old in conflicts {
            if old.isCurrent, old.revision == revision, change(of: old) == nil {
                // It is still wanted, and gets the requests again after a test.
                update(old.id) { $0.enter(.testing, stamp) }
                note(stamp, .withdrawn(old.id, staysLoaded: true))
            } else {
                retire(old.id, for: change(of: old) ?? Replacement(.deploymentChanged), stamp)
                withdraw(old.id, asStandby: keepsLoaded(old), stamp)
            }
        }
    }

    /// A retired instance stands for its group again. Its successor ends, or retires if it has requests.
    mutating func reinstate(_ old: Instance, _ stamp: Stamp) {
        if hasLostSuccessor(old) { cancelOrders(for: old, at: stamp.time) }
        if let successor = latest(of: old.name), !successor.isRetired {
            if successor.isRunning, !successor.takesTraffic {
                note(stamp, .ended(old.name, successor.generation, EndCause(.planChanged)))
            }
            update(successor.id) {
                if !$0.takesTraffic { $0.stage = .ended(.planChanged) }
                $0.retirement = Replacement(.planChanged)
            }
        }
        update(old.id) { $0.retirement = nil }
        update(old.name) {
            $0.isGivenUp = false
            $0.generation = old.generation
            $0.lastEnd = nil
            $0.needsTest = false
            $0.gaveWrongText = old.isEjectedForWrongText
        }
        restartHistory.withdraw(old.name, since: old.generation)
        note(stamp, .reinstated(old.id))
    }

    /// Ends the `restart` or the `drain` for which an instance has retired. Prefill may have retired for decode.
    private mutating func cancelOrders(for old: Instance, at time: LogTime) {
        let isForDecode = if case .decodeRankLimit = old.retirement?.reason { true } else { false }
        for target in isForDecode ? outdatedDecodes : [old] {
            update(target.id) { $0.restartOrder = nil }
            for node in target.nodes where cordon(of: node) == .drain {
                taint(node, .order(.cordon, Strategy()), at: time)
            }
        }
    }

    /// No process of a retired instance is left. Its row stays as long as it stands for its group.
    mutating func forget(_ old: Instance) {
        guard let reason = old.endReason else { return }
        if record(of: old.name).generation == old.generation {
            update(old.id) {
                $0.stage = .ended(reason)
                $0.retirement = nil
            }
        } else {
            instances.removeAll { $0.id == old.id }
        }
    }

    /// Cancels the drain of the selected instances.
    mutating func cancelDrain(where isSelected: (Instance) -> Bool) {
        for old in instances where isSelected(old) {
            if case .draining(let reason) = old.stage {
                update(old.id) { $0.stage = .ended(reason) }
            }
        }
    }

    // MARK: - Ends

    /// Ends a running instance. `failedAt` is when the failure happened, if known.
    public mutating func end(_ id: InstanceID, _ cause: EndCause, failedAt: WallTime? = nil, _ stamp: Stamp) {
        guard let old = instance(id), old.isRunning else { return }
        // Only an instance that ends as planned has time for its requests.
        if let retirement = old.retirement, retirement.reason == cause.reason, !retirement.strategy.isAtOnce {
            update(id) { $0.stage = .draining(cause.reason) }
        } else {
            update(id) { $0.stage = .ended(cause.reason) }
        }
        if old.isCurrent {
            update(id.group) { $0.lastEnd = cause.reason }
            recordEnd(of: old, cause, at: stamp.time)
            openRestart(of: old, cause, failedAt: failedAt, stamp)
        }
        // Clients notice the failure of a retired instance too, so it counts as that of its group.
        if old.isCurrent || old.takesTraffic {
            noteLoss(of: old, cause.reason, at: stamp.time)
            if !cause.reason.leavesEngineHealthy {
                var failure = GroupFailure(of: id.generation, cause, at: stamp.wall)
                // A test needs a partner, which the same test may just have ended.
                let hadPartner = instances.filter { $0.servesSince != nil }.canServe
                failure.isAtFirstTest = awaitsFirstAnswer(old) && hadPartner && old.hasLoaded
                update(id.group) { $0.lastFailure = failure }
            }
        }
        // The state has many events, so each keeps only a few lines of the log.
        var short = cause
        short.logTail = cause.quotedLog
        note(stamp, .ended(id.group, id.generation, short))
    }

    /// Opens the record of a restart. A removed group has none.
    private mutating func openRestart(of old: Instance, _ cause: EndCause, failedAt: WallTime?, _ stamp: Stamp) {
        guard cause.reason != .removed else { return }
        let restart = RestartRecord(
            number: nextSequence, group: old.name, ended: old.generation, epoch: epoch,
            reason: cause.reason, failure: cause.diagnosis?.kind, die: cause.diagnosis?.die,
            isOrdered: isOrderedEnd(of: old, cause),
            leader: restartHistory.leader, failedAt: failedAt, detectedAt: stamp.wall)
        restartHistory.ended(restart, hasServed: old.servesSince != nil)
    }

    /// Whether an operator has ordered an end, or the change of the plan that causes it.
    private func isOrderedEnd(of old: Instance, _ cause: EndCause) -> Bool {
        if cause.kind == .byOperator { return true }
        guard cause.kind == .planChanged else { return false }
        // Only an operator changes the deployment or drains a node. Other plan changes are automatic.
        let hasNewDeployment = old.revision != revision && !isFallbackOrReturn
        let isDrained = cordonedRank(of: old.assignment, .drain) != nil
        return hasNewDeployment || isDrained
    }

    /// Counts the end of an engine against the node whose loss caused it.
    mutating func noteLoss(of old: Instance, _ reason: EndReason, at time: LogTime) {
        let node: NodeID? =
            switch reason {
            case .accused(let place, _): place.node
            // The store on a lost node may end before the engine on it does.
            case .storeLost: old.nodes.first { !present.contains($0) }
            default: reason.kind == .nodeLost ? reason.place?.node : nil
            }
        if let node, old.role.isEngine { taint(node, losses: losses(of: node) + 1, at: time) }
    }
}
