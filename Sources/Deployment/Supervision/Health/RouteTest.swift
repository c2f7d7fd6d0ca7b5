// The test requests of one route, and their results.

import Base

/// What a leader remembers about one route.
struct RouteTest: Hashable, Sendable {
    enum Outcome: Hashable, Sendable { case open, passed, busy, failed, refused }

    /// One side of the route, and what speaks against it.
    struct Blame: Hashable, Sendable {
        let engine: ShardID
        let evidence: CanaryFinding.Evidence

        init(_ engine: ShardID, _ evidence: CanaryFinding.Evidence) {
            self.engine = engine
            self.evidence = evidence
        }
    }

    /// One failed test.
    struct Failure: Hashable, Sendable {
        let symptom: CanaryFinding.Symptom
        var blame: Blame?
        /// How long the signs have shown it.
        var age = Duration.zero
        /// False if the engine may work nevertheless.
        var isProof = true
        /// The side that works for its users, and so cannot be to blame.
        var working: ShardID?

        /// Whether an engine shows its own fault, whatever the other routes do.
        var isDirect: Bool { blame?.evidence.isDirect == true }
    }

    /// Failures in a row.
    struct FailureStreak: Hashable, Sendable {
        var since: Instant
        /// Since when each failure was a proof.
        var provenSince: Instant?
        let lastGood: WallTime
        let call: CanaryCall
        var last: Failure
        var isRepeated = false

        var symptom: CanaryFinding.Symptom { last.symptom }
        var blame: Blame? { last.blame }
        /// One failure may be chance.
        var isConfirmed: Bool { isRepeated || last.isDirect }
    }

    /// The request that is open.
    struct Request: Hashable, Sendable {
        var call: CanaryCall
        let began: Instant
        var calledAt: Instant
        /// Whether another route was asked to test the same DP rank.
        var isCompared = false
    }

    /// The engine for which a healthy test waits.
    struct Wait: Hashable, Sendable {
        let engine: ShardID
        let delay: TestReport.Delay
    }

    /// The shortest wait for a new request, and the wait after which an open one is examined again.
    private static let firstWait = Duration.seconds(5)
    static let nextWait = Duration.seconds(4)
    /// The steps of the answer, and those by which a snapshot may lag.
    private static let stepsForAnswer = EngineProgress.stepsPerSnapshot + TestQuestion.tokens

    var request: Request?
    private(set) var outcome = Outcome.open
    private(set) var resultAt: Instant
    var streak: FailureStreak?
    /// The number of requests so far.
    private(set) var turn = 0
    private var slot: Int
    /// The slot in which another route fails. A test there shows which side is to blame.
    var askedSlot: Int?
    var healthySince: Instant?
    /// When the last request began that each DP rank has passed.
    private(set) var passedAt: [Int?: Instant] = [:]
    private var goodAt: Instant?
    /// The times of the last two requests that have not waited for users.
    private var times: [Duration] = []
    /// When the last request began, or the first one of the present `streak`.
    private(set) var waitsSince: Instant
    /// Since when the route has neither passed nor advanced.
    private(set) var quietSince: Instant?
    /// Why the last request has waited. Nil if it has not.
    private(set) var wait: Wait?
    /// The steps of the DP rank when nothing was ahead of the test any more.
    private var stepsAtStart: Int?
    /// Whether the DP rank has made all steps that the test needs.
    private(set) var isAnswerOverdue = false

    /// Routes with different `offset`s test different DP ranks at a time.
    init(offset: Int, at now: Instant) {
        slot = offset
        resultAt = now
        waitsSince = now
    }

    // MARK: - Requests

    /// Begins a request. It goes to the rank that fails, or else to the next one with room.
    mutating func begin(_ route: CanaryRoute, _ sides: [Subject], question: Int, at now: Instant) -> CanaryCall {
        invariant(request == nil, "the last test request is still open")
        let ranks = sides.last?.progress.signs?.ranks ?? []
        let slots = max(1, sides.map { $0.progress.signs?.ranks.count ?? 1 }.max() ?? 1)
        func rank(_ slot: Int) -> EngineSigns.Rank? {
            ranks.count > 1 ? ranks[slot % ranks.count] : nil
        }
        let rotation = (1...slots).map { (slot + $0) % slots }
        let failingRanks = sides.last?.engine.failingRanks ?? []
        let failing = rotation.first { failingRanks.contains(rank($0)?.number ?? 0) }
        let free = rotation.first { candidate in
            guard let snapshot = rank(candidate) else { return true }
            return snapshot.hasRoom
        }
        // A test that repeats or compares a failure does not advance the rotation.
        let fixedSlot = streak?.call.slot ?? askedSlot
        if fixedSlot == nil { slot = failing ?? free ?? rotation[0] }
        let chosen = fixedSlot ?? slot
        var call = CanaryCall(
            route, request: now.nanoseconds / 1_000_000, question: question,
            slot: chosen, rank: rank(chosen)?.number, wait: initialWait)
        call.repetitions = TestQuestion.all[question].repetitions(for: sides.first?.engine.shape ?? PassShape())
        if route.prefill != nil, let count = sides.first?.progress.signs?.ranks.count, count > 1,
            CanaryCall.slotLimit.isMultiple(of: count)
        {
            call.prefillRank = chosen % count
        }
        open(call, at: now)
        return call
    }

