// The test requests of one route: which DP rank gets the next one, and how long the open one has waited.

import Base

/// What a test asks of the engines. A fault may show on only one DP rank, or only with long prompts.
struct TestKind: Hashable, Sendable {
    let slot: Int
    var rank: Int?
    var isLong = false

    /// Whether this test would meet the fault that the other one has met.
    func repeats(_ other: TestKind) -> Bool { slot == other.slot && (isLong || !other.isLong) }
}

/// A request that is open.
struct TestRequest: Hashable, Sendable {
    var call: CanaryCall
    let began: Instant
    var calledAt: Instant
    /// Whether another route has the same test. Two routes must not ask each other for ever.
    var isCompared: Bool
    /// When the last wait began, if no queue has explained it. It is part of the stall that may follow.
    var unqueuedSince: Instant?
}

/// What a leader remembers about one route.
struct RouteTest: Hashable, Sendable {
    /// The wait for a new request, and the wait after which an open one is examined again.
    private static let firstWait = Duration.seconds(5)
    static let nextWait = Duration.seconds(4)
    /// Work counts for two examinations of a test.
    static let workMemory = nextWait * 2
    /// The steps of the answer, and those by which a snapshot may lag.
    private static let stepsForAnswer = EngineProgress.stepsPerSnapshot + TestQuestion.tokens

    var request: TestRequest?
    var results: RouteResults
    var dropped = DroppedQuestions()
    /// The first text that each short question has got, until one gets its known answer. Nil from then on.
    private(set) var unknownAnswers: [Int: String]? = [:]
    let createdAt: Instant
    /// The number of requests so far, and the last one.
    private(set) var turn = 0
    private(set) var last: TestKind?
    /// Short and long tests rotate by themselves, so that each rank gets both.
    private var shortSlot, longSlot: Int
    /// A test that has failed on another route, or under the last leader. It comes next.
    var asked: TestKind?
    /// Whether the last request was another test than the one that fails.
    private var wasControl = false
    private(set) var short = TestCost()
    private(set) var long = TestCost()
    /// The last two failures of long tests, while the model has never passed one.
    var longFailures: [Episode] = []
    /// When a reading last showed a full engine. Nil if the last reading has let a test pass.
    var fullAt: Instant?
    /// The steps of the DP rank when nothing was ahead of the test any more.
    private var stepsAtStart: Int?
    /// Whether the DP rank has made all steps that the test needs.
    private(set) var isAnswerOverdue = false
    /// The tokens of prompts that the engine had computed at `stepsAtStart`, and whether it has computed none since.
    private var promptsAtStart: Int = 0
    private(set) var admitsNobody: Bool = false

    /// Routes with different `offset`s test different DP ranks at a time.
    init(offset: Int, at now: Instant) {
        shortSlot = offset
        longSlot = offset
        results = RouteResults(at: now)
        createdAt = now
    }

    /// Whether short tests pass, and the first long ones have no clear result yet.
    var awaitsLongTest: Bool {
        guard short.time != nil, long.time == nil else { return false }
        return long.lastAt == nil || request?.call.isLong == true || longFailures.count == 1
    }

    // MARK: - Requests

    mutating func begin(
        _ route: CanaryRoute, _ sides: [Subject], _ key: AnswerKey, isLong: Bool, readsOnly: Bool, at now: Instant
    ) -> CanaryCall {
        invariant(request == nil, "the last test request is still open")
        let kind = readsOnly ? TestKind(slot: 0, isLong: isLong) : nextKind(sides, isLong: isLong)
        let questions = sides.last.map { key.questions(for: $0.engine, turn: turn, isLong: kind.isLong) } ?? []
        let question = dropped.choose(from: questions)
        var call = CanaryCall(
            route, request: now.nanoseconds / 1_000_000, question: question, slot: kind.slot, rank: kind.rank,
            wait: Self.firstWait)
        call.repetitions = TestQuestion.all[question].repetitions(for: sides.first?.engine.shape ?? PassShape())
        call.isLong = kind.isLong
        call.readsOnly = readsOnly
        if route.prefill != nil, let count = sides.first?.progress.signs?.ranks.count, count > 1,
            CanaryCall.slotLimit.isMultiple(of: count)
        {
            call.prefillRank = kind.slot % count
        }
        open(call, at: now)
        return call
    }

