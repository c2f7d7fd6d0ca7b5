// The leader's decisions about one group: launch it, end it, or do nothing. All ranks start and end together. If one
// rank is lost, the generation ends on every node, and the next one starts on all of them. A lost node alone does not
// end a generation at once. While the engine still answers, only the agent is gone, and an unnecessary restart would
// cost half an hour.

public import Base
import Diagnosis

/// What a leader remembers about one group. A new leader starts without this memory and learns from reports. Data that
/// must survive a change of leader (generation, failures) is in the replicated state instead.
public struct GroupMachine: Hashable, Sendable {
    let policy: SupervisionPolicy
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
    var doubtedSince: Instant?
    /// When to decide again if nothing happens before.
    public private(set) var nextDeadline: Instant?

    public init(policy: SupervisionPolicy) {
        self.policy = policy
    }

    /// The leader's node was suspended for `pause`. This time does not count for any limit.
    public mutating func slept(for pause: Duration) {
        movedAt = movedAt.map { $0 + pause }
        doubtedSince = doubtedSince.map { $0 + pause }
        masterAnswered = masterAnswered.map { $0 + pause }
        masterAsked = masterAsked.map { $0 + pause }
    }

    /// The result of a probe that the leader's own node made.
    public mutating func masterProbed(_ result: ProbeResult, at now: Instant) {
        masterResult = result
        switch result {
        case .answers, .idle: masterAnswered = now
        case .starting, .failing, .erring, .unreachable: break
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
        if let forgotten = view.forgotten { return GroupDecision(.waiting, why: forgotten) }
        switch view.phase {
        case .running: return decideRunning(view, at: now)
        case .failed(let cause):
            return GroupDecision(
                .failed,
                why: "failed \(view.failures) times in a row: \(cause.why); "
                    + "an operator must restart the group")
        case .idle: return decideLaunch(view, after: nil, at: now, using: &generator)
        case .ended(let cause):
            return decideLaunch(view, after: cause, at: now, using: &generator)
        }
    }

    mutating func decideAgain(at instant: Instant) {
        nextDeadline = min(nextDeadline ?? instant, instant)
    }

    // MARK: - Running generations

    private mutating func decideRunning(_ view: GroupView, at now: Instant) -> GroupDecision {
        // This check comes first, because a lost dependency explains a changed plan.
        if view.isWanted, let lost = view.lostDependency { return end(view, lost) }
        // A group that is no longer in the plan is unwanted too, but the operator did not stop it.
        if view.launchDiffers, view.heldBack == nil {
            return end(view, EndCause(.planChanged, why: view.whyDiffers ?? "the plan has changed"))
        }
        if !view.isWanted {
            return end(view, EndCause(.byOperator, why: "stopped by the operator"))
        }
        let absent = view.ranks.filter { $0.absentSince != nil }
        if view.ranks.contains(where: \.hasFallen) {
            return decideFailed(view, absent: absent, at: now)
        }
        if let stuck = view.ranks.first(where: { $0.report?.state == .unresponsive }) {
            return end(view, cause(ofHang: stuck, in: view, absent: absent, at: now))
        }
        if !absent.isEmpty { return decideAbsent(view, absent, at: now) }
        doubtedSince = nil
        let master = view.ranks.first
        if let master, !master.hasReported {
            var decision = GroupDecision(
                .waiting, why: "for the first report of \(master.node)")
            decision.mayServe = true
            return decision
        }
        guard master?.report?.state == .ready else {
            servingSince = nil
            return decideStarting(view, at: now)
        }
        return decideServing(view, at: now)
    }

    /// Decides while the group loads. Loading continues while any rank makes progress, up to the load limit, which each
    /// node enforces itself. The limit is never extended, because operators rely on the configured value. If loading
    /// made progress and then stops, the group is stuck.
    private mutating func decideStarting(_ view: GroupView, at now: Instant) -> GroupDecision {
        var starting = GroupDecision(.starting, why: startingText(view))
        // A restarted agent may have found an engine that already serves.
        starting.mayServe = view.ranks.first?.report?.isUnasked == true
        noteLoads(view, at: now)
        guard let stuck = view.ranks.laggard, let movedAt else { return starting }
        let limit = movedAt + policy.loadStall
        guard limit <= now else { return decideStanding(starting, stuck, since: movedAt, at: now) }
        let culprit = view.ranks.still ?? stuck
        let how =
            culprit.stillText
            ?? "rank \(stuck.rank) on \(stuck.node) is stuck while loading: "
            + (stuck.report?.progress?.text ?? "no progress reported")
        return end(
            view,
            EndCause(
                .failure,
                why: "\(how), and no rank has made progress for \(policy.loadStall.wholeSeconds)",
                node: culprit.node, rank: culprit.rank, logTail: culprit.report?.logTail ?? []))
    }

    /// After half the limit without progress, reports this and asks for a check of all logs.
    private mutating func decideStanding(
        _ starting: GroupDecision, _ stuck: RankView, since moved: Instant, at now: Instant
    ) -> GroupDecision {
        let limit = moved + policy.loadStall
        let warnAt = moved + policy.loadStall / 2
        guard warnAt <= now else {
            decideAgain(at: warnAt)
            return starting
        }
        decideAgain(at: limit)
        var decision = GroupDecision(
            .degraded,
            why: "no rank has made progress for a while; the group waits for rank \(stuck.rank) on "
                + "\(stuck.node) (\(stuck.report?.progress?.text ?? "no progress reported"))")
        decision.until = limit
        return decision
    }

    mutating func noteLoads(_ view: GroupView, at now: Instant) {
        let loads = view.ranks.map { $0.report?.progress }
        guard loads != self.loads || movedAt == nil else { return }
        self.loads = loads
        movedAt = now
    }

    private mutating func decideServing(_ view: GroupView, at now: Instant) -> GroupDecision {
        let since = servingSince ?? now
        servingSince = since
        let held = view.launchDiffers ? view.heldBack : nil
        var notes = held.map { ["its change waits: \($0)"] } ?? []
        switch view.canary {
        case .failure(let why):
            return end(
                view, EndCause(.failure, why: why, node: view.ranks.first?.node, rank: .master))
        case .note(let note): notes.append(note)
        case nil: break
        }
        var decision = GroupDecision(.ready, why: notes.joined(separator: "; "))
        decision.serves = true
        if let master = view.ranks.first, let why = master.report?.why, !why.isEmpty {
            // If rank 0 does not answer, another rank may be the cause.
            guard let still = view.ranks.still, let text = still.stillText else {
                return GroupDecision(.degraded, why: "rank 0 on \(master.node) \(why)")
            }
            // Rank 0 may report the same problem itself. Then it is shown once.
            let silence = still.still?.line == why ? "" : "; rank 0 on \(master.node) \(why)"
            return GroupDecision(.degraded, why: text + silence)
        }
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
        let ended = view.ranks.filter(\.hasFallen)
        guard collected <= now || ended.count + absent.count == view.ranks.count else {
            decideAgain(at: collected)
            return GroupDecision(.stopping, why: "a rank has ended; the others are being checked")
        }
        let first = ended.min { ($0.fellAt, $0.rank) < ($1.fellAt, $1.rank) }
        return end(view, cause(of: first ?? view.ranks[0], absent: absent, at: now))
    }

    func end(_ view: GroupView, _ cause: EndCause) -> GroupDecision {
        let isTerminal = cause.isFailure && view.failures + 1 >= policy.restartBudget
        return GroupDecision(
            .stopping, why: cause.why, proposal: .end(cause, isTerminal: isTerminal))
    }

    private func startingText(_ view: GroupView) -> String {
        if let blocked = view.ranks.first(where: { $0.report?.state == .waiting }) {
            let why = blocked.report?.why ?? ""
            return "rank \(blocked.rank) on \(blocked.node) waits" + (why.isEmpty ? "" : ": \(why)")
        }
        return view.ranks.first?.report?.why ?? ""
    }

    // MARK: - Before a launch

    private mutating func decideLaunch(
        _ view: GroupView, after cause: EndCause?, at now: Instant,
        using generator: inout SeededGenerator
    ) -> GroupDecision {
        let reason = reason(after: cause)
        if !view.leftovers.isEmpty {
            goneSince = nil
            let shards = view.leftovers.joined(separator: ", ")
            return GroupDecision(.stopping, why: "\(shards) must still end\(reason)")
        }
        let gone = goneSince ?? now
        goneSince = gone
        guard view.isWanted else { return GroupDecision(.stopped) }
        if let absent = view.ranks.first(where: { $0.absentSince != nil }) {
            let takeover = view.takeover.map { "; \($0)" } ?? ""
            return GroupDecision(
                .waiting,
                why: "for \(absent.node), which holds rank \(absent.rank)\(takeover)\(reason)")
        }
        if let silent = view.ranks.first(where: { !$0.hasReported }) {
            return GroupDecision(.waiting, why: "for the first report of \(silent.node)\(reason)")
        }
        if view.failures > 0 {
            let due =
                launchAt
                ?? now + policy.backoff.delay(attempt: view.failures, using: &generator)
            launchAt = due
            if now < due {
                var decision = GroupDecision(
                    .backoff, why: backoffText(view.failures, after: cause))
                decision.launchAt = due
                let wait = due - now
                decision.isLaunchNear = wait <= policy.gateLead
                decideAgain(at: wait <= policy.gateLead ? due : now + (wait - policy.gateLead))
                return decision
            }
        }
        var decision = decideUnhindered(view, after: cause, goneSince: gone, at: now)
        decision.isLaunchNear = true
        return decision
    }

    /// An intended end, or one that another group caused, is not a failure. Earlier failures still delay the launch.
    private func backoffText(_ failures: Int, after cause: EndCause?) -> String {
        let count = "failure \(failures) of \(policy.restartBudget)"
        guard let cause else { return count }
        return cause.isFailure
            ? "\(count): \(cause.why)" : "\(count). The last end was not a failure: \(cause.why)"
    }

    private func reason(after cause: EndCause?) -> String {
        cause.map { ". The last end: \($0.why)" } ?? ""
    }

    /// Decides about a launch when all nodes are present and no backoff is left.
    private mutating func decideUnhindered(
        _ view: GroupView, after cause: EndCause?, goneSince gone: Instant, at now: Instant
    ) -> GroupDecision {
        if let prerequisite = view.prerequisite {
            return GroupDecision(.waiting, why: prerequisite)
        }
        if let silence = view.silence, now < gone + silence {
            decideAgain(at: gone + silence)
            return GroupDecision(
                .waiting,
                why: "until decode has noticed that the previous generation is gone, "
                    + "\(silence.wholeSeconds) after its end" + reason(after: cause))
        }
        if let obstacle = view.obstacle { return decideObstructed(obstacle, at: now) }
        obstructedSince = nil
        return GroupDecision(.starting, proposal: .launch(why: launchText(after: cause)))
    }

    /// Handles dies or ports that are still in use. After an engine ends, they are free within moments. If it takes
    /// longer, another program uses them or the driver hangs. The group then still waits, but it asks for an operator.
    private mutating func decideObstructed(
        _ obstacle: String, at now: Instant
    ) -> GroupDecision {
        let since = obstructedSince ?? now
        obstructedSince = since
        let problem = since + policy.obstacleLimit
        guard problem <= now else {
            decideAgain(at: problem)
            return GroupDecision(.waiting, why: obstacle)
        }
        var decision = GroupDecision(
            .waiting,
            why: "\(obstacle); this does not end by itself, an operator must act "
                + "(it has lasted for more than \(policy.obstacleLimit.wholeSeconds))")
        decision.needsOperator = true
        return decision
    }

    private func launchText(after cause: EndCause?) -> String {
        guard let cause else { return "first launch" }
        return cause.kind == .byOperator
            ? "launched again by order of the operator"
            : "launched again. The last end: \(cause.why)"
    }
}
