// The leader's test requests. `Canary` decides. This file collects its input. It needs no deadline of its own, because
// the controller decides at least once in each report interval.

import Base
import ClusterState
import Diagnosis
import Planning
import Supervision
import WireProtocol

extension Controller {
    mutating func reconcileCanary() {
        guard let interval = timing.canaryInterval else { return }
        if let call = canary.tick(canaryEngines, every: interval, at: now) {
            act(.callCanary(call))
        }
    }

    mutating func canaryAnswered(_ answer: CanaryAnswer) {
        if let call = canary.answered(answer, suspects: suspectsInLogs) { act(.callCanary(call)) }
    }

    func canaryFinding(of record: GroupRecord) -> CanaryFinding? {
        CanaryEngine(record).flatMap { canary.findings[$0] }
    }

    /// The ready engines. There are none while an engine is degraded, because its requests may block the others.
    private var canaryEngines: [CanaryEngine] {
        let engines = state.groups.compactMap { CanaryEngine($0) }
        let isDisturbed = engines.contains { conditions[$0.group]?.condition == .degraded }
        return isDisturbed ? [] : engines.filter { conditions[$0.group]?.condition == .ready }
    }

    /// The groups that the log lines of the last five minutes blame for failed requests.
    private var suspectsInLogs: Set<GroupName> {
        let limit = EndTime(wall).microsecondsSinceEpoch - 300_000_000
        let engines = canaryEngines
        var suspects: Set<GroupName> = []
        for engine in engines {
            for seen in rankFindings(state.record(of: engine.group)) where seen.time.latest > limit
            {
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
