// Judges one running generation: it loads, it serves, or it has failed. All ranks start and end together. If one rank
// is lost, the generation ends on every node, and the next one starts on all of them. A lost node alone does not end a
// generation at once. While the engine still answers, only the agent is gone, and an unnecessary restart would cost
// half an hour.

public import Base
import Diagnosis
import Profiles

/// What a leader remembers about one generation. A new leader starts without this memory and learns from reports.
public struct GroupMachine: Hashable, Sendable {
    public var policy: SupervisionPolicy

    private var firstFailureSeen: Instant?
    private var servingSince: Instant?

    /// What each rank had reported of its load at the last change.
    private var loads: [RankLoad] = []
    private(set) var movedAt: Instant?
    var masterAnswered: Instant?
    var masterAsked: Instant?
    /// The result of the last probe of rank 0. Nil before the first probe and while one is running.
    var masterResult: ProbeResult?
    /// Since when a node is unreachable and rank 0 does not report that it serves.
    var suspectedSince: Instant?
    /// The nodes of this generation whose hosts have been silent.
    var silentNodes: Set<NodeID> = []
    /// When the last silent host of this group or of a partner returned. It is the present while one is silent.
    private var silentUntil: Instant?
    /// Nil before the first decision.
    private var wasSilent: Bool?
    /// Since when the tests have a finding.
    private var failingSince: Instant?
    /// Since when a rank reports that it is unresponsive.
    private var unresponsiveSince: Instant?
    /// Since when an obstacle on its node keeps a rank from starting.
    private var obstructedSince: Instant?
    /// Since when the host of a rank is silent.
    var doubtedSince: Instant?
    /// Whether the last probe of rank 0 that has a result has failed.
    private(set) var hasProbeFailed = false
    /// Whether rank 0 has accepted that probe, but has not generated its token in time.
    private(set) var isMasterLate = false
    /// When to decide again if nothing happens before.
    public private(set) var nextDeadline: Instant?

    public init(policy: SupervisionPolicy) {
        self.policy = policy
    }

    /// The leader's node was suspended for `pause`. This time does not count for any limit.
    public mutating func slept(for pause: Duration) {
        movedAt = movedAt.map { $0 + pause }
        unresponsiveSince = unresponsiveSince.map { $0 + pause }
        suspectedSince = suspectedSince.map { $0 + pause }
        silentUntil = silentUntil.map { $0 + pause }
        doubtedSince = doubtedSince.map { $0 + pause }
        masterAnswered = masterAnswered.map { $0 + pause }
        masterAsked = masterAsked.map { $0 + pause }
    }

    /// The result of a probe that the leader's own node made.
    public mutating func masterProbed(_ result: ProbeResult, at now: Instant) {
        masterResult = result
        isMasterLate = result.isLate
        switch result {
        case .answers, .idle: (masterAnswered, hasProbeFailed) = (now, false)
        case .starting, .failing, .erring, .refused, .unreachable: hasProbeFailed = true
        }
    }

    mutating func decideAgain(at instant: Instant) {
        nextDeadline = min(nextDeadline ?? instant, instant)
    }

    public mutating func decide(_ view: GroupView, at now: Instant) -> GroupDecision {
        nextDeadline = nil
        let isSilent = view.isPartnerSilent || view.ranks.contains { $0.absentSince != nil && $0.isHostSilent(at: now) }
        // A new leader may follow a cut of the network that it has not seen.
        let isInherited = view.hasServed && view.load != nil
        if isSilent || wasSilent ?? isInherited { silentUntil = now }
        wasSilent = isSilent
        // The wait begins again when a node returns, because TCP needs time too.
        let wait = max(policy.unresponsiveAfter, patience(view))
        if let since = silentUntil, now >= since + wait { silentUntil = nil }
        if let silentUntil { decideAgain(at: silentUntil + wait) }
        var decision = decideByReports(view, at: now)
        failingSince = view.health.finding == nil ? nil : failingSince ?? now
        // The nodes read their logs and save the stacks when they hear of a finding, and the end would be too late for
        // that.
        let isTold = now - (failingSince ?? now) >= min(.seconds(10), policy.unresponsiveAfter)
        if decision.end == nil, isTold, let finding = view.health.finding,
            var place = view.ranks.first?.place,
            view.mustEndForTests(policy.timing, awaitsNetwork: silentUntil != nil)
        {
            if case .blocked(let blocked, _) = finding.evidence { place = blocked }
            decision.end = EndCause(.canaryFailed(place, finding))
        }
        return decision
    }

