// Judges each engine and each router by the results of its routes. A failing route has two sides, and only one gets the
// blame.

public import Base

/// The health of all that is tested, at one moment.
public struct CanaryAnalysis: Sendable {
    /// So many times as slow as its peers, a group does more harm than good.
    private static let slowFactor = 4.0
    /// A pass of at most so many seconds is never slow, so its peers need not be searched.
    private static let fastPassSeconds = 0.1
    /// Differences between shorter tests mean nothing.
    private static let fastTest = Duration.milliseconds(250)
    /// Keeps a factor from absurd counters within the range of `Int`.
    private static let largestFactor = 1e6
    /// The time from the first failed request to a finding.
    private static let findingDelay = Duration.seconds(15)
    /// Users count as answered for this time after their last token.
    private static let userMemory = Duration.seconds(60)

    private var health: [ShardID: Health] = [:]
    /// The engines that are not verified, each with what its tests get.
    private var unverified: [ShardID: TestReport] = [:]
    /// The engines for which a test waits, and those with a dropped question.
    private var holders: Set<ShardID> = []
    private var wavering: Set<ShardID> = []
    private var stalls: StallCounter = StallCounter()
    public private(set) var warnings: [CanaryWarning] = []

    public init() {}

    /// By rank 0.
    public subscript(shard: ShardID) -> Health { health[shard] ?? .unknown }

    /// `hasPassed`: whether the agreed state says that this generation has answered a test.
    public func report(of shard: ShardID, hasPassed: Bool) -> TestReport {
        var report = unverified[shard] ?? TestReport(hasPassed ? .passed : .pending)
        // The first request of an engine may wait for a compiler.
        if case .neverAnswered(let finding) = self[shard], finding.work == nil { report.result = .failing }
        if self[shard].toldFinding == nil {
            if holders.contains(shard) { report.delay = .saturated }
            if wavering.contains(shard) { report.dropsQuestion = true }
        }
        report.stalls = stalls.count(of: shard)
        report.overrulesProbe = self[shard].overrulesProbe
        return report
    }

    public mutating func judge(_ canary: Canary, _ timing: Timing, at now: Instant, wall: WallTime) {
        let before = health
        health = [:]
        unverified = [:]
        holders = []
        wavering = []
        warnings = []
        let subjects = canary.subjects.values.sorted { $0.engine.shard < $1.engine.shard }
        creditUnrouted(subjects, canary, timing, at: now)
        // A result counts until the next one is overdue.
        let interval = timing.canaryInterval ?? .zero
        let memory = interval * TestSchedule.intervalsForRouter + CanaryCall.longestWait * 2
        let tests = canary.tests.sorted { $0.key < $1.key }.filter { now - $0.value.results.resultAt < memory }
        for (route, test) in tests { credit(route, test, canary) }
        creditAnswersToUsers(subjects, at: now)
        for (route, test) in tests { assignBlame(route, test.results, canary, at: now) }
        for subject in subjects { keepFinding(of: subject, canary, at: now, wall: wall) }
        let horizon = now.earlier(by: interval * 2 + CanaryCall.longestWait)
        compareSpeeds(subjects, canary, after: before, since: horizon, at: now, wall: wall)
        for (route, test) in tests { markWrongModel(route, test, canary, after: before, wall: wall) }
        markUnknownAnswers(subjects, canary)
        for (route, test) in tests { markLongFailures(route, test, canary) }
        warn(subjects, canary)
        stalls.observe(subjects.map { ($0.engine.shard, self[$0.engine.shard]) }, at: now)
    }

    // MARK: - Signs of health

    /// An engine that has lost its partner may still be busy with their requests.
    private mutating func creditUnrouted(_ subjects: [Subject], _ canary: Canary, _ timing: Timing, at now: Instant) {
        let routed = Set(canary.tests.keys.flatMap(\.engines))
        for subject in subjects where !routed.contains(subject.engine.shard) {
            guard let routedAt = subject.routedAt, now - routedAt < timing.unresponsiveAfter else { continue }
            health[subject.engine.shard] = .busy
        }
    }

