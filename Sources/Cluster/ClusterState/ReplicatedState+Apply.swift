// How a committed command changes the state. A command that does not fit the state has no effect and returns the
// reason. This is not an error: another command may have changed the state after the leader decided.

import Base
import Diagnosis
import Planning
import Profiles
import Supervision

extension ReplicatedState {
    /// Applies a committed command.
    /// - Returns: nil if the command took effect; otherwise the reason why it did not.
    @discardableResult
    public mutating func apply(_ command: Command) -> CommandRefusal? {
        if let error = command.action.validationError {
            skip(because: error)
            return .invalid(error)
        }
        defer {
            forgetRankLimits()
            finishRollout()
        }
        return perform(command)
    }

    private mutating func perform(_ command: Command) -> CommandRefusal? {
        switch command.action {
        case .seed(let deployment, let node): return seed(command, deployment, from: node)
        case .apply(let deployment, let strategy): return apply(command, deployment, strategy)
        case .scale(let counts, let strategy): return scale(command, counts, strategy)
        case .rollOut(let step, let sequence): return rollOut(command, step, at: sequence)
        case .plan(let plan): return replan(command, plan)
        case .fallBack(let revision, let index): return fallBack(command, from: revision, to: index)
        case .undo(let revision, let id, let reason): return undo(command, revision, id, reason)
        case .launch(let group, let generation, let sglang, let transfer, let stoppedAt):
            return launch(
                command, group, generation, sglang: sglang, transfer, stoppedAt: stoppedAt)
        case .pairsChecked(let group, let generation, let failure):
            return pairsChecked(command, group, generation, failure: failure)

        case .adopt(let group, let generation, let launched, let cluster):
            return adopt(command, group, generation, launched, of: cluster)
        case .end(let group, let generation, let cause, let failedAt):
            return end(command, group, generation, cause, failedAt: failedAt)
        case .giveUp(let id): return giveUp(command, id)
        case .settle(let group, let generation):
            return settle(command, group, generation)
        case .stop(let group, let strategy):
            return stop(command, group, atOnce: strategy.isAtOnce)
        case .start(let group): return setWanted(command, group, true)
        case .restart(let group, let strategy): return restart(command, group, strategy)
        case .elected(let node, let term, let unasked):
            return elected(command, node, term: term, unasked: unasked)
        case .joined(let nodes): return joined(command, nodes)
        case .lost(let nodes): return lost(command, nodes)
        case .serves(let group, let generation): return serves(command, group, generation)
        case .amend(let group, let generation, let diagnosis):
            return amend(command, group, generation, diagnosis)
        case .initializeRoster(let nodes): return initializeRoster(nodes)
        case .admit(let node): return admit(command, node)
        case .removeNode(let node): return removeNode(command, node)
        case .setVoter(let node, let mayVote): return setVoter(command, node, mayVote: mayVote)
        case .recoverAlone(let node): return recoverAlone(command, node)
        case .cordon(let node, let kind, let strategy):
            if kind != .cordon { follow(strategy) }
            return cordon(command, node, kind)
        case .uncordon(let node): return uncordon(command, node)
        case .identify(let nodes): return identify(command, nodes)
        case .invite(let node, let token): return invite(command, node, token)
        case .uninvite(let node): return uninvite(command, node)
        case .revoke(let node): return revoke(command, node)
        case .service(let new, let capacity, let since):
            return recordService(command, new, capacity, since: since)
        case .record(let order):
            note(command, .ordered(order))
            return nil
        }
    }

    private mutating func replan(_ command: Command, _ plan: Plan) -> CommandRefusal? {
        guard plan.epoch == epoch.next else { return .wrongPlan(epoch) }
        if let nonMember = plan.groups.lazy.compactMap(roster.nonMember).first {
            return .notMember(nonMember)
        }
        if let refusal = newRankOnCordoned(in: plan) { return refusal }
        epoch = plan.epoch
        self.plan = plan
        // A generation that runs exactly what the plan wants belongs to the plan's revision.
        for index in groups.indices
        where groups[index].revision < plan.revision && plan.revision == revision {
            if plan.group(groups[index].name) == groups[index].launched {
                groups[index].revision = revision
            }
        }
        for (index, record) in predecessors.enumerated()
        where record.revision < plan.revision && plan.revision == revision {
            guard let launched = record.launched, let deployment,
                deployment.profile.hasCommand(for: launched)
            else { continue }
            if deployment.keeps(launched) { predecessors[index].revision = revision }
        }
        let nodes = plan.names.map {
            LedgerEvent.GroupNodes(group: $0, nodes: plan.group($0)?.ranks.map(\.node) ?? [])
        }
        note(command, .planned(epoch, nodes))
        reconsiderFailed()
        return nil
    }

