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

    /// The log findings of all ranks of a group's newest generation. Their times are converted to this node's clock.
    func rankFindings(_ record: GroupRecord) -> [RankFinding] {
        guard let group = record.launched else { return [] }
        return group.ranks.enumerated().flatMap { index, planned -> [RankFinding] in
            let shard = record.shard(NodeRank(index))
            let ahead = view.clockAhead(of: planned.node)
            let back = TimeSpan(earliest: -ahead.latest, latest: -ahead.earliest)
            return (cluster.findings[planned.node]?[shard] ?? []).map {
                RankFinding(
                    rank: shard.rank, node: planned.node, finding: $0,
                    time: $0.time.shifted(by: back))
            }
        }
    }

    private func diagnosis(of record: GroupRecord) -> FailureDiagnosis? {
        let ranks = record.launched?.ranks ?? []
        let addresses = ranks.enumerated().map { ($1.address, NodeRank($0)) }
        return Diagnoser.diagnose(
            rankFindings(record), nodes: ranks.map(\.node),
            addresses: Dictionary(addresses, uniquingKeysWith: { first, _ in first }),
            hasServed: record.servesSince != nil)
    }

    /// The cause with its diagnosis. The logs decide, unless test requests have ended the generation.
    func diagnosed(_ cause: EndCause, _ record: GroupRecord) -> EndCause {
        var cause = cause
        if case .canaryFailed(let place, _) = cause.reason {
            cause.diagnosis = FailureDiagnosis(.notServing, of: place, at: wall)
        } else {
            cause.diagnosis = diagnosis(of: record) ?? lossDiagnosis(cause)
        }
        return blamed(cause, record)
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
    private func blamed(_ cause: EndCause, _ record: GroupRecord) -> EndCause {
        guard cause.kind == .failure, let failed = cause.rank, let found = cause.diagnosis,
            found.rank == failed, FailureKind.named(found.kind).role == .consequence,
            let ranks = record.launched?.ranks,
            let lost = ranks.firstIndex(where: { absentSince($0.node) != nil })
        else { return cause }
        let place = RankPlace(NodeRank(lost), on: ranks[lost].node)
        var blamed = EndCause(.accused(place, seen: cause.reason), logTail: cause.logTail)
        blamed.diagnosis = lossDiagnosis(blamed)
        return blamed
    }

    /// The diagnosis of the newest generation, if it says more than the agreed one. This needs the findings of all
    /// members, because a missing node may be the cause.
    func betterDiagnosis(of record: GroupRecord) -> FailureDiagnosis? {
        guard record.phase != .running, let failure = record.lastFailure,
            failure.generation == record.generation,
            failure.cause.diagnosis?.kind != FailureKind.notServing.id,
            members.allSatisfy({ cluster.findings[$0.node] != nil }),
            let found = diagnosis(of: record), found.says(moreThan: failure.cause.diagnosis)
        else { return nil }
        return found
    }

    // MARK: - Times of failures

    /// When the failure that ends a generation happened, by the leader's clock. Nil if no node saw it, or if an order
    /// ended the generation.
    func failedAt(_ cause: EndCause, _ record: GroupRecord) -> WallTime? {
        switch cause.kind {
        case .nodeLost:
            // The time since which the agent does not answer. The node may have failed somewhat earlier.
            return cause.node.flatMap { absentSince($0) }.flatMap { view.wall(at: $0) }
                ?? failedAt(cause.rank, on: cause.node, record)
        case .failure: return failedAt(cause.rank, on: cause.node, record)
        case .planChanged, .byOperator, .dependency: return nil
        }
    }

    private func failedAt(_ rank: NodeRank?, on node: NodeID?, _ record: GroupRecord) -> WallTime? {
        guard let node, let rank, let report = reports[node]?[record.shard(rank)] else {
            return nil
        }
        // Only rank 0 is probed. If another rank is blamed for a hang, use the time of rank 0.
        if report.endedAt == nil, report.state == .loading, rank != .master,
            let master = record.launched?.ranks.first?.node
        {
            return failedAt(.master, on: master, record)
        }
        let behind = Duration.zero - .microseconds(view.clockAhead(of: node).middle)
        if let ended = report.endedAt {
            return WallTime(millisecondsSinceEpoch: ended.microsecondsSinceEpoch / 1000) + behind
        }
        guard report.state == .unresponsive, record.servesSince != nil else { return nil }
        // A shard is reported as unresponsive only after this time without an answer.
        return report.since + (behind - timing.unresponsiveAfter)
    }
}

extension FailureDiagnosis {
    /// A diagnosis that the leader makes without a log, so it has no line.
    fileprivate init(_ kind: FailureKind, of place: RankPlace, at time: WallTime) {
        let time = EndTime(time).microsecondsSinceEpoch
        self.init(
            kind: kind.id, rank: place.rank, node: place.node, worldRank: nil, die: nil, line: "",
            time: TimeSpan(earliest: time, latest: time), accuser: nil, tiedRanks: [],
            otherFindings: [])
    }
}