    /// An engine that refuses the tests may be too busy for its probes.
    private mutating func creditAnswersToUsers(_ subjects: [Subject], at now: Instant) {
        for subject in subjects where self[subject.engine.shard] == .unknown {
            if subject.hasAnsweredUsers(within: Self.userMemory, at: now) {
                health[subject.engine.shard] = .busy
            }
        }
    }

    /// The best route of an engine counts. A new engine also awaits the result of a long test.
    private mutating func credit(_ route: CanaryRoute, _ test: RouteTest, _ canary: Canary) {
        let results = test.results
        if results.outcome == .saturated, let holder = results.holder { holders.insert(holder) }
        if let engine = canary.subjects[route.generator]?.engine,
            test.dropped.areSome(of: canary.key.checked(for: engine, isLong: false))
        {
            wavering.insert(engine.shard)
        }
        let lacksKnownAnswer: Bool =
            canary.subjects[route.generator]?.engine.needsKnownAnswer == true && test.unknownAnswers?.isEmpty == false
        for engine in canary.sides(of: route).map(\.engine) where self[engine.shard] != .healthy {
            let shard = engine.shard
            let isNew = engine.awaitsTest || engine.hasPassed == false
            let lacksLongTest = isNew && !route.isEntry && test.awaitsLongTest
            if results.episode == nil, results.outcome == .passed, !lacksLongTest, !lacksKnownAnswer {
                health[shard] = .healthy
            } else if results.episode == nil, results.outcome == .saturated {
                health[shard] = .saturated
            } else if self[shard] == .unknown, results.outcome != .refused {
                health[shard] = .busy
            }
        }
    }

    // MARK: - Failing routes

    /// Gives the finding of a failing route to the engine that is to blame. Until an engine has passed a test, that
    /// test may be what is wrong.
    private mutating func assignBlame(
        _ route: CanaryRoute, _ results: RouteResults, _ canary: Canary, at now: Instant
    ) {
        let isRefused = results.outcome == .refused
        // A router refuses requests while it lacks workers, and its probe tells that.
        guard let episode = results.told, !(route.isEntry && isRefused) else { return }
        let failing = FailingRoute(route: route, episode: episode, canary: canary, now: now)
        guard let blame = failing.blame, let subject = canary.subjects[blame.engine] else { return }
        let finding = failing.finding(against: subject, blame)
        let answersUsers = canary.subjects[route.generator]?.hasAnsweredUsers(within: Self.userMemory, at: now) == true
        if subject.engine.awaitsTest || (subject.trustsTests && !isRefused) {
            let counts = episode == results.episode && failing.counts(finding, against: subject, blame)
            markFailing(blame.engine, finding, counts ? Self.period(of: episode) : nil)
        } else if isRefused || answersUsers {
            markUnverified(blame.engine, finding.symptom)
        } else {
            health[blame.engine] = .neverAnswered(finding)
        }
    }

    /// The route may have failed for long because of its other side. So only the time of the last failure counts.
    private static func period(of episode: Episode) -> BadPeriod {
        let end = episode.failedAt
        let start = end.earlier(by: max(episode.last.age, findingDelay)).notBefore(episode.since)
        let age = episode.last.isGuess ? episode.last.age : end - episode.since
        return BadPeriod(span: min(start, end)...end, isProven: episode.last.isProof, age: age)
    }

    /// An engine with several failing routes keeps the finding with a proof, and then the one that has lasted longest.
    private mutating func markFailing(_ shard: ShardID, _ finding: CanaryFinding, _ period: BadPeriod?) {
        func strength(_ period: BadPeriod?) -> (Int, Duration) {
            period.map { ($0.isProven ? 2 : 1, $0.age) } ?? (0, .zero)
        }
        if case .failing(_, let other) = self[shard], strength(other) >= strength(period) { return }
        health[shard] = .failing(finding, period)
    }

