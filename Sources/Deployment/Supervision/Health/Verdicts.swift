// Judges each engine and each router by the results of its routes. A failing route has two sides, and only one gets the blame.

public import Base

/// The health of all that is tested, at one moment.
public struct Verdicts: Sendable {
    /// So many times as slow as its peers, a group does more harm than good.
    private static let slowFactor = 4.0
    /// The time from the first failed request to a finding.
    private static let findingDelay = Duration.seconds(10)

    private struct Moment: Hashable {
        let instant: Instant
        let wall: WallTime
    }

    private var health: [ShardID: Health] = [:]
    /// Since when each engine has had the blame, and when it last had it.
    private var blamed: [ShardID: (since: Instant, last: Instant)] = [:]
    private var slowSince: [ShardID: Moment] = [:]
    public private(set) var warnings: [CanaryWarning] = []

    public init() {}

    /// By rank 0.
    public subscript(shard: ShardID) -> Health { health[shard] ?? .unknown }

    public mutating func judge(
        _ canary: Canary, _ timing: Timing, at now: Instant, wall: WallTime
    ) {
        (health, warnings) = ([:], [])
        blamed = blamed.filter { now - $0.value.last < Self.findingDelay * 2 }
        let subjects = canary.subjects.values.sorted { $0.engine.shard < $1.engine.shard }
        // An engine that has lost its partner may still be busy with their requests.
        let routed = Set(canary.tests.keys.flatMap(\.engines))
        for subject in subjects where !routed.contains(subject.engine.shard) {
            if let last = subject.routedAt, now - last < timing.unresponsiveAfter {
                health[subject.engine.shard] = .busy
            }
        }
        let memory = (timing.canaryInterval ?? .zero) * 3 + CanaryCall.longestWait * 2
        let tests = canary.tests.sorted { $0.key < $1.key }.filter {
            now - $0.value.resultAt < memory
        }
        for (route, test) in tests { credit(route, test, canary) }
        compareSpeeds(subjects, at: now, wall: wall)
        for (route, test) in tests { blame(route, test, canary, at: now) }
        warn(subjects, canary)
    }

    private mutating func credit(_ route: CanaryRoute, _ test: RouteTest, _ canary: Canary) {
        // Until a launch has passed a test, its probes decide.

        for shard in route.engines {
            if test.outcome == .passed, let since = test.soundSince {
                if case .sound(let time) = self[shard], time <= test.resultAt - since { continue }
                health[shard] = .sound(for: test.resultAt - since)
            } else if self[shard] == .unknown, test.outcome != .refused,
                canary.subjects[shard]?.engine.isTestable ?? false
            {
                health[shard] = .busy
            }
        }
    }

    // MARK: - Failing routes

    private mutating func blame(
        _ route: CanaryRoute, _ test: RouteTest, _ canary: Canary, at now: Instant
    ) {
        guard let trouble = test.trouble, trouble.isConfirmed,
            let clue = culprit(of: route, trouble, canary, at: now),
            let subject = canary.subjects[clue.engine]
        else { return }
        let finding = CanaryFinding(
            route: route.engines.map(\.group), rank: trouble.call.rank, trouble.symptom,
            clue.evidence, since: trouble.lastGood)
        let engine = subject.engine
        let hasPassed = route.isEntry ? subject.hasPassed : engine.isTestable
        // A router refuses requests while it lacks workers, and its probe tells that.
        if route.isEntry, test.outcome == .refused { return }
        guard hasPassed && test.outcome != .refused || engine.awaitsTest else {
            if warnings.isEmpty { warnings.append(.neverPassed(finding.withoutEngineText)) }
            return
        }

        // The route may have failed for long because of its other side.
        let still = clue.isDirect ? subject.progress.stillFor : .zero
        let since = blamed[clue.engine]?.since ?? now + (.zero - max(still, Self.findingDelay))
        blamed[clue.engine] = (since, now)
        let duration = test.resultAt - max(trouble.since, since)
        if case .failing(let other, let time) = self[clue.engine], !other.isSlow, time >= duration {
            return
        }
        health[clue.engine] = .failing(finding, for: duration)
    }

