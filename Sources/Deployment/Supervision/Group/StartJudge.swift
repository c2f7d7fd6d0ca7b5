// Judges a generation that does not serve yet. Its load continues while any rank makes progress, however long that
// takes.

import Base
import Diagnosis

/// What a leader remembers about the start of one generation.
struct StartJudge: Hashable, Sendable {
    private struct RankLoad: Hashable, Sendable {
        let state: ShardState?
        let progress: LoadingProgress?
        let work: Int?
    }

    /// So many times `loadStall` outlasts SGLang's own limit for a warm-up, 30 minutes.
    private static let unseenWorkFactor = 5

    /// What each rank had reported at `progressedAt`.
    private var loads: [RankLoad] = []
    private var progressedAt: Instant?
    /// Since when an obstacle on its node keeps a rank from starting.
    private var obstructedSince: Instant?

    /// How long these ranks may make no progress.
    static func stallLimit(of ranks: [RankView], _ policy: SupervisionPolicy) -> Duration {
        ranks.mustShowProgress ? policy.loadStall : policy.loadStall * unseenWorkFactor
    }

    mutating func wasSuspended(for duration: Duration) {
        progressedAt = progressedAt.map { $0 + duration }
        obstructedSince = obstructedSince.map { $0 + duration }
    }

    /// - Returns: when a rank last made progress.
    mutating func noteProgress(_ round: GroupRound) -> Instant {
        let current = round.view.ranks.map {
            RankLoad(state: $0.report?.state, progress: $0.report?.progress, work: $0.report?.work)
        }
        if let progressedAt, current == loads { return progressedAt }
        loads = current
        progressedAt = round.now
        return round.now
    }

    mutating func forgetProgress() { progressedAt = nil }

    mutating func decide(_ round: inout GroupRound) -> GroupDecision {
        if let obstructed = decideObstructed(&round) { return obstructed }
        if let stalled = decideStalled(&round) { return stalled }
        var decision = GroupDecision(.starting, startingReason(round.view))
        // A restarted agent may have found an engine that already serves.
        let mayServe = round.view.ranks.first?.report?.isUnasked == true
        decision.answers = mayServe ? .unknown : .no
        return decision
    }

    /// A rank that cannot start fails its generation, so that the group may try other nodes.
    private mutating func decideObstructed(_ round: inout GroupRound) -> GroupDecision? {
        let rank = round.view.ranks.first { $0.report?.state == .waiting && $0.report?.reason != nil }
        obstructedSince.track(rank != nil, at: round.now)
        guard let rank, let since = obstructedSince else { return nil }
        // Before the first load, an operator may still be preparing the nodes.
        guard round.view.load != nil else { return nil }
        let limit = since + round.policy.obstacleLimit
        if round.waits(until: limit) { return nil }
        return GroupDecision(ending: EndCause(.rankFailed(rank.problem)))
    }

    /// Warns of a load without progress, and later ends it.
    private mutating func decideStalled(_ round: inout GroupRound) -> GroupDecision? {
        let ranks = round.view.ranks
        let master = ranks.first?.report
        let isKnownToLoad = master?.state == .loading && master?.reason != .deploymentUnknown
        guard isKnownToLoad, let laggard = ranks.laggard else {
            forgetProgress()
            return nil
        }
        let since = noteProgress(round)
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

    private func startingReason(_ view: GroupView) -> GroupReason? {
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
