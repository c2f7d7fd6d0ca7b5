// The rules that follow from the health of instances: they load, pass their test, serve steadily, or fail.

public import Base
public import Diagnosis
import Planning
public import Supervision

struct HealthRules: Rules {
    let situation: Situation

    init(_ situation: Situation) { self.situation = situation }

    /// Each failure brings its log, and an entry of the Raft log is limited.
    private static let failuresPerStep = 8
    /// More findings may follow the first ones, so a diagnosis waits a moment, and changes only a few times.
    private static let diagnosisDelay = Duration.seconds(1)
    private static let amendmentLimit = 3

    func recordProgress(_ next: inout ReplicatedState) {
        for instance in supervised where instance.isCurrent {
            let facts = seen[instance]
            if !instance.hasServed {
                if facts.answers == .yes { next.loaded(instance.id, stamp) }
            } else if instance.pairing.isUnchecked, facts.test != .open {
                if failedTest(of: instance) == nil {
                    next.update(instance.id) { $0.pairing.isUnchecked = false }
                }
            } else if let healthy = facts.healthyFor, isOnProbation(instance),
                situation.hasPassed(timing.settleAfter, healthy)
            {
                next.settle(instance.id, stamp)
            }
        }
    }

    private func isOnProbation(_ instance: Instance) -> Bool {
        state.record(of: instance.name).failures > 0
            || instance.role.isEngine
                && state.taints.contains { $0.isSuspicion && instance.has($0.node) }
    }

    /// Ends the instances that have lost their transfer store, or that have a rank on a revoked node. The engine there may
    /// still answer, but must get no requests.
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
            if let reason = place.map(EndReason.revoked) ?? state.lostStore(of: instance) {
                next.end(instance.id, EndCause(reason), stamp)
            }
        }
    }

    func endFailed(_ next: inout ReplicatedState) {
        let failed = supervised.filter { seen[$0].failure != nil || failedTest(of: $0) != nil }
        for instance in failed.prefix(Self.failuresPerStep) {
            if let (cause, time) = seen[instance].failure {
                next.end(instance.id, cause, failedAt: time, stamp)
            } else if let finding = failedTest(of: instance) {
                let master = RankPlace(.master, on: instance.nodes[0])
                let diagnosis = FailureDiagnosis(.notServing, of: master, at: stamp.time)
                next.end(
                    instance.id, EndCause(.canaryFailed(master, finding), diagnosis: diagnosis),
                    stamp)
                restartJointly(with: instance, finding, &next)
            }
        }
    }

    /// Requests that were only refused or late prove nothing against an instance that already has users.
    private func failedTest(of instance: Instance) -> CanaryFinding? {
        guard instance.isCurrent, instance.pairing.isUnchecked,
            case .failed(let finding) = seen[instance].test,
            finding.verdict == .unexplained || instance.isPending
        else { return nil }
        return finding
    }

    /// If nothing serves and lone restarts did not help, the partners restart too. One that still loads has met no other
    /// group, so it continues.
    private func restartJointly(
        with failed: Instance, _ finding: CanaryFinding, _ next: inout ReplicatedState
    ) {
        guard finding.verdict == .unexplained,
            next.record(of: failed.name).series.hasFailedTestsTwice,
            !next.instances.contains(where: { $0.role == failed.role && $0.takesTraffic })
        else { return }
        for partner in next.running
        where partner.hasServed && [.prefill, .decode].contains(partner.role) {
            next.end(partner.id, EndCause(.jointRestart(with: failed.name, finding)), stamp)
        }
    }

    func improveDiagnoses(_ next: inout ReplicatedState) {
        for record in state.groups {
            if let age = seen[record.name].betterDiagnosis?.age,
                situation.hasPassed(Self.diagnosisDelay, age)
            {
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
