// How a committed command changes the state. A command that does not fit the state has no effect and returns the
// reason. This is not an error: another command may have changed the state after the leader decided.

import Base
import Diagnosis
import Planning
import Supervision
import YAML

extension ReplicatedState {
    /// Applies a committed command.
    /// - Returns: nil if the command took effect; otherwise the reason why it did not.
    @discardableResult
    public mutating func apply(_ command: Command) -> String? {
        if let flaw = command.action.flaw {
            skip(because: flaw)
            return flaw
        }
        switch command.action {
        case .deploy(let deployment):
            return deploy(command, deployment, isOrdered: false, atOnce: false)
        case .apply(let deployment, let atOnce):
            return deploy(command, deployment, isOrdered: true, atOnce: atOnce)
        case .plan(let plan):
            guard plan.epoch == epoch.next else {
                return "plan of epoch \(plan.epoch) after epoch \(epoch)"
            }
            if let stranger = plan.groups.lazy.compactMap(roster.stranger).first {
                return "\(stranger) is not a node of the cluster any more"
            }
            if let refusal = newRankOnCordoned(in: plan) { return refusal }
            epoch = plan.epoch
            self.plan = plan
            note(command, .planned, text: "plan of epoch \(epoch): \(summary(of: plan))")
            return nil
        case .launch(let group, let generation, let why, let stoppedAt):
            return launch(command, group, generation, why: why, stoppedAt: stoppedAt)
        case .adopt(let group, let generation, let launched, let cluster):
            return adopt(command, group, generation, launched, of: cluster)
        case .end(let group, let generation, let cause, let isTerminal, let failedAt):
            return end(
                command, group, generation, cause, isTerminal: isTerminal, failedAt: failedAt)
        case .settle(let group, let generation):
            return settle(command, group, generation)
        case .stop(let group): return setWanted(command, group, false)
        case .start(let group): return setWanted(command, group, true)
        case .restart(let group): return restart(command, group)
        case .elected(let node, let term, let unasked):
            return elected(command, node, term: term, unasked: unasked)
        case .joined(let nodes): return joined(command, nodes)
        case .lost(let nodes): return lost(command, nodes)
        case .serves(let group, let generation, let note):
            return serves(command, group, generation, note)
        case .amend(let group, let generation, let diagnosis):
            return amend(command, group, generation, diagnosis)
        case .enrol(let nodes): return enrol(nodes)
        case .admit(let node): return admit(command, node)
        case .dismiss(let node): return dismiss(command, node)
        case .seat(let node, let mayVote): return seat(command, node, mayVote: mayVote)
        case .recoverAlone(let node): return recoverAlone(command, node)
        case .cordon(let node, let kind): return cordon(command, node, kind)
        case .uncordon(let node): return uncordon(command, node)
        case .identify(let nodes): return identify(command, nodes)
        case .invite(let node, let token): return invite(command, node, token)
        case .revoke(let node): return revoke(command, node)
        case .record(let order):
            note(command, .ordered, text: "the operator orders \(order)")
            return nil
        }
    }

    /// Records a committed entry that cannot be applied. The entry's time may be wrong too, so the event gets the time
    /// of the previous event.
    public mutating func skip(because flaw: String) {
        let time = ledger.last?.time ?? WallTime(millisecondsSinceEpoch: 0)
        note(
            Command(.joined([]), at: time), .skipped, node: restartLedger.leader,
            text: "an entry of the log was skipped: \(flaw)")
    }

    /// Allows failed groups to launch again, after a new deployment or an order by the operator.
    mutating func reviveFailed() {
        for index in groups.indices { groups[index].revive() }
    }

    private func summary(of plan: Plan) -> String {
        plan.groups
            .map { "\($0.name) on \($0.ranks.map(\.node.name).joined(separator: "+"))" }
            .joined(separator: ", ")
    }

    // MARK: - Groups