    // MARK: - Groups

    private mutating func launch(
        _ command: Command, _ group: Assignment, _ generation: Generation, sglang: Version?,
        _ transfer: TransferRule?, stoppedAt: WallTime?
    ) -> CommandRefusal? {
        guard let plan, plan.revision == revision, plan.group(group.name) == group else {
            return .wrongPlan(epoch)
        }
        if let nonMember = roster.nonMember(in: group) {
            return .notMember(nonMember)
        }
        var record = record(of: group.name)
        guard generation == record.nextGeneration else { return record.refusal }
        var lastEnd: EndReason?
        switch record.phase {
        case .idle: break
        case .ended(let cause):
            lastEnd = cause.reason
            record.restarts += cause.kind == .byOperator || cause.reason == .removed ? 0 : 1
        case .running, .failed: return record.refusal
        }
        // After the first start, a successor, an added group and a new launch get requests only after a test.
        let isChanged =
            provenRevision != revision
            && deployment(ofRevision: provenRevision)?.runsTheSame(group) == false
        let isNew =
            record.traffic != .admitted || isChanged || record.launched == nil && provenRevision > 0
        record.traffic = isNew && group.role.isEngine ? .pending : .admitted
        record.isRestartOrdered = false
        record.generation = generation
        record.phase = .running
        record.launched = group
        record.workers = group.role == .router ? initialWorkers : []
        record.sglang = sglang
        record.revision = revision
        record.launchedAt = command.time
        record.servesSince = nil
        record.pairing = Pairing(rule: transfer)
        groups.put(record, sortedBy: \.name)
        // This launch may be the one that tells whether the store is shared.
        record.storeGeneration =
            sharesStore ? group.storeOwner.map { self.record(of: $0).generation } : nil
        groups.put(record, sortedBy: \.name)
        pairLaunched(group.name)
        restartLedger.launched(
            group.name, generation, epoch: epoch, stoppedAt: stoppedAt, at: command.time)
        note(command, .launched(group.name, generation, after: lastEnd))
        return nil
    }

    /// The workers with which a router starts. It waits for those that still load. During a rollout it gets only those that
    /// may have requests.
    private var initialWorkers: [PlannedWorker] {
        guard !predecessors.isEmpty || isHandingOver else { return plan?.workers ?? [] }
        return lastingWorkers
    }

    /// The store generation that an adopted group works with; `none` if the store's owner does not run.
    private func storeGeneration(
        of group: Assignment, _ generation: Generation
    ) -> Generation? {
        guard let owner = group.storeOwner, sharesStore else { return nil }
        if owner == group.name { return generation }
        let store = record(of: owner)
        return store.phase == .running ? store.generation : Generation.none
    }

    private mutating func adopt(
        _ command: Command, _ group: GroupName, _ generation: Generation, _ launched: Assignment?,
        of cluster: ClusterNumber?
    ) -> CommandRefusal? {
        guard launched == nil || plan?.revision == revision && plan?.group(group) == launched else {
            return .wrongPlan(epoch)
        }
        let store = launched.flatMap { storeGeneration(of: $0, generation) }
        var record = record(of: group)
        guard generation > record.lastGeneration else { return record.refusal }
        record.generation = generation
        record.formerCluster = cluster ?? record.formerCluster
        record.phase =
            launched == nil
            ? .ended(EndCause(.launchLost))
            : .running
        record.launched = launched
        record.workers = launched?.role == .router ? plan?.workers ?? [] : []
        record.sglang = nil
        (record.traffic, record.isRestartOrdered) = (.admitted, false)
        record.pairing = Pairing()
        record.revision = revision
        record.launchedAt = nil
        record.servesSince = nil
        record.storeGeneration = store
        groups.put(record, sortedBy: \.name)
        note(command, .adopted(group, generation, runs: launched != nil))
        return nil
    }

