// One engine or router of a foreign service. Only its HTTP server can be seen, so it counts as a group with one rank.

public import Base
public import Profiles

public struct WatchedGroup: Sendable {
    private typealias ResultAndReason = (result: WatchResult, reason: WatchReason?)

    /// DP ranks without room get no test. The first round gives them up after so many further tests.
    private static let spareTests = 12

    public internal(set) var server: WatchedServer
    /// The last reading. Nil before the first one.
    public var metrics: ShardMetrics?
    public private(set) var result = WatchResult.pending
    public private(set) var reason: WatchReason?
    /// Nil unless its tests fail.
    public private(set) var forecast: RestartForecast?
    /// When each DP rank last gave a right answer.
    public private(set) var rightAt: [Int: WallTime] = [:]
    private(set) var hasPassed = false
    private(set) var verdict = HealthVerdict.unknown

    private var probes: ShardMachine
    private var stopwatch = Stopwatch()
    private var machine = GroupMachine(policy: SupervisionPolicy())
    private var readings: Subject
    private var readingCount = 0
    private var health = Health.unknown
    private var badTime = BadTime()
    private var hasProbeResult = false
    /// Whether an earlier generation has ended, and this one has not recovered from that yet.
    private var hasEnded = false
    /// The events of the present failure.
    private var told: [WatchEvent.Kind] = []

    init(_ server: WatchedServer, generation: Generation = Generation(1), at now: Instant, wall: WallTime) {
        let shard = ShardID(group: server.name, generation: generation, rank: .master)
        self.server = server
        readings = Subject(CanaryEngine(shard))
        probes = ShardMachine(shard: shard, policy: SupervisionPolicy(), wall: wall)
        step(.adopted(processID: nil), at: now, wall: wall)
        // A hung engine fails the readiness probe as a loading one does. Only the tests can tell what is wrong with it.
        if server.wasListening { step(.probed(.answers), at: now, wall: wall) }
    }

    public var shard: ShardID { probes.report.shard }
    public var isRouter: Bool { server.name.role == .router }
    /// The last snapshot of each DP rank.
    public var ranks: [EngineSigns.Rank] { readings.progress.signs?.ranks ?? [] }
    /// Whether the engine serves, and its readings cannot tell a long pass from a hang.
    public var hidesProgress: Bool { hasLoaded && readingCount > 0 && readings.progress.isBlind }

    /// Whether its tests fail on this DP rank. A finding without a rank is about all of them.
    public func failsTests(onRank rank: Int) -> Bool {
        guard case .group(.failsTests(let finding, _)) = reason else { return false }
        guard finding.route.last == server.name, let named = finding.rank else { return true }
        return named == rank || finding.evidence.isDirect
    }

    private var hasLoaded: Bool { probes.report.state != .loading }
    var canBeTested: Bool {
        if isRouter { return probes.report.isHealthy }
        return hasLoaded && server.name.role != nil
    }

    var canaryEngine: CanaryEngine {
        var engine = CanaryEngine(shard)
        engine.shape = server.shape
        engine.failsProbe = probes.report.reason?.failsProbes ?? false
        engine.failingRanks = metrics?.failures.ranks ?? []
        engine.answersUsers = metrics?.hasNewOutput ?? false
        engine.processWork = nil
        engine.finding = badTime.finding
        return engine
    }

    func hasRankToTest(afterTests count: Int) -> Bool {
        count <= ranks.count + Self.spareTests && ranks.contains { rightAt[$0.number] == nil }
    }

    // MARK: - Readings

    /// `signs` is nil if the engine did not give them.
    public mutating func read(_ signs: EngineSigns?, at now: Instant) {
        readingCount += 1
        readings.update(to: canaryEngine, at: now)
        if let signs { readings.progress.read(signs, at: now) }
    }

    public mutating func probed(_ probe: ProbeResult, at now: Instant, wall: WallTime) {
        if probe == .refused, hasLoaded {
            // The process has ended. Whatever listens on this port later is a new generation.
            server.wasListening = false
            self = WatchedGroup(server, generation: shard.generation.next, at: now, wall: wall)
            hasEnded = true
        }
        hasProbeResult = true
        step(.probed(probe), at: now, wall: wall)
    }

    /// `rank` is nil if the test has named no DP rank.
    mutating func passed(rank: Int?, at wall: WallTime) {
        hasPassed = true
        let onlyRank = ranks.count == 1 ? ranks[0].number : nil
        if let number = rank ?? onlyRank { rightAt[number] = wall }
    }

    mutating func dueProbe(_ settings: ServiceWatch.Settings, at now: Instant, wall: WallTime) -> ProbeKind? {
        for case .probe(let kind) in step(.tick, at: now, wall: wall) {
            let mayGenerate = settings.sendsTests && !health.overrulesProbe
            return isRouter || mayGenerate ? kind : .ping
        }
        return nil
    }

    @discardableResult
    private mutating func step(_ input: ShardInput, at now: Instant, wall: WallTime) -> [ShardAction] {
        var actions: [ShardAction] = []
        probes.step(input, at: now, wall: wall, into: &actions)
        return actions
    }

    // MARK: - The result

