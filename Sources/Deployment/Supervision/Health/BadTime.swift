// The time for which facts have spoken against an instance. It is the penalty of route flap damping (RFC 2439): it adds
// up, it drains slowly, and it has one threshold for the end and a lower one for reuse.

public import Base

/// What all leaders know about the health of one instance.
public struct BadTime: Codable, Hashable, Sendable {
    /// The node of the instance that was last silent.
    public struct Silence: Codable, Hashable, Sendable {
        public let node: NodeID
        /// Whether it has added to this bad time before.
        public var isRepeated = false
        /// Whether the engine has answered since.
        public var isOver = false
    }

    /// Bad time grows so many times as fast as it drains.
    private static let drainFactor = 10
    /// A high limit must not keep a failing group in the routers.
    private static let reuseLimit = Duration.seconds(30)
    /// A smaller change is not worth an entry in the log. An election loses at most this time.
    private static let commitStep = Duration.seconds(5)

    public private(set) var time = Duration.zero
    /// The instance ends when `time` reaches it.
    public private(set) var limit = Duration.seconds(1)
    /// What speaks against the instance now, also if it is a guess.
    public var finding: CanaryFinding?
    public var silence: Silence?

    public init() {}

    public var isValid: Bool {
        limit > .zero && limit <= Timing.durationRange.upperBound * 5 && (.zero...limit).contains(time)
    }

    public var isEmpty: Bool { time == .zero && finding == nil && silence == nil }

    /// Whether the instance may return to the routers, or pass its trial.
    public var isLow: Bool { time <= lowLevel }
    private var lowLevel: Duration { min(limit / 3, Self.reuseLimit) }
    /// How long it must drain to become low, or else zero.
    var timeUntilNextLevel: Duration { (isLow ? time : time - lowLevel) * Self.drainFactor }
    var remaining: Duration { limit - time }

    /// The node that was silent, until the engine answers again.
    public var silentNode: NodeID? { silence?.isOver == false ? silence?.node : nil }

    /// A new limit keeps the share that is used. So a lower limit alone ends nothing.
    public mutating func add(_ duration: Duration, limit new: Duration) {
        if new != limit { time = .milliseconds(Int64(new.inSeconds * (time / limit) * 1000)) }
        limit = new
        time = min(time + duration, limit)
    }

    mutating func drain(for duration: Duration) {
        time = max(time - duration / Self.drainFactor, .zero)
        if time == .zero, silence?.isOver == true { silence = nil }
    }

    /// Whether the leader must commit this value in place of the agreed one.
    public func differs(from agreed: BadTime) -> Bool {
        if max(time - agreed.time, agreed.time - time) >= Self.commitStep { return true }
        let isSameFinding = (finding?.answers, finding?.isGuess) == (agreed.finding?.answers, agreed.finding?.isGuess)
        if finding?.isErrorOfPath != agreed.finding?.isErrorOfPath { return true }
        return isEmpty != agreed.isEmpty || silence != agreed.silence || !isSameFinding
    }
}

/// A time in which tests have failed.
public struct BadPeriod: Hashable, Sendable {
    let span: ClosedRange<Instant>
    /// False if something in the engine seems to work, or if a sign is missing.
    var isProven = true
    /// How long the tests have failed without a break.
    var age = Duration.zero

    var provenFor: Duration? { isProven ? age : nil }
}
