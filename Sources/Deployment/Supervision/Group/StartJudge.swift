// Judges a generation that does not serve yet. Its load continues while any rank makes progress, however long that
// takes.

import Base
import Diagnosis

enum StartJudge {

    /// So many times `loadStall` outlasts SGLang's own limit for a warm-up, 30 minutes.
    private static let unseenWorkFactor = 5

    /// How long these ranks may make no progress.
    static func stallLimit(of ranks: [RankView], _ policy: SupervisionPolicy) -> Duration {
        ranks.mustShowProgress ? policy.loadStall : policy.loadStall * unseenWorkFactor
    }

    /// When a rank last made progress.
    static func progressedAt(_ round: inout GroupRound) -> Instant {
        var bytes: [UInt8] = []
        for case let report? in round.view.ranks.map(\.report) {
            bytes += report.state.rawValue.utf8
            bytes += String(report.work).utf8
            if let progress = report.progress { bytes += progress.json.compact.utf8 }
        }
        return round.since(.stall, progress: bytes.fnv1a >> 32)
    }

    static func decide(_ round: inout GroupRound) -> GroupDecision {
        if let obstructed = decideObstructed(&round) { return obstructed }
        if !round.view.lacksWorkers, let stalled = decideStalled(&round) { return stalled }
        var decision = GroupDecision(.starting, startingReason(round.view))
        // A restarted agent may have found an engine that already serves.
        let mayServe = round.view.ranks.first?.report?.isUnasked == true
        decision.answers = mayServe ? .unknown : .no
        return decision
    }

    /// A rank that cannot start fails its generation, so that the group may try other nodes.
    private static func decideObstructed(_ round: inout GroupRound) -> GroupDecision? {
        let rank = round.view.ranks.first { $0.report?.state == .waiting && $0.report?.reason != nil }
        // Before the first load, an operator may still be preparing the nodes.
        guard let rank, round.view.load != nil else { return nil }
        let limit = round.since(.obstacle) + round.policy.obstacleLimit
        if round.waits(until: limit) { return nil }
        return GroupDecision(ending: EndCause(.rankFailed(rank.problem)))
    }

    /// Warns of a load without progress, and later ends it.
    private static func decideStalled(_ round: inout GroupRound) -> GroupDecision? {
        let ranks = round.view.ranks
        let master = ranks.first?.report
        let isKnownToLoad = master?.state == .loading && master?.reason != .deploymentUnknown
        guard isKnownToLoad, let laggard = ranks.laggard else { return nil }
        let since = progressedAt(&round)
        let limit = Self.stallLimit(of: ranks, round.policy)
        guard round.waits(until: since + limit) else {
            let culprit = ranks.blocked ?? laggard
            let reason = EndReason.loadStalled(
                culprit.place, culprit.report?.progress, culprit.report?.blocked, for: limit)
            return GroupDecision(ending: EndCause(reason, logTail: culprit.logTail))
        }
        guard ranks.mustShowProgress else { return nil }
        // The warning also makes the nodes read the logs of CANN.
        let warnAt = since + limit / 2
        if round.waits(until: warnAt) { return nil }
        var decision = GroupDecision(.degraded, .stalled(laggard.place, laggard.report?.progress))
        decision.until = since + limit
        return decision
    }

    private static func startingReason(_ view: GroupView) -> GroupReason? {
        if let waiting = view.ranks.first(where: { $0.report?.state == .waiting }) {
            return .rank(waiting.problem)
        }
        return view.ranks.first?.report?.reason.map(GroupReason.loading)
    }
}

extension [RankView] {
    /// Whether a load of these ranks must show progress often. That is not so before any log shows a phase, because the
    /// processes may run out of sight. Nor is it before all ranks load, and in the warm-up, when only the dies may
    /// work.
    fileprivate var mustShowProgress: Bool {
        let showsPhase = contains { $0.report?.progress != nil }
        let areAllLoading = allSatisfy { $0.report?.state == .loading }
        guard showsPhase, areAllLoading else { return false }
        let master = first { $0.rank == .master }
        guard let progress = master?.report?.progress else { return true }
        return progress.phase < .warmup
    }

    /// The rank with the least loading progress.
    fileprivate var laggard: RankView? {
        self.min { one, other in
            guard let other = other.report?.progress else { return false }
            guard let one = one.report?.progress else { return true }
            return (one.phase, one.fraction ?? 0) < (other.phase, other.fraction ?? 0)
        }
    }
}