    private mutating func end(
        _ command: Command, _ group: GroupName, _ generation: Generation, _ cause: EndCause,
        failedAt: WallTime?
    ) -> CommandRefusal? {
        if let old = predecessors.first(where: { $0.id == GenerationID(group, generation) }) {
            return end(command, predecessor: old, cause)
        }
        var record = record(of: group)
        if let refusal = record.refusal(unlessRunning: generation) { return refusal }
        count(cause, in: &record)
        if !cause.leavesEngineSound {
            record.lastFailure = GroupFailure(
                generation: generation, cause: cause, time: command.time)
        }
        record.phase = .ended(cause)
        groups.put(record, sortedBy: \.name)
        if let group = record.launched { noteLoss(of: group, cause.reason, at: command.time) }
        if cause.reason != .removed {
            noteEnd(command, of: group, generation, cause, failedAt: failedAt)
        }
        // The ledger has many events, so each keeps only a few lines of the log.
        var short = cause
        short.logTail = cause.quotedLog
        note(command, .ended(group, generation, short))
        undoIfBroken(command, by: record, cause)
        return nil
    }

    /// Adds a diagnosis to the last failure. It then appears wherever the reason of the failure appears.
    private mutating func amend(
        _ command: Command, _ group: GroupName, _ generation: Generation,
        _ diagnosis: FailureDiagnosis
    ) -> CommandRefusal? {
        var record = record(of: group)
        guard let failure = record.lastFailure, failure.generation == generation,
            record.generation == generation
        else { return record.refusal }
        guard failure.cause.diagnosis != diagnosis else { return .redundant }
        var cause = failure.cause
        cause.diagnosis = diagnosis
        record.lastFailure?.cause = cause
        record.failedStarts.replace(failure.cause, by: cause)
        groups.put(record, sortedBy: \.name)
        reconsiderFailed()
        restartLedger.diagnosed(group, generation, diagnosis)
        note(command, .diagnosed(group, generation, diagnosis))
        return nil
    }

    /// Opens the record of a restart.
    mutating func noteEnd(
        _ command: Command, of group: GroupName, _ generation: Generation, _ cause: EndCause,
        failedAt: WallTime?
    ) {
        // Only an operator changes the deployment or drains a node. Other plan changes are automatic.
        let isOrdered =
            cause.kind == .byOperator
            || (cause.kind == .planChanged
                && (record(of: group).revision != revision && !isFallback
                    || cordonedRank(of: record(of: group).launched, .drain) != nil))
        let restart = RestartRecord(
            group: group, ended: generation, epoch: epoch, reason: cause.reason,
            failure: cause.diagnosis?.kind,
            die: cause.diagnosis?.die, isOrdered: isOrdered, leader: restartLedger.leader,
            failedAt: failedAt, detectedAt: command.time)
        restartLedger.ended(restart, hasServed: record(of: group).servesSince != nil)
    }

    private mutating func settle(
        _ command: Command, _ group: GroupName, _ generation: Generation
    ) -> CommandRefusal? {
        var record = record(of: group)
        if let refusal = record.refusal(unlessRunning: generation) { return refusal }
        record.forgetFailures()
        groups.put(record, sortedBy: \.name)
        note(command, .settled(group, generation))
        return nil
    }

    private mutating func serves(
        _ command: Command, _ group: GroupName, _ generation: Generation
    ) -> CommandRefusal? {
        var record = record(of: group)
        if let refusal = record.refusal(unlessRunning: generation) { return refusal }
        guard record.servesSince == nil else { return .redundant }
        let load = RestartRecord.time(from: record.launchedAt, to: command.time)
        record.servesSince = command.time
        record.lastLoad = load ?? record.lastLoad
        groups.put(record, sortedBy: \.name)
        pairServes(group)
        noteStart(of: record)
        restartLedger.serves(group, generation, at: command.time)
        let restart = restartLedger.record(of: group, launched: generation)
        note(command, .ready(group, generation, load: load, restart: restart))
        return nil
    }

    // MARK: - Nodes

    private mutating func elected(
        _ command: Command, _ node: NodeID, term: UInt64, unasked: [NodeID]
    ) -> CommandRefusal? {
        guard term > electedTerm else { return .redundant }
        electedTerm = term
        restartLedger.leader = node
        if !unasked.isEmpty { self.unasked = unasked.sorted() }
        note(command, .elected(node, term: term, unasked: unasked))
        return nil
    }

    private mutating func joined(_ command: Command, _ nodes: [NodeID]) -> CommandRefusal? {
        let new = Set(nodes).subtracting(present).sorted()
        guard !new.isEmpty else { return .redundant }
        present = (present + new).sorted()
        unasked.removeAll(where: new.contains)
        notePresence(of: new, true, at: command.time)
        note(command, .joined(new))
        return nil
    }

