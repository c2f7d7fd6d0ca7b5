// Decides what to do if a node of a running group is unreachable. Mostly only its agent is down, for example during an
// upgrade, and the engine continues to run. An unnecessary restart costs half an hour of loading, but a late restart
// costs only a minute. So the waiting time depends on what is known: whether the engine answers, whether it has ever
// served, and whether the node's host reports that only the agent is gone.
//
// If a rank ends meanwhile, its own log gives the cause. Only if a node is newly unreachable and its host does not
// answer does the lost node count as the cause.

import Base
import Diagnosis

extension GroupMachine {
    /// Decides what to do if nodes are unreachable but no rank has ended. The waiting time starts no earlier than
    /// `suspectedSince`. Otherwise a new leader could end a serving engine because a node had been unreachable for
    /// hours before. The same could happen when the agent of rank 0 returns. If that agent does not report that the
    /// engine serves, the leader probes the engine itself.
    mutating func decideAbsent(_ view: GroupView, _ absent: [RankView], at now: Instant) -> GroupDecision {
        let master = view.ranks.first
        let nodes = absent.map(\.node)
        var answers = GroupDecision(.degraded, .agentsAbsent(nodes))
        answers.answers = .yes
        let silent = view.hasServed ? absent.first { $0.isHostSilent(at: now) } : nil
        doubtedSince = silent == nil ? nil : doubtedSince ?? now
        if let master, master.absentSince == nil, let report = master.report, report.state == .ready {
            suspectedSince = report.isHealthy ? nil : doubtedSince
            if let silent, let decision = decideDoubtful(view, silent, isHealthy: report.isHealthy, at: now) {
                return decision
            }
            guard let reason = report.reason else { return answers }
            return GroupDecision(.degraded, .agentsAbsent(nodes, master: reason))
        }

        let suspected = suspectedSince ?? now
        suspectedSince = suspected
        noteLoads(view, at: now)
        // Another node sends the tests now, and they say more than the probe of a busy engine.
        if view.health.overrulesProbe, mayBeBusy { masterAnswered = now }
        if let answered = masterAnswered, now - answered < policy.stableView {
            answers.probesMaster = asks(at: now)
            return answers
        }
        let waits = absent.map {
            view.hasServed ? servingWait(for: $0, view, suspected) : loadWait(for: $0, view, suspected, at: now)
        }
        guard let wait = waits.min(by: { $0.gate < $1.gate }) else { return answers }
        guard wait.gate <= now else {
            decideAgain(at: wait.gate)
            var decision = waiting(view, for: wait.rank, wait.kind, at: now)

            decision.until = wait.limit
            return decision
        }
        let reason = EndReason.nodeLost(
            wait.rank.place, hostAnswers: wait.rank.hostAnswers(at: now), stalledFor: wait.stalledFor)
        return end(EndCause(reason))
    }

    /// Decides if a host is silent while rank 0 still counts as ready. Its last probe may be older than the loss, so
    /// the leader probes too. Nil if the engine has answered since the loss.
    private mutating func decideDoubtful(
        _ view: GroupView, _ lost: RankView, isHealthy: Bool, at now: Instant
    ) -> GroupDecision? {
        let doubted = doubtedSince ?? now
        let silent = max(doubted, masterAnswered ?? doubted)

        // After this time, the agent of rank 0 has the result of a probe that began after the loss.
        let isReportNew = now >= doubted + policy.livenessInterval + policy.probeLimit
        if isHealthy, hasAnsweredSinceDoubt || isReportNew { return nil }
        let limit = silent + patience(view)
        guard isHealthy || now < limit || !hasProbeFailed else {
            return end(EndCause(.nodeLost(lost.place)))
        }
        if now < limit { decideAgain(at: limit) }
        return waiting(view, for: lost, hasProbeFailed || !isHealthy ? .engineSilent : .probing, at: now)
    }

    /// Whether only agents are gone, and the engine accepts connections. A busy engine fails its probes too.
    private var mayBeBusy: Bool { doubtedSince == nil && isMasterLate }

    private var hasAnsweredSinceDoubt: Bool {
        guard let masterAnswered, let doubtedSince else { return false }
        return masterAnswered >= doubtedSince
    }

    /// A group that has served is down if a probe has failed, or if a host is silent and no probe answers soon.
    private mutating func waiting(
        _ view: GroupView, for lost: RankView, _ kind: AbsenceWait, at now: Instant
    ) -> GroupDecision {
        let limit = hasAnsweredSinceDoubt ? nil : doubtedSince.map { $0 + policy.doubtLimit }
        if let limit, now < limit { decideAgain(at: limit) }
        let mayServe = mayBeBusy || !hasProbeFailed && limit.map { now < $0 } != false
        var decision = GroupDecision(
            view.hasServed && !mayServe ? .down : .degraded, .nodeAbsent(lost.node, kind), probesMaster: asks(at: now))
        decision.answers = mayServe ? .unknown : .no
        return decision
    }