    /// The side of a failing route that is to blame. Nil while other routes may still show it.
    private func culprit(
        of route: CanaryRoute, _ trouble: RouteTest.Trouble, _ canary: Canary, at now: Instant
    ) -> RouteTest.Clue? {
        if let clue = trouble.clue, clue.isDirect { return clue }
        let siblings = canary.siblings(of: route).compactMap { other in
            canary.tests[other].map { (route: other, test: $0) }
        }
        let isWaiting = siblings.contains {
            $0.test.askedSlot != nil && now - trouble.since < CanaryCall.longestWait
        }
        guard let prefill = route.prefill else {
            let doEnginesPass =
                !siblings.isEmpty && siblings.allSatisfy { $0.test.resultAt > trouble.since }
            let isAlone = !route.isEntry || doEnginesPass && canary.areEnginesIdle(at: now)
            return isAlone ? .init(route.generator, .alone) : nil
        }
        let generator = route.generator
        func others(_ engine: ShardID) -> [RouteTest] {
            siblings.filter { $0.route.engines.contains(engine) }.map(\.test)
        }
        // A fault of one DP rank does not show on the others.
        let generatorServes = others(generator).contains {
            $0.trouble == nil && $0.passedAt[trouble.call.rank] ?? .zero > trouble.since
        }
        if generatorServes { return .init(prefill, .otherServes) }
        if isWaiting { return nil }
        if others(prefill).contains(where: { $0.outcome == .passed && $0.resultAt > trouble.since })
        {
            return .init(generator, .otherServes)
        }
        let shared = route.engines.filter { engine in
            !others(engine).isEmpty && others(engine).allSatisfy { $0.trouble != nil }
        }
        if shared.count == 1, trouble.clue?.evidence != .neverScheduled {
            return .init(shared[0], .failsWithAll)
        }
        let untried = canary.sides(of: route).filter { $0.engine.awaitsTest && !$0.hasPassed }
        let isWeak = [nil, .reportsError, .computesWrongToken].contains(trouble.clue?.evidence)
        if untried.count == 1, isWeak { return .init(untried[0].engine.shard, .neverPassed) }
        if let clue = trouble.clue { return clue }
        let newer = canary.sides(of: route).filter { !$0.hasPassed }
        return .init(newer.count == 1 ? newer[0].engine.shard : prefill, .unexplained)
    }

    // MARK: - Slow groups

    /// The engines measure their passes themselves, so queues do not count. One slow pass may be the first use of a kernel.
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
            let limit = max(Self.slowFactor, 2 * Double(engine.pipelineStages))
            guard let factor = factors.min(), factor >= limit else { continue }
            let since = before[engine.shard] ?? Moment(instant: now, wall: wall)
            slowSince[engine.shard] = since
            let finding = CanaryFinding(
                route: [engine.shard.group], .slow(factor: Int(min(factor, 1e6))), .alone,
                since: since.wall)
            health[engine.shard] = .failing(finding, for: (now - since.instant).flooredToSeconds)
        }
    }

    private mutating func warn(_ subjects: [Subject], _ canary: Canary) {
        if canary.hasUnstableAnswers { warnings.append(.unknownAnswers(areStable: false)) }
        let blind = subjects.first {
            $0.engine.role.isEngine && $0.passes > 2 && $0.progress.isBlind
        }
        warnings += blind.map { [.noProgressCounters($0.engine.shard.group)] } ?? []
        for subject in subjects {
            guard let (rank, found) = subject.progress.collapses.min(by: { $0.key < $1.key })
            else { continue }
            warnings.append(.draftsRejected(subject.engine.shard.group, rank: rank, found))
        }
    }
}
