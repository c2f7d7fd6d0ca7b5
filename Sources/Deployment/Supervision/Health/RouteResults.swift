// The recent results of the tests of one route. They say what is told, and who is ejected. They end nothing.

import Base

/// One side of a route, and what speaks against it.
struct Blame: Hashable, Sendable {
    let engine: ShardID
    let evidence: CanaryFinding.Evidence

    init(_ engine: ShardID, _ evidence: CanaryFinding.Evidence) {
        self.engine = engine
        self.evidence = evidence
    }
}

/// One failed test.
struct TestFailure: Hashable, Sendable {
    let symptom: CanaryFinding.Symptom
    var blame: Blame?
    /// How long the signs have shown it.
    var age = Duration.zero
    /// False if the engine may work nevertheless.
    var isProof = true
    /// See ``CanaryFinding/work``.
    var work: TestReport.Delay?
    /// The side that works for its users.
    var working: ShardID?
    var isRankStalled = false
    /// Whether decode has running requests, and makes no step.
    var isDecodeStill = false
    /// The side that makes steps, and gives no output.
    var losingOutput: ShardID?

    /// Whether an engine shows its own fault, whatever the other routes do.
    var isDirect: Bool { blame?.evidence.isDirect == true }
    /// Whether users may cause it, by a long pass or by texts for the tokenizer. No restart would help.
    var mayBeHealthy: Bool {
        work == .unclear || (work != nil && [.unreachable, .neverScheduled].contains(blame?.evidence))
    }

    /// A late test may still pass. An error or a wrong text is final.
    var isFinal: Bool { symptom != .timeout && work == nil }
}

/// The time from a failed test until the same test passes.
struct Episode: Hashable, Sendable {
    let since: Instant
    let lastGood: WallTime
    /// Whether it follows soon after another episode.
    let isRelapse: Bool
    /// The test that has failed first. The other routes repeat it.
    let first: TestKind
    /// The last failure, its test and its time.
    var last: TestFailure
    var call: CanaryCall
    var failedAt: Instant
    var isRepeated = false
    /// Whether other tests of the route pass.
    var isPartial = false

    /// One failure may be chance. An engine or a rank that stalls was examined twice before its test failed.
    var isConfirmed: Bool {
        if last.isDecodeStill || (last.isRankStalled && !last.isProof) { return true }
        return isRepeated || last.isDirect || (isRelapse && !last.mayBeHealthy)
    }
}

struct RouteResults: Hashable, Sendable {
    enum Outcome: Hashable, Sendable { case open, passed, busy, failed, refused }

    /// The engine for which a healthy test waits.
    struct Wait: Hashable, Sendable {
        let engine: ShardID
        let delay: TestReport.Delay
    }

    /// A result says for this time what clients get. A failure keeps the route in doubt for twice as long.
    private static let recent = Duration.seconds(30)

    private(set) var outcome = Outcome.open
    private(set) var resultAt: Instant
    /// Why the last request has waited. Nil if it has not.
    var wait: Wait?
    /// The open episode, and the last one that has ended.
    private(set) var episode: Episode?
    private(set) var past: Episode?
    /// When the last request of each kind began that has passed.
    private var passedAt: [TestKind: Instant] = [:]
    private var goodAt: Instant?

    init(at now: Instant) { resultAt = now }

    /// The episode that is told. A fault that comes and goes is told also between its failures.
    var told: Episode? {
        if let episode, episode.isConfirmed { return episode }
        guard let past, past.isRelapse, resultAt - past.failedAt < Self.recent else { return nil }
        return past
    }

    var isFailing: Bool { episode != nil || told != nil }
    var isSaturated: Bool { outcome == .busy && wait?.delay == .saturated }

    /// Whether a test has passed that began after `time`. Without `rank`, any DP rank counts.
    func hasPassed(after time: Instant, rank: Int? = nil, isLong: Bool = false) -> Bool {
        passedAt.contains { kind, began in
            began > time && (rank == nil || kind.rank == rank) && (kind.isLong || !isLong)
        }
    }

    // MARK: - New results

    mutating func pass(_ request: TestRequest, at now: Instant) {
        if outcome == .refused { episode = nil }
        if let episode, request.call.kind.repeats(episode.call.kind) { endEpisode() }
        passedAt[request.call.kind] = request.began
        goodAt = now
        note(.passed, at: now)
    }

    /// Requests of users have passed the route at `time` or later.
    mutating func wasUsed(at time: Instant) { goodAt = time.notBefore(goodAt) }

    /// Nothing shows a fault. `hasTokens`: the users of each engine of the route get answers, and no transfer fails.
    mutating func keepWaiting(_ reason: Wait, for call: CanaryCall, hasTokens: Bool, at now: Instant) {
        if outcome == .refused { episode = nil }
        if let episode, reason.delay == .saturated {
            let isOfOneKind = episode.isPartial || episode.last.isRankStalled
            let isSameTest = !isOfOneKind || call.kind.repeats(episode.call.kind)
            let isDisproved =
                switch episode.last.symptom {
                case .timeout: hasTokens && isSameTest
                case .error: hasTokens
                case .wrongText, .slow: false
                }
            if isDisproved || (isSameTest && isGuess(episode)) { endEpisode() }
        }
        if reason.delay == .saturated { goodAt = now }
        wait = reason
        note(.busy, at: now)
    }

    mutating func fail(
        _ failure: TestFailure, _ request: TestRequest, isRefusal: Bool, at now: Instant, wall: WallTime
    ) {
        // The time of refusals counts for no other failure.
        if outcome == .refused, !isRefusal { episode = nil }
        var since = min(request.calledAt, now.earlier(by: failure.age))
        // After an episode, every second test is of its kind. Each stands for the time since the last one.
        if past != nil, failure.isFinal {
            since = min(since, since.earlier(by: TestSchedule.shortGap * 2).notBefore(passedAt[request.call.kind]))
        }
        var new =
            episode
            ?? Episode(
                since: since, lastGood: wall + (min(goodAt ?? since, since) - now), isRelapse: past != nil,
                first: request.call.kind, last: failure, call: request.call, failedAt: now)
        new.isRepeated = episode != nil
        new.last = failure
        // On a full engine, the tests between two wrong answers only wait.
        if failure.isFinal { new.last.age = max(failure.age, now - new.failedAt) }
        new.call = request.call
        new.failedAt = now
        new.isPartial = hasPassed(after: now.earlier(by: Self.recent).notBefore(new.isRelapse ? nil : new.since))
        episode = new
        wait = nil
        note(isRefusal ? .refused : .failed, at: now)
    }

    /// No long test can run, so none could end its episode.
    mutating func forgetLongTests() {
        if episode?.call.isLong == true { episode = nil }
        if past?.call.isLong == true { past = nil }
    }

    /// The failures say nothing about this route.
    mutating func forgetEpisode() { episode = nil }

    /// Whether the engine may only have been busy.
    private func isGuess(_ episode: Episode) -> Bool {
        episode.last.work == .unclear || !(episode.isConfirmed || episode.last.isFinal)
    }

    private mutating func endEpisode() {
        guard let ended = episode.take(), !isGuess(ended), !ended.last.mayBeHealthy else { return }
        past = ended
        past?.isPartial = true
    }

    private mutating func note(_ new: Outcome, at now: Instant) {
        outcome = new
        resultAt = now
        if let failedAt = past?.failedAt, now - failedAt > Self.recent * 2 { past = nil }
    }
}
