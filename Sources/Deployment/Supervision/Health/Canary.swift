// Sends test requests along the routes of the cluster, also under traffic, and checks their text. `/health` cannot do
// that: it passes no transfer, runs no step of decode, and fails while an engine is busy. Protocols/health.md has the
// rules.

import Profiles
public import Base

/// What a leader remembers about its test requests. A new leader begins without it.
public struct Canary: Hashable, Sendable {
    /// A failing request is replaced after this time, because it may be lost although the route works again.
    private static let failedAge = Duration.seconds(20)
    /// A request that waits is replaced after the first time if no queue holds anything, and else after the second.
    private static let lostAge = Duration.seconds(60)
    private static let longestAge = Duration.seconds(1800)
    /// How long the results and the readings of another route say something about this one.
    private static let siblingMemory = Duration.seconds(40)
    /// A call counts as lost if its answer is later than its `wait` by this time.
    private static let callMargin = Duration.seconds(6)
    /// The service counts as used for this time after the last token for a user.
    private static let userMemory = Duration.seconds(8)
    /// The distance between the first slots of two routes, so that they test different DP ranks at a time.
    private static let slotStride = 7
    /// A full engine has room for a moment between two requests. So it counts as full for three more readings.
    private static let fullMemory = Duration.seconds(14)

    private(set) var subjects: [ShardID: Subject] = [:]
    private(set) var tests: [CanaryRoute: RouteTest] = [:]
    private(set) var key = AnswerKey()
    /// Rises when a result may change a verdict.
    public private(set) var changes = 0
    /// Whether a prefill group that is not tested any more still finishes its requests.
    public var isPrefillDraining = false
    /// See ``UserFailures``.
    public var doUsersFail = false

    public init() {}

    /// For each revision that has answered a test, the right answers that it has given.
    public var rightAnswers: [UInt64: [TestQuestion.Gist]] { key.found }

    // MARK: - Routes

    /// Sets the engines and routers that are tested.
    public mutating func watch(_ engines: [CanaryEngine], canPair: (ShardID, ShardID) -> Bool, at now: Instant) {
        let before = subjects
        subjects = [:]
        for engine in engines {
            subjects[engine.shard] = before[engine.shard] ?? Subject(engine)
            subjects[engine.shard]?.update(to: engine, at: now)
        }
        let routes = CanaryRoute.all(among: engines, canPair)
        tests = Dictionary(
            uniqueKeysWithValues: routes.enumerated().map { index, route in
                (route, tests[route] ?? newTest(of: route, offset: index * Self.slotStride, at: now))
            })
        for shard in routes.flatMap(\.engines) { subjects[shard]?.routedAt = now }
        // The requests of an engine that is gone may have blocked the others.
        let hasLostEngine = before.keys.contains { subjects[$0] == nil && $0.group.role != .router }
        if hasLostEngine { forgetTimeouts() }
        key.keep(revisions: Set(engines.map(\.revision)))
    }

    /// The first test of a route repeats the one for which an engine has its finding.
    private func newTest(of route: CanaryRoute, offset: Int, at now: Instant) -> RouteTest {
        // Each leader begins at another rank. Otherwise frequent elections would keep the tests from the last ranks.
        var test = RouteTest(offset: offset + Int(now.nanoseconds / 1_000_000_000), at: now)
        let finding = sides(of: route).compactMap(\.engine.finding).first { $0.route.last == route.generator.group }
        test.asked = finding.map { TestKind(slot: max($0.rank ?? 0, 0), rank: $0.rank, isLong: $0.isLong == true) }
        if finding?.isErrorOfPath == true, finding?.route == route.engines.map(\.group) {
            test.results.inheritedAt = now
        }
        return test
    }

    func sides(of route: CanaryRoute) -> [Subject] { route.engines.compactMap { subjects[$0] } }

    /// The time of the fastest short test through an engine. A route does not count if its partner makes tests wait.
    func bestTime(of engine: ShardID) -> Duration? {
        tests.compactMap { route, test in
            guard route.engines.contains(engine), test.results.holder ?? engine == engine else { return nil }
            return sides(of: route).contains { $0.engine.shard != engine && $0.isFull } ? nil : test.short.time
        }.min()
    }

