// Sends test requests along the routes of the cluster, also under traffic, and checks their text. `/health` cannot do that: it
// passes no transfer, runs no step of decode, and fails while an engine is busy. Protocols/health.md has the rules.

import Profiles
public import Base

/// What a leader remembers about its test requests. A new leader begins without it.
public struct Canary: Hashable, Sendable {
    /// The time between two requests while something is in doubt.
    private static let shortPause = Duration.seconds(2)
    /// A failing request is replaced after this time, because it may be lost although the route works again.
    private static let failedAge = Duration.seconds(20)
    private static let longestAge = Duration.seconds(1800)
    /// An engine is tested with so many partners. Two show which side of a route is to blame.
    private static let partners = 2
    /// An unknown answer counts as right after the model has given it so often in a row.
    private static let repetitions = 3
    private static let learningTurns = 4 * TestQuestion.all.count

    private(set) var subjects: [ShardID: Subject] = [:]
    private(set) var tests: [CanaryRoute: RouteTest] = [:]
    /// For each revision that has passed a test, the right answers that it has given.
    public private(set) var rightAnswers: [UInt64: [TestQuestion.Gist]] = [:]
    /// The last unknown answers to each question.
    private var guesses: [UInt64: [Int: [TestQuestion.Gist]]] = [:]
    /// Rises when a result may change a verdict.
    public private(set) var changes = 0
    /// Whether a prefill group that is not tested any more still finishes its requests.
    public var isPrefillDraining = false

    public init() {}

    // MARK: - Routes

    /// Sets the engines and routers that are tested.
    public mutating func watch(
        _ engines: [CanaryEngine], canPair: (ShardID, ShardID) -> Bool, at now: Instant
    ) {
        let before = subjects
        subjects = [:]
        for engine in engines {
            subjects[engine.shard] =
                before[engine.shard]
                ?? Subject(engine: engine, progress: EngineProgress(engine.role))
            subjects[engine.shard]?.engine = engine
            // The probation of an ejected group begins now, even if it has long passed its tests.
            guard engine.awaitsTest, before[engine.shard]?.engine.awaitsTest == false else {
                continue
            }
            for route in tests.keys where route.engines.contains(engine.shard) {
                tests[route]?.soundSince = nil
            }
        }
        let routes = Self.routes(among: engines, canPair)
        tests = Dictionary(
            uniqueKeysWithValues: routes.enumerated().map { index, route in
                (route, tests[route] ?? RouteTest(offset: index * 7, at: now))
            })
        for shard in routes.flatMap(\.engines) { subjects[shard]?.routedAt = now }
        // The requests of an engine that is gone may have blocked the others.
        if before.keys.contains(where: { subjects[$0] == nil && $0.group.role != .router }) {
            forgetTimeouts()
        }
        let revisions = Set(engines.map(\.revision))
        rightAnswers = rightAnswers.filter { revisions.contains($0.key) }
        guesses = guesses.filter { revisions.contains($0.key) }
    }

    private static func routes(among engines: [CanaryEngine], _ canPair: (ShardID, ShardID) -> Bool)
        -> [CanaryRoute]
    {
        let prefills = engines.filter { $0.role == .prefill }.map(\.shard)
        let decodes = engines.filter { $0.role == .decode }.map(\.shard)
        func choose(for index: Int, from others: [ShardID], _ fits: (ShardID) -> Bool) -> [ShardID]
        {
            var chosen: [ShardID] = []
            for step in others.indices where chosen.count < partners {
                let other = others[(index + step) % others.count]
                if fits(other) { chosen.append(other) }
            }
            return chosen
        }
        var routes = engines.filter { [.mixed, .router].contains($0.role) }.map {
            CanaryRoute($0.shard)
        }
        for (index, prefill) in prefills.enumerated() {
            routes += choose(for: index, from: decodes) { canPair(prefill, $0) }
                .map { CanaryRoute(prefill: prefill, $0) }
        }
        for (index, decode) in decodes.enumerated() {
            routes += choose(for: index, from: prefills) { canPair($0, decode) }
                .map { CanaryRoute(prefill: $0, decode) }
        }
        return routes.uniqued.sorted()
    }

    func sides(of route: CanaryRoute) -> [Subject] { route.engines.compactMap { subjects[$0] } }

    /// The other routes that share an engine with this one. A router shares all.
    func siblings(of route: CanaryRoute) -> [CanaryRoute] {
        tests.keys.filter { other in
            other != route && !other.isEntry
                && (route.isEntry || other.engines.contains(where: route.engines.contains))
        }.sorted()
    }

    // MARK: - Calls

