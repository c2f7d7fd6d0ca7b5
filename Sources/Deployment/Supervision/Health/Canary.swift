// Sends test requests along the routes of the cluster, also under traffic, and checks their text. `/health` cannot do
// that: it passes no transfer, runs no step of decode, and fails while an engine is busy. Protocols/health.md has the
// rules.

import Profiles
public import Base

/// What a leader remembers about its test requests. A new leader begins without it.
public struct Canary: Hashable, Sendable {
    /// A test without tokens may wait so long while something seems to work.
    private static let unclearWait = Duration.seconds(8)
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
        return test
    }

    func sides(of route: CanaryRoute) -> [Subject] { route.engines.compactMap { subjects[$0] } }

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
                    calls.append(begin(&test, on: route, isLong: next.isLong, readsOnly: next.readsOnly, at: now))
                }
            }
            tests[route] = test
        }
        return calls
    }

    private func begin(_ test: inout RouteTest, on route: CanaryRoute, isLong: Bool, readsOnly: Bool, at now: Instant)
        -> CanaryCall
    {
        let question = subjects[route.generator].map { key.question(for: $0.engine, turn: test.turn) } ?? 0
        return test.begin(route, sides(of: route), question: question, isLong: isLong, readsOnly: readsOnly, at: now)
    }

    private func hasUsers(at now: Instant) -> Bool {
        let showsUsers = subjects.values.contains {
            $0.progress.hasUsers || $0.hasAnsweredUsers(within: Self.userMemory, at: now)
        }
        if showsUsers { return true }
        return tests.contains { route, test in !route.isEntry && test.results.outcome == .busy }
    }

    // MARK: - Answers

    /// Takes the result of a call.
    /// - Returns: the next call, if the request stays open.
    public mutating func answered(_ answer: CanaryAnswer, at now: Instant, wall: WallTime) -> CanaryCall? {
        let route = answer.call.route
        guard var test = tests[route], let request = test.request, request.call.request == answer.call.request
        else { return nil }
        readSigns(of: answer, at: now)
        test.hasOldSender = answer.call.isLong == nil
        if answer.call.readsOnly == true {
            guard request.call.readsOnly == true else { return nil }
            judgeReading(answer, &test, at: now)
            tests[route] = test
            return test.request?.call
        }
        let before = test
        let isLate = !judgeReplies(answer, &test, at: now, wall: wall)
        if isLate { judgeDelay(answer, &test, at: now, wall: wall) }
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
        let mayChangeVerdict = test.results.outcome != before.results.outcome || before.results.isFailing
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
        let isServing = isRead && (isFirst || sides.allSatisfy { $0.servesUsers(since: horizon) })
        if isServing, let fullAt = test.fullAt, fullAt > horizon, test.asked == nil {
            let engine = full ?? test.results.wait?.engine ?? route.generator
            test.keepWaiting(.init(engine: engine, delay: .saturated), hasTokens: false, at: now)
            test.request = nil
        } else {
            test.fullAt = nil
            test.request = nil
            _ = begin(&test, on: route, isLong: answer.call.kind.isLong, readsOnly: false, at: now)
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
        let mayBeInPass = test.results.episode?.last.work == .unclear
        guard test.results.outcome == .busy || mayBeInPass else { return Self.failedAge }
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
        let excuse = overload(answer, test, at: now)
        if let excuse, let wait = wait(for: excuse.engine, excuse.activity, test, at: now) {
            test.keepWaiting(wait, hasTokens: hasTokens(route, at: now), at: now)
            return true
        }
        for shard in route.engines {
            func fail(_ text: String, _ evidence: CanaryFinding.Evidence?, isRefusal: Bool = false) {
                var failure = TestFailure(symptom: .error(shard.group, text), blame: evidence.map { Blame(shard, $0) })
                if let excuse, excuse.activity == .unclear { failure.work = excuse.engine.explanation(at: now) }
                test.fail(failure, isRefusal: isRefusal, at: now, wall: wall)
            }
            switch answer[shard].reply {
            // Each side reports a failed transfer. If only decode does, it has not reached prefill.
            case .failed(let text):
                fail(text, shard == route.prefill || answer[shard].isOwnError == true ? .reportsError : nil)
            case .unreachable(let text): fail(text, .unreachable)
            case .refused(let text):
                // An engine with a full queue gives no token here. Otherwise the test would wait.
                let isStalled = !route.isEntry && answer[shard].isOverloaded == true
                fail(text, .reportsError, isRefusal: !isStalled)
            case .answered, nil: continue
            }
            return true
        }
        guard case .answered(let text) = answer.generator.reply, !answer.awaitsPrefill else { return false }
        judgeText(text, answer.call, &test, at: now, wall: wall)
        return true
    }

    /// An engine that works may turn a test away, or give up on one that has waited. Nil if no engine has done so.
    private func overload(_ answer: CanaryAnswer, _ test: RouteTest, at now: Instant)
        -> (engine: Subject, activity: Activity)?
    {
        let sides = sides(of: answer.call.route)
        for side in sides where side.engine.failsProbe && side.processesWork(at: now) {
            // An HTTP server that computes accepts no connections.
            if case .unreachable = answer[side.engine.shard].reply { return (side, .unclear) }
        }
        guard let full = sides.first(where: { answer[$0.engine.shard].isOverloaded == true }) else {
            return nil
        }
        guard case .refused = answer[full.engine.shard].reply, full.engine.role.isEngine else {
            return test.results.isSaturated ? (full, .advances) : nil
        }
        return (full, activity(of: [full], at: now))
    }

    private func hasTokens(_ route: CanaryRoute, at now: Instant) -> Bool {
        sides(of: route).allSatisfy { $0.hasTokens(at: now) && $0.engine.failingRanks.isEmpty }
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
        // Prefill computes the first token, and decode the others.
        let isFirstRight = gist.first?.hasPrefix(right[0]) == true
        let failure = TestFailure(
            symptom: .wrongText(text.shortened(to: 60), expected: right),
            blame: Blame(isFirstRight ? route.generator : route.sender, .computesWrongToken))
        test.fail(failure, at: now, wall: wall)
    }

    // MARK: - Late tests

    private mutating func judgeDelay(_ answer: CanaryAnswer, _ test: inout RouteTest, at now: Instant, wall: WallTime) {
        let route = answer.call.route
        guard let generator = subjects[route.generator] else { return }
        if route.isEntry {
            if areEnginesIdle(at: now) {
                test.fail(.init(symptom: .timeout), at: now, wall: wall)
            } else {
                test.keepWaiting(.init(engine: route.generator, delay: .saturated), hasTokens: false, at: now)
            }
            return
        }
        test.countSteps(answer)
        let late = lateTest(answer, test, generator: generator, at: now)
        test.request?.hasAwaitedPrefill = answer.awaitsPrefill
        let sides = late.sides
        if sides.count == 2 { askForComparison(&test, without: sides.filter { $0.own != .advances }.map(\.shard)) }
        let failure = late.timeout(of: sides)
        guard sides.activity == .advances || !failure.isDirect,
            let holder = sides.holder(isQueuedInDecode: late.isQueuedInDecode),
            let wait = wait(for: holder.subject, sides.activity, test, at: now)
        else {
            test.fail(failure, at: now, wall: wall)
            return
        }
        test.keepWaiting(wait, hasTokens: hasTokens(route, at: now), at: now)
    }

    private func lateTest(_ answer: CanaryAnswer, _ test: RouteTest, generator: Subject, at now: Instant) -> LateTest {
        let prefill = answer.call.route.prefill
        let otherPrefills = subjects.values.filter { $0.engine.role == .prefill && $0.engine.shard != prefill }
        // An episode spans several requests. Before the open one, only passes within `siblingMemory` count.
        let recently = min(test.request?.began ?? now, now.earlier(by: Self.siblingMemory))
        return LateTest(
            answer: answer, test: test, prefill: prefill.flatMap { subjects[$0] }, generator: generator,
            overtaken: overtaken(answer.call, since: max(test.waitsSince, recently)),
            otherPrefills: isPrefillDraining ? .advances : activity(of: otherPrefills, at: now), now: now)
    }

    /// Nil if the test has failed.
    private func wait(
        for subject: Subject, _ activity: Activity, _ test: RouteTest, at now: Instant
    ) -> RouteResults.Wait? {
        switch activity {
        case .stalled: return nil
        case .advances: return .init(engine: subject.engine.shard, delay: .saturated)
        case .unclear:
            // Without counters, only the end of a pass shows work. So such an engine is examined once more.
            let limit = Self.unclearWait + (subject.progress.isBlind ? RouteTest.nextWait : .zero)
            guard test.quietTime(at: now) < limit else { return nil }
            return .init(engine: subject.engine.shard, delay: subject.explanation(at: now))
        }
    }

    /// What the most active of these engines does. Their readings may be as old as their last tests.
    private func activity(of engines: [Subject], at now: Instant) -> Activity {
        let horizon = now.earlier(by: Self.siblingMemory)
        if engines.contains(where: { $0.engine.answersUsers || $0.advances(since: horizon) }) {
            return .advances
        }
        let mayWork = engines.contains { $0.processesWork(at: now) || $0.progress.isBlind }
        return mayWork ? .unclear : .stalled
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

    /// An idle engine may wait for its partner. The same test without it shows whether that partner has room.
    private mutating func askForComparison(_ test: inout RouteTest, without idle: [ShardID]) {
        guard let request = test.request, !request.isCompared else { return }
        let free = siblings(of: request.call.route).filter {
            tests[$0]?.results.episode == nil && tests[$0]?.request == nil
        }
        for other in idle.compactMap({ engine in free.first { !$0.engines.contains(engine) } }) {
            ask(other, toRepeat: request.call)
            test.request?.isCompared = true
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
            let mayBeConsequence = last.symptom == .timeout || route.isEntry
            let isExplained = last.isDirect || last.blame?.evidence == .neverScheduled
            if mayBeConsequence, !isExplained { tests[route]?.results.forgetEpisode() }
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