    /// That time, unless the engine is full. All its tests may have waited then.
    public func unloadedTime(of engine: ShardID) -> Duration? {
        subjects[engine]?.isFull == false ? bestTime(of: engine) : nil
    }

    /// The other routes that share an engine with this one. A router shares all.
    func siblings(of route: CanaryRoute) -> [CanaryRoute] {
        tests.keys.filter { other in
            guard other != route, !other.isEntry else { return false }
            return route.isEntry || other.engines.contains(where: route.engines.contains)
        }.sorted()
    }

    // MARK: - Calls

    /// The calls that are due.
    public mutating func calls(every interval: Duration, at now: Instant) -> [CanaryCall] {
        var calls: [CanaryCall] = []
        let hasUsers = hasUsers(at: now)
        for route in tests.keys.sorted() {
            guard var test = tests[route], let generator = subjects[route.generator] else {
                continue
            }
            // A router gets no tests while it has users. Its outage must not begin at its last test.
            if route.isEntry, hasUsers { test.results.wasUsed(at: now.earlier(by: Self.userMemory)) }
            if let open = test.request {
                // The call or its answer may be lost.
                guard now - open.calledAt > open.call.wait + Self.callMargin else { continue }
                test.request?.calledAt = now
                calls.append(open.call)
            } else {
                let schedule = TestSchedule(
                    route: route, test: test, sides: sides(of: route), interval: interval,
                    isLearning: key.isLearning(generator.engine, turn: test.turn), hasUsers: hasUsers,
                    doUsersFail: doUsersFail, now: now)
                if let next = schedule.next {
                    calls.append(
                        test.begin(route, schedule.sides, key, isLong: next.isLong, readsOnly: next.readsOnly, at: now))
                }
            }
            tests[route] = test
        }
        return calls
    }

    private func hasUsers(at now: Instant) -> Bool {
        let showsUsers = subjects.values.contains {
            $0.progress.hasUsers || $0.hasAnsweredUsers(within: Self.userMemory, at: now)
        }
        if showsUsers { return true }
        return tests.contains { route, test in !route.isEntry && test.results.outcome == .saturated }
    }

    // MARK: - Answers

    /// Takes the result of a call.
    /// - Returns: the next call, if the request stays open.
    public mutating func answered(_ answer: CanaryAnswer, at now: Instant, wall: WallTime) -> CanaryCall? {
        let route = answer.call.route
        guard var test = tests[route], let request = test.request, request.call.request == answer.call.request
        else { return nil }
        readSigns(of: answer, at: now)
        if answer.call.readsOnly == true {
            guard request.call.readsOnly == true else { return nil }
            judgeReading(answer, &test, at: now)
            tests[route] = test
            return test.request?.call
        }
        let before = test
        let isLate = !judgeReplies(answer, &test, at: now, wall: wall)
        if isLate {
            test.countSteps(answer)
            judgeDelay(answer, &test, since: now.earlier(by: RouteTest.workMemory), at: now, wall: wall)
        }
        if isLate, now - request.began < ageLimit(of: test, answer) {
            test.request?.call.wait = RouteTest.nextWait
            test.request?.calledAt = now
        } else {
            test.request = nil
        }
        tests[route] = test
        if let episode = test.results.episode {
            let isTrusted = !episode.call.kind.isLong || sides(of: route).allSatisfy { key.trustsLongTests($0.engine) }
            if before.results.episode == nil, isTrusted { askSiblings(toRepeat: episode.call) }
            if episode.last.isDirect { forgetTimeouts() }
        }
        let mayChangeVerdict =
            test.results.outcome != before.results.outcome || before.results.isFailing
            || test.unknownAnswers != before.unknownAnswers
        if mayChangeVerdict || before.asked != nil || (before.awaitsLongTest && !route.isEntry) { changes += 1 }
        return test.request?.call
    }

    /// The same test on the other routes shows which side is to blame.
    private mutating func askSiblings(toRepeat call: CanaryCall) {
        for other in siblings(of: call.route) where tests[other]?.results.episode == nil { ask(other, toRepeat: call) }
    }

    private mutating func ask(_ route: CanaryRoute, toRepeat call: CanaryCall) {
        let rank = route.generator == call.route.generator ? call.rank : nil
        tests[route]?.asked = TestKind(slot: call.slot, rank: rank, isLong: call.kind.isLong)
    }