    func patience(_ view: GroupView) -> Duration { policy.timing.patience(forLoad: view.load) }

    private mutating func decideByReports(_ view: GroupView, at now: Instant) -> GroupDecision {
        let absent = view.ranks.filter { $0.absentSince != nil }
        for rank in absent where rank.isHostSilent(at: now) { silentNodes.insert(rank.node) }
        if view.ranks.contains(where: \.hasFailed) {
            return decideFailed(view, absent: absent, at: now)
        }
        let view = view.withoutOverruledProbe
        let stuck = view.ranks.first { $0.report?.state == .unresponsive }
        unresponsiveSince = stuck == nil ? nil : unresponsiveSince ?? now
        if let stuck {
            guard mayAnswerAgain(stuck, in: view, at: now) else {
                return end(cause(ofHang: stuck, in: view, absent: absent, at: now))
            }
            if !absent.contains(where: { $0.isHostSilent(at: now) }) {
                return GroupDecision(.down, reason(ofSilent: stuck, in: view))
            }
        }
        guard absent.isEmpty else {
            let decision = decideAbsent(view, absent, at: now)
            guard decision.answers != .no, var failing = decideByTests(view) else {
                return decision
            }
            failing.probesMaster = decision.probesMaster
            return failing
        }
        (suspectedSince, doubtedSince, hasProbeFailed) = (nil, nil, false)
        let master = view.ranks.first
        if let master, !master.hasReported {
            var decision = GroupDecision(.waiting, .waits(.firstReport(master.node)))
            decision.answers = .unknown
            return decision
        }
        guard let master, master.report?.state == .ready else {
            servingSince = nil
            return decideStarting(view, at: now)
        }
        movedAt = nil
        return decideServing(view, master, at: now)
    }

    /// Whether to wait for a rank that has failed its probes for `unresponsiveAfter`. A late probe proves nothing,
    /// because that of a busy engine is late too.
    private mutating func mayAnswerAgain(_ stuck: RankView, in view: GroupView, at now: Instant) -> Bool {
        guard let report = stuck.report, let probe = report.reason?.failedProbe else {
            return false
        }
        if silentUntil != nil { return true }
        guard view.hasServed, report.shard.group.role?.isEngine == true, probe.isLate, view.ranks.blocked == nil else {
            return false
        }
        let wait = policy.timing.patienceWithoutProof(forLoad: view.load) - policy.unresponsiveAfter
        let limit = (unresponsiveSince ?? now) + wait
        if now < limit { decideAgain(at: limit) }
        return now < limit
    }

    /// Decides while the group loads. The load continues while any rank makes progress, however long that takes.
    private mutating func decideStarting(_ view: GroupView, at now: Instant) -> GroupDecision {
        var starting = GroupDecision(.starting, startingReason(view))
        let master = view.ranks.first?.report
        // A restarted agent may have found an engine that already serves.
        starting.answers = master?.isUnasked == true ? .unknown : .no
        if let obstructed = decideObstructed(view, at: now) { return obstructed }
        guard master?.state == .loading, master?.reason != .deploymentUnknown, let stuck = view.ranks.laggard else {
            movedAt = nil
            return starting
        }
        let (moved, patience) = (noteLoads(view, at: now), stallLimit(of: view.ranks))
        guard now < moved + patience else {
            let culprit = view.ranks.blocked ?? stuck
            let reason = EndReason.loadStalled(
                culprit.place, culprit.report?.progress, culprit.report?.blocked, for: patience)
            return end(EndCause(reason, logTail: culprit.logTail))
        }
        // The warning also makes the nodes read the logs of CANN.
        let warnAt = moved + (view.ranks.showProgress ? patience / 2 : patience)
        decideAgain(at: now < warnAt ? warnAt : moved + patience)
        guard warnAt <= now else { return starting }
        var decision = GroupDecision(.degraded, .stalled(stuck.place, stuck.report?.progress))
        decision.until = moved + patience
        return decision
    }

