// The one verdict that the rules read, and the table that says when failed tests end a group.

public import Base

/// What the leader concludes about a running instance from its reports, its probes and its tests.
public enum HealthVerdict: Hashable, Sendable {
    /// It loads, or a part of it is silent.
    case down
    /// It has served, and the leader cannot tell whether it still does.
    case unknown
    /// `steadyFor` is nil while one of its agents is away.
    case serving(steadyFor: Duration?, tests: Health)
    /// See ``Health/neverAnswered(_:)``.
    case neverAnswered
    /// It may leave the routers. It does not end yet.
    case failing(CanaryFinding)
    /// It must end. The time is that of the failure, if it is known.
    case failed(EndCause, at: WallTime?)

    public var answers: Answer {
        switch self {
        case .serving: .yes
        case .unknown: .unknown
        case .failing(let finding): finding.isSlow ? .yes : .no
        case .down, .neverAnswered, .failed: .no
        }
    }

    /// Whether it answers, and no test speaks against it. It can then take the requests of an ejected peer.
    public var isHealthy: Bool { if case .serving = self { true } else { false } }

    var mustEnd: Bool { if case .failed = self { true } else { false } }

    public var steadyFor: Duration? { if case .serving(let time, _) = self { time } else { nil } }

    /// How long it has passed its tests. Nil unless the last one has passed.
    public var passesFor: Duration? {
        if case .serving(_, .healthy(let time)) = self { time } else { nil }
    }

    /// Whether its tests run, so that their result is worth a wait.
    public var isTested: Bool {
        if case .serving(_, let tests) = self { tests != .unknown } else { finding != nil }
    }

    /// Its failed tests.
    public var finding: CanaryFinding? {
        if case .failed(let cause, _) = self, case .canaryFailed(_, let finding) = cause.reason {
            return finding
        }
        return if case .failing(let finding) = self { finding } else { nil }
    }
}

extension GroupView {
    /// The wait is so many times as long if a restart has not helped, and if the network may explain the failures.
    private static let repeatedRestartFactor = 6
    private static let networkFactor = 3

    /// Whether the tests have failed for so long that waiting will not help. The weaker the evidence, the longer the
    /// wait. `awaitsNetwork`: whether a node that is silent, or has just returned, may explain the failures.
    public func mustEndForTests(_ timing: Timing, awaitsNetwork: Bool) -> Bool {
        guard case .failing(let finding, let time, let proven) = health,
            let wait = waitBeforeEnd(for: finding, timing, awaitsNetwork: awaitsNetwork)
        else { return false }
        return proven >= wait.lowerBound || time >= wait.upperBound
    }

    /// How long the tests may fail: from the time with a proof to the time without one. Nil if the group never ends.
    func waitBeforeEnd(for finding: CanaryFinding, _ timing: Timing, awaitsNetwork: Bool) -> ClosedRange<Duration>? {
        if finding.isSlow {
            let limit = max(timing.unresponsiveAfter, timing.settleAfter)
            return takesTraffic ? nil : limit...limit
        }
        let limits = Limits(timing, load: load)
        var limit = timing.unresponsiveAfter
        // A stall may end by itself. The longer a load takes, the more a wait can save.
        if finding.symptom == .timeout || finding.evidence == .unreachable {
            limit = limits.hang
        }
        // A path that seems blocked may open again. Another load on the same nodes would only delay that.
        if repeatsRestart, [.unexplained, .unreachable].contains(finding.evidence) {
            limit = max(limit, timing.unresponsiveAfter * Self.repeatedRestartFactor)
        }
        // TCP needs time after the return of a node.
        if awaitsNetwork { limit = max(limit, limits.patience) * Self.networkFactor }
        return limit...max(limit, limits.hangWithoutProof)
    }
}
