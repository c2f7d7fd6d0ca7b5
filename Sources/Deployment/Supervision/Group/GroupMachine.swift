// Judges one running generation: it loads, it serves, or it has failed. All ranks start and end together. If one rank
// is lost, the generation ends on every node, and the next one starts on all of them. A lost node alone does not end a
// generation at once. While the engine still answers, only the agent is gone, and an unnecessary restart would cost a
// whole load.

public import Base
import Diagnosis
import Profiles

/// What a leader remembers about one generation. A new leader has only its ``Stopwatch`` and its ``BadTime``.
public struct GroupMachine: Hashable, Sendable {
    public var policy: SupervisionPolicy
    /// When to decide again if nothing happens before.
    public private(set) var nextDeadline: Instant?

    private var absence = AbsenceJudge()
    private var badTime: BadTimeJudge?
    private var firstFailureSeen: Instant?
    /// Since when a rank reports that it is unresponsive.
    private var unresponsiveSince: Instant?

    public init(policy: SupervisionPolicy) {
        self.policy = policy
    }

    /// The result of a probe that the leader's own node made.
    public mutating func masterProbed(_ result: ProbeResult, at now: Instant) {
        absence.masterProbed(result, at: now)
    }

    public mutating func decide(_ view: GroupView, _ stopwatch: inout Stopwatch, at now: Instant) -> GroupDecision {
        let hasFailedRank = view.ranks.contains(where: \.hasFailed)
        var round = GroupRound(hasFailedRank ? view : view.withoutOverruledProbe, policy, at: now)
        swap(&round.stopwatch, &stopwatch)
        defer { swap(&round.stopwatch, &stopwatch) }
        var decision = hasFailedRank ? decideFailed(&round) : decideRunning(&round)
        var judge = badTime ?? BadTimeJudge(view.badTime, at: now)
        let end = judge.judge(decision, silentSince: absence.unansweredSince, &round)
        badTime = judge
        if decision.end == nil, let end {
            // During a pause, the status must still show the failed tests.
            if end.isFailure { decision.end = end } else { decision = GroupDecision(ending: end) }
        }
        decision.badTime = judge.badTime
        StallJudge.judge(&decision, beganAt: judge.beganAt, &round)
        nextDeadline = round.nextDeadline
        return decision
    }

    // MARK: - Reports

    /// Decides after a rank has ended. Waits a moment for other ranks, because their reports may arrive in another
    /// order than their ends.
    private mutating func decideFailed(_ round: inout GroupRound) -> GroupDecision {
        let failed = round.view.ranks.filter(\.hasFailed)
        invariant(!failed.isEmpty, "no rank has failed")
        let since = firstFailureSeen ?? round.now
        firstFailureSeen = since
        let mayHearMore = failed.count + round.absent.count < round.view.ranks.count
        if mayHearMore, round.waits(until: since + policy.collectWindow) {
            return GroupDecision(.stopping, .collectingEnds)
        }
        if let booted = failed.first(where: { $0.report?.hasBooted == true }) {
            return GroupDecision(ending: EndCause(.nodeLost(booted.place, hasBooted: true)))
        }
        let first = failed.min { ($0.failedAt, $0.rank) < ($1.failedAt, $1.rank) } ?? failed[0]
        return GroupDecision(ending: .failure(of: first, in: round))
    }

    private mutating func decideRunning(_ round: inout GroupRound) -> GroupDecision {
        if let decision = decideUnresponsive(&round) { return decision }
        guard round.absent.isEmpty else { return decideAbsent(&round) }
        absence.noteAllPresent()

        let master = round.view.ranks.first
        if let master, !master.hasReported {
            var decision = GroupDecision(.waiting, .waits(.firstReport(master.node)))
            decision.answers = .unknown
            return decision
        }
        guard let master, master.report?.state == .ready else { return StartJudge.decide(&round) }
        return decideServing(master, &round)
    }

    /// Nil if no rank is unresponsive, or if a silent host may explain it. `AbsenceJudge` decides the second case.
    private mutating func decideUnresponsive(_ round: inout GroupRound) -> GroupDecision? {
        let stuck = round.view.ranks.first { $0.report?.state == .unresponsive }
        unresponsiveSince.track(stuck != nil, at: round.now)
        guard let stuck, let since = unresponsiveSince else { return nil }
        guard mayAnswerAgain(stuck, since: since, &round) else {
            return GroupDecision(ending: .hang(of: stuck, in: round))
        }
        guard round.silent.isEmpty else { return nil }
        return GroupDecision(.down, round.view.reason(ofSilent: stuck))
    }

    /// Whether to wait for a rank that has failed its probes for `unresponsiveAfter`. A late probe proves nothing,
    /// because that of a busy engine is late too.
    private func mayAnswerAgain(_ stuck: RankView, since: Instant, _ round: inout GroupRound) -> Bool {
        guard let probe = stuck.report?.reason?.failedProbe else { return false }
        guard round.silent.isEmpty else { return true }
        guard round.view.isEngine, round.view.hasLoaded, round.view.ranks.blocked == nil else { return false }
        // The network of the node may have been down.
        if case .unreachable = probe { return round.waits(until: since + round.silenceLimit) }
        guard probe.isLate else { return false }
        // The node has already waited for `unresponsiveAfter` before it reported the rank.
        let remaining = round.patienceWithoutProof - policy.unresponsiveAfter
        return round.waits(until: since + remaining)
    }

    private mutating func decideAbsent(_ round: inout GroupRound) -> GroupDecision {
        let decision: GroupDecision
        if let report = round.reportOfReadyMaster {
            decision = absence.decide(byReport: report, &round)
        } else {
            let progressedAt = StartJudge.progressedAt(&round)
            decision = absence.decideByProbes(progressedAt: progressedAt, &round)
        }
        guard decision.answers != .no, var failing = decideByTests(round.view) else {
            if decision.answers != .no { round.keep(.steady) }
            return decision
        }
        failing.probesMaster = decision.probesMaster
        return failing
    }

    private func decideServing(_ master: RankView, _ round: inout GroupRound) -> GroupDecision {
        if let failing = decideByTests(round.view) { return failing }
        let servingSince = round.since(.steady)
        guard master.report?.isHealthy == true else {
            return GroupDecision(.degraded, round.view.reason(ofSilent: master))
        }
        var decision = GroupDecision(.ready)
        decision.answers = .yes
        decision.healthySince = servingSince
        return decision
    }

    // MARK: - Tests

    /// Nil unless the group fails its tests.
    private func decideByTests(_ view: GroupView) -> GroupDecision? {
        guard let finding = view.health.toldFinding else { return nil }
        var decision = GroupDecision(.degraded, .failsTests(finding, isEjected: false))
        decision.answers = finding.answers
        return decision
    }
}
