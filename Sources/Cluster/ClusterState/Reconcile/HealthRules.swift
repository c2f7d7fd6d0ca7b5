// The rules that follow from the health of instances: they load, serve steadily, leave the routers, return, or end.

public import Base
public import Diagnosis
import Planning
public import Supervision

struct HealthRules: Rules {
    let situation: Situation

    /// Each failure brings its log, and an entry of the Raft log is limited.
    private static let failuresPerStep = 8
    /// More findings may follow the first ones, so a diagnosis waits a moment, and changes only a few times.
    private static let diagnosisDelay = Duration.seconds(1)
    private static let amendmentLimit = 3

    func recordProgress(_ next: inout ReplicatedState) {
        for instance in supervised where instance.isCurrent {
            let verdict = seen[instance].verdict
            if !instance.hasLoaded {
                if verdict.answers == .yes { next.loaded(instance.id, in: seen[instance].loadTime, stamp) }
            } else if verdict.tests == .healthy, !instance.hasPassed {
                next.update(instance.id) { $0.hasPassed = true }
            } else if hasSettled(instance) {
                next.settle(instance.id, stamp)
            }
        }
    }

    /// Whether an instance has served for so long that the earlier failures of its group no longer count.
    private func hasSettled(_ instance: Instance) -> Bool {
        guard let steadyFor = seen[instance].verdict.steadyFor, !state.hasFailedSuccessor(instance) else {
            return false
        }
        guard hasFailuresToForget(instance), hasAnswered(instance), seen[instance].badTime.time == .zero else {
            return false
        }
        // A group that loads for longer than it serves is not steady.
        return situation.hasPassed(state.limits(of: instance.name).steadiness, steadyFor)
    }

    private func hasFailuresToForget(_ instance: Instance) -> Bool {
        let record = state.record(of: instance.name)
        if record.failures > 0 || record.wasDown { return true }
        return instance.role.isEngine
            && state.taints.contains { $0.endsWithService(at: stamp.time) && instance.has($0.node) }
    }

    /// Ends the instances that have lost their transfer store, or that have a rank on a revoked node. The engine there
    /// may still answer, but must get no requests.
    func endDependents(_ next: inout ReplicatedState) {
        for record in state.groups where record.hasCurrent && state.instance(record.id) == nil {
            // The row of its instance was unusable.
            next.update(record.name) { $0.lastEnd = .launchLost }
        }
        let revoked = state.roster.departures.filter(\.credential.isRevoked).map(\.node.node)
        for instance in supervised {
            let place = revoked.lazy.compactMap { node in
                instance.rank(on: node).map { RankPlace($0, on: node) }
            }.first
            if let place {
                next.end(instance.id, EndCause(.revoked(place)), stamp)
            } else if let reason = state.lostStore(of: instance) {
                next.end(instance.id, EndCause(reason), stamp)
            }
        }
    }

    func recordAnswers(_ next: inout ReplicatedState) {
        for (index, revision) in state.revisions.enumerated() {
            guard let answers = seen.rightAnswers[revision.number] else { continue }
            // A record without any right answer would exempt these weights from the known ones.
            if answers.allSatisfy(\.isEmpty), state.needsKnownAnswer(inRevision: revision.number) { continue }
            next.revisions[index].rightAnswers = answers
        }
    }

    // MARK: - Ejection

    /// Takes one failing group from the routers. A predecessor would soon leave them anyway, so it does not return.
    func eject(_ next: inout ReplicatedState) {
        // Only a test can bring the group back.
        guard hasTests else { return }
        for instance in supervised where instance.takesTraffic && instance.role.isEngine {
            guard let finding = seen[instance].verdict.finding else { continue }
            let peers = state.workers.filter { $0.role == instance.role && $0.id != instance.id }
            guard peers.contains(where: { seen[$0].verdict.showsAnswers && hasAnswered($0) }) else { continue }
            if instance.isRetired {
                guard state.pause == nil else { continue }
                next.withdraw(instance.id, asStandby: Trial(situation: situation).needsStandby(instance), stamp)
            } else {
                next.eject(instance.id, finding, stamp)
            }
            return
        }
    }