    private mutating func launch(
        _ command: Command, _ group: PlannedGroup, _ generation: Generation, why: String,
        stoppedAt: WallTime?
    ) -> String? {
        guard plan?.group(group.name) == group else {
            return "\(group.name) is placed differently in the plan of epoch \(epoch)"
        }
        if let stranger = roster.stranger(in: group) {
            return "\(stranger) is not a node of the cluster any more"
        }
        let owner = group.store == nil ? nil : plan?.storeOwner
        let store = owner.map { $0 == group.name ? generation : self.record(of: $0).generation }
        var record = record(of: group.name)
        guard generation == record.generation.next else {
            return "generation \(generation) after generation \(record.generation)"
        }
        switch record.phase {
        case .idle: break
        case .ended(let cause): record.restarts += cause.kind == .byOperator ? 0 : 1
        case .running: return "\(group.name) runs already"
        case .failed: return "\(group.name) has failed for good; an operator must restart it"
        }
        record.generation = generation
        record.phase = .running
        record.launched = group
        record.launchedSerial = deploymentSerial
        record.launchedAt = command.time
        record.storeGeneration = store
        record.servesSince = nil
        groups.put(record, sortedBy: \.name)
        forgetDeployments()
        restartLedger.launched(
            group.name, generation, epoch: epoch, stoppedAt: stoppedAt, at: command.time)
        note(command, .launched, group: group.name, generation: generation, text: why)
        return nil
    }

    /// The store generation that an adopted group works with; `none` if the store's owner does not run.
    private func storeGeneration(
        of group: PlannedGroup, _ generation: Generation
    ) -> Generation? {
        guard group.store != nil, let owner = plan?.storeOwner else { return nil }
        if owner == group.name { return generation }
        let store = record(of: owner)
        return store.phase == .running ? store.generation : Generation.none
    }

    private mutating func adopt(
        _ command: Command, _ group: GroupName, _ generation: Generation, _ launched: PlannedGroup?,
        of cluster: ClusterNumber?
    ) -> String? {
        guard launched == nil || plan?.group(group) == launched else {
            return "\(group) is placed differently in the plan of epoch \(epoch)"
        }
        let store = launched.flatMap { storeGeneration(of: $0, generation) }
        var record = record(of: group)
        guard generation > record.generation else {
            return "generation \(record.generation) of \(group) is known"
        }
        record.generation = generation
        record.formerCluster = cluster ?? record.formerCluster
        record.phase =
            launched == nil
            ? .ended(EndCause(.planChanged, why: "its launch was lost when nodes lost their state"))
            : .running
        record.launched = launched
        record.launchedSerial = deploymentSerial
        record.launchedAt = nil
        record.servesSince = nil
        record.storeGeneration = store
        groups.put(record, sortedBy: \.name)
        note(
            command, launched == nil ? .ended : .launched, group: group, generation: generation,
            text: launched == nil
                ? "it is ended, as its launch was lost when nodes lost their state"
                : "runs already: taken over, as its launch was lost when nodes lost their state")
        return nil
    }

    private mutating func end(
        _ command: Command, _ group: GroupName, _ generation: Generation, _ cause: EndCause,
        isTerminal: Bool, failedAt: WallTime?
    ) -> String? {
        var record = record(of: group)
        if let refusal = record.refusal(unlessRunning: generation) { return refusal }
        record.failures += cause.isFailure ? 1 : 0
        if !cause.leavesEngineSound {
            record.lastFailure = GroupFailure(
                generation: generation, cause: cause, time: command.time)
        }
        record.phase = isTerminal ? .failed(cause) : .ended(cause)
        groups.put(record, sortedBy: \.name)
        noteEnd(command, of: group, generation, cause, failedAt: failedAt)
        note(
            command, isTerminal ? .failed : .ended, node: cause.node, group: group,
            generation: generation,
            text: cause.summary, logTail: cause.quotedLog)
        return nil
    }

