// Decides what to do if a node of a running group is unreachable. Mostly only its agent is down, for example during an
// upgrade, and the engine continues to run. An unnecessary restart costs a whole load, but a late restart costs only a
// minute. So the waiting time depends on what is known: whether the engine answers, whether it has ever served, and
// whether the node's host reports that only the agent is gone.

import Base

/// Judges a generation of which nodes are unreachable, but no rank has ended.
struct AbsenceJudge: Hashable, Sendable {
    /// How long to wait for an unreachable node.
    private struct Wait {
        let rank: RankView
        let kind: AbsenceWait
        /// When the generation ends if there is no further sign of life.
        let endsAt: Instant
        /// When the generation ends at the latest, if its ranks make no further progress.
        let limit: Instant
        /// Set if the wait ends because the load makes no progress.
        var stalledFor: Duration?
    }

    private var probe = MasterProbe()
    /// Since when the host of a rank is silent. Nil unless the generation has served.
    private var hostSilentSince: Instant?
    /// When this leader first saw an absent node.
    private var noticedAt: Instant?

    /// Whether only agents are gone, and the engine accepts connections. A busy engine fails its probes too.
    private var mayBeBusy: Bool { hostSilentSince == nil && probe.isLate }

    private var hasAnsweredDespiteSilence: Bool {
        guard let answeredAt = probe.answeredAt, let hostSilentSince else { return false }
        return answeredAt >= hostSilentSince
    }

    /// Since when a host is silent, if the engine has not answered since.
    var unansweredSince: Instant? { hasAnsweredDespiteSilence ? nil : hostSilentSince }

    /// An answer ends the agreed wait, so the next leader knows of it too.
    private func hasJustAnswered(_ round: GroupRound) -> Bool {
        probe.answeredAt.map { round.now - $0 < round.policy.stableView } ?? false
    }

    mutating func masterProbed(_ result: ProbeResult, at now: Instant) {
        probe.record(result, at: now)
    }

    mutating func noteAllPresent() {
        self = AbsenceJudge()
    }

    private mutating func noteAbsence(_ round: GroupRound) {
        invariant(!round.absent.isEmpty, "no node is absent")
        noticedAt.track(true, at: round.now)
        hostSilentSince.track(round.view.hasLoaded && !round.silent.isEmpty, at: round.now)
    }

    /// A new leader gives the host and the engine a moment to answer, however old the wait is.
    private func firstAnswerDue(_ round: GroupRound) -> Instant? {
        noticedAt.map { $0 + min(RankView.hostAnswerLifetime, round.policy.stableView) }
    }

    // MARK: - Rank 0 reports that it is ready

    mutating func decide(byReport report: ShardReport, _ round: inout GroupRound) -> GroupDecision {
        noteAbsence(round)
        if let decision = decideSilentHost(despite: report, &round) { return decision }
        guard let reason = report.reason else { return stillServing(round) }
        return GroupDecision(.degraded, .agentsAbsent(round.absent.map(\.node), master: reason))
    }

    /// The `report` of rank 0 may be older than the loss of a host, so the leader probes too. Nil if no host is silent,
    /// or if the engine has answered since the loss.
    private mutating func decideSilentHost(despite report: ShardReport, _ round: inout GroupRound) -> GroupDecision? {
        guard let lost = round.silent.first, let lostAt = hostSilentSince else { return nil }
        // After this time, the agent of rank 0 has the result of a probe that began after the loss.
        let isReportNew = round.now >= lostAt + round.policy.livenessInterval + round.policy.probeLimit
        let isConfirmed = hasAnsweredDespiteSilence || isReportNew
        if report.isHealthy, isConfirmed { return nil }

        if !hasJustAnswered(round) {
            let since = round.since(.silence, orFrom: hasAnsweredDespiteSilence ? round.now : lostAt)
            var limit = since + round.patience
            if !probe.hasFailed { limit = max(limit, max(since, lostAt) + round.policy.probeLimit) }
            if !round.waits(until: limit), !report.isHealthy {
                return GroupDecision(ending: EndCause(.nodeLost(lost.place)))
            }
        }
        let hasAnyProbeFailed = probe.hasFailed || !report.isHealthy
        return waiting(for: lost, hasAnyProbeFailed ? .engineSilent : .probing, &round)
    }

    // MARK: - Rank 0 is absent or not ready