    /// Takes a group with wrong text from the routers, even the last one, because an error is better for a client. A
    /// predecessor is no standby then. During a pause it stays loaded.
    func ejectWrongText(_ next: inout ReplicatedState) {
        for instance in supervised where instance.role.isEngine {
            let mustLeave: Bool = instance.isRetired && state.pause == nil
            if mustLeave, instance.isEjectedForWrongText { return next.withdraw(instance.id, stamp) }
            guard let finding: CanaryFinding = seen[instance].verdict.wrongText else { continue }
            if instance.takesTraffic { return next.eject(instance.id, finding, stamp) }
            if instance.isCurrent { next.update(instance.name) { $0.gaveWrongText = true } }
        }
        // A router with fixed workers drops one only by a restart, and it cannot start without a group of each role.
        guard !state.isServing else { return }
        let wrong: [PlannedWorker] = state.instances.filter(\.isEjectedForWrongText).map { .init($0.assignment) }
        for router in supervised where seen[router].workers == .fixed && router.workers.contains(where: wrong.contains)
        {
            next.end(router.id, EndCause(.workersChanged), stamp)
        }
    }

    /// An ejected group returns when it answers and its bad time is low, or when its role has no other group. After
    /// wrong text, it must always pass a test.
    func readmit(_ next: inout ReplicatedState) {
        for instance in supervised where instance.isEjected {
            guard mayReturn(instance) else { continue }
            let pairsWithAll = state.workers.allSatisfy { state.canPair(instance, $0) }
            if pairsWithAll { next.admit(instance.id, stamp) }
        }
    }

    private func mayReturn(_ ejected: Instance) -> Bool {
        let verdict: HealthVerdict = seen[ejected].verdict
        let awaitsRightText: Bool = ejected.isEjectedForWrongText || verdict.wrongText != nil
        if awaitsRightText, timing.canaryInterval != nil, verdict.tests != .healthy { return false }
        let isRoleServed = state.workers.contains { $0.role == ejected.role && seen[$0].verdict.answers != .no }
        guard hasTests, isRoleServed else { return true }
        return verdict.showsAnswers && (seen[ejected].badTime.isLow || isKeptOutTooLong(ejected))
    }

    /// A healthy successor may wait long for its partner or for consent, so only the time of its finding counts.
    private func isKeptOutTooLong(_ instance: Instance) -> Bool {
        guard instance.isEjected || instance.stage == .testing else { return false }
        let time = instance.isEjected ? timeInStage(instance) : seen[instance].failingFor
        return situation.hasPassed(state.limits(of: instance.name).ejection, time)
    }

    // MARK: - Ends

    /// Why an instance must end, and since when it has failed.
    func failure(of instance: Instance) -> (cause: EndCause, time: WallTime?)? {
        if case .failing(let finding) = seen[instance].verdict, isPastDeadline(instance) {
            return (EndCause(.canaryFailed(RankPlace(.master, on: instance.nodes[0]), finding)), nil)
        }
        return if case .failed(let cause, let time) = seen[instance].verdict { (cause, time) } else { nil }
    }

    func endFailed(_ next: inout ReplicatedState) {
        let failed = supervised.compactMap { instance in failure(of: instance).map { (instance, $0.cause, $0.time) } }
        for (instance, cause, time) in failed.prefix(Self.failuresPerStep) {
            if let silence = seen[instance].badTime.silence, silence.isRepeated {
                next.makeSuspects([silence.node], of: instance.name, at: stamp.time)
            }
            if case .canaryFailed(let place, let finding) = cause.reason {
                let diagnosis = cause.diagnosis ?? FailureDiagnosis(.notServing, of: place, at: finding.since)
                next.end(instance.id, EndCause(cause.reason, diagnosis: diagnosis), failedAt: finding.since, stamp)
                restartJointly(with: instance, finding, &next)
            } else {
                next.end(instance.id, cause, failedAt: time, stamp)
            }
            if cause.isFailure { freeNodesOfPeers(of: instance, &next) }
        }
    }