    /// Adds a diagnosis to the last failure. It then appears wherever the reason of the failure appears.
    private mutating func amend(
        _ command: Command, _ group: GroupName, _ generation: Generation,
        _ diagnosis: FailureDiagnosis
    ) -> String? {
        var record = record(of: group)
        guard let failure = record.lastFailure, failure.generation == generation,
            record.generation == generation
        else { return "generation \(generation) of \(group) is not the last that failed" }
        guard failure.cause.diagnosis != diagnosis else { return "this is known" }
        record.lastFailure?.cause.diagnosis = diagnosis
        groups.put(record, sortedBy: \.name)
        restartLedger.diagnosed(group, generation, diagnosis)
        note(
            command, .diagnosed, node: diagnosis.node, group: group, generation: generation,
            text: diagnosis.summary.isEmpty ? "\(diagnosis.place) ended first" : diagnosis.summary)
        return nil
    }

    /// Opens the record of a restart.
    private mutating func noteEnd(
        _ command: Command, of group: GroupName, _ generation: Generation, _ cause: EndCause,
        failedAt: WallTime?
    ) {
        // Only an operator changes the deployment or drains a node. Other plan changes are automatic.
        let isOrdered =
            cause.kind == .byOperator
            || (cause.kind == .planChanged
                && (record(of: group).launchedSerial != deploymentSerial
                    || cordonedRank(of: record(of: group).launched, .drain) != nil))
        let restart = RestartRecord(
            group: group, ended: generation, epoch: epoch, kind: cause.kind, why: cause.why,
            node: cause.node, rank: cause.rank, failure: cause.diagnosis?.kind,
            die: cause.diagnosis?.die, isOrdered: isOrdered, leader: restartLedger.leader,
            failedAt: failedAt, detectedAt: command.time)
        restartLedger.ended(restart, hasServed: record(of: group).servesSince != nil)
    }

    /// How long the restart took that led to this generation.
    private func restartText(of group: GroupName, _ generation: Generation) -> String {
        guard let record = restartLedger.record(of: group, launched: generation) else { return "" }
        let times = record.timesText
        return "; restart of generation \(record.ended) (\(record.kind.rawValue))"
            + (times.isEmpty ? "" : ": \(times)")
    }

    private mutating func settle(
        _ command: Command, _ group: GroupName, _ generation: Generation
    ) -> String? {
        var record = record(of: group)
        if let refusal = record.refusal(unlessRunning: generation) { return refusal }
        record.failures = 0
        groups.put(record, sortedBy: \.name)
        note(
            command, .settled, group: group, generation: generation,
            text: "\(group) serves steadily; its failure count is reset")
        return nil
    }

    private mutating func serves(
        _ command: Command, _ group: GroupName, _ generation: Generation, _ remark: String?
    ) -> String? {
        var record = record(of: group)
        if let refusal = record.refusal(unlessRunning: generation) { return refusal }
        guard record.servesSince == nil else {
            return "generation \(generation) of \(group) is known to serve"
        }
        record.servesSince = command.time
        groups.put(record, sortedBy: \.name)
        restartLedger.serves(group, generation, at: command.time)
        let took = RestartRecord.time(from: record.launchedAt, to: command.time)?.secondsText
        note(
            command, .ready, group: group, generation: generation,
            text: "\(group) serves" + (took.map { ", \($0) after its launch" } ?? "")
                + restartText(of: group, generation) + (remark.map { "; \($0)" } ?? ""))
        return nil
    }

    // MARK: - Nodes

    private mutating func elected(
        _ command: Command, _ node: NodeID, term: UInt64, unasked: [NodeID]
    ) -> String? {
        guard term > electedTerm else {
            return "the leader of term \(electedTerm) is known, and this is of term \(term)"
        }
        electedTerm = term
        restartLedger.leader = node
        if !unasked.isEmpty { self.unasked = unasked.sorted() }
        let names = unasked.map(\.name).joined(separator: ", ")
        note(
            command, .elected, node: node,
            text: "\(node) leads in term \(term)"
                + (unasked.isEmpty ? "" : "; it could not ask \(names) for an earlier state"))
        return nil
    }

    private mutating func joined(_ command: Command, _ nodes: [NodeID]) -> String? {
        let new = Set(nodes).subtracting(present).sorted()
        guard !new.isEmpty else { return "these nodes are known to be there" }
        present = (present + new).sorted()
        unasked.removeAll(where: new.contains)
        noteNodes(command, .joined, new, text: "in contact with")
        return nil
    }