    /// How long the first call waits: twice the usual time of a request, once `times` shows it.
    private var initialWait: Duration {
        guard times.count == 2, let usual = times.min() else { return Self.firstWait }
        return min(max(Self.firstWait, usual * 2), CanaryCall.longestWait).flooredToSeconds
    }

    mutating func open(_ call: CanaryCall, at now: Instant) {
        turn += 1
        request = Request(call: call, began: now, calledAt: now)
        quietSince = quietSince ?? now
        wait = nil
        guard streak == nil else { return }
        waitsSince = now
        stepsAtStart = nil
    }

    /// Counts the steps for `isAnswerOverdue`.
    mutating func countSteps(_ answer: CanaryAnswer) {
        guard !answer.awaitsPrefill, let rank = answer.generator.signs?[answer.call.rank], rank.queued == 0 else {
            stepsAtStart = nil
            isAnswerOverdue = false
            return
        }
        let start = stepsAtStart ?? rank.decode.steps
        stepsAtStart = start
        isAnswerOverdue = rank.decode.steps &- start > Self.stepsForAnswer
    }

    // MARK: - Results

    mutating func pass(at now: Instant) {
        guard let request = request.take() else { return }
        if wait == nil { times = times.suffix(1) + [now - request.began] }
        if request.call.slot == askedSlot { askedSlot = nil }
        outcome = .passed
        resultAt = now
        goodAt = now
        streak = nil
        quietSince = nil
        passedAt[request.call.rank] = request.began
        healthySince = healthySince ?? now
    }

    /// Requests of users have passed the route at `time` or later.
    mutating func wasUsed(at time: Instant) { goodAt = max(goodAt ?? time, time) }

    /// Whether a sign of work ends `streak`. It never disproves a wrong text, and an error only if `endsErrors`.
    private func doesWorkEndStreak(endsErrors: Bool) -> Bool {
        guard let streak else { return false }
        if outcome == .refused { return true }
        // After a finding, the first sign of work may be chance too.
        if outcome == .failed, streak.isConfirmed { return false }
        switch streak.symptom {
        case .timeout: return true
        case .error: return endsErrors
        case .wrongText, .slow: return false
        }
    }

    /// Nothing shows a fault. If `streak` goes on nevertheless, the time since `resultAt` does not count for it.
    mutating func keepWaiting(_ reason: Wait, endsErrors: Bool = false, at now: Instant) {
        if doesWorkEndStreak(endsErrors: endsErrors) { streak = nil }
        if var paused = streak {
            paused.since = paused.since + (now - resultAt)
            paused.provenSince = paused.provenSince.map { $0 + (now - resultAt) }
            streak = paused
        }
        if reason.delay == .saturated {
            quietSince = now
            goodAt = now
        }
        wait = reason
        outcome = .busy
        resultAt = now
        askedSlot = nil
    }

    mutating func fail(_ failure: Failure, isRefusal: Bool = false, at now: Instant, wall: WallTime) {
        guard let request else { return }
        let since = min(request.calledAt, now.earlier(by: failure.age))
        let lastGood = wall + (min(goodAt ?? since, since) - now)
        // The time of refusals counts for no other failure.
        if outcome == .refused, !isRefusal { streak = nil }
        var new = streak ?? FailureStreak(since: since, lastGood: lastGood, call: request.call, last: failure)
        new.isRepeated = streak != nil
        new.last = failure
        new.provenSince.track(failure.isProof, at: since)
        streak = new
        outcome = isRefusal ? .refused : .failed
        resultAt = now
        wait = nil
        healthySince = nil
        askedSlot = nil
        if isRefusal { quietSince = nil }
    }
}