    /// A test that fails takes turns with a control, which shows how far the fault reaches. Otherwise the tests rotate
    /// over the ranks with room, and a rank in doubt comes first.
    private mutating func nextKind(_ sides: [Subject], isLong: Bool) -> TestKind {
        let ranks = sides.last?.progress.signs?.ranks ?? []
        let slots = max(1, sides.map { $0.progress.signs?.ranks.count ?? 1 }.max() ?? 1)
        func rank(_ slot: Int) -> EngineSigns.Rank? { ranks.count > 1 ? ranks[slot % ranks.count] : nil }
        func kind(_ slot: Int, isLong: Bool) -> TestKind {
            TestKind(slot: slot, rank: rank(slot)?.number, isLong: isLong)
        }
        let failing = results.episode?.call.kind
        // A long test that was only late must not keep the engine busy.
        let past = results.past.flatMap { $0.last.isGuess && $0.call.kind.isLong ? nil : $0.call.kind }
        let isLong = isLong || past?.isLong == true
        let start = failing?.slot ?? (isLong ? longSlot : shortSlot)
        let rotation = (1...slots).map { (start % slots + $0) % slots }
        let free = rotation.first { rank($0)?.hasRoom ?? true }
        wasControl = failing != nil && !wasControl
        if wasControl, let failing {
            // The control of a long test differs only in its length, unless its rank admits no request at all.
            let keepsRank = failing.isLong && results.episode?.last.sign != .admitsNothing
            return kind(keepsRank ? failing.slot : free ?? failing.slot, isLong: false)
        }
        // A fault that has passed may return, so every second test looks for it.
        if var fixed = failing ?? asked ?? (past == last ? nil : past) {
            fixed.rank = fixed.rank ?? rank(fixed.slot)?.number
            return fixed
        }
        let failingRanks = sides.last?.engine.failingRanks ?? []
        let doubtful = rotation.first {
            failingRanks.contains(rank($0)?.number ?? 0) || rank($0)?.admitsNothing == true
        }
        let slot = doubtful ?? free ?? rotation[0]
        if isLong { longSlot = slot } else { shortSlot = slot }
        return kind(slot, isLong: isLong)
    }

    mutating func open(_ call: CanaryCall, at now: Instant) {
        request = TestRequest(call: call, began: now, calledAt: now, isCompared: asked != nil)
        guard call.readsOnly != true else { return }
        turn += 1
        dropped.expire(at: now)
        if results.episode == nil || call.rank != last?.rank { stepsAtStart = nil }
        last = call.kind
        noteCost(of: call, at: now)
    }

    private mutating func noteCost(of call: CanaryCall, passedIn time: Duration? = nil, at now: Instant) {
        if call.kind.isLong { long.note(passedIn: time, at: now) } else { short.note(passedIn: time, at: now) }
    }

    /// Counts the steps for `isAnswerOverdue`.
    mutating func countSteps(_ answer: CanaryAnswer) {
        guard !answer.awaitsPrefill, let rank = answer.generator.signs?[answer.call.rank], rank.queued == 0 else {
            stepsAtStart = nil
            isAnswerOverdue = false
            return
        }
        let prompts: Int = answer.generator.signs?.prefill.units ?? 0
        if stepsAtStart == nil { promptsAtStart = prompts }
        admitsNobody = prompts == promptsAtStart
        let start = stepsAtStart ?? rank.decode.steps
        stepsAtStart = start
        isAnswerOverdue = rank.decode.steps &- start > Self.stepsForAnswer
    }

    // MARK: - Results

    mutating func noteText(_ text: String, of call: CanaryCall) {
        if TestQuestion.gist(of: text) == TestQuestion.all[call.question].knownAnswer {
            unknownAnswers = nil
        } else if !call.kind.isLong, unknownAnswers?[call.question] == nil {
            unknownAnswers?[call.question] = text.shortened(to: 60)
        }
    }

    mutating func pass(at now: Instant) {
        guard let request = request.take() else { return }
        noteCost(of: request.call, passedIn: now - request.began, at: now)
        if request.call.kind.isLong { longFailures = [] }
        if let asked, request.call.kind.repeats(asked) { self.asked = nil }
        results.pass(request, at: now)
    }

    /// An engine refuses the long test. Its context or its cache is too small, which is no fault.
    mutating func dropLongTest() {
        results.forgetLongTests()
        longFailures = []
        asked = nil
    }

    mutating func keepWaiting(for holder: ShardID, advancing: [ShardID], hasTokens: Bool = false, at now: Instant) {
        guard let request else { return }
        results.keepWaiting(request.call, for: holder, advancing: advancing, hasTokens: hasTokens, at: now)
        asked = nil
    }

    mutating func fail(_ failure: TestFailure, isRefusal: Bool = false, at now: Instant, wall: WallTime) {
        guard let request else { return }
        results.fail(failure, request, isRefusal: isRefusal, at: now, wall: wall)
        asked = nil
    }
}
