// Judges each engine and each router by the results of its routes. A failing route has two sides, and only one gets the
// blame.

public import Base

/// The health of all that is tested, at one moment.
public struct CanaryAnalysis: Sendable {
    /// So many times as slow as its peers, a group does more harm than good.
    private static let slowFactor = 4.0
    /// The time from the first failed request to a finding.
    private static let findingDelay = Duration.seconds(10)
    /// Users count as answered for this time after their last token.
    private static let userMemory = Duration.seconds(60)

    private struct Moment: Hashable {
        let instant: Instant
        let wall: WallTime
    }

    private var health: [ShardID: Health] = [:]
    /// Since when each engine has had the blame, and when it last had it.
    private var blamed: [ShardID: (since: Instant, last: Instant)] = [:]
    private var slowSince: [ShardID: Moment] = [:]
    /// The engines that are not verified, each with what its tests get.
    private var unverified: [ShardID: TestReport] = [:]
    private var delays: [ShardID: TestReport.Delay] = [:]
    public private(set) var warnings: [CanaryWarning] = []

    public init() {}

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
        // An engine that has lost its partner may still be busy with their requests.
        let routed = Set(canary.tests.keys.flatMap(\.engines))
        for subject in subjects where !routed.contains(subject.engine.shard) {
            if let last = subject.routedAt, now - last < timing.unresponsiveAfter {
                health[subject.engine.shard] = .busy
            }
        }
        let memory = (timing.canaryInterval ?? .zero) * 6 + CanaryCall.longestWait * 2
        let tests = canary.tests.sorted { $0.key < $1.key }.filter {
            now - $0.value.resultAt < memory
        }
        for (route, test) in tests { credit(route, test) }
        // An engine that refuses the tests may be too busy for its probes.
        for subject in subjects where self[subject.engine.shard] == .unknown {
            if subject.hasAnsweredUsers(within: Self.userMemory, at: now) {
                health[subject.engine.shard] = .busy
            }
        }
        compareSpeeds(subjects, at: now, wall: wall)
        for (route, test) in tests { assignBlame(route, test, canary, at: now) }
        warn(subjects, canary)
    }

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
        guard let streak = test.streak, streak.isConfirmed, var blame = culprit(of: route, streak, canary, at: now)
        else { return }
        if blame.engine == streak.last.working, let other = route.engines.first(where: { $0 != blame.engine }) {
            blame = streak.blame ?? .init(other, .unexplained)
        }
        guard let subject = canary.subjects[blame.engine] else { return }
        let finding = CanaryFinding(
            route: route.engines.map(\.group), rank: streak.call.rank, streak.symptom,
            blame.evidence, since: streak.lastGood)
        let engine = subject.engine
        let hasPassed = route.isEntry ? subject.hasPassed : engine.isTestable
        // A router refuses requests while it lacks workers, and its probe tells that.
        if route.isEntry, test.outcome == .refused { return }
        guard hasPassed && test.outcome != .refused || engine.awaitsTest else {
            let answersUsers = canary.subjects[route.generator]?.hasAnsweredUsers(within: Self.userMemory, at: now)
            if test.outcome == .refused || answersUsers == true {
                markUnverified(blame.engine, finding.symptom)
            } else {
                health[blame.engine] = .neverAnswered(finding)
            }
            return
        }

        // The route may have failed for long because of its other side.
        let since = blamed[blame.engine]?.since ?? now + (.zero - max(streak.last.age, Self.findingDelay))
        blamed[blame.engine] = (since, now)
        let duration = test.resultAt - max(streak.since, since)
        let proven = streak.provenSince.map { test.resultAt - max($0, since) } ?? .zero
        if case .failing(let other, let time, let otherProven) = self[blame.engine], !other.isSlow,
            (otherProven, time) >= (proven, duration)
        {
            return
        }
        health[blame.engine] = .failing(finding, for: duration, provenFor: proven)
    }

    private mutating func markUnverified(_ shard: ShardID, _ symptom: CanaryFinding.Symptom?) {
        var report = TestReport(.unverified)
        report.symptom = symptom
        unverified[shard] = report
    }

    /// The side of a failing route that is to blame. Nil while other routes may still show it.
    private func culprit(
        of route: CanaryRoute, _ streak: RouteTest.FailureStreak, _ canary: Canary, at now: Instant
    ) -> RouteTest.Blame? {
        if let blame = streak.blame, blame.isDirect { return blame }
        let siblings = canary.siblings(of: route).compactMap { other in
            canary.tests[other].map { (route: other, test: $0) }
        }
        let isWaiting = siblings.contains {
            $0.test.askedSlot != nil && now - streak.since < CanaryCall.longestWait
        }
        guard let prefill = route.prefill else {
            let doEnginesPass = !siblings.isEmpty && siblings.allSatisfy { $0.test.resultAt > streak.since }
            let isAlone = !route.isEntry || doEnginesPass && canary.areEnginesIdle(at: now)
            return isAlone ? .init(route.generator, .alone) : nil
        }
        let generator = route.generator
        func others(_ engine: ShardID) -> [RouteTest] {
            siblings.filter { $0.route.engines.contains(engine) }.map(\.test)
        }
        // A fault of one DP rank does not show on the others.
        let generatorServes = others(generator).contains {
            $0.streak == nil && $0.passedAt[streak.call.rank] ?? .zero > streak.since
        }
        if generatorServes { return .init(prefill, .otherServes) }
        if isWaiting { return nil }
        if others(prefill).contains(where: { $0.outcome == .passed && $0.resultAt > streak.since }) {
            return .init(generator, .otherServes)
        }
        let shared = route.engines.filter { engine in
            !others(engine).isEmpty && others(engine).allSatisfy { $0.streak != nil }
        }
        if shared.count == 1, streak.blame?.evidence != .neverScheduled {
            return .init(shared[0], .failsWithAll)
        }
        let untried = canary.sides(of: route).filter { $0.engine.awaitsTest && !$0.hasPassed }
        let isWeak = [nil, .reportsError, .computesWrongToken].contains(streak.blame?.evidence)
        if untried.count == 1, isWeak { return .init(untried[0].engine.shard, .neverPassed) }
        if let blame = streak.blame { return blame }
        let newer = canary.sides(of: route).filter { !$0.hasPassed }
        return .init(newer.count == 1 ? newer[0].engine.shard : prefill, .unexplained)
    }

    // MARK: - Slow groups

    /// The engines measure their passes themselves, so queues do not count. One slow pass may be the first use of a
    /// kernel.
    private mutating func compareSpeeds(_ subjects: [Subject], at now: Instant, wall: WallTime) {
        let before = slowSince
        slowSince = [:]
        for subject in subjects {
            let (engine, paces) = (subject.engine, subject.progress.paces)
            // The noise limit makes this the only case that is worth the search for peers.
            guard paces.last?.seconds ?? 0 > 0.1, paces.count > 1 || engine.awaitsTest else {
                continue
            }
            let peers = subjects.filter {
                $0.engine.role == engine.role && $0.engine.revision == engine.revision
                    && $0.engine.shard != engine.shard
            }.compactMap(\.progress.paces.last)
            guard !peers.isEmpty else { continue }
            let factors = paces.suffix(engine.awaitsTest ? 1 : 2).map { pace in
                peers.map(pace.slowdown).sorted()[(peers.count - 1) / 2]
            }
            // SGLang times a lone pass through all stages of a pipeline, and one of many through one stage.
            let stages = engine.role == .decode ? 1 : engine.shape.pipelineStages
            let limit = max(Self.slowFactor, 2 * Double(stages))
            guard let factor = factors.min(), factor >= limit else { continue }
            let since = before[engine.shard] ?? Moment(instant: now, wall: wall)
            slowSince[engine.shard] = since
            let finding = CanaryFinding(
                route: [engine.shard.group], .slow(factor: Int(min(factor, 1e6))), .alone, since: since.wall)
            let time = (now - since.instant).flooredToSeconds
            health[engine.shard] = .failing(finding, for: time, provenFor: time)
        }
    }

    private mutating func warn(_ subjects: [Subject], _ canary: Canary) {
        for subject in subjects where [.decode, .mixed].contains(subject.engine.role) {
            guard canary.key.isUnverified(subject.engine), unverified[subject.engine.shard] == nil else { continue }
            let text = canary.key.sample(of: subject.engine)?.spaced
            markUnverified(subject.engine.shard, text.map { .wrongText($0, expected: TestQuestion.all[0].knownAnswer) })
        }
        let isUnstable = canary.tests.contains { route, test in
            guard test.outcome == .passed, let engine = canary.subjects[route.generator]?.engine else { return false }
            return canary.key.isUnstable(engine, turn: test.turn)
        }
        if isUnstable { warnings.append(.unknownAnswers(areStable: false)) }
        let blind = subjects.first {
            $0.engine.role.isEngine && $0.passes > 2 && $0.progress.isBlind
        }
        warnings += blind.map { [.noProgressCounters($0.engine.shard.group)] } ?? []
        for subject in subjects {
            guard let (rank, found) = subject.progress.collapses.min(by: { $0.key < $1.key }) else { continue }
            warnings.append(.draftsRejected(subject.engine.shard.group, rank: rank, found))
        }
    }
}