    /// The calls that are due.
    public mutating func calls(every interval: Duration, at now: Instant) -> [CanaryCall] {
        var calls: [CanaryCall] = []
        for route in tests.keys.sorted() {
            guard var test = tests[route] else { continue }
            if let open = test.request {
                // The call or its answer may be lost.
                guard now - open.calledAt > open.call.wait + .seconds(6) else { continue }
                test.request?.calledAt = now
                calls.append(open.call)
            } else if test.turn == 0 || now - test.resultAt >= pause(of: route, test, interval) {
                let question = question(for: route, turn: test.turn)
                calls.append(test.begin(route, sides(of: route), question: question, at: now))
            }
            tests[route] = test
        }
        return calls
    }

    private func pause(of route: CanaryRoute, _ test: RouteTest, _ interval: Duration) -> Duration {
        if test.askedSlot != nil { return .zero }
        let engines = sides(of: route).map(\.engine)
        let isInDoubt =
            test.outcome == .failed
            || engines.contains {
                $0.awaitsTest || $0.isStopped || $0.failsProbe || !$0.failingRanks.isEmpty
            }
        if test.outcome == .passed, isLearning(route, turn: test.turn) { return .zero }
        return isInDoubt ? min(Self.shortPause, interval) : interval * (route.isEntry ? 3 : 1)
    }

    // MARK: - Answers

    /// Takes the result of a call.
    /// - Returns: the next call, if the request stays open.
    public mutating func answered(_ answer: CanaryAnswer, at now: Instant, wall: WallTime)
        -> CanaryCall?
    {
        let route = answer.call.route
        guard var test = tests[route], let request = test.request,
            request.call.request == answer.call.request
        else { return nil }
        for shard in route.engines {
            if let signs = answer[shard].earlier {
                subjects[shard]?.progress.read(signs, at: now + (.zero - CanaryCall.readingGap))
            }
            if let signs = answer[shard].signs { subjects[shard]?.progress.read(signs, at: now) }
        }
        let before = test
        let isLate = !judgeReplies(answer, &test, at: now, wall: wall)
        if isLate { judgeDelay(answer, &test, at: now, wall: wall) }
        let ageLimit = test.outcome == .busy ? Self.longestAge : Self.failedAge
        if isLate, now - request.began < ageLimit {
            test.request?.call.wait = RouteTest.nextWait
            test.request?.calledAt = now
        } else {
            test.request = nil
        }
        tests[route] = test
        if before.trouble == nil, test.trouble != nil {
            for other in siblings(of: route) where tests[other]?.trouble == nil {
                tests[other]?.askedSlot = answer.call.slot
            }
        }
        if test.trouble?.clue?.isDirect ?? false { forgetTimeouts() }
        if test.outcome != before.outcome || test.trouble != nil || before.askedSlot != nil {
            changes += 1
        }
        return test.request?.call
    }

    /// - Returns: false if the request is still open.
    private mutating func judgeReplies(
        _ answer: CanaryAnswer, _ test: inout RouteTest, at now: Instant, wall: WallTime
    ) -> Bool {
        let route = answer.call.route
        let since = test.request?.calledAt ?? now
        for shard in route.engines {
            switch answer[shard].reply {
            // SGLang fails a request that has waited for some minutes, also a user's.
            case .failed
            where test.outcome == .busy && now - (test.request?.began ?? now) >= .seconds(240):
                test.excuse(at: now)
            case .failed(let text):
                // Each side reports a failed transfer. If only decode does, it has not reached prefill.
                let clue = shard == route.prefill ? RouteTest.Clue(shard, .reportsError) : nil
                test.fail(.error(shard.group, text), clue, since: since, at: now, wall: wall)
            case .unreachable(let text):
                test.fail(
                    .error(shard.group, text), .init(shard, .unreachable), since: since, at: now,
                    wall: wall)
            case .refused
            where subjects[shard]?.progress.signs?.hasQueue ?? false
                && subjects[shard]?.progress.computes(within: .seconds(60), at: now) ?? false:
                test.excuse(at: now)
            case .refused(let text):
                test.fail(
                    .error(shard.group, text), .init(shard, .reportsError), isRefusal: true,
                    since: since, at: now, wall: wall)
            case .answered, nil: continue
            }
            return true
        }
        guard case .answered(let text) = answer.generator.reply,
            route.prefill == nil || answer.prefill.reply != nil
        else { return false }
        let (gist, right) = (TestQuestion.gist(of: text), answers(for: route)[answer.call.question])
        let known = TestQuestion.all[answer.call.question].knownAnswer
        if gist == known || !gist.isEmpty && (right.isEmpty || gist == right) {
            test.pass(at: now)
            learn(gist, answer.call, isRight: gist == known || gist == right)
            return true
        }
        // Prefill computes the first token, and decode the others.
        let expected = right.isEmpty ? known : right
        let isFirstRight = gist.first?.hasPrefix(expected[0]) ?? false

        test.fail(
            .wrongText(text.shortened(to: 60), expected: expected),
            .init(isFirstRight ? route.generator : route.sender, .computesWrongToken),
            since: since, at: now, wall: wall)
        return true
    }