    private mutating func lost(_ command: Command, _ nodes: [NodeID]) -> String? {
        let gone = Set(present).intersection(nodes)
        guard !gone.isEmpty else { return "these nodes are known to be gone" }
        present.removeAll { gone.contains($0) }
        noteNodes(command, .lost, gone.sorted(), text: "no contact with")
        return nil
    }

    private mutating func noteNodes(
        _ command: Command, _ kind: LedgerEvent.Kind, _ nodes: [NodeID], text: String
    ) {
        let names = nodes.map(\.name).joined(separator: ", ")
        note(
            command, kind, node: nodes.count == 1 ? nodes[0] : nil,
            text: "\(text) the agent\(nodes.count == 1 ? "" : "s") of \(names)")
    }

    // MARK: - The operator

    private mutating func setWanted(
        _ command: Command, _ group: GroupName?, _ isWanted: Bool
    ) -> String? {
        let kind = isWanted ? LedgerEvent.Kind.started : .stopped
        guard let group else {
            // A start of the whole deployment also cancels the stops of single groups.
            self.isWanted = isWanted
            restartLedger.ordered(nil)
            if isWanted {
                for index in groups.indices { groups[index].isStoppedByOperator = false }
                reviveFailed()
            }
            note(command, kind, text: "the operator \(kind.rawValue) the deployment")
            return nil
        }
        guard plan?.group(group) != nil else { return unknown(group) }
        restartLedger.ordered(group)
        var record = record(of: group)
        record.isStoppedByOperator = !isWanted
        if isWanted { record.revive() }
        groups.put(record, sortedBy: \.name)
        note(command, kind, group: group, text: "the operator \(kind.rawValue) \(group)")
        return nil
    }

    private mutating func restart(_ command: Command, _ group: GroupName) -> String? {
        guard plan?.group(group) != nil else { return unknown(group) }
        let cause = EndCause(.byOperator, why: "restarted by the operator")
        var record = record(of: group)
        if record.phase == .running {
            noteEnd(command, of: group, record.generation, cause, failedAt: nil)
        }
        restartLedger.ordered(group)
        record.failures = 0
        record.isStoppedByOperator = false
        if record.phase != .idle {
            record.phase = .ended(cause)
        }
        groups.put(record, sortedBy: \.name)
        note(command, .restarted, group: group, text: "the operator restarted \(group)")
        return nil
    }

    private func unknown(_ group: GroupName) -> String {
        YAML.unknown("group", group.name, known: (plan?.groups ?? []).map(\.name.name))
    }

    // MARK: - Events

    mutating func note(
        _ command: Command, _ kind: LedgerEvent.Kind, node: NodeID? = nil,
        group: GroupName? = nil, generation: Generation? = nil, text: String, logTail: [String] = []
    ) {
        ledger.append(
            LedgerEvent(
                sequence: nextSequence, time: command.time, kind: kind, node: node, group: group,
                generation: generation, text: text, logTail: logTail, askedBy: command.askedBy))
        nextSequence += 1
        if kind.isChatter, ledger.count(where: { $0.kind == kind }) > Self.chatterLimit,
            let oldest = ledger.firstIndex(where: { $0.kind == kind })
        {
            ledger.remove(at: oldest)
        }
        if ledger.count > Self.ledgerLimit { ledger.removeFirst(ledger.count - Self.ledgerLimit) }
    }
}

extension GroupRecord {
    fileprivate func refusal(unlessRunning expected: Generation) -> String? {
        generation == expected && phase == .running
            ? nil : "generation \(expected) of \(name) does not run"
    }

    /// Resets the failure count. A group that was given up may launch again.
    fileprivate mutating func revive() {
        failures = 0
        if case .failed(let cause) = phase { phase = .ended(cause) }
    }
}

extension Array {
    /// Replaces the element with the same key, or inserts the element at its place.
    mutating func put<Key: Comparable>(_ element: Element, sortedBy key: (Element) -> Key) {
        removeAll { key($0) == key(element) }
        insert(element, at: firstIndex { key($0) > key(element) } ?? endIndex)
    }
}
