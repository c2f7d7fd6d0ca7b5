// The leader combines the log findings of all ranks to tell why and when a generation ended.

import Base
import ClusterState
import Diagnosis
import Planning
import Supervision
import WireProtocol

/// The causes and the times of failures.
struct Diagnoses: ClusterReader {
    let cluster: ClusterKnowledge

    /// A log line may explain a hang if it was written at most this long before the hang began.
    private static let hangLookback = Duration.seconds(10)

    /// The log findings of all ranks of an instance. Their times are converted to this node's clock.
    func rankFindings(_ instance: Instance) -> [RankFinding] {
        instance.assignment.ranks.enumerated().flatMap { index, planned -> [RankFinding] in
            let shard = instance.shard(NodeRank(index))
            let ahead = view.clockAhead(of: planned.node)
            let back = TimeSpan(earliest: -ahead.latest, latest: -ahead.earliest)
            return (cluster.findings[planned.node]?[shard] ?? []).map {
                RankFinding(rank: shard.rank, node: planned.node, finding: $0, time: $0.time.shifted(by: back))
            }
        }
    }

    private func diagnosis(of instance: Instance, among isSelected: (RankFinding) -> Bool = { _ in true })
        -> FailureDiagnosis?
    {
        let ranks = instance.assignment.ranks
        let addresses = ranks.enumerated().map { ($1.address, NodeRank($0)) }
        return Diagnoser.diagnose(
            rankFindings(instance).filter(isSelected), nodes: ranks.map(\.node),
            addresses: Dictionary(addresses, uniquingKeysWith: { first, _ in first }),
            hasServed: instance.servesSince != nil)
    }

    /// The cause of a hang that began at `since`. A stopped process comes before all other findings.
    private func diagnosis(of instance: Instance, hangingSince since: WallTime) -> FailureDiagnosis? {
        let stopped = diagnosis(of: instance) { $0.finding.kind == FailureKind.stopped.id }
        if let stopped { return stopped }
        return diagnosis(of: instance) { canExplainHang($0, since: since) }
    }

    /// A process that is blocked in the kernel always counts. A log line must be recent, and must be a cause or a
    /// witness: failed requests only follow from a hang.
    private func canExplainHang(_ found: RankFinding, since: WallTime) -> Bool {
        if found.finding.kind == FailureKind.inKernel.id { return true }
        let oldest = EndTime(since + (Duration.zero - Self.hangLookback)).microsecondsSinceEpoch
        guard found.time.earliest >= oldest else { return false }
        let role = FailureKind.named(found.finding.kind).role
        return role == .cause || role == .witness
    }

    /// The tests themselves explain an error or a wrong text better than a log does.
    func diagnosis(of instance: Instance, failing finding: CanaryFinding) -> FailureDiagnosis? {
        guard finding.symptom == .timeout else { return nil }
        return diagnosis(of: instance, hangingSince: finding.since)
    }

    /// The cause with its diagnosis.
    func diagnosed(_ cause: EndCause, _ instance: Instance) -> EndCause {
        var cause = cause
        if cause.reason.isHang, let since = failedAt(cause, instance) {
            cause.diagnosis = diagnosis(of: instance, hangingSince: since)
        } else {
            cause.diagnosis = diagnosis(of: instance)
        }
        cause.diagnosis = cause.diagnosis ?? lossDiagnosis(cause)
        return blamed(cause, instance)
    }

    /// The diagnosis if a node is lost, or if only its agent is gone. In both cases nobody can read the logs there.
    private func lossDiagnosis(_ cause: EndCause) -> FailureDiagnosis? {
        guard let place = cause.reason.place, let since = absentSince(place.node) else {
            return nil
        }
        let kind = view.hostAnswers(place.node) ? FailureKind.agentAway : .nodeLost
        return FailureDiagnosis(kind, of: place, at: view.wall(at: since) ?? wall)
    }

    /// Corrects the cause if the blamed rank only reports that another rank failed before it, and one node is absent.
    /// The rank on the absent node then counts as the first failure. Its log gives the reason once its agent is back.
    private func blamed(_ cause: EndCause, _ instance: Instance) -> EndCause {
        guard cause.kind == .failure, let failed = cause.rank, let found = cause.diagnosis else { return cause }
        let reportsOtherFailure = found.rank == failed && FailureKind.named(found.kind).role == .consequence
        guard reportsOtherFailure else { return cause }
        guard let lost = instance.nodes.firstIndex(where: { absentSince($0) != nil }) else { return cause }
        let place = RankPlace(NodeRank(lost), on: instance.nodes[lost])
        var blamed = EndCause(.accused(place, seen: cause.reason), logTail: cause.logTail)
        blamed.diagnosis = lossDiagnosis(blamed)
        return blamed
    }

    /// The diagnosis of the newest generation, if it says more than the agreed one. This needs the findings of all
    /// members, because a missing node may be the cause.
    func betterDiagnosis(of record: GroupRecord) -> FailureDiagnosis? {
        guard let failure = record.failureOfLatest else { return nil }
        // After a hang, the logs show only what the signals of the agents have caused.
        guard !failure.cause.reason.isHang else { return nil }
        guard members.allSatisfy({ cluster.findings[$0.node] != nil }) else { return nil }
        guard let instance = state.instance(record.id), let found = diagnosis(of: instance) else { return nil }
        return found.says(moreThan: failure.cause.diagnosis) ? found : nil
    }

    // MARK: - Times of failures

    /// When the failure that ends a generation happened, by the leader's clock. Nil if no node saw it, or if an order
    /// ended the generation.
    func failedAt(_ cause: EndCause, _ instance: Instance) -> WallTime? {
        switch cause.kind {
        case .nodeLost:
            // The time since which the agent does not answer. The node may have failed somewhat earlier.
            if let node = cause.node, let since = absentSince(node), let time = view.wall(at: since) { return time }
            return failedAt(cause.rank, on: cause.node, instance)
        case .failure: return failedAt(cause.rank, on: cause.node, instance)
        case .planChanged, .byOperator, .dependency: return nil
        }
    }

    private func failedAt(_ rank: NodeRank?, on node: NodeID?, _ instance: Instance) -> WallTime? {
        guard let node, let rank, let report = reports[node]?[instance.shard(rank)] else {
            return nil
        }
        // Only rank 0 is probed. If another rank is blamed for a hang, use the time of rank 0.
        if report.endedAt == nil, report.state == .loading, rank != .master {
            return failedAt(.master, on: instance.nodes[0], instance)
        }
        let behind = Duration.zero - .microseconds(view.clockAhead(of: node).middle)
        if let ended = report.endedAt {
            return WallTime(millisecondsSinceEpoch: ended.microsecondsSinceEpoch / 1000) + behind
        }
        guard report.state == .unresponsive, instance.servesSince != nil else { return nil }
        // A shard is reported as unresponsive only after this time without an answer.
        return report.since + (behind - timing.unresponsiveAfter)
    }
}
