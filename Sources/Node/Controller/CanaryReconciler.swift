// The leader's test requests. `Canary` decides. This file collects its input. It needs no deadline of its own, because
// the controller decides at least once in each report interval.

import Profiles
import Base
import ClusterState
import Diagnosis
import Planning
import Supervision
import WireProtocol

/// Sends test requests to the ready engines.
struct CanaryReconciler: Sendable {
    private var canary = Canary()

    var findings: [CanaryEngine: CanaryFinding] { canary.findings }

    mutating func reconcile(
        _ cluster: ClusterKnowledge, conditions: Conditions, steps: inout StepQueue
    ) {
        guard let interval = cluster.timing.canaryInterval else { return }
        let engines = engines(cluster, conditions)
        let unchecked = engines.filter {
            let record = cluster.state.record(of: $0.group)
            return record.generation == $0.generation && record.pairing.isUnchecked
                && record.pairing.dueEnd == nil
        }
        func canPair(_ prefill: CanaryEngine, _ decode: CanaryEngine) -> Bool {
            let records = [prefill, decode].compactMap {
                cluster.state.record(of: GenerationID($0.group, $0.generation))
            }
            return records.count == 2 && cluster.state.canPair(records[0], records[1])
        }
        if let call = canary.tick(
            engines, unchecked: unchecked, canPair: canPair, every: interval, at: cluster.now)
        {
            steps.act(.callCanary(call))
        }
    }

    mutating func answered(
        _ answer: CanaryAnswer, _ cluster: ClusterKnowledge, conditions: Conditions,
        steps: inout StepQueue
    ) {
        let suspects = suspectsInLogs(among: engines(cluster, conditions), cluster)
        if let call = canary.answered(answer, suspects: suspects) { steps.act(.callCanary(call)) }
        for check in canary.checks {
            let engine = check.engine
            steps.propose(
                .pairsChecked(engine.group, engine.generation, failure: check.failure),
                about: .group(engine.group))
        }
    }

    func finding(of record: GroupRecord) -> CanaryFinding? {
        CanaryEngine(record).flatMap { canary.findings[$0] }
    }

    /// The engines that answer. There are none while an engine has stopped answering, because its requests may block the others.
    private func engines(_ cluster: ClusterKnowledge, _ conditions: Conditions)
        -> [CanaryEngine]
    {
        let records = cluster.state.runningGenerations.filter {
            $0.name.role?.isEngine == true && $0.traffic != .withdrawn
        }
        let isDisturbed = records.contains {
            [.degraded, .down].contains(conditions[$0]?.condition) && conditions[$0]?.serves != true
        }
        return isDisturbed
            ? [] : records.filter { conditions[$0]?.serves == true }.compactMap { CanaryEngine($0) }
    }

    /// The groups that the log lines of the last five minutes blame for failed requests.
    private func suspectsInLogs(among engines: [CanaryEngine], _ cluster: ClusterKnowledge) -> Set<
        GroupName
    > {
        let limit = EndTime(cluster.wall).microsecondsSinceEpoch - 300_000_000
        let diagnoses = Diagnoses(cluster: cluster)
        var suspects: Set<GroupName> = []
        for engine in engines {
            for seen in diagnoses.rankFindings(cluster.state.record(of: engine.group))
            where seen.time.latest > limit {
                let kind = FailureKind.named(seen.finding.kind)
                if kind.isSeenAlive, kind.role == .cause { suspects.insert(engine.group) }
                if kind == .bootstrapUnreachable {
                    suspects.formUnion(engines.filter { $0.role == .prefill }.map(\.group))
                }
            }
        }
        return suspects
    }
}

extension CanaryEngine {
    /// Nil unless the group is an engine that runs.
    fileprivate init?(_ record: GroupRecord) {
        guard record.phase == .running, let group = record.launched, group.role.isEngine else {
            return nil
        }
        self.init(
            group.name, record.generation, role: group.role, http: group.http,
            bootstrap: group.bootstrap)
    }
}
