// Judges each engine and each router by the results of its routes. A failing route has two sides, and only one gets the
// blame.

public import Base

/// The health of all that is tested, at one moment.
public struct CanaryAnalysis: Sendable {
    /// So many times as slow as its peers, a group does more harm than good.
    private static let slowFactor = 4.0
    /// A pass of at most so many seconds is never slow, so its peers need not be searched.
    private static let fastPassSeconds = 0.1
    /// Keeps a factor from absurd counters within the range of `Int`.
    private static let largestFactor = 1e6
    /// The time from the first failed request to a finding.
    private static let findingDelay = Duration.seconds(10)
    /// Users count as answered for this time after their last token.
    private static let userMemory = Duration.seconds(60)

    private struct Moment: Hashable {
        let instant: Instant
        let wall: WallTime
    }

    private var health: [ShardID: Health] = [:]
    /// The failures that the last leader had found, and about which the tests of this one have said nothing yet.
    private var inherited: [ShardID: Health]
    /// Since when each engine has had the blame, and when it last had it.
    private var blamed: [ShardID: (since: Instant, last: Instant)] = [:]
    private var slowSince: [ShardID: Moment] = [:]
    /// The engines that are not verified, each with what its tests get.
    private var unverified: [ShardID: TestReport] = [:]
    private var delays: [ShardID: TestReport.Delay] = [:]
    public private(set) var warnings: [CanaryWarning] = []

    public init(inherited: [ShardID: Health] = [:]) { self.inherited = inherited }

    /// By rank 0.
    public subscript(shard: ShardID) -> Health { health[shard] ?? .unknown }

    /// `hasPassed`: whether the agreed state says that this generation has answered a test.
    public func report(of shard: ShardID, hasPassed: Bool) -> TestReport {
        var report = unverified[shard] ?? TestReport(hasPassed ? .passed : .pending)
        if case .neverAnswered = self[shard] { report.result = .failing }
        if self[shard].finding == nil { report.delay = delays[shard] }
        report.overrulesProbe = self[shard].overrulesProbe
        return report
    }

