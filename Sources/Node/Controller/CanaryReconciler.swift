// The leader's test requests. `Canary` decides. This file collects its input. It needs no deadline of its own, because
// the controller decides at least once in each report interval.

import Base
import ClusterState
import Diagnosis
import Planning
import Profiles
import Supervision
import WireProtocol

/// Sends test requests to the ready engines.
struct CanaryReconciler: Sendable {
    private var canary = Canary()

    /// The results for the instances whose pairs are not checked yet in the agreed state.
    private(set) var tests: [InstanceID: InstanceFacts.Test] = [:]

    var findings: [CanaryEngine: CanaryFinding] { canary.findings }

    mutating func reconcile(
        _ cluster: ClusterKnowledge, conditions: Conditions, steps: inout StepQueue
    ) {
        guard let interval = cluster.timing.canaryInterval else { return }
        let engines = engines(cluster, conditions)
        let unchecked = engines.filter { cluster.state.instance($0.id).map(\.awaitsTest) ?? false }
        tests = tests.filter { cluster.state.instance($0.key).map(\.awaitsTest) ?? false }
        func canPair(_ prefill: CanaryEngine, _ decode: CanaryEngine) -> Bool {
            let pair = [prefill.id, decode.id].compactMap(cluster.state.instance)
            return pair.count == 2 && cluster.state.canPair(pair[0], pair[1])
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
            tests[check.engine.id] = check.failure.map { .failed($0) } ?? .passed
        }
    }

    func finding(of instance: Instance) -> CanaryFinding? {
        CanaryEngine(instance).flatMap { canary.findings[$0] }
    }

    /// The engines that answer. There are none while an engine has stopped answering, because its requests may block the others.
    private func engines(_ cluster: ClusterKnowledge, _ conditions: Conditions)
        -> [CanaryEngine]
    {
        let instances = cluster.state.running.filter {
            $0.role.isEngine && $0.stage != .withdrawn
        }
        let isDisturbed = instances.contains {
            [.degraded, .down].contains(conditions[$0]?.condition)
                && conditions[$0]?.answers != .yes
        }
        return isDisturbed
            ? []
            : instances.filter { conditions[$0]?.answers == .yes }.compactMap { CanaryEngine($0) }
    }

    /// The groups that the log lines of the last five minutes blame for failed requests.
    private func suspectsInLogs(among engines: [CanaryEngine], _ cluster: ClusterKnowledge) -> Set<
        GroupName
    > {
        let limit = EndTime(cluster.wall).microsecondsSinceEpoch - 300_000_000
        let diagnoses = Diagnoses(cluster: cluster)
        var suspects: Set<GroupName> = []
        for engine in engines {
            for seen in cluster.state.latest(of: engine.group).map(diagnoses.rankFindings) ?? []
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
    /// Nil unless it is an engine.
    fileprivate init?(_ instance: Instance) {
        let group = instance.assignment
        guard group.role.isEngine else { return nil }
        self.init(
            group.name, instance.generation, role: group.role, http: group.http,
            bootstrap: group.bootstrap)
    }

    fileprivate var id: InstanceID { InstanceID(group, generation) }
}

extension Instance {
    fileprivate var awaitsTest: Bool { isCurrent && pairing.isUnchecked && !pairing.isAtRankLimit }
}