    /// A rank that cannot start fails its generation, so that the group may try other nodes. Before the first load, an
    /// operator may still be preparing the nodes.
    private mutating func decideObstructed(_ view: GroupView, at now: Instant) -> GroupDecision? {
        let rank = view.ranks.first { $0.report?.state == .waiting && $0.report?.reason != nil }
        obstructedSince = rank == nil ? nil : obstructedSince ?? now
        guard let rank, let obstructedSince, view.load != nil else { return nil }
        let limit = obstructedSince + policy.obstacleLimit
        if limit <= now { return end(EndCause(.rankFailed(rank.problem))) }
        decideAgain(at: limit)
        return nil
    }

    /// Nil unless the group fails its tests.
    private mutating func decideByTests(_ view: GroupView) -> GroupDecision? {
        let finding: CanaryFinding
        switch view.health {
        case .failing(let found, _, _), .neverAnswered(let found): finding = found
        case .unknown, .healthy, .busy: return nil
        }
        servingSince = nil
        var decision = GroupDecision(.degraded, .failsTests(finding, isEjected: false))
        decision.answers = finding.isSlow ? .yes : .no
        return decision
    }

    /// How long these ranks may make no progress. The longer time outlasts SGLang's own limit for a warm-up, 30
    /// minutes.
    func stallLimit(of ranks: [RankView]) -> Duration {
        policy.loadStall * (ranks.showProgress ? 1 : 5)
    }

    private struct RankLoad: Hashable, Sendable {
        let state: ShardState?
        let progress: LoadingProgress?
        let work: Int?
    }

    /// - Returns: when a rank last made progress.
    @discardableResult
    mutating func noteLoads(_ view: GroupView, at now: Instant) -> Instant {
        let loads = view.ranks.map {
            RankLoad(state: $0.report?.state, progress: $0.report?.progress, work: $0.report?.work)
        }
        if let movedAt, loads == self.loads { return movedAt }
        (self.loads, movedAt) = (loads, now)
        return now
    }

    private mutating func decideServing(_ view: GroupView, _ master: RankView, at now: Instant) -> GroupDecision {
        if let failing = decideByTests(view) { return failing }
        let since = servingSince ?? now
        servingSince = since
        guard master.report?.isHealthy == true else {
            return GroupDecision(.degraded, reason(ofSilent: master, in: view))
        }
        var decision = GroupDecision(.ready)
        (decision.answers, decision.healthySince) = (.yes, since)
        return decision
    }

    /// Decides after a rank has ended. Waits a moment for other ranks, because their reports may arrive in another
    /// order than their ends.
    private mutating func decideFailed(_ view: GroupView, absent: [RankView], at now: Instant) -> GroupDecision {
        let since = firstFailureSeen ?? now
        firstFailureSeen = since
        let collected = since + policy.collectWindow
        let ended = view.ranks.filter(\.hasFailed)
        guard collected <= now || ended.count + absent.count == view.ranks.count else {
            decideAgain(at: collected)
            return GroupDecision(.stopping, .collectingEnds)
        }
        // A node that returns without its processes has rebooted.
        for rank in ended where silentNodes.contains(rank.node) {
            if case .exited(.unknown, _) = rank.report?.reason {
                return end(EndCause(.nodeLost(rank.place)))
            }
        }
        let first = ended.min { ($0.failedAt, $0.rank) < ($1.failedAt, $1.rank) }
        return end(cause(of: first ?? view.ranks[0], in: view, absent: absent, at: now))
    }

    func end(_ cause: EndCause) -> GroupDecision {
        var decision = GroupDecision(.stopping, .ending(cause.reason))
        decision.end = cause
        return decision
    }

    private func startingReason(_ view: GroupView) -> GroupReason? {
        if let waiting = view.ranks.first(where: { $0.report?.state == .waiting }) {
            return .rank(waiting.problem)
        }
        return view.ranks.first?.report?.reason.map(GroupReason.loading)
    }

}
