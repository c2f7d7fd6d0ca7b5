// Sends test requests along the routes of the cluster, also under traffic, and checks their text. `/health` cannot do
// that: it passes no transfer, runs no step of decode, and fails while an engine is busy. Protocols/health.md has the
// rules.

import Profiles
public import Base

/// What a leader remembers about its test requests. A new leader begins without it.
public struct Canary: Hashable, Sendable {
    /// The time between two requests while something is in doubt.
    private static let shortPause = Duration.seconds(2)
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
    private static let userMemory = Duration.seconds(15)
    /// The distance between the first slots of two routes, so that they test different DP ranks at a time.
    private static let slotStride = 7
    /// The intervals between two tests: of a router, of engines that answer users, and of those if the last test
    /// waited.
    private static let intervalsForRouter = 3
    private static let intervalsWithUsers = 2
    static let intervalsAfterWait = 6

    private(set) var subjects: [ShardID: Subject] = [:]
    private(set) var tests: [CanaryRoute: RouteTest] = [:]
    private(set) var key = AnswerKey()
    /// Rises when a result may change a verdict.
    public private(set) var changes = 0
    /// Whether a prefill group that is not tested any more still finishes its requests.
    public var isPrefillDraining = false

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
            // The readmission delay of an ejected group begins now, even if it has long passed its tests.
            let isNewlyEjected = engine.awaitsTest && before[engine.shard]?.engine.awaitsTest == false
            guard isNewlyEjected else { continue }
            for route in tests.keys where route.engines.contains(engine.shard) {
                tests[route]?.healthySince = nil
            }
        }
        let routes = CanaryRoute.all(among: engines, canPair)
        tests = Dictionary(
            uniqueKeysWithValues: routes.enumerated().map { index, route in
                (route, tests[route] ?? RouteTest(offset: index * Self.slotStride, at: now))
            })
        for shard in routes.flatMap(\.engines) { subjects[shard]?.routedAt = now }
        // The requests of an engine that is gone may have blocked the others.
        let hasLostEngine = before.keys.contains { subjects[$0] == nil && $0.group.role != .router }
        if hasLostEngine { forgetTimeouts() }
        key.keep(revisions: Set(engines.map(\.revision)))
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
        for route in tests.keys.sorted() {
            guard var test = tests[route], let generator = subjects[route.generator] else {
                continue
            }
            // A router gets no tests while it has users. Its outage must not begin at its last test.
            if route.isEntry, hasUsers(at: now) { test.wasUsed(at: now.earlier(by: Self.userMemory)) }
            if let open = test.request {
                // The call or its answer may be lost.
                guard now - open.calledAt > open.call.wait + Self.callMargin else { continue }
                test.request?.calledAt = now
                calls.append(open.call)
            } else if isDue(route, test, every: interval, at: now) {
                let question = key.question(for: generator.engine, turn: test.turn)
                calls.append(test.begin(route, sides(of: route), question: question, at: now))
            }
            tests[route] = test
        }
        return calls
    }

    private func isDue(_ route: CanaryRoute, _ test: RouteTest, every interval: Duration, at now: Instant) -> Bool {
        let engines = sides(of: route).map(\.engine)
        let pause = now - test.resultAt
        let isInDoubt = test.outcome == .failed || engines.contains(where: \.isInDoubt)
        // A router passes on no DP rank, so its test would advance the round robin of the users.
        if route.isEntry, test.turn > 0, !isInDoubt, hasUsers(at: now) { return false }
        if test.turn == 0 || test.askedSlot != nil { return true }
        if test.outcome == .passed, let last = engines.last, key.isLearning(last, turn: test.turn) {
            return true
        }
        if isInDoubt { return pause >= min(Self.shortPause, interval) }
        guard pause >= interval * (route.isEntry ? Self.intervalsForRouter : 1) else { return false }
        let areUsersServed = engines.allSatisfy { $0.answersUsers && $0.failingRanks.isEmpty }
        guard areUsersServed else { return true }
        // The answers of users show the progress, so only the text needs a test. It costs most where it has to wait.
        let intervals = test.wait == nil ? Self.intervalsWithUsers : Self.intervalsAfterWait
        return now - test.waitsSince >= interval * intervals
    }

    private func hasUsers(at now: Instant) -> Bool {
        let showsUsers = subjects.values.contains {
            $0.progress.hasUsers || $0.hasAnsweredUsers(within: Self.userMemory, at: now)
        }
        if showsUsers { return true }
        return tests.contains { route, test in !route.isEntry && test.outcome == .busy }
    }

    // MARK: - Answers

    /// Takes the result of a call.
    /// - Returns: the next call, if the request stays open.
    public mutating func answered(_ answer: CanaryAnswer, at now: Instant, wall: WallTime) -> CanaryCall? {
        let route = answer.call.route
        guard var test = tests[route], let request = test.request, request.call.request == answer.call.request
        else { return nil }
        readSigns(of: answer, at: now)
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
        let beginsToFail = before.streak == nil && test.streak != nil
        if beginsToFail {
            // Tests of the other routes in the same slot show which side is to blame.
            for other in siblings(of: route) where tests[other]?.streak == nil {
                tests[other]?.askedSlot = answer.call.slot
            }
        }
        if let streak = test.streak, streak.last.isDirect { forgetTimeouts() }
        let mayChangeVerdict = test.outcome != before.outcome || test.streak != nil || before.askedSlot != nil
        if mayChangeVerdict { changes += 1 }
        return test.request?.call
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
        guard test.outcome == .busy else { return Self.failedAge }
        let isLost = sides(of: answer.call.route).contains { side in
            let shown = answer[side.engine.shard]
            guard shown.reply == nil, let ranks = shown.signs?.ranks, !ranks.isEmpty else {
                return false
            }
            return side.progress.showsAllRequests && ranks.allSatisfy { $0.held == 0 && $0.sending == 0 }
        }
        return isLost || test.isAnswerOverdue ? Self.lostAge : Self.longestAge
    }

    /// - Returns: false if the request is still open.
    private mutating func judgeReplies(
        _ answer: CanaryAnswer, _ test: inout RouteTest, at now: Instant, wall: WallTime
    ) -> Bool {
        let route = answer.call.route
        if let wait = overload(answer, test, at: now) {
            test.keepWaiting(wait, at: now)
            return true
        }
        for shard in route.engines {
            func fail(_ text: String, _ evidence: CanaryFinding.Evidence?, isRefusal: Bool = false) {
                let failure = RouteTest.Failure(
                    symptom: .error(shard.group, text), blame: evidence.map { .init(shard, $0) })
                test.fail(failure, isRefusal: isRefusal, at: now, wall: wall)
            }
            switch answer[shard].reply {
            // Each side reports a failed transfer. If only decode does, it has not reached prefill.
            case .failed(let text): fail(text, shard == route.prefill ? .reportsError : nil)
            case .unreachable(let text): fail(text, .unreachable)
            case .refused(let text):
                // An engine with a full queue is stalled here. Otherwise `overload` would have returned a wait.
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

    /// An engine that works may turn a test away, or give up on one that has waited. That is a wait, and no error.
    private func overload(_ answer: CanaryAnswer, _ test: RouteTest, at now: Instant) -> RouteTest.Wait? {
        let sides = sides(of: answer.call.route)
        for side in sides where side.engine.failsProbe && side.processesWork(at: now) {
            // An HTTP server that computes accepts no connections.
            if case .unreachable = answer[side.engine.shard].reply {
                return wait(for: side, .unclear, test, at: now)
            }
        }
        guard let full = sides.first(where: { answer[$0.engine.shard].isOverloaded == true }) else {
            return nil
        }
        guard case .refused = answer[full.engine.shard].reply, full.engine.role.isEngine else {
            return test.wait?.delay == .saturated ? test.wait : nil
        }
        return wait(for: full, activity(of: [full], at: now), test, at: now)
    }

    private mutating func judgeText(
        _ text: String, _ call: CanaryCall, _ test: inout RouteTest, at now: Instant, wall: WallTime
    ) {
        let route = call.route
        guard let engine = subjects[route.generator]?.engine else { return }
        let gist = TestQuestion.gist(of: text)
        let right = key.answers(of: engine)[call.question]
        let isRight = gist == right || gist == TestQuestion.all[call.question].knownAnswer
        // Any text passes while `key` has no answer to the question.
        if isRight || right.isEmpty {
            test.pass(at: now)
            for shard in route.engines { subjects[shard]?.passes += 1 }
            // A router may have chosen engines of another revision.
            if !route.isEntry { key.learn(gist, question: call.question, from: engine) }
            return
        }
        // Prefill computes the first token, and decode the others.
        let isFirstRight = gist.first?.hasPrefix(right[0]) == true
        let failure = RouteTest.Failure(
            symptom: .wrongText(text.shortened(to: 60), expected: right),
            blame: .init(isFirstRight ? route.generator : route.sender, .computesWrongToken))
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
                test.keepWaiting(.init(engine: route.generator, delay: .saturated), at: now)
            }
            return
        }
        test.countSteps(answer)
        let late = lateTest(answer, test, generator: generator, at: now)
        let sides = late.sides
        let isPrefillIdle = sides.count == 2 && sides[0].own != .advances
        if isPrefillIdle { askForComparison(&test) }
        guard let holder = sides.holder(isQueuedInDecode: late.isQueuedInDecode),
            let wait = wait(for: holder.subject, sides.activity, test, at: now)
        else {
            test.fail(late.timeout(of: sides), at: now, wall: wall)
            return
        }
        let endsErrors = wait.delay == .saturated && generator.engine.failingRanks.isEmpty
        test.keepWaiting(wait, endsErrors: endsErrors, at: now)
    }

    private func lateTest(_ answer: CanaryAnswer, _ test: RouteTest, generator: Subject, at now: Instant) -> LateTest {
        let prefill = answer.call.route.prefill
        let otherPrefills = subjects.values.filter { $0.engine.role == .prefill && $0.engine.shard != prefill }
        // A streak spans several requests. Before the open one, only passes within `siblingMemory` count.
        let recently = min(test.request?.began ?? now, now.earlier(by: Self.siblingMemory))
        return LateTest(
            answer: answer, test: test, prefill: prefill.flatMap { subjects[$0] }, generator: generator,
            overtaken: overtaken(answer.call, since: max(test.waitsSince, recently)),
            otherPrefills: isPrefillDraining ? .advances : activity(of: otherPrefills, at: now), now: now)
    }

    /// Nil if the test has failed. An unclear wait is a failure when it has outlasted every pass.
    private func wait(
        for subject: Subject, _ activity: Activity, _ test: RouteTest, at now: Instant
    ) -> RouteTest.Wait? {
        switch activity {
        case .stalled: return nil
        case .advances: return .init(engine: subject.engine.shard, delay: .saturated)
        case .unclear:
            guard now - (test.quietSince ?? now) < EngineProgress.longestPass else { return nil }
            return .init(
                engine: subject.engine.shard, delay: subject.processesWork(at: now) ? .processesWork : .unclear)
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
            let passes = tests[other]?.passedAt ?? [:]
            let sharesGenerator = other.generator == call.route.generator
            let began = sharesGenerator ? passes[call.rank] : passes.values.max()
            guard let began, began > time else { return nil }
            return sharesGenerator ? other.generator : other.prefill
        }
    }

    /// Prefill is idle. A test of another prefill group on the same DP rank shows whether decode has no room for it.
    private mutating func askForComparison(_ test: inout RouteTest) {
        guard let request = test.request, !request.isCompared else { return }
        let route = request.call.route
        let other = siblings(of: route).first {
            $0.generator == route.generator && tests[$0]?.outcome == .passed
        }
        guard let other else { return }
        tests[other]?.askedSlot = request.call.slot
        test.request?.isCompared = true
    }

    /// Whether no request must wait in an engine.
    func areEnginesIdle(at now: Instant) -> Bool {
        if hasUsers(at: now) { return false }
        return tests.allSatisfy { route, test in route.isEntry || test.outcome == .passed }
    }

    /// Forgets the timeouts that the fault of another engine may have caused.
    private mutating func forgetTimeouts() {
        for (route, test) in tests {
            guard let streak = test.streak else { continue }
            let mayBeConsequence = streak.symptom == .timeout || route.isEntry
            let isOwnFault = streak.last.isDirect || streak.blame?.evidence == .neverScheduled
            if mayBeConsequence, !isOwnFault { tests[route]?.streak = nil }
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
