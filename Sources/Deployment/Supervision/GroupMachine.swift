// The leader's decisions about one group: launch it, end it, or do nothing. All ranks start and end together. If one
// rank is lost, the generation ends on every node, and the next one starts on all of them. A lost node alone does not
// end a generation at once. While the engine still answers, only the agent is gone, and an unnecessary restart would
// cost half an hour.

public import Base
import Diagnosis

/// What a leader remembers about one group. A new leader starts without this memory and learns from reports. Data that
/// must survive a change of leader (generation, failures) is in the replicated state instead.
public struct GroupMachine: Hashable, Sendable {
    public var policy: SupervisionPolicy
    /// The generation to which the other fields belong.
    private var generation = Generation.none
    private var firstFailureSeen: Instant?
    private var servingSince: Instant?
    private var launchAt: Instant?
    /// The loading progress of each rank at the last change.
    private var loads: [LoadingProgress?] = []
    private(set) var movedAt: Instant?
    private var obstructedSince: Instant?
    /// Since when no shard of the previous generation is left, as far as this leader knows.
    public private(set) var goneSince: Instant?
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

    public mutating func decide(
        _ view: GroupView, at now: Instant, using generator: inout SeededGenerator
    ) -> GroupDecision {
        if view.generation != generation {
            self = GroupMachine(policy: policy)
            generation = view.generation
        }
        nextDeadline = nil
        if let orphan = view.orphan { return GroupDecision(.waiting, .waits(orphan)) }
        switch view.phase {
        case .running: return decideRunning(view, at: now)
        case .failed(let cause):
            return GroupDecision(.failed, .gaveUp(view.restartRule, lastEnd: cause.reason))
        case .idle: return decideLaunch(view, after: nil, at: now, using: &generator)
        case .ended(let cause):
            return decideLaunch(view, after: cause.reason, at: now, using: &generator)
        }
    }

    mutating func decideAgain(at instant: Instant) {
        nextDeadline = min(nextDeadline ?? instant, instant)
    }

    // MARK: - Running generations

    private mutating func decideRunning(_ view: GroupView, at now: Instant) -> GroupDecision {
        // This check comes first, because a lost dependency explains a changed plan.
        if let lost = view.lostDependency { return end(EndCause(lost)) }
        if let change = view.change, view.heldBack == nil { return end(EndCause(change)) }

        let absent = view.ranks.filter { $0.absentSince != nil }
        for rank in absent where rank.isHostSilent(at: now) { silentNodes.insert(rank.node) }
        if view.ranks.contains(where: \.hasFailed) {
            return decideFailed(view, absent: absent, at: now)
        }
        if let stuck = view.ranks.first(where: { $0.report?.state == .unresponsive }) {
            return end(cause(ofHang: stuck, in: view, absent: absent, at: now))
        }
        if !absent.isEmpty { return decideAbsent(view, absent, at: now) }
        (suspectedSince, doubtedSince, hasProbeFailed) = (nil, nil, false)
        let master = view.ranks.first
        if let master, !master.hasReported {
            var decision = GroupDecision(.waiting, .waits(.firstReport(master.node)))
            decision.mayServe = true
            return decision
        }
        guard let master, master.report?.state == .ready else {
            servingSince = nil
            return decideStarting(view, at: now)
        }
        return decideServing(view, master, at: now)
    }

    /// Decides while the group loads. Loading continues while any rank makes progress, up to the load limit, which each
    /// node enforces itself. The limit is never extended, because operators rely on the configured value. If loading
    /// made progress and then stops, the group is stuck.
    private mutating func decideStarting(_ view: GroupView, at now: Instant) -> GroupDecision {
        var starting = GroupDecision(.starting, startingReason(view))
        // A restarted agent may have found an engine that already serves.
        starting.mayServe = view.ranks.first?.report?.isUnasked == true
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
        let since = servingSince ?? now
        servingSince = since
        if let finding = view.canary, finding.endsGeneration {
            return end(EndCause(.canaryFailed(master.place, finding)))
        }
        guard master.report?.isHealthy == true else {
            return GroupDecision(.degraded, reason(ofSilent: master, in: view))
        }
        let held = view.heldBack
        let isPlain = held == nil && view.canary == nil
        var decision = GroupDecision(
            .ready, isPlain ? nil : .serving(heldBack: held, canary: view.canary))
        decision.serves = true
        guard view.failures > 0 else { return decision }
        let settles = since + policy.settleAfter
        if settles <= now { decision.proposal = .settle } else { decideAgain(at: settles) }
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
        GroupDecision(.stopping, .ending(cause.reason), proposal: .end(cause))
    }

