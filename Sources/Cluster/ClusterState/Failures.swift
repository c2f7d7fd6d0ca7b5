// What follows from the failures of a group: the pause before its next start, the nodes that it leaves, and whether it
// may be given up. `FailureSeries` judges the failures, and this file keeps the result in the state.

public import Base
public import Diagnosis
import Planning
public import Supervision

extension ReplicatedState {
    /// The rule for the next start of a group that has failed.
    public func restartRule(of group: GroupName) -> RestartRule {
        let series = record(of: group).series
        guard series.count > 0 else { return .served }
        let suspects = series.failures.last.map { suspicion(at: $0.time).suspects } ?? []
        return series.rule(
            on: plan?.group(group)?.nodes ?? [], suspects: suspects, budget: timing.restartBudget,
            mayGiveUp: mayGiveUp(group))
    }

    /// Whether a launch of the group has failed under the revision in force, and none has served steadily since.
    func hasFailed(_ group: GroupName) -> Bool {
        let record = record(of: group)
        guard record.failures > 0, let failure = record.lastFailure, let since = revisions.last?.time
        else { return false }
        return failure.time > since
    }

    /// Only two things are ever given up: a launch that has never served, and the order to replace an instance that
    /// still serves.
    func mayGiveUp(_ group: GroupName) -> Bool {
        if let old = servingPredecessor(of: group), isOptional(old) { return true }
        return !isLaunchProven(of: group)
    }

    /// Whether a retired instance may stay if its successor cannot start.
    func isOptional(_ old: Instance) -> Bool {
        switch old.retirement?.reason {
        case .restarted, .drained: cordonedRank(of: old.assignment, .force) == nil
        default: false
        }
    }

    public func suspicion(at time: WallTime) -> Suspicion {
        Suspicion(groups.map(\.series), at: time)
    }

    /// Changes the failures of a group, and taints the nodes to which they then point.
    mutating func changeSeries(of group: GroupName, at time: WallTime, _ change: (inout FailureSeries) -> Void) {
        let before = suspicion(at: time)
        update(group) { change(&$0.series) }
        let after = suspicion(at: time)
        removeSuspicions(at: time) {
            before.suspects.contains($0.node) && !after.suspects.contains($0.node)
        }
        // In a full series, a new failure replaces the oldest one, so `points` may not grow. The suspects among the
        // nodes of the latest launch are then tainted again without a gain.
        let isFull = record(of: group).series.failures.count == FailureSeries.limit
        let repeated = isFull ? latest(of: group)?.nodes ?? [] : []
        for node in after.suspects {
            let hasGained = after.points[node, default: 0] > before.points[node, default: 0]
            if hasGained || repeated.contains(node) { suspect(node, of: group, at: time) }
        }
    }

    mutating func countFailure(of old: Instance, _ cause: EndCause, at time: WallTime) {
        update(old.name) { $0.failures += 1 }
        if judgesChange(old) { update(old.name) { $0.trialFailures += 1 } }
        // A request may end an engine before the leader has seen that it serves.
        let wasReadyUnseen = old.isAdmitted && cause.diagnosis?.context.phase == .ready
        let hadRequests = old.takesTraffic || old.isEjected || wasReadyUnseen
        // The failed start of a revision that was replaced or rolled back says nothing about the next one.
        guard hadRequests || old.revision == revision else { return }
        let failure = FailureSeries.Failure(cause, on: old.nodes, isStart: !hadRequests, at: time)
        let isUnproven = awaitsFirstAnswer(old)
        changeSeries(of: old.name, at: time) { $0.add(failure, isEngine: old.role.isEngine, isUnproven: isUnproven) }
    }

    /// An instance has served long enough. Its failures no longer count, and its nodes are no longer suspects.
    public mutating func settle(_ id: InstanceID, _ stamp: Stamp) {
        guard let steady = instance(id) else { return }
        update(id.group) {
            $0.failures = 0
            $0.trialFailures = 0
            $0.failedBeforeChange = false
            $0.series.settle()
        }
        if steady.role.isEngine {
            for index in groups.indices { groups[index].series.ruleOut(steady.nodes) }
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
        changeSeries(of: group, at: stamp.time) { $0.replace(failure.cause, by: cause) }
        restartHistory.diagnosed(group, failure.generation, diagnosis)
        note(stamp, .diagnosed(group, failure.generation, diagnosis))
    }

    mutating func giveUp(_ group: GroupName, _ stamp: Stamp) {
        let record = record(of: group)
        guard var cause = record.failureOfLatest?.cause ?? record.lastEnd.map({ EndCause($0) }) else { return }
        update(group) { $0.isGivenUp = true }
        cause.logTail = cause.quotedLog
        note(stamp, .gaveUp(record.id, cause, restartRule(of: group)))
    }

    /// Lets all groups start at once, after a new deployment or an order of the operator.
    mutating func reviveAll() {
        for index in groups.indices {
            groups[index].revive()
            groups[index].trialFailures = 0
        }
    }

    /// The other ranks may end before the leader knows that a node is lost. That is no failure of the engine.
    mutating func blameRecentFailures(on lost: [NodeID], at time: WallTime) {
        for record in groups where record.failures > 0 {
            guard let failure = record.failureOfLatest, failure.cause.isFailure else { continue }
            let isRecent = time - failure.time < timing.stableView
            guard isRecent, let old = instance(record.id) else { continue }
            guard let rank = old.nodes.firstIndex(where: lost.contains) else { continue }
            // A failure on the lost node itself came before the loss, so it still counts.
            guard old.nodes[rank] != failure.cause.node else { continue }
            let place = RankPlace(NodeRank(rank), on: old.nodes[rank])
            let cause = EndCause(.nodeLost(place), diagnosis: failure.cause.diagnosis)
            update(old.id) { $0.stage = .ended(cause.reason) }
            update(old.name) {
                $0.failures -= 1
                $0.trialFailures = max($0.trialFailures - 1, 0)
                $0.lastEnd = cause.reason
                $0.isGivenUp = false
                $0.lastFailure?.cause = cause
            }
            changeSeries(of: old.name, at: time) { $0.remove(failure.cause) }
            taint(place.node, losses: losses(of: place.node) + 1, at: time)
        }
    }
}
