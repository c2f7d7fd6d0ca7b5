// What follows from the failures of a group: the backoff before its start, the nodes that it leaves, and whether it
// may be given up. `EndHistory` judges the failures, and this file keeps the result in the state.

public import Base
public import Diagnosis
import Planning
import Profiles
public import Supervision

extension ReplicatedState {
    /// The rule for the next start of a group that has failed.
    public func restartRule(of group: GroupName) -> RestartRule {
        let ends = record(of: group).ends
        guard ends.failures > 0 else { return .served }
        let suspects = ends.evidence.last.map { suspicion(at: $0.time).suspects } ?? []
        return ends.rule(
            on: plan?.group(group)?.nodes ?? [], suspects: suspects, budget: timing.restartBudget,
            mayGiveUp: !isLaunchProven(of: group))
    }

    /// Whether a launch of the group has failed under the revision in force, and none has served steadily since.
    func hasFailed(_ group: GroupName) -> Bool { record(of: group).ends.hasFailure(ofRevision: revision) }

    /// Whether a later generation has failed to replace an instance that must still go. Its own service says nothing
    /// about that. A router also goes for reasons that the state does not show.
    func hasFailedSuccessor(_ old: Instance) -> Bool {
        guard let failure = record(of: old.name).lastFailure, failure.generation > old.generation else { return false }
        return old.role == .router || change(of: old) != nil
    }

    /// Whether the successor of a retired instance has failed, or has lost a node.
    func hasLostSuccessor(_ old: Instance) -> Bool {
        record(of: old.name).failureOfLatest.map { $0.generation > old.generation } == true
    }

    public func suspicion(at time: LogTime) -> Suspicion {
        Suspicion(groups.map(\.ends), at: time)
    }

    /// Changes the failures of a group, and taints the nodes to which they then point.
    mutating func changeEnds(of group: GroupName, at time: LogTime, _ change: (inout EndHistory) -> Void) {
        let before = suspicion(at: time)
        update(group) { change(&$0.ends) }
        let after = suspicion(at: time)
        removeSuspicions(at: time) {
            before.suspects.contains($0.node) && !after.suspects.contains($0.node)
        }
        // In a full list, a new failure replaces the oldest one, so `points` may not grow. The suspects among the
        // nodes of the latest launch are then tainted again without a gain.
        let isFull = record(of: group).ends.evidence.count == EndHistory.evidenceLimit
        let repeated = isFull ? latest(of: group)?.nodes ?? [] : []
        for node in after.suspects {
            let hasGained = after.points[node, default: 0] > before.points[node, default: 0]
            if hasGained || repeated.contains(node) { suspect(node, of: group, at: time) }
        }
    }

    /// Adds an end to the list of its group, unless it was planned.
    mutating func recordEnd(of old: Instance, _ cause: EndCause, at time: LogTime) {
        if cause.isFailure { return recordFailure(of: old, cause, at: time) }
        guard cause.kind == .nodeLost else { return }
        let hasBooted = if case .nodeLost(_, _, _, hasBooted: true) = cause.reason { true } else { false }
        update(old.name) { $0.ends.add(End(hasBooted ? .boot : .nodeLost, revision: old.revision, at: time)) }
    }

    private mutating func recordFailure(of old: Instance, _ cause: EndCause, at time: LogTime) {
        // A request may end an engine before the leader has seen that it serves.
        let wasReadyUnseen = old.isAdmitted && cause.diagnosis?.context.phase == .ready
        let hadRequests = old.takesTraffic || old.isEjected || wasReadyUnseen
        // The failed start of a revision that was replaced or rolled back says nothing about the next one.
        guard hadRequests || old.revision == revision else { return }
        var end = End(.failure, revision: old.revision, at: time)
        end.isFailedStart = !hadRequests || awaitsFirstAnswer(old)
        if old.role.isEngine { end.evidence = NodeEvidence(cause, on: old.nodes, isStart: !hadRequests, at: time) }
        changeEnds(of: old.name, at: time) { $0.add(end) }
    }

    /// Notes which groups are down for a fault, beside one of their role that serves.
    mutating func noteGroupsThatAreDown() {
        let down = groups.filter { record in
            let current = current(of: record.name)
            let isUnfit = taints.contains { $0.isProof && plan?.group(record.name)?.rank(of: $0.node) != nil }
            let faults = [record.wasDown, record.ends.isUnrecovered, isUnfit, current?.isEjected == true]
            return current?.takesTraffic != true && faults.contains(true)
        }.map(\.name)
        let servedRoles = instances.filter { $0.takesTraffic && !down.contains($0.name) }.map { $0.name.role }
        for index in groups.indices {
            groups[index].wasDown = down.contains(groups[index].name) && servedRoles.contains(groups[index].name.role)
        }
    }