    private func startingReason(_ view: GroupView) -> GroupReason? {
        if let waiting = view.ranks.first(where: { $0.report?.state == .waiting }) {
            return .rank(waiting.problem)
        }
        return view.ranks.first?.report?.reason.map(GroupReason.loading)
    }

    // MARK: - Before a launch

    private mutating func decideLaunch(
        _ view: GroupView, after lastEnd: EndReason?, at now: Instant,
        using generator: inout SeededGenerator
    ) -> GroupDecision {
        if !view.leftovers.isEmpty {
            goneSince = nil
            return GroupDecision(.stopping, .waits(.leftovers(view.leftovers), lastEnd: lastEnd))
        }
        let gone = goneSince ?? now
        // A predecessor on the same nodes is not gone yet.
        if case .leftovers = view.prerequisite { goneSince = nil } else { goneSince = gone }
        guard view.isWanted else { return GroupDecision(.stopped) }
        if view.restartRule.givesUp, let lastEnd {
            return GroupDecision(.stopping, .ending(lastEnd), proposal: .giveUp)
        }
        if let unplaced = view.unplaced {
            return GroupDecision(.waiting, .waits(unplaced, lastEnd: lastEnd))
        }
        if let absent = view.ranks.first(where: { $0.absentSince != nil }) {
            return GroupDecision(
                .waiting, .waits(.absentRank(absent.place, view.takeover), lastEnd: lastEnd))
        }
        if let silent = view.ranks.first(where: { !$0.hasReported }) {
            return GroupDecision(.waiting, .waits(.firstReport(silent.node), lastEnd: lastEnd))
        }
        if view.failures > 0 {
            let due =
                launchAt
                ?? now + policy.backoff.delay(attempt: view.failures, using: &generator)
            launchAt = due
            if now < due {
                var decision = GroupDecision(
                    .backoff,
                    .backoff(
                        view.restartRule, lastEnd: lastEnd))
                decision.launchAt = due
                let wait = due - now
                decision.isLaunchNear = wait <= policy.gateLead
                decideAgain(at: wait <= policy.gateLead ? due : now + (wait - policy.gateLead))
                return decision
            }
        }
        var decision = decideUnhindered(view, after: lastEnd, goneSince: gone, at: now)
        decision.isLaunchNear = true
        return decision
    }

    /// Decides about a launch when all nodes are present and no backoff is left.
    private mutating func decideUnhindered(
        _ view: GroupView, after lastEnd: EndReason?, goneSince gone: Instant, at now: Instant
    ) -> GroupDecision {
        if let prerequisite = view.prerequisite {
            return GroupDecision(.waiting, .waits(prerequisite))
        }
        if let silence = view.silence, now < gone + silence {
            decideAgain(at: gone + silence)
            return GroupDecision(.waiting, .waits(.decodeTimeout(silence), lastEnd: lastEnd))
        }
        if let obstacle = view.obstacle { return decideObstructed(obstacle, at: now) }
        obstructedSince = nil
        return GroupDecision(.starting, proposal: .launch)
    }

    /// Handles dies or ports that are still in use. After an engine ends, they are free within moments. If it takes
    /// longer, another program uses them or the driver hangs. The group then still waits, but it asks for an operator.
    private mutating func decideObstructed(
        _ obstacle: GroupWait, at now: Instant
    ) -> GroupDecision {
        let since = obstructedSince ?? now
        obstructedSince = since
        let problem = since + policy.obstacleLimit
        guard problem <= now else {
            decideAgain(at: problem)
            return GroupDecision(.waiting, .waits(obstacle))
        }
        var decision = GroupDecision(
            .waiting,
            .obstructed(obstacle, longerThan: policy.obstacleLimit))
        decision.needsOperator = true
        return decision
    }

}
