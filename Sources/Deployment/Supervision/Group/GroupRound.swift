// The input that all parts of `GroupMachine` share during one decision, and the deadline that they ask for.

import Base

/// One call of ``GroupMachine/decide(_:at:)``.
struct GroupRound {
    let view: GroupView
    let policy: SupervisionPolicy
    let now: Instant
    /// The ranks whose agents are unreachable.
    let absent: [RankView]
    /// The ranks in `absent` whose hosts do not answer either.
    let silent: [RankView]
    /// The earliest time at which a rule wants to decide again. No rule reads it.
    private(set) var nextDeadline: Instant?

    var stopwatch = Stopwatch()

    init(_ view: GroupView, _ policy: SupervisionPolicy, at now: Instant) {
        let absent = view.ranks.filter { $0.absentSince != nil }
        self.view = view
        self.policy = policy
        self.now = now
        self.absent = absent
        silent = absent.filter { $0.isHostSilent(at: now) }
    }

    var patience: Duration { Limits(policy.timing, load: view.load).patience }
    var patienceWithoutProof: Duration { Limits(policy.timing, load: view.load).hangWithoutProof }
    /// `patience`, but at least the time that an unresponsive engine gets.
    var silenceLimit: Duration { max(patience, policy.unresponsiveAfter) }

    /// Nil unless the agent of rank 0 is reachable, and reports that the engine is ready.
    var reportOfReadyMaster: ShardReport? {
        guard let master = view.ranks.first, master.absentSince == nil else { return nil }
        return master.report?.state == .ready ? master.report : nil
    }

    /// Since when a condition of this generation holds.
    mutating func since(_ kind: TimedWait.Kind, progress: UInt64 = 0, orFrom start: Instant? = nil) -> Instant {
        stopwatch.since(TimedWait(kind, view.group, view.generation.value, progress: progress), orFrom: start ?? now)
    }

    mutating func keep(_ kind: TimedWait.Kind, progress: UInt64 = 0) {
        stopwatch.keep(TimedWait(kind, view.group, view.generation.value, progress: progress))
    }

    mutating func decideAgain(at instant: Instant) {
        nextDeadline = min(nextDeadline ?? instant, instant)
    }

    /// Whether `limit` lies in the future. If so, the group is decided again at that time.
    mutating func waits(until limit: Instant) -> Bool {
        guard now < limit else { return false }
        decideAgain(at: limit)
        return true
    }
}