    /// The group cannot work, and one of these nodes may be the reason.
    mutating func recordObstacle(to group: GroupName, among nodes: [NodeID], at time: LogTime) {
        var end = End(.obstacle, revision: revision, at: time)
        end.evidence = NodeEvidence(among: nodes, at: time)
        changeEnds(of: group, at: time) { $0.add(end) }
    }

    /// Records as many obstacles as give each of these nodes the points of a suspect.
    mutating func makeSuspects(_ nodes: [NodeID], of group: GroupName, at time: LogTime) {
        for _ in stride(from: 0, to: Suspicion.threshold, by: Suspicion.share(among: nodes)) {
            recordObstacle(to: group, among: nodes, at: time)
        }
    }

    /// An instance has served long enough. Its failures no longer count, and its nodes are no longer suspects.
    public mutating func settle(_ id: InstanceID, _ stamp: Stamp) {
        guard let steady = instance(id) else { return }
        update(id.group) {
            $0.ends.settle()
            $0.wasDown = false
        }
        if steady.role.isEngine {
            for index in groups.indices { groups[index].ends.ruleOut(steady.nodes) }
            taints.removeAll { $0.endsWithService(at: stamp.time) && steady.has($0.node) }
        }
        note(stamp, .settled(id.group, id.generation))
    }

    /// Adds a diagnosis to the last failure. It then appears wherever the reason of the failure appears.
    public mutating func amend(_ group: GroupName, _ diagnosis: FailureDiagnosis, _ stamp: Stamp) {
        guard let failure = record(of: group).failureOfLatest else { return }
        var cause = failure.cause
        cause.diagnosis = diagnosis
        update(group) {
            $0.lastFailure?.cause = cause
            $0.lastFailure?.amendments += 1
        }
        changeEnds(of: group, at: stamp.time) { $0.correct(failure.cause, to: cause) }
        restartHistory.diagnosed(group, failure.generation, diagnosis)
        note(stamp, .diagnosed(group, failure.generation, diagnosis))
    }

    mutating func giveUp(_ group: GroupName, _ stamp: Stamp) {
        let record = record(of: group)
        guard var cause = record.causeOfLatest else { return }
        update(group) { $0.isGivenUp = true }
        cause.logTail = cause.quotedLog
        note(stamp, .gaveUp(record.id, cause, restartRule(of: group)))
    }

    /// Lets all groups start at once, after a new deployment or an order of the operator.
    mutating func reviveAll() {
        for index in groups.indices { groups[index].revive() }
    }

    /// The other ranks may end before the leader knows that a node is lost. That is no failure of the engine.
    /// `lost` have just gone out of reach. The hosts of `silent` do not answer, however long their agents are gone.
    mutating func blameRecentFailures(on lost: [NodeID], silent: [NodeID] = [], at time: LogTime) {
        for record in groups where record.failures > 0 {
            guard let failure = record.failureOfLatest, failure.cause.isFailure else { continue }
            guard let end = record.ends.all.last, end.cause == .failure, let old = instance(record.id) else { continue }
            let rank = old.nodes.firstIndex { node in
                guard node == failure.cause.node else {
                    return lost.contains(node) && time - end.time < timing.stableView
                }
                // A failure on the lost node itself came before the loss. So it counts, unless it fits a shutdown.
                return failure.cause.reason.mayBeShutdown && (lost + silent).contains(node)
            }
            guard let rank else { continue }
            let place = RankPlace(NodeRank(rank), on: old.nodes[rank])
            let cause = EndCause(.nodeLost(place), diagnosis: failure.cause.diagnosis)
            update(old.id) { $0.stage = .ended(cause.reason) }
            update(old.name) {
                $0.lastEnd = cause.reason
                $0.isGivenUp = false
                $0.lastFailure?.cause = cause
            }
            changeEnds(of: old.name, at: time) { $0.correct(failure.cause, to: cause) }
            // The end has already counted as a loss of an accused node.
            if case .accused = failure.cause.reason { continue }
            noteLoss(of: old, cause.reason, at: time)
        }
    }
}