    /// Begins the test, unless an engine is full and all work for their users. That needs two readings.
    private func judgeReading(_ answer: CanaryAnswer, _ test: inout RouteTest, at now: Instant) {
        let route = answer.call.route
        let sides = sides(of: route)
        let horizon = now.earlier(by: Self.fullMemory)
        let isFirst = test.fullAt == nil
        let isRead = route.engines.allSatisfy { answer[$0].signs?.ranks.isEmpty == false }
        let full = sides.last(where: \.isFull)?.engine.shard
        if full != nil { test.fullAt = now }
        let doAllAdvance = sides.allSatisfy { side in
            let shown = answer[side.engine.shard].signs
            let sign: Sign = side.sign(shown, rank: shown?.ranks.first(where: \.admitsNothing)?.number, since: horizon)
            // No test waits here, so an empty DP rank has lost none. It is between two requests of its users.
            return sign == .advances || sign == .empty && side.hasTokens(at: now)
        }
        if isRead, isFirst || doAllAdvance, let fullAt = test.fullAt, fullAt > horizon, test.asked == nil {
            test.keepWaiting(for: full ?? test.results.holder ?? route.generator, advancing: route.engines, at: now)
            test.request = nil
        } else {
            test.fullAt = nil
            test.request = nil
            _ = test.begin(route, sides, key, isLong: answer.call.kind.isLong, readsOnly: false, at: now)
        }
    }

    private mutating func readSigns(of answer: CanaryAnswer, at now: Instant) {
        for shard in answer.call.route.engines {
            if let signs = answer[shard].earlier {
                subjects[shard]?.progress.read(signs, at: now.earlier(by: CanaryCall.readingGap))
            }
            if let signs = answer[shard].signs { subjects[shard]?.progress.read(signs, at: now) }
        }
    }

    /// How long the open request may last before a new one replaces it.
    private func ageLimit(of test: RouteTest, _ answer: CanaryAnswer) -> Duration {
        // A new request would only wait again while an engine works or stands still.
        let isInVain = test.results.episode.map { $0.isConfirmed && $0.last.work == nil && !$0.last.isDirect }
        if test.results.outcome == .failed, isInVain == true { return Self.failedAge }
        let isLost = sides(of: answer.call.route).contains { side in
            let shown = answer[side.engine.shard]
            guard shown.reply == nil, let ranks = shown.signs?.ranks, !ranks.isEmpty else {
                return false
            }
            // A prompt that is being computed in chunks shows only by its cache.
            let hasPrompt = side.engine.role != .decode && ranks.contains { $0.running == 0 && !$0.isEmpty }
            return side.progress.showsAllRequests && !hasPrompt && ranks.allSatisfy { $0.held == 0 && $0.sending == 0 }
        }
        return isLost || test.isAnswerOverdue ? Self.lostAge : Self.longestAge
    }

    /// - Returns: false if the request is still open.
    private mutating func judgeReplies(
        _ answer: CanaryAnswer, _ test: inout RouteTest, at now: Instant, wall: WallTime
    ) -> Bool {
        let route = answer.call.route
        if answer.call.kind.isLong, route.engines.contains(where: { answer[$0].isRefused }) {
            test.dropLongTest()
            return true
        }
        if sides(of: route).contains(where: { isTooBusy($0, answer[$0.engine.shard], at: now) }) {
            // The request has left the engines, so their queues say nothing about it.
            var ended = CanaryAnswer(to: answer.call)
            for shard in route.engines where answer[shard].signs != nil { ended[shard].signs = EngineSigns([]) }
            judgeDelay(ended, &test, since: now.earlier(by: Self.siblingMemory), at: now, wall: wall)
            return true
        }
        for shard in route.engines {
            func fail(_ text: String, _ evidence: CanaryFinding.Evidence?, isRefusal: Bool = false) {
                let failure = TestFailure(symptom: .error(shard.group, text), blame: evidence.map { Blame(shard, $0) })
                test.fail(failure, isRefusal: isRefusal, at: now, wall: wall)
            }
            switch answer[shard].reply {
            // Each side reports a failed transfer. If only decode does, it has not reached prefill.
            case .failed(let text):
                fail(text, shard == route.prefill || answer[shard].isOwnError == true ? .reportsError : nil)
            case .unreachable(let text): fail(text, .unreachable)
            case .refused(let text): fail(text, .reportsError, isRefusal: true)
            case .answered, nil: continue
            }
            return true
        }
        guard case .answered(let text) = answer.generator.reply, !answer.awaitsPrefill else { return false }
        judgeText(text, answer.call, &test, at: now, wall: wall)
        return true
    }

