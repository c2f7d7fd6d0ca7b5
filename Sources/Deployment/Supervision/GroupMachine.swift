// Judges one running generation: it loads, it serves, or it has failed. All ranks start and end together. If one
// rank is lost, the generation ends on every node, and the next one starts on all of them. A lost node alone does not
// end a generation at once. While the engine still answers, only the agent is gone, and an unnecessary restart would
// cost half an hour.

public import Base
import Diagnosis

/// What a leader remembers about one generation. A new leader starts without this memory and learns from reports.
public struct GroupMachine: Hashable, Sendable {
    public var policy: SupervisionPolicy

    private var firstFailureSeen: Instant?
    private var servingSince: Instant?
    /// When a load timeout was first reported for a generation that has served.
    private var lateTimeoutSeen: Instant?

    /// The loading progress of each rank at the last change.
    private var loads: [LoadingProgress?] = []
    private(set) var movedAt: Instant?
    private(set) var masterAnswered: Instant?
    var masterAsked: Instant?
    /// The result of the last probe of rank 0. Nil before the first probe and while one is running.
    var masterResult: ProbeResult?
    /// Since when a node is unreachable and rank 0 does not report that it serves.
    var suspectedSince: Instant?
    /// The nodes of this generation whose hosts have been silent.
    var silentNodes: Set<NodeID> = []
    /// Since when the host of a rank is silent.
    var doubtedSince: Instant?
    /// Whether the last probe of rank 0 that has a result has failed.
    private(set) var hasProbeFailed = false
    /// When to decide again if nothing happens before.
    public private(set) var nextDeadline: Instant?

    public init(policy: SupervisionPolicy) {
        self.policy = policy
    }

    /// The leader's node was suspended for `pause`. This time does not count for any limit.
    public mutating func slept(for pause: Duration) {
        movedAt = movedAt.map { $0 + pause }
        lateTimeoutSeen = lateTimeoutSeen.map { $0 + pause }
        suspectedSince = suspectedSince.map { $0 + pause }
        doubtedSince = doubtedSince.map { $0 + pause }
        masterAnswered = masterAnswered.map { $0 + pause }
        masterAsked = masterAsked.map { $0 + pause }
    }

    /// The result of a probe that the leader's own node made.
    public mutating func masterProbed(_ result: ProbeResult, at now: Instant) {
        masterResult = result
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
        let absent = view.ranks.filter { $0.absentSince != nil }
        for rank in absent where rank.isHostSilent(at: now) { silentNodes.insert(rank.node) }
        if view.ranks.contains(where: \.hasFailed) {
            return decideFailed(view, absent: absent, at: now)
        }
        let view = view.withoutOverruledProbe
        if let stuck = view.ranks.first(where: { $0.report?.state == .unresponsive }) {
            return awaitNextProbe(of: stuck, view, at: now)
                ?? end(cause(ofHang: stuck, in: view, absent: absent, at: now))
        }
        if !absent.isEmpty { return decideAbsent(view, absent, at: now) }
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
        return decideServing(view, master, at: now)
    }

    /// A load may end just after its limit, and the report of the timeout may arrive after that. It proves nothing against an
    /// engine that has answered since, unless it lasts.
    private mutating func awaitNextProbe(of rank: RankView, _ view: GroupView, at now: Instant)
        -> GroupDecision?
    {
        guard view.hasServed, case .loadTimedOut = rank.report?.reason else { return nil }
        let since = lateTimeoutSeen ?? now
        lateTimeoutSeen = since
        let limit = since + policy.livenessInterval + policy.probeLimit
        guard now < limit else { return nil }
        decideAgain(at: limit)
        var decision = GroupDecision(.degraded, .rank(rank.problem))
        decision.answers = .unknown
        return decision
    }

    /// Decides while the group loads. Loading continues while any rank makes progress, up to the load limit, which each
    /// node enforces itself. The limit is never extended, because operators rely on the configured value. If loading
    /// made progress and then stops, the group is stuck.
    private mutating func decideStarting(_ view: GroupView, at now: Instant) -> GroupDecision {
        var starting = GroupDecision(.starting, startingReason(view))
        // A restarted agent may have found an engine that already serves.
        starting.answers = view.ranks.first?.report?.isUnasked == true ? .unknown : .no
        noteLoads(view, at: now)
        guard let stuck = view.ranks.laggard, let movedAt else { return starting }
        let limit = movedAt + policy.loadStall
        guard limit <= now else {
            return decideStalledLoad(starting, stuck, since: movedAt, at: now)
        }
        let culprit = view.ranks.blocked ?? stuck
        let reason = EndReason.loadStalled(
            culprit.place, culprit.report?.progress, culprit.report?.blocked, for: policy.loadStall)
        return end(EndCause(reason, logTail: culprit.logTail))
    }

    /// After half the limit without progress, reports this and asks for a check of all logs.
    private mutating func decideStalledLoad(
        _ starting: GroupDecision, _ stuck: RankView, since moved: Instant, at now: Instant
    ) -> GroupDecision {
        let limit = moved + policy.loadStall
        let warnAt = moved + policy.loadStall / 2
        guard warnAt <= now else {
            decideAgain(at: warnAt)
            return starting
        }
        decideAgain(at: limit)
        var decision = GroupDecision(.degraded, .stalled(stuck.place, stuck.report?.progress))
        decision.until = limit
        return decision
    }

    mutating func noteLoads(_ view: GroupView, at now: Instant) {
        let loads = view.ranks.map { $0.report?.progress }
        guard loads != self.loads || movedAt == nil else { return }
        self.loads = loads
        movedAt = now
    }

    private mutating func decideServing(_ view: GroupView, _ master: RankView, at now: Instant)
        -> GroupDecision
    {
        if let finding = view.health.finding {
            servingSince = nil
            var decision = GroupDecision(.degraded, .failsTests(finding, isEjected: false))
            decision.answers = finding.isSlow ? .yes : .no
            return decision
        }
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
    private mutating func decideFailed(
        _ view: GroupView, absent: [RankView], at now: Instant
    ) -> GroupDecision {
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
        return end(cause(of: first ?? view.ranks[0], absent: absent, at: now))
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