    mutating func judge(
        _ canary: Canary, _ analysis: CanaryAnalysis, _ settings: ServiceWatch.Settings, at now: Instant, wall: WallTime
    ) {
        health = analysis[shard]
        let master = RankView(
            node: NodeID(server.http.host), rank: .master, absentSince: nil, hasReported: true, report: probes.report)
        var view = GroupView(ranks: [master])
        view.group = server.name
        view.hasLoaded = hasLoaded
        view.health = health
        view.load = isRouter ? nil : settings.load
        view.takesTraffic = !told.contains(.wouldEject)
        let decision = machine.decide(view, &stopwatch, at: now)
        stopwatch.endRound()
        verdict = decision.verdict(on: view, at: now)
        badTime = decision.badTime
        forecast = restartForecast(view, remaining: decision.until.map { $0 - now } ?? badTime.remaining, at: wall)
        let found = resultOfDecision(decision) ?? resultOfTests(canary, analysis) ?? resultOfReadings(settings)
        result = found.result
        reason = found.reason
    }

    private func restartForecast(_ view: GroupView, remaining: Duration, at wall: WallTime) -> RestartForecast? {
        guard let finding = health.toldFinding, !verdict.mustEnd,
            let shortest = view.limit(for: finding, provenFor: .zero, machine.policy.timing),
            let longest = view.limit(for: finding, provenFor: nil, machine.policy.timing)
        else { return nil }
        guard case .failing(_, let period) = health else {
            return RestartForecast(wait: shortest...longest, since: nil)
        }
        guard period != nil else { return nil }
        // An agent sees the processes, so it may know that nothing works in a stall.
        let latest = max(remaining, .seconds(1))
        let earliest = finding.isGuess ? latest - (longest - shortest) : latest
        return RestartForecast(wait: (earliest > .zero ? earliest : latest)...latest, since: wall)
    }

    /// Nil if the agent would call the group ready.
    private func resultOfDecision(_ decision: GroupDecision) -> ResultAndReason? {
        if hasLoaded {
            guard decision.condition != .ready else { return nil }
            let mayBeInPass = hidesProgress && decision.answers == .unknown
            return (mayBeInPass ? .pending : .failing, decision.reason.map(WatchReason.group))
        }
        if hasEnded { return (.failing, .ended) }
        guard let probe = probes.report.reason else { return (.pending, nil) }
        return (.failing, .group(.loading(probe)))
    }

    /// Nil if the group gets no tests.
    private func resultOfTests(_ canary: Canary, _ analysis: CanaryAnalysis) -> ResultAndReason? {
        let tests = canary.tests.filter { $0.key.engines.contains(shard) }.sorted {
            $0.key < $1.key
        }
        guard !tests.isEmpty, let engine = canary.subjects[shard]?.engine else { return nil }
        let report = analysis.report(of: shard, hasPassed: hasPassed)
        if report.isLong == true { return (.unverified, .tests(report)) }
        // A full engine gets few tests, so its last right answer counts while its users get tokens.
        if health == .saturated, hasPassed, tests.allSatisfy({ $0.value.fullAt != nil }) { return (.right, nil) }
        if health == .healthy {
            if hasPassed { return (.right, nil) }
            if isRouter { return nil }
            let isLearning = tests.contains { canary.key.isLearning(engine, turn: $0.value.turn) }
            if isLearning || hasRankToTest(afterTests: tests[0].value.turn) {
                return (.pending, nil)
            }
            return (.unverified, .tests(report.result == .unverified ? report : TestReport(.unverified)))
        }
        if report.result == .unverified { return (.unverified, .tests(report)) }
        for (route, test) in tests {
            guard let episode = test.results.episode else { continue }
            let isRefused = test.results.outcome == .refused && episode.isConfirmed
            return (isRefused ? .unverified : .pending, .routeFails(CanaryFinding(episode, on: route, .alone)))
        }
        // A router gets no further test while the service has users.
        if isRouter { return health == .unknown ? nil : (.pending, .awaitsAnswer) }
        if readings.progress.isInPass, !readings.progress.isBlind {
            return (.pending, .frozen(for: readings.progress.stillFor))
        }
        return (.pending, .tests(report))
    }

    private func resultOfReadings(_ settings: ServiceWatch.Settings) -> ResultAndReason {
        if isRouter { return (hasProbeResult ? .untested : .pending, nil) }
        let progress = readings.progress
        if progress.isStill, !progress.isBlind {
            return (readings.isFrozen ? .failing : .pending, .frozen(for: progress.stillFor))
        }
        guard hasProbeResult, readingCount > 1 else { return (.pending, .awaitsAnswer) }
        return (.untested, settings.sendsTests ? .noPartner : nil)
    }

    // MARK: - Events

    /// The events that the last judgement adds. Each kind comes once in a failure.
    mutating func newEvents(hasHealthyPeer: Bool, at wall: WallTime) -> [WatchEvent] {
        var kinds: [WatchEvent.Kind] = []
        if result == .failing {
            kinds = [.failed]
            if verdict.finding != nil, hasHealthyPeer, !isRouter { kinds.append(.wouldEject) }
            // The waits of the agent depend on the role.
            let mustEnd = verdict.mustEnd && server.name.role != nil
            let wouldRestart = hasLoaded ? mustEnd : hasEnded
            if wouldRestart { kinds.append(.wouldRestart) }
            kinds.removeAll(where: told.contains)
            told += kinds
        } else if !told.isEmpty, result != .pending, reason != .noPartner {
            let wasSpared = told.contains(.wouldRestart) && !hasEnded
            kinds = [wasSpared ? .recoveredWithoutRestart : .recovered]
            told = []
            hasEnded = false
        }
        return kinds.map { WatchEvent(time: wall, group: server.name, kind: $0, reason: reason) }
    }
}
