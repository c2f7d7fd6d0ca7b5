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

    /// The log findings of all ranks of an instance. Their times are converted to this node's clock.
    func rankFindings(_ instance: Instance) -> [RankFinding] {
        instance.assignment.ranks.enumerated().flatMap { index, planned -> [RankFinding] in
            let shard = instance.shard(NodeRank(index))
            let ahead = view.clockAhead(of: planned.node)
            let back = TimeSpan(earliest: -ahead.latest, latest: -ahead.earliest)
            return (cluster.findings[planned.node]?[shard] ?? []).map {
                RankFinding(
                    rank: shard.rank, node: planned.node, finding: $0,
                    time: $0.time.shifted(by: back))
            }
        }
    }

    private func diagnosis(of instance: Instance) -> FailureDiagnosis? {
        let ranks = instance.assignment.ranks
        let addresses = ranks.enumerated().map { ($1.address, NodeRank($0)) }
        return Diagnoser.diagnose(
            rankFindings(instance), nodes: ranks.map(\.node),
            addresses: Dictionary(addresses, uniquingKeysWith: { first, _ in first }),
            hasServed: instance.servesSince != nil)
    }

    /// The cause with its diagnosis. The logs decide, unless test requests have ended the generation.
    func diagnosed(_ cause: EndCause, _ instance: Instance) -> EndCause {
        var cause = cause
        if case .canaryFailed(let place, _) = cause.reason {
            cause.diagnosis = FailureDiagnosis(.notServing, of: place, at: wall)
        } else {
            cause.diagnosis = diagnosis(of: instance) ?? lossDiagnosis(cause)
        }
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
        guard cause.kind == .failure, let failed = cause.rank, let found = cause.diagnosis,
            found.rank == failed, FailureKind.named(found.kind).role == .consequence,
            let lost = instance.nodes.firstIndex(where: { absentSince($0) != nil })
        else { return cause }
        let place = RankPlace(NodeRank(lost), on: instance.nodes[lost])
        var blamed = EndCause(.accused(place, seen: cause.reason), logTail: cause.logTail)
        blamed.diagnosis = lossDiagnosis(blamed)
        return blamed
    }

    /// The diagnosis of the newest generation, if it says more than the agreed one. This needs the findings of all
    /// members, because a missing node may be the cause.
    func betterDiagnosis(of record: GroupRecord) -> FailureDiagnosis? {
        guard let failure = record.failureOfLatest,
            failure.cause.diagnosis?.kind != FailureKind.notServing.id,
            members.allSatisfy({ cluster.findings[$0.node] != nil }),
            let found = state.instance(record.id).flatMap(diagnosis(of:)),
            found.says(moreThan: failure.cause.diagnosis)
        else { return nil }
        return found
    }

    // MARK: - Times of failures

    /// When the failure that ends a generation happened, by the leader's clock. Nil if no node saw it, or if an order
    /// ended the generation.
    func failedAt(_ cause: EndCause, _ instance: Instance) -> WallTime? {
        switch cause.kind {
        case .nodeLost:
            // The time since which the agent does not answer. The node may have failed somewhat earlier.
            return cause.node.flatMap { absentSince($0) }.flatMap { view.wall(at: $0) }
                ?? failedAt(cause.rank, on: cause.node, instance)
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