    /// A healthy engine may turn a test away, or give up on one that has waited. Such a test is only late.
    private func isTooBusy(_ side: Subject, _ shown: CanaryAnswer.Side, at now: Instant) -> Bool {
        guard side.engine.role.isEngine else { return false }
        // An HTTP server that computes accepts no connections.
        if case .unreachable = shown.reply { return side.engine.failsProbe && side.processesWork(at: now) }
        return shown.isOverloaded == true
    }

    private mutating func judgeText(
        _ text: String, _ call: CanaryCall, _ test: inout RouteTest, at now: Instant, wall: WallTime
    ) {
        let route = call.route
        guard let engine = subjects[route.generator]?.engine else { return }
        let gist = TestQuestion.gist(of: text)
        let known = TestQuestion.all[call.question].knownAnswer
        var right = key.answers(of: engine)[call.answerIndex]
        // A model that gives the known answer to the short prompt should give it to the long one too.
        if right.isEmpty, key.answers(of: engine)[call.question] == known { right = known }
        test.noteText(text, of: call)
        // Any text passes while `key` has no answer to the question.
        if gist == right || gist == known || right.isEmpty {
            test.pass(at: now)
            for shard in route.engines { subjects[shard]?.passes += 1 }
            // A router may have chosen engines of another revision.
            if !route.isEntry { key.learn(gist, question: call.answerIndex, from: engine) }
            if let episode = test.results.episode, episode.call.kind.isLong, !key.trustsLongTests(engine) {
                test.longFailures = test.longFailures.suffix(1) + [episode]
                test.results.forgetEpisode()
            }
            return
        }
        let expected = engine.hasRandomWeights ? right : known
        // Prefill computes the first token, and decode the others.
        let isFirstRight = gist.first?.hasPrefix(expected[0]) == true
        var failure = TestFailure(
            symptom: .wrongText(text.shortened(to: 60), expected: expected),
            blame: Blame(isFirstRight ? route.generator : route.sender, .computesWrongToken))
        test.dropped.drop(call.question, at: now)
        failure.leavesQuestions = !test.dropped.left(of: key.checked(for: engine, isLong: call.kind.isLong)).isEmpty
        test.fail(failure, at: now, wall: wall)
    }

    // MARK: - Late tests

    /// Work before `horizon` does not count.
    private mutating func judgeDelay(
        _ answer: CanaryAnswer, _ test: inout RouteTest, since horizon: Instant, at now: Instant, wall: WallTime
    ) {
        let route = answer.call.route
        if route.isEntry {
            if areEnginesIdle(at: now) { return test.fail(.init(symptom: .timeout), at: now, wall: wall) }
            // The engines explain the wait. Earlier delays count on only if the router has had the blame for them.
            let excused = route.engines.filter { subjects[$0]?.engine.finding == nil }
            return test.keepWaiting(for: route.generator, advancing: excused, at: now)
        }
        let late = lateTest(answer, test, since: horizon, at: now)
        let unqueuedSince: Instant? = late.lacksQueue ? test.request?.calledAt : nil
        defer { test.request?.unqueuedSince = unqueuedSince }
        guard let holder = late.holder else { return test.fail(late.failure(at: now), at: now, wall: wall) }
        askForComparison(&test, without: late.waiting, needsRoom: late.lacksQueue)
        let hasTokens = sides(of: route).allSatisfy { $0.hasTokens(at: now) && $0.engine.failingRanks.isEmpty }
        test.keepWaiting(for: holder, advancing: late.advancing, hasTokens: hasTokens, at: now)
    }