    /// Whether a failed test now ends an instance, also without bad time. A new leader first needs results of its own.
    private func isPastDeadline(_ instance: Instance) -> Bool {
        seen.leadsFor >= timing.stableView && isKeptOutTooLong(instance)
    }

    /// If every group of a role keeps failing on the same suspects, each may have one bad node. The scheduler can
    /// combine their other nodes only while none of them runs.
    private func freeNodesOfPeers(of failed: Instance, _ next: inout ReplicatedState) {
        let peers = next.current.filter { $0.role == failed.role }
        let suspects = next.suspicion(at: stamp.time).suspects
        let isHopeless = (peers + [failed]).allSatisfy { group in
            let repeats = next.record(of: group.name).ends.failures(on: group.nodes)
            return repeats >= Limits.failuresOnSameNodes && group.nodes.contains(where: suspects.contains)
        }
        guard failed.nodes.count > 1, isHopeless, !peers.contains(where: \.hasLoaded) else { return }
        for peer in peers { next.end(peer.id, EndCause(.preempted(by: failed.name)), stamp) }
    }

    /// If nothing serves and lone restarts did not help, the partners restart too. One that still loads has met no
    /// other group, so it continues.
    private func restartJointly(with failed: Instance, _ finding: CanaryFinding, _ next: inout ReplicatedState) {
        // With a spare, the second restart is on another node.
        let loneRestarts = state.hasSpare ? 2 : 1
        let hasTriedAlone = next.record(of: failed.name).ends.failedTests > loneRestarts
        let isRoleServed = next.instances.contains { $0.role == failed.role && $0.takesTraffic }
        guard finding.mayLieInPair, hasTriedAlone, !isRoleServed else { return }
        for partner in next.running
        where partner.hasLoaded && [.prefill, .decode].contains(partner.role) {
            next.end(partner.id, EndCause(.jointRestart(with: failed.name, finding)), stamp)
            next.recordObstacle(to: partner.name, among: partner.nodes, at: stamp.time)
        }
    }

    func improveDiagnoses(_ next: inout ReplicatedState) {
        // In a shutdown, the host goes silent later than its agent.
        let silent = seen.absences.filter { !$0.value.hostAnswers }
        let lost = silent.filter { $0.value.duration < situation.nodes.patience(with: $0.key) }
        next.blameRecentFailures(on: lost.keys.sorted(), silent: silent.keys.sorted(), at: stamp.time)
        guard next == state else { return }
        for record in state.groups {
            if let age = seen[record.name].betterDiagnosis?.age, situation.hasPassed(Self.diagnosisDelay, age) {
                _ = amend(record.name, &next)
            }
        }
    }

    /// - Returns: whether there was a better diagnosis.
    func amend(_ group: GroupName, _ next: inout ReplicatedState) -> Bool {
        guard let better = seen[group].betterDiagnosis?.diagnosis,
            let failure = state.record(of: group).failureOfLatest,
            failure.amendments < Self.amendmentLimit
        else { return false }
        next.amend(group, better, stamp)
        return true
    }
}

extension FailureDiagnosis {
    /// A diagnosis that the leader makes without a log, so it has no line.
    public init(_ kind: FailureKind, of place: RankPlace, at time: WallTime) {
        let time = EndTime(time).microsecondsSinceEpoch
        self.init(
            kind: kind.id, rank: place.rank, node: place.node, worldRank: nil, die: nil, line: "",
            time: TimeSpan(earliest: time, latest: time), accuser: nil, tiedRanks: [],
            otherFindings: [])
    }
}
