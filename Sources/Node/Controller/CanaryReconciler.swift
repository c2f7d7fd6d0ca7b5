// The leader's test requests. `Canary` decides. This file collects its input. It needs no deadline of its own, because
// the controller decides at least once in each report interval.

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
        _ cluster: ClusterKnowledge, conditions: [GroupName: GroupSummary], steps: inout StepQueue
    ) {
        guard let interval = cluster.timing.canaryInterval else { return }
        let engines = engines(cluster, conditions)
        let unchecked = engines.filter {
            let pairing = cluster.state.record(of: $0.group).pairing
            return pairing.isUnchecked && pairing.dueEnd == nil
        }
        if let call = canary.tick(engines, unchecked: unchecked, every: interval, at: cluster.now) {
            steps.act(.callCanary(call))
        }
    }

    mutating func answered(
        _ answer: CanaryAnswer, _ cluster: ClusterKnowledge, conditions: [GroupName: GroupSummary],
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

    /// The ready engines. There are none while an engine is degraded, because its requests may block the others.
    private func engines(_ cluster: ClusterKnowledge, _ conditions: [GroupName: GroupSummary])
        -> [CanaryEngine]
    {
        let engines = cluster.state.groups.compactMap { CanaryEngine($0) }
        let isDisturbed = engines.contains {
            [.degraded, .down].contains(conditions[$0.group]?.condition)
        }
        return isDisturbed ? [] : engines.filter { conditions[$0.group]?.condition == .ready }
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
