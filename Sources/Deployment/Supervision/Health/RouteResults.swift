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

/// One test that has failed, or one examination of a test that stalls.
struct TestFailure: Hashable, Sendable {
    let symptom: CanaryFinding.Symptom
    var blame: Blame?
    /// How long it has lasted.
    var age = Duration.zero
    /// For a late test: the strongest sign, and the engines that advance.
    var sign: Sign?
    var working: [ShardID] = []
    /// False if the engine may work nevertheless.
    var isProof = true
    /// See ``CanaryFinding/work``.
    var work: CanaryFinding.Work?
    /// For wrong text: whether the route has questions that are not dropped.
    var leavesQuestions = false

    /// Whether an engine shows its own fault, whatever the other routes do.
    var isDirect: Bool { blame?.evidence.isDirect == true }
    /// A late test may still pass. An error or a wrong text is final.
    var isFinal: Bool { symptom != .timeout }
    var isGuess: Bool { !isFinal && sign != .stopped }

    /// Whether an engine that did no work is in `advancing`. One that loses the results of its passes did work.
    fileprivate func hasResumed(_ advancing: [ShardID]) -> Bool {
        if [.losesOutput, .losesTransfers, .admitsNothing].contains(sign) { return false }
        return !advancing.allSatisfy(working.contains)
    }
}

/// The time from a failed test until the same test passes.
struct Episode: Hashable, Sendable {
    /// A stall is told after two examinations, or after four if something may explain it.
    private static let stallPatience = RouteTest.nextWait * 2

    let since: Instant
    let lastGood: WallTime
    /// Whether it follows soon after an episode of facts.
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

    /// One failure may be chance.
    var isConfirmed: Bool {
        if last.isDirect { return true }
        if last.isGuess { return isRepeated && last.age >= Self.stallPatience * (last.work == nil ? 1 : 2) }
        return !last.leavesQuestions && (isRepeated || isRelapse)
    }

    /// Whether the episode ends because `call` waits behind the work of the engines in `advancing`.
    fileprivate func isOver(for call: CanaryCall, advancing: [ShardID], hasTokens: Bool) -> Bool {
        if last.isFinal { return hasTokens && !last.symptom.isWrongText }
        // Only the same test says something about a stall that hits a part of the requests.
        if isPartial || last.sign == .admitsNothing, !call.kind.repeats(self.call.kind) { return false }
        return hasTokens || !isConfirmed || last.hasResumed(advancing)
    }
}

struct RouteResults: Hashable, Sendable {
    enum Outcome: Hashable, Sendable { case open, passed, saturated, failed, refused }

    /// A result says for this time what clients get. A failure keeps the route in doubt for twice as long.
    private static let recent = Duration.seconds(30)

    private(set) var outcome = Outcome.open
    private(set) var resultAt: Instant
    /// The engine for which a test has last waited.
    private(set) var holder: ShardID?
    /// The open episode, and the last one that has ended.
    private(set) var episode: Episode?
    private(set) var past: Episode?
    /// When the last request of each kind began that has passed.
    private var passedAt: [TestKind: Instant] = [:]
    private(set) var goodAt: Instant?
    /// When this leader took over the errors of this path. A bad path fills no bad time that would remember them.
    var inheritedAt: Instant?

    init(at now: Instant) { resultAt = now }

    /// Whether passes are too few to refute the inherited errors. Those may come and go.
    var awaitsRelapse: Bool { inheritedAt.map { resultAt - $0 < Self.recent } ?? false }

    /// The episode that is told. A fact that comes and goes is told also between its failures.
    var told: Episode? {
        if let episode, episode.isConfirmed { return episode }
        guard let past, past.isRelapse, resultAt - past.failedAt < Self.recent else { return nil }
        return past.isConfirmed && !past.last.isGuess ? past : nil
    }

    var isFailing: Bool { episode != nil || told != nil }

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

    /// The test waits behind the work of `holder`. `hasTokens`: the users of each engine of the route get answers, and
    /// no transfer fails.
    mutating func keepWaiting(
        _ call: CanaryCall, for holder: ShardID, advancing: [ShardID], hasTokens: Bool, at now: Instant
    ) {
        if outcome == .refused { episode = nil }
        if episode?.isOver(for: call, advancing: advancing, hasTokens: hasTokens) == true { endEpisode() }
        if episode?.last.isGuess == true { episode?.last.isProof = false }
        goodAt = now
        self.holder = holder
        note(.saturated, at: now)
    }

    mutating func fail(
        _ failure: TestFailure, _ request: TestRequest, isRefusal: Bool, at now: Instant, wall: WallTime
    ) {
        // The time of refusals counts for no other failure.
        if outcome == .refused, !isRefusal { episode = nil }
        var since = min(request.calledAt, now.earlier(by: failure.age))
        if failure.isGuess, let unqueuedSince: Instant = request.unqueuedSince { since = min(since, unqueuedSince) }
        // After an episode, every second test is of its kind. Each stands for the time since the last one.
        if past != nil, failure.isFinal {
            since = min(since, since.earlier(by: TestSchedule.shortGap * 2).notBefore(passedAt[request.call.kind]))
        }
        var new =
            episode
            ?? Episode(
                since: since, lastGood: wall + (min(goodAt ?? since, since) - now),
                isRelapse: past?.last.isGuess == false || inheritedAt != nil,
                first: request.call.kind, last: failure, call: request.call, failedAt: now)
        new.isRepeated = episode != nil
        new.last = failure
        // On a full engine, the tests between two wrong answers only wait.
        if failure.isFinal { new.last.age = now - new.failedAt }
        if failure.isGuess {
            let stalled = episode.flatMap { $0.last.isGuess ? $0.failedAt.earlier(by: $0.last.age) : nil }
            new.last.age = now - (stalled ?? since)
        }
        new.call = request.call
        new.failedAt = now
        new.isPartial = hasPassed(after: now.earlier(by: Self.recent).notBefore(new.isRelapse ? nil : new.since))
        episode = new
        note(isRefusal ? .refused : .failed, at: now)
    }

    /// No long test can run, so none could end its episode.
    mutating func forgetLongTests() {
        if episode?.call.isLong == true { episode = nil }
        if past?.call.isLong == true { past = nil }
    }

    /// The failures say nothing about this route.
    mutating func forgetEpisode() { episode = nil }

    private mutating func endEpisode() {
        guard let ended = episode.take(), ended.isConfirmed || !ended.last.isGuess else { return }
        past = ended
        past?.isPartial = true
    }

    private mutating func note(_ new: Outcome, at now: Instant) {
        outcome = new
        resultAt = now
        if let failedAt = past?.failedAt, now - failedAt > Self.recent * 2 { past = nil }
        if let time: Instant = inheritedAt, now - time > Self.recent * 2 { inheritedAt = nil }
    }
}