    /// How long to wait for an unreachable node.
    private struct Wait {
        let rank: RankView
        /// When the generation ends if there is no further sign of life.
        let gate: Instant
        /// When the generation ends at the latest, if its ranks make no further progress.
        let limit: Instant
        let kind: AbsenceWait
        /// Set if the wait ends because the load makes no progress.
        var stalledFor: Duration?
    }

    /// The waiting time for a generation that has served. A refused connection proves that rank 0 has ended. The result
    /// of a running probe is awaited.
    private func servingWait(for lost: RankView, _ view: GroupView, _ suspected: Instant) -> Wait {
        let since = max(lost.absentSince ?? suspected, suspected)
        let silent = max(since, masterAnswered ?? since)
        let gate =
            switch masterResult {
            case _ where mayBeBusy: silent + policy.timing.patienceWithoutProof(forLoad: view.load)
            case .refused: silent + policy.stableView
            case .answers, .unreachable: silent + patience(view)
            case .starting, .failing, .erring, .idle:
                silent + max(patience(view), policy.unresponsiveAfter)
            case nil:
                max(silent + patience(view), (masterAsked ?? suspected) + policy.probeLimit * 2)
            }
        return Wait(rank: lost, gate: gate, limit: gate, kind: masterResult == nil ? .probing : .engineSilent)
    }

    /// The waiting time for a generation that is still loading. A loading engine does not answer, so its silence means
    /// nothing. If the host reports that only the agent is gone, the group waits as if the agent were there: while the
    /// reachable ranks make progress. If the host does not answer either, the limit is the one for an unresponsive
    /// engine.
    private mutating func loadWait(
        for lost: RankView, _ view: GroupView, _ suspected: Instant, at now: Instant
    ) -> Wait {
        let since = max(lost.absentSince ?? suspected, suspected)
        let silent =
            max(since, lost.hostAnsweredAt ?? since)
            + max(self.patience(view), view.isAwaited ? .zero : policy.unresponsiveAfter)
        let patience = stallLimit(of: view.ranks.filter { $0.absentSince == nil })
        let limit = max(movedAt ?? suspected, suspected) + patience
        let (gate, stalledFor) = (min(silent, limit), silent > limit ? patience : nil)
        guard lost.hostAnswers(at: now) else {
            return Wait(rank: lost, gate: gate, limit: gate, kind: .hostSilent, stalledFor: stalledFor)
        }
        decideAgain(at: now + RankView.hostAnswerLifetime)
        return Wait(rank: lost, gate: gate, limit: limit, kind: .loadProgress, stalledFor: stalledFor)
    }

    /// Whether to probe the engine now. The interval is short enough for two probes while an answer is valid. A probe
    /// without any result is abandoned after twice the probe limit.
    private mutating func asks(at now: Instant) -> Bool {
        let interval = min(policy.livenessInterval, policy.stableView / 2)
        let timeout = masterResult == nil ? policy.probeLimit * 2 : interval
        let due = masterAsked.map { $0 + timeout } ?? now
        guard due <= now else {
            decideAgain(at: due)
            return false
        }
        masterAsked = now
        masterResult = nil
        decideAgain(at: now + interval)
        return true
    }

    // MARK: - The cause of an end

    /// The cause if this rank ended. An unreachable node counts as the cause only if that is possible: its host does
    /// not report that only the agent is gone, and it became unreachable recently. If the engine ran without it for
    /// longer, the node is not the cause.
    func cause(of failed: RankView, in view: GroupView, absent: [RankView], at now: Instant) -> EndCause {
        let limit = max(policy.unresponsiveAfter, patience(view)) + policy.probeLimit
        let suspect = absent.first { rank in
            guard let since = rank.absentSince, now - since <= limit else { return false }
            return !rank.hostAnswers(at: now)
        }
        if let suspect { return EndCause(.failedAfterLoss(of: suspect.place, failed.problem)) }
        let others = absent.map {
            AbsentRank($0.place, for: (now - ($0.absentSince ?? now)).flooredToSeconds)
        }
        return EndCause(.rankFailed(failed.problem, absent: others), logTail: failed.logTail)
    }
}

extension [RankView] {
    /// Whether a load of these ranks must show progress often. That is not so before any log shows a phase, because the
    /// processes may run out of sight. Nor is it before all ranks load, and in the warm-up, when only the dies may
    /// work.
    var showProgress: Bool {
        let master = first { $0.rank == .master }
        return contains { $0.report?.progress != nil }
            && allSatisfy { $0.report?.state == .loading }
            && master?.report?.progress.map { $0.phase < .warmup } ?? true
    }

    /// The rank with the least loading progress.
    var laggard: RankView? {
        self.min { one, other in
            guard let other = other.report?.progress else { return false }
            guard let one = one.report?.progress else { return true }
            return (one.phase, one.fraction ?? 0) < (other.phase, other.fraction ?? 0)
        }
    }
}