    private mutating func judgeDelay(
        _ answer: CanaryAnswer, _ test: inout RouteTest, at now: Instant, wall: WallTime
    ) {
        let prefillWorks =
            isPrefillDraining
            || subjects.values.contains { $0.engine.role == .prefill && $0.isOccupied(at: now) }
        let route = answer.call.route
        let delay =
            route.isEntry
            ? areEnginesIdle(at: now) ? RouteTest.Delay.fault(nil) : .busy
            : test.explainDelay(answer, sides(of: route), prefillWorks: prefillWorks, at: now)
        guard case .fault(let clue) = delay else {
            return test.excuse(
                keepsErrors: subjects[route.generator]?.engine.failingRanks.isEmpty == false,
                at: now)
        }
        var since = test.request?.calledAt ?? now
        if let clue, clue.isDirect, let still = subjects[clue.engine]?.progress.stillSince {
            since = min(since, still)
        }
        test.fail(.timeout, clue, since: since, at: now, wall: wall)
    }

    /// Whether no request must wait in an engine.
    func areEnginesIdle(at now: Instant) -> Bool {
        tests.allSatisfy { $0.key.isEntry || $0.value.outcome == .passed }
            && subjects.values.allSatisfy {
                !($0.progress.signs?.hasQueue ?? false)
                    && !($0.engine.role == .prefill && $0.isOccupied(at: now))
            }
    }

    /// Forgets the timeouts that the fault of another engine may have caused.
    private mutating func forgetTimeouts() {
        for (route, test) in tests {
            guard let trouble = test.trouble, trouble.symptom == .timeout || route.isEntry else {
                continue
            }
            let isOwn = trouble.clue.map { $0.isDirect || $0.evidence == .neverScheduled } ?? false
            if !isOwn { tests[route]?.trouble = nil }
        }
    }

    // MARK: - Right answers

    private func answers(for route: CanaryRoute) -> [TestQuestion.Gist] {
        let engine = subjects[route.generator]?.engine
        let lists = [
            engine?.rightAnswers ?? [], engine.flatMap { rightAnswers[$0.revision] } ?? [],
        ]
        return TestQuestion.all.indices.map { question in
            lists.compactMap { $0.dropFirst(question).first }.first { !$0.isEmpty } ?? []
        }
    }

    /// A trained model gets all questions. For another one, a single stable answer must do.
    private func isLearning(_ route: CanaryRoute, turn: Int) -> Bool {
        guard !route.isEntry, turn < Self.learningTurns else { return false }
        let answers = answers(for: route)
        return answers.allSatisfy(\.isEmpty)
            || answers.contains([])
                && zip(answers, TestQuestion.all).contains { $0 == $1.knownAnswer }
    }

    private func question(for route: CanaryRoute, turn: Int) -> Int {
        let answers = answers(for: route)
        let checked = answers.indices.filter { !answers[$0].isEmpty }
        guard !checked.isEmpty else { return turn / (Self.repetitions + 1) % answers.count }
        return isLearning(route, turn: turn) ? turn % answers.count : checked[turn % checked.count]
    }

    /// A model with random weights knows no answer. Its own answers count if they are always the same.
    private mutating func learn(_ gist: TestQuestion.Gist, _ call: CanaryCall, isRight: Bool) {
        guard let revision = subjects[call.route.generator]?.engine.revision else { return }
        for shard in call.route.engines { subjects[shard]?.passes += 1 }
        // A router may have chosen engines of another revision.
        guard !call.route.isEntry else { return }
        let recent = (guesses[revision]?[call.question] ?? []).suffix(Self.repetitions - 1) + [gist]
        guesses[revision, default: [:]][call.question] = Array(recent)
        var answers = answers(for: call.route)
        if answers[call.question].isEmpty,
            isRight
                || answers.allSatisfy(\.isEmpty)
                    && recent.count(where: { $0 == gist }) == Self.repetitions
        {
            answers[call.question] = gist
        }
        rightAnswers[revision] = answers
    }

    /// Whether a revision has had enough tests, and still has no answer that can be checked.
    var hasUnstableAnswers: Bool {
        tests.contains { route, test in
            !route.isEntry && test.outcome == .passed && test.turn > Self.learningTurns
                && answers(for: route).allSatisfy(\.isEmpty)
        }
    }
}
