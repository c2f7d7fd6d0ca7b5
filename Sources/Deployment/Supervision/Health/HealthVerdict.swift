// The one verdict that the rules read.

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
    case neverAnswered(CanaryFinding)
    /// It may leave the routers. It does not end yet.
    case failing(CanaryFinding)
    /// It must end. The time is that of the failure, if it is known.
    case failed(EndCause, at: WallTime?)

    public var answers: Answer {
        switch self {
        case .serving: .yes
        case .unknown: .unknown
        case .failing(let finding): finding.answers
        case .down, .neverAnswered, .failed: .no
        }
    }

    /// Whether it answers, and no test speaks against it.
    public var isHealthy: Bool { if case .serving = self { true } else { false } }

    var mustEnd: Bool { if case .failed = self { true } else { false } }

    public var steadyFor: Duration? { if case .serving(let time, _) = self { time } else { nil } }

    /// What its tests say while nothing speaks against it.
    public var tests: Health? { if case .serving(_, let tests) = self { tests } else { nil } }

    /// Whether it has just passed a test, or works for its users. It can then take the requests of an ejected peer.
    public var showsAnswers: Bool { tests == .healthy || tests == .saturated }

    /// Whether its tests run, so that their result is worth a wait.
    public var isTested: Bool {
        if case .serving(_, let tests) = self { tests != .unknown } else { finding != nil }
    }

    /// The finding if its tests get wrong text, also if it has never given a right one.
    public var wrongText: CanaryFinding? {
        let told: CanaryFinding? = if case .neverAnswered(let finding) = self { finding } else { finding }
        return told?.symptom.isWrongText == true ? told : nil
    }

    /// Its failed tests.
    public var finding: CanaryFinding? {
        if case .failed(let cause, _) = self, case .canaryFailed(_, let finding) = cause.reason {
            return finding
        }
        return if case .failing(let finding) = self { finding } else { nil }
    }
}