    /// Neither an election nor the return of a node repairs anything. So the agreed finding lasts until a test passes,
    /// users get tokens, or another engine has the blame. A guess also ends with a pass.
    private mutating func keepFinding(of subject: Subject, _ canary: Canary, at now: Instant, wall: WallTime) {
        let engine = subject.engine
        guard engine.finding?.isSlow == false || engine.silentNode != nil else { return }
        guard self[engine.shard].toldFinding == nil, unverified[engine.shard] == nil else { return }
        var finding = engine.finding ?? CanaryFinding(route: [engine.shard.group], .timeout, .alone, since: wall)
        finding.silentNode = engine.silentNode
        let doTokensDisprove = subject.hasTokens(at: now) && !finding.symptom.isWrongText
        let own = canary.tests.filter { $0.key.engines.contains(engine.shard) }
        // A pass with another partner says nothing about a path.
        let same = own.filter { $0.key.engines.map(\.group) == finding.route }
        let tests = same.isEmpty ? own : same
        let isRefuted = tests.contains { route, test in
            let results = test.results
            if results.outcome == .refused { return true }
            if results.told != nil, route.engines.contains(where: { self[$0].toldFinding != nil }) { return true }
            if results.awaitsRelapse { return false }
            guard results.episode == nil, results.outcome == .saturated else {
                return results.episode == nil && results.outcome == .passed
            }
            guard finding.isGuess, subject.progress.hasComputed(since: test.createdAt) else { return doTokensDisprove }
            // The first readings of a route cannot show yet that passes are in vain.
            let hasStoodStill = finding.evidence.isDirect || finding.work != nil
            return doTokensDisprove || hasStoodStill || now - test.createdAt > Self.findingDelay
        }
        // Without a route, no test could refute the finding.
        guard !tests.isEmpty, !isRefuted else { return }
        if tests.values.contains(where: { $0.results.awaitsRelapse && $0.results.goodAt != nil }) {
            finding.isDamped = true
        }
        health[engine.shard] = subject.trustsTests ? .failing(finding, nil) : .neverAnswered(finding)
    }

    /// A model that misses the known answer to every question gives wrong text. A restart would load the same model.
    private mutating func markWrongModel(
        _ route: CanaryRoute, _ test: RouteTest, _ canary: Canary, after before: [ShardID: Health], wall: WallTime
    ) {
        guard let engine: CanaryEngine = canary.subjects[route.generator]?.engine, engine.needsKnownAnswer == true,
            canary.key.isUnverified(engine), self[engine.shard].toldFinding == nil,
            test.unknownAnswers?.count == TestQuestion.all.count, let text: String = test.unknownAnswers?[0]
        else { return }
        health[engine.shard] = .neverAnswered(
            CanaryFinding(
                route: route.engines.map(\.group), .wrongText(text, expected: TestQuestion.all[0].knownAnswer),
                route.prefill == nil ? .alone : .unexplained, since: before[engine.shard]?.toldFinding?.since ?? wall))
    }

    private mutating func markUnverified(_ shard: ShardID, _ symptom: CanaryFinding.Symptom?) {
        var report = TestReport(.unverified)
        report.symptom = symptom
        unverified[shard] = report
    }

    // MARK: - Slow groups

    private mutating func compareSpeeds(
        _ subjects: [Subject], _ canary: Canary, after before: [ShardID: Health], since horizon: Instant,
        at now: Instant, wall: WallTime
    ) {
        let working = subjects.filter { [.healthy, .saturated].contains(self[$0.engine.shard]) }
        for subject in subjects where self[subject.engine.shard].toldFinding?.answers != .no {
            let engine = subject.engine
            guard let symptom = slowTests(of: engine, canary) ?? slowPasses(of: subject, among: working, since: horizon)
            else { continue }
            let since = before[engine.shard]?.finding.flatMap { $0.isSlow ? $0.since : nil } ?? wall
            let finding = CanaryFinding(route: [engine.shard.group], symptom, .alone, since: since)
            health[engine.shard] = .failing(finding, BadPeriod(span: now...now, age: wall - since))
        }
    }

    /// Compares the best test of an idle successor with that of the old groups.
    private func slowTests(of engine: CanaryEngine, _ canary: Canary) -> CanaryFinding.Symptom? {
        guard engine.isOnTrial == true, let best = canary.bestTime(of: engine.shard) else { return nil }
        let olds = canary.subjects.values.map(\.engine).filter {
            $0.role == engine.role && $0.revision < engine.revision
        }
        guard let old = olds.compactMap({ canary.bestTime(of: $0.shard) }).min() else { return nil }
        let factor = best / max(old, Self.fastTest)
        return factor < Self.slowFactor ? nil : .slow(factor: Int(factor), best: best, old: old)
    }