    /// `progressedAt` is when the load of a rank last made progress.
    mutating func decideByProbes(progressedAt: Instant, _ round: inout GroupRound) -> GroupDecision {
        let now = round.now
        noteAbsence(round)
        // Another node sends the tests now, and they say more than the probe of a busy engine.
        if round.view.health.overrulesProbe, mayBeBusy { probe.countAsAnswered(at: now) }
        if hasJustAnswered(round) {
            var decision = stillServing(round)
            decision.probesMaster = probe.beginIfDue(&round)
            return decision
        }

        // The silence began with the last answer, if that has just expired. Until it left, the agent of rank 0 watched.
        let earliest = now.earlier(by: round.policy.stableView).notBefore(round.view.ranks.first?.absentSince)
        let suspected = round.since(.silence, orFrom: probe.answeredAt.map { max($0, earliest) })
        var waits: [Wait] = []
        for lost in round.absent {
            if round.view.hasLoaded {
                waits.append(servingWait(for: lost, since: suspected, round))
            } else {
                waits.append(loadWait(for: lost, since: suspected, progressedAt: progressedAt, &round))
            }
        }
        guard let shortest = waits.min(by: { $0.endsAt < $1.endsAt }) else { return stillServing(round) }
        if round.waits(until: shortest.endsAt.notBefore(firstAnswerDue(round))) {
            var decision = waiting(for: shortest.rank, shortest.kind, &round)
            decision.until = shortest.limit
            return decision
        }
        let reason = EndReason.nodeLost(
            shortest.rank.place, hostAnswers: shortest.rank.hostAnswers(at: now), stalledFor: shortest.stalledFor)
        return GroupDecision(ending: EndCause(reason))
    }

    /// The waiting time for a generation that has served. A refused connection proves that rank 0 has ended. The result
    /// of a running probe is awaited. If no leader stays for that long, the bad time ends the generation.
    private func servingWait(for lost: RankView, since suspected: Instant, _ round: GroupRound) -> Wait {
        let policy = round.policy
        let silentSince = suspected.notBefore(lost.absentSince).notBefore(probe.answeredAt)
        // A leader that runs late may not have asked again since the last answer.
        let hasNoFailure: Bool = probe.result == nil || !probe.hasFailed
        let askedAt: Instant? = probe.result == nil ? probe.askedAt : nil
        let resultDue: Instant = (askedAt ?? round.now) + MasterProbe.resultLimit(policy)
        let endsAt =
            switch probe.result {
            case _ where mayBeBusy: silentSince + round.patienceWithoutProof
            case .refused: silentSince + policy.stableView
            case .unreachable: silentSince + round.patience
            case .starting, .failing, .erring: silentSince + round.silenceLimit
            case nil, .answers, .idle: max(silentSince + round.patience, resultDue)
            }
        return Wait(rank: lost, kind: hasNoFailure ? .probing : .engineSilent, endsAt: endsAt, limit: endsAt)
    }

    /// The waiting time for a generation that is still loading. A loading engine does not answer, so its silence means
    /// nothing. If the host reports that only the agent is gone, the group waits while the reachable ranks make
    /// progress. If the host does not answer either, the limit is the one for an unresponsive engine.
    private func loadWait(
        for lost: RankView, since suspected: Instant, progressedAt: Instant, _ round: inout GroupRound
    ) -> Wait {
        let silentSince = suspected.notBefore(lost.absentSince).notBefore(lost.hostAnsweredAt)
        let hostLostAt = silentSince + (round.view.isAwaited ? round.patience : round.silenceLimit)
        let reachable = round.view.ranks.filter { $0.absentSince == nil }
        let stallLimit = StartJudge.stallLimit(of: reachable, round.policy)
        let stalledAt = max(progressedAt, suspected) + stallLimit
        let endsAt = min(hostLostAt, stalledAt)
        let stalledFor = stalledAt < hostLostAt ? stallLimit : nil
        guard lost.hostAnswers(at: round.now) else {
            return Wait(rank: lost, kind: .hostSilent, endsAt: endsAt, limit: endsAt, stalledFor: stalledFor)
        }
        round.decideAgain(at: round.now + RankView.hostAnswerLifetime)
        return Wait(rank: lost, kind: .loadProgress, endsAt: endsAt, limit: stalledAt, stalledFor: stalledFor)
    }

    // MARK: - Decisions

    private func stillServing(_ round: GroupRound) -> GroupDecision {
        var decision = GroupDecision(.degraded, .agentsAbsent(round.absent.map(\.node)))
        decision.answers = .yes
        return decision
    }

    /// A group that has served is down if a probe has failed, or if a host is silent and no probe answers soon.
    private mutating func waiting(for lost: RankView, _ kind: AbsenceWait, _ round: inout GroupRound) -> GroupDecision {
        var isAnswerOverdue = false
        if let unansweredSince {
            let limit = unansweredSince + round.policy.doubtLimit
            isAnswerOverdue = !round.waits(until: limit)
        }
        let isEngineSilent = probe.hasFailed || isAnswerOverdue
        let mayServe = mayBeBusy || !isEngineSilent
        let isDown = round.view.hasLoaded && !mayServe
        var decision = GroupDecision(isDown ? .down : .degraded, .nodeAbsent(lost.node, kind))
        decision.answers = mayServe ? .unknown : .no
        decision.probesMaster = probe.beginIfDue(&round)
        return decision
    }
}