    private func lateTest(_ answer: CanaryAnswer, _ test: RouteTest, since horizon: Instant, at now: Instant)
        -> LateTest
    {
        let call = answer.call
        let open = sides(of: call.route).filter { answer[$0.engine.shard].reply == nil }.map { side in
            let (shown, isPrefill) = (answer[side.engine.shard], side.engine.role == .prefill)
            let owesAnswer = isPrefill ? answer.generator.reply != nil : test.isAnswerOverdue
            var sign = side.sign(shown.signs, rank: isPrefill ? nil : call.rank, owesAnswer: owesAnswer, since: horizon)
            // The DP rank has only old streams, and no rank gets a new request. So it is as good as empty.
            if side.engine.role == .mixed, sign == .advances, owesAnswer, test.admitsNobody { sign = .empty }
            return LateTest.Side(subject: side, shown: shown, sign: sign)
        }
        // The readings of other engines may be as old as their last tests.
        let earlier = now.earlier(by: Self.siblingMemory)
        let doesOtherPrefillAdvance = subjects.values
            .filter { $0.engine.role == .prefill && $0.engine.shard != call.route.prefill }
            .contains { $0.sign($0.progress.signs, since: earlier) == .advances }
        // An episode spans several requests. Before the open one, only recent passes count.
        let since = min(test.request?.began ?? now, max(test.results.episode?.since ?? now, earlier))
        return LateTest(
            sides: open, call: call, overtaken: overtaken(call, since: since),
            doesOtherPrefillAdvance: isPrefillDraining || doesOtherPrefillAdvance)
    }

    /// The engines of a call through which a test of another route has passed that began after `time`.
    private func overtaken(_ call: CanaryCall, since time: Instant) -> [ShardID] {
        siblings(of: call.route).compactMap { other in
            let sharesGenerator = other.generator == call.route.generator
            let rank = sharesGenerator ? call.rank : nil
            // A short test may find room where a long one waits.
            guard tests[other]?.results.hasPassed(after: time, rank: rank, isLong: call.kind.isLong) == true else {
                return nil
            }
            return sharesGenerator ? other.generator : other.prefill
        }
    }

    /// An engine may wait for its partner. The same test without it shows whether that partner has room.
    /// `needsRoom` keeps the budget of a full decode engine.
    private mutating func askForComparison(_ test: inout RouteTest, without waiting: [ShardID], needsRoom: Bool) {
        guard let request = test.request, !request.isCompared else { return }
        let sound = siblings(of: request.call.route).filter {
            tests[$0]?.results.episode == nil && !(needsRoom && subjects[$0.generator]?.isFull == true)
        }
        for other in waiting.compactMap({ engine in sound.first { !$0.engines.contains(engine) } }) {
            ask(other, toRepeat: request.call)
            // A route forgets the question if its own request goes on waiting.
            if tests[other]?.request == nil { test.request?.isCompared = true }
        }
    }

    /// Whether no request must wait in an engine.
    func areEnginesIdle(at now: Instant) -> Bool {
        if hasUsers(at: now) { return false }
        return tests.allSatisfy { route, test in route.isEntry || test.results.outcome == .passed }
    }

    /// Forgets the timeouts that the fault of another engine may have caused.
    private mutating func forgetTimeouts() {
        for (route, test) in tests {
            guard let last = test.results.episode?.last else { continue }
            let isExplained = last.isDirect || last.blame?.evidence == .neverScheduled
            if last.isGuess || route.isEntry, !isExplained { tests[route]?.results.forgetEpisode() }
        }
    }

    // MARK: - Records

    /// The input of ``answered(_:at:wall:)``, for a later replay.
    public func record(_ answer: CanaryAnswer, at now: Instant, wall: WallTime) -> HealthRecord {
        HealthRecord(
            milliseconds: now.nanoseconds / 1_000_000, wall: wall,
            engines: subjects.values.map(\.engine).sorted { $0.shard < $1.shard },
            isPrefillDraining: isPrefillDraining, answer: answer)
    }

    /// Takes a record as if this canary had made its call. So a recording stays valid when the rules change.
    public mutating func replay(_ record: HealthRecord) {
        let call = record.answer.call
        isPrefillDraining = record.isPrefillDraining
        watch(record.engines, canPair: { _, _ in true }, at: record.instant)
        if tests[call.route]?.request?.call.request != call.request {
            tests[call.route]?.open(call, at: .zero + .milliseconds(call.request))
        }
        _ = answered(record.answer, at: record.instant, wall: record.wall)
    }
}