    /// Compares an engine with its median peer. The engines measure their passes themselves, so queues do not count.
    private func slowPasses(of subject: Subject, among working: [Subject], since horizon: Instant)
        -> CanaryFinding.Symptom?
    {
        func recentPaces(_ subject: Subject) -> [Pace] {
            // A slow engine needs long for its next pass.
            subject.progress.paces.filter { (horizon - $0.time).inSeconds <= $0.seconds * 2 }
        }
        let engine = subject.engine
        let paces = recentPaces(subject)
        // One slow pass may be the first use of a kernel. It counts only against an engine that awaits its test.
        let neededPaces = engine.awaitsTest ? 1 : 2
        guard paces.count >= neededPaces, let last = paces.last, last.seconds > Self.fastPassSeconds else { return nil }
        let peers = working.filter { $0.engine.isPeer(of: engine) }.map(recentPaces).filter { !$0.isEmpty }
        guard !peers.isEmpty else { return nil }
        let factors = paces.suffix(neededPaces).map { pace in
            let alike = peers.compactMap {
                $0.reversed().min { abs($0.units - pace.units) < abs($1.units - pace.units) }
            }
            return alike.map(pace.slowdown).sorted()[(alike.count - 1) / 2]
        }
        // SGLang times a lone pass through all stages of a pipeline, and one of many through one stage.
        let stages = engine.role == .decode ? 1 : engine.shape.pipelineStages
        guard let factor = factors.min(), factor >= max(Self.slowFactor, 2 * Double(stages)) else { return nil }
        return .slow(factor: Int(min(factor, Self.largestFactor)))
    }

    // MARK: - Warnings

    private mutating func markUnknownAnswers(_ subjects: [Subject], _ canary: Canary) {
        for subject in subjects where [.decode, .mixed].contains(subject.engine.role) {
            guard subject.engine.needsKnownAnswer != true else { continue }
            guard canary.key.isUnverified(subject.engine), unverified[subject.engine.shard] == nil else { continue }
            let text = canary.key.sample(of: subject.engine)?.spaced
            markUnverified(subject.engine.shard, text.map { .wrongText($0, expected: TestQuestion.all[0].knownAnswer) })
        }
    }

    /// An upgrade of the agent must not make a deployment unverified, so it gets only a warning then.
    private mutating func markLongFailures(_ route: CanaryRoute, _ test: RouteTest, _ canary: Canary) {
        guard test.longFailures.count > 1, let engine = canary.subjects[route.generator]?.engine else { return }
        let finding = CanaryFinding(test.longFailures[0], on: route, .alone)
        if engine.predatesLongTests {
            if warnings.isEmpty { warnings.append(.neverPassed(finding)) }
        } else if !canary.key.trustsLongTests(engine), unverified[engine.shard] == nil {
            markUnverified(engine.shard, finding.symptom)
            unverified[engine.shard]?.isLong = true
        }
    }

    private mutating func warn(_ subjects: [Subject], _ canary: Canary) {
        let isUnstable = canary.tests.contains { route, test in
            guard test.results.outcome == .passed, let engine = canary.subjects[route.generator]?.engine else {
                return false
            }
            return canary.key.isUnstable(engine, turn: test.turn)
        }
        if isUnstable { warnings.append(.unknownAnswers(areStable: false)) }
        let blind = subjects.first {
            $0.engine.role.isEngine && $0.passes > 2 && $0.progress.isBlind
        }
        if let blind { warnings.append(.noProgressCounters(blind.engine.shard.group)) }
        for subject in subjects {
            guard let (rank, found) = subject.progress.collapses.min(by: { $0.key < $1.key }) else { continue }
            warnings.append(.draftsRejected(subject.engine.shard.group, rank: rank, found))
        }
    }
}

extension CanaryFinding {
    init(_ episode: Episode, on route: CanaryRoute, _ evidence: Evidence) {
        let last = episode.last
        self.init(
            route: route.engines.map(\.group), rank: episode.call.rank, last.symptom, evidence, since: episode.lastGood)
        isPartial = episode.isPartial
        isLong = episode.call.isLong
        isRankStalled = last.sign == .admitsNothing
        work = last.work
    }
}