    public mutating func judge(_ canary: Canary, _ timing: Timing, at now: Instant, wall: WallTime) {
        health = [:]
        unverified = [:]
        delays = [:]
        warnings = []
        blamed = blamed.filter { now - $0.value.last < Self.findingDelay * 2 }
        let subjects = canary.subjects.values.sorted { $0.engine.shard < $1.engine.shard }
        creditUnrouted(subjects, canary, timing, at: now)
        // A result counts until the next one is overdue.
        let longestPause = (timing.canaryInterval ?? .zero) * Canary.intervalsAfterWait
        let memory = longestPause + CanaryCall.longestWait * 2
        let tests = canary.tests.sorted { $0.key < $1.key }.filter { now - $0.value.resultAt < memory }
        for (route, test) in tests { credit(route, test) }
        creditAnswersToUsers(subjects, at: now)
        compareSpeeds(subjects, at: now, wall: wall)
        for (route, test) in tests { assignBlame(route, test, canary, at: now) }
        keepInherited(canary)
        markUnknownAnswers(subjects, canary)
        warn(subjects, canary)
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

    /// An engine with several passing routes is healthy for the shortest of their times.
    private mutating func credit(_ route: CanaryRoute, _ test: RouteTest) {
        if test.outcome == .busy, let wait = test.wait { delays[wait.engine] = wait.delay }
        for shard in route.engines {
            if test.outcome == .passed, let since = test.healthySince {
                if case .healthy(let time) = self[shard], time <= test.resultAt - since { continue }
                health[shard] = .healthy(for: test.resultAt - since)
            } else if self[shard] == .unknown, test.outcome != .refused {
                health[shard] = .busy
            }
        }
    }

    // MARK: - Failing routes

    private mutating func assignBlame(_ route: CanaryRoute, _ test: RouteTest, _ canary: Canary, at now: Instant) {
        guard let streak = test.streak, streak.isConfirmed else { return }
        let isRefused = test.outcome == .refused
        // A router refuses requests while it lacks workers, and its probe tells that.
        if route.isEntry, isRefused { return }
        guard let blame = FailingRoute(route: route, streak: streak, canary: canary, now: now).blame else { return }
        guard let subject = canary.subjects[blame.engine] else { return }
        let finding = CanaryFinding(
            route: route.engines.map(\.group), rank: streak.call.rank, streak.symptom,
            blame.evidence, since: streak.lastGood)
        let engine = subject.engine
        let hasPassed = route.isEntry ? subject.hasPassed : engine.isTestable
        // If no test has ever passed, the tests may be what is wrong.
        let isTestTrusted = hasPassed && !isRefused
        let answersUsers = canary.subjects[route.generator]?.hasAnsweredUsers(within: Self.userMemory, at: now) == true
        if isTestTrusted || engine.awaitsTest {
            markFailing(blame.engine, finding, streak, until: test.resultAt, at: now)
        } else if isRefused || answersUsers {
            markUnverified(blame.engine, finding.symptom)
        } else {
            health[blame.engine] = .neverAnswered(finding)
        }
    }

    /// An engine with several failing routes keeps the finding with the longest proof, and then the oldest one.
    private mutating func markFailing(
        _ shard: ShardID, _ finding: CanaryFinding, _ streak: RouteTest.FailureStreak, until resultAt: Instant,
        at now: Instant
    ) {
        // The route may have failed for long because of its other side, so only the time since `blamedSince` counts.
        let blamedSince = blamed[shard]?.since ?? now.earlier(by: max(streak.last.age, Self.findingDelay))
        blamed[shard] = (since: blamedSince, last: now)
        let duration = resultAt - max(streak.since, blamedSince)
        let proven = streak.provenSince.map { resultAt - max($0, blamedSince) } ?? .zero
        if case .failing(let other, let otherDuration, let otherProven) = self[shard], !other.isSlow {
            let isOtherStronger = (otherProven, otherDuration) >= (proven, duration)
            if isOtherStronger { return }
        }
        health[shard] = .failing(finding, for: duration, provenFor: proven)
    }

    /// A change of the leader repairs nothing. So an inherited failure lasts until a route of its engine has a verdict.
    private mutating func keepInherited(_ canary: Canary) {
        inherited = inherited.filter { shard, _ in
            !canary.tests.contains { route, test in route.engines.contains(shard) && hasVerdict(route, test) }
        }
        // Without a route, no test could refute the failure. A router gets its route only after its first report.
        for (shard, failure) in inherited where canary.tests.keys.contains(where: { $0.engines.contains(shard) }) {
            health[shard] = failure
        }
    }

    /// Whether the route works or refuses its tests, or one of its engines has the blame.
    private func hasVerdict(_ route: CanaryRoute, _ test: RouteTest) -> Bool {
        if [.passed, .refused].contains(test.outcome) || test.wait?.delay == .saturated { return true }
        return route.engines.contains { shard in
            switch self[shard] {
            case .failing, .neverAnswered: true
            case .unknown, .healthy, .busy: unverified[shard] != nil
            }
        }
    }

    private mutating func markUnverified(_ shard: ShardID, _ symptom: CanaryFinding.Symptom?) {
        var report = TestReport(.unverified)
        report.symptom = symptom
        unverified[shard] = report
    }

    // MARK: - Slow groups

    /// The engines measure their passes themselves, so queues do not count.
    private mutating func compareSpeeds(_ subjects: [Subject], at now: Instant, wall: WallTime) {
        let before = slowSince
        slowSince = [:]
        for subject in subjects {
            let engine = subject.engine
            // SGLang times a lone pass through all stages of a pipeline, and one of many through one stage.
            let stages = engine.role == .decode ? 1 : engine.shape.pipelineStages
            let limit = max(Self.slowFactor, 2 * Double(stages))
            guard let factor = slowdown(of: subject, among: subjects), factor >= limit else { continue }
            let since = before[engine.shard] ?? Moment(instant: now, wall: wall)
            slowSince[engine.shard] = since
            let finding = CanaryFinding(
                route: [engine.shard.group], .slow(factor: Int(min(factor, Self.largestFactor))), .alone,
                since: since.wall)
            let time = (now - since.instant).flooredToSeconds
            health[engine.shard] = .failing(finding, for: time, provenFor: time)
        }
    }

    /// How many times as slow as its median peer an engine is. Nil if it is fast, or cannot be compared.
    private func slowdown(of subject: Subject, among subjects: [Subject]) -> Double? {
        let engine = subject.engine
        let paces = subject.progress.paces
        // One slow pass may be the first use of a kernel. It counts only against an engine that awaits its test.
        let neededPaces = engine.awaitsTest ? 1 : 2
        guard paces.count >= neededPaces, let last = paces.last, last.seconds > Self.fastPassSeconds else { return nil }
        let peers = subjects.filter { $0.engine.isPeer(of: engine) }.compactMap(\.progress.paces.last)
        guard !peers.isEmpty else { return nil }
        let median = (peers.count - 1) / 2
        let factors = paces.suffix(neededPaces).map { pace in peers.map(pace.slowdown).sorted()[median] }
        return factors.min()
    }

    // MARK: - Warnings

    private mutating func markUnknownAnswers(_ subjects: [Subject], _ canary: Canary) {
        for subject in subjects where [.decode, .mixed].contains(subject.engine.role) {
            guard canary.key.isUnverified(subject.engine), unverified[subject.engine.shard] == nil else { continue }
            let text = canary.key.sample(of: subject.engine)?.spaced
            markUnverified(subject.engine.shard, text.map { .wrongText($0, expected: TestQuestion.all[0].knownAnswer) })
        }
    }

    private mutating func warn(_ subjects: [Subject], _ canary: Canary) {
        let isUnstable = canary.tests.contains { route, test in
            guard test.outcome == .passed, let engine = canary.subjects[route.generator]?.engine else { return false }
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