    private mutating func lost(_ command: Command, _ nodes: [NodeID]) -> CommandRefusal? {
        let gone = Set(present).intersection(nodes)
        guard !gone.isEmpty else { return .redundant }
        present.removeAll { gone.contains($0) }
        notePresence(of: gone.sorted(), false, at: command.time)
        // The other ranks may end before the leader knows that a node is lost. That is no failure of the engine.
        for (index, record) in groups.enumerated() {
            guard record.phase != .running, record.failures > 0, let failure = record.lastFailure,
                failure.generation == record.generation, failure.cause.isFailure,
                command.time - failure.time < deployment?.policy.timing.stableView ?? .zero,
                let ranks = record.launched?.ranks,
                let rank = ranks.firstIndex(where: { gone.contains($0.node) }),
                ranks[rank].node != failure.cause.node
            else { continue }
            let place = RankPlace(NodeRank(rank), on: ranks[rank].node)
            let cause = EndCause(.nodeLost(place), diagnosis: failure.cause.diagnosis)
            groups[index].failures -= 1
            groups[index].failedStarts.removeLast()
            groups[index].phase = .ended(cause)
            groups[index].lastFailure?.cause = cause
            noteLoss(of: place.node, at: command.time)
        }
        note(command, .lost(gone.sorted()))
        return nil
    }

    // MARK: - The operator

    /// An order does not lift the ban on borrowing while the successor of an earlier one loads.
    private mutating func follow(_ new: Strategy) {
        strategy = Strategy(
            isAtOnce: new.isAtOnce,
            mayBorrow: new.mayBorrow && (strategy.mayBorrow || !isHandingOver),
            mayInterrupt: new.mayInterrupt)
    }

    private mutating func stop(_ command: Command, _ group: GroupName?, atOnce: Bool)
        -> CommandRefusal?
    {
        if let refusal = setWanted(command, group, false) { return refusal }
        if atOnce { cutRequests { group == nil || group == $0 } }
        for record in runningGenerations where atOnce && (group == nil || group == record.name) {
            _ = end(
                command, record.name, record.generation, EndCause(.stopped),
                failedAt: nil)
        }
        return nil
    }

    private mutating func setWanted(
        _ command: Command, _ group: GroupName?, _ isWanted: Bool
    ) -> CommandRefusal? {
        guard let group else {
            // An operator who starts a deployment that is not stopped wants its failures forgotten.
            if isWanted, self.isWanted { failedLoneRestarts = [] }
            // A start of the whole deployment also cancels the stops of single groups.
            self.isWanted = isWanted
            restartLedger.ordered(nil)
            if isWanted {
                for index in groups.indices { groups[index].isStoppedByOperator = false }
                reviveFailed()
            }
            note(command, .wanted(nil, isWanted))
            return nil
        }
        guard plan?.contains(group) == true else { return .unknownGroup(group) }
        restartLedger.ordered(group)
        var record = record(of: group)
        record.isStoppedByOperator = !isWanted
        if isWanted { record.revive() }
        groups.put(record, sortedBy: \.name)
        note(command, .wanted(group, isWanted))
        return nil
    }

    private mutating func restart(_ command: Command, _ group: GroupName, _ strategy: Strategy)
        -> CommandRefusal?
    {
        guard plan?.contains(group) == true else { return .unknownGroup(group) }
        // Only this group ends at once.
        follow(
            Strategy(
                mayBorrow: strategy.mayBorrow,
                mayInterrupt: strategy.isAtOnce ? self.strategy.mayInterrupt : strategy.mayInterrupt
            ))
        if strategy.isAtOnce { cutRequests { $0 == group } }
        let cause = EndCause(.restarted)
        var record = record(of: group)
        // The rollout replaces a generation that has requests.
        record.isRestartOrdered = record.takesTraffic && !strategy.isAtOnce
        if record.phase == .running, !record.isRestartOrdered {
            noteEnd(command, of: group, record.generation, cause, failedAt: nil)
        }
        restartLedger.ordered(group)
        record.forgetFailures()
        record.isStoppedByOperator = false
        if record.phase != .idle, !record.isRestartOrdered { record.phase = .ended(cause) }
        groups.put(record, sortedBy: \.name)
        note(command, .restarted(group))
        return nil
    }
}

extension GroupRecord {
    fileprivate var refusal: CommandRefusal { .wrongGeneration(name, generation) }

    fileprivate func refusal(unlessRunning expected: Generation) -> CommandRefusal? {
        generation == expected && phase == .running
            ? nil : refusal
    }
}

extension Array {
    /// Replaces the element with the same key, or inserts the element at its place.
    mutating func put<Key: Comparable>(_ element: Element, sortedBy key: (Element) -> Key) {
        removeAll { key($0) == key(element) }
        insert(element, at: firstIndex { key($0) > key(element) } ?? endIndex)
    }
}
