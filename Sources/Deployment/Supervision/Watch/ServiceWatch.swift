// Judges a service that somebody else has started, for `glm-agent watch`. The machines of the agent decide: `Canary`,
// `CanaryAnalysis`, `ShardMachine` and `GroupMachine`. This file connects them, and records their decisions as events.

public import Base
import Profiles

/// The engines and routers of a foreign service.
public struct ServiceWatch: Sendable {
    public struct Settings: Sendable {
        /// False forbids every request that generates a token.
        public var sendsTests = true
        public var hasRandomWeights = false
        /// How long a load takes. The agent measures this, and waits longer before it ends a group that loads long.
        public var load = Duration.seconds(360)

        public init() {}
    }

    /// A request that the caller must send.
    public enum Request: Hashable, Sendable {
        case test(CanaryCall)
        case probe(ShardID, ProbeKind)
    }

    /// The time between two tests until each DP rank has had one.
    private static let firstRoundInterval = Duration.milliseconds(500)
    private static let eventLimit = 200

    public let settings: Settings
    /// Whether a router has workers that are missing in `groups`.
    public var hasUnseenWorkers = false
    /// Sorted by name.
    public private(set) var groups: [WatchedGroup] = []
    /// The oldest comes first.
    public private(set) var events: [WatchEvent] = []
    public private(set) var canary = Canary()
    private var analysis = CanaryAnalysis()
    private let timing = Timing()

    public init(_ settings: Settings) { self.settings = settings }

    public var warnings: [CanaryWarning] { analysis.warnings }

    /// The worst result of a group. A router gets no tests under traffic, so that does not count against the service.
    public var result: WatchResult {
        let worst = groups.filter { !$0.isRouter || $0.result != .untested }.map(\.result).max() ?? .untested
        return hasUnseenWorkers ? max(worst, .untested) : worst
    }

    /// Whether a longer wait would add nothing to ``result``. A router also fails when its engines do, so its failure
    /// waits for their results.
    public var isConclusive: Bool {
        if doesEngineFail { return true }
        return !isInFirstRound && groups.allSatisfy { $0.result != .pending }
    }

    private var doesEngineFail: Bool { groups.contains { !$0.isRouter && $0.result == .failing } }

    private var isInFirstRound: Bool {
        canary.tests.contains { route, test in
            guard !route.isEntry, test.results.episode == nil, test.fullAt == nil else { return false }
            if test.awaitsLongTest { return true }
            return groups.contains {
                route.engines.contains($0.shard) && $0.hasRankToTest(afterTests: test.turn)
            }
        }
    }

    /// Judges all groups. `servers` are those that are known now.
    public mutating func step(_ servers: [WatchedServer], at now: Instant, wall: WallTime) -> [Request] {
        groups = servers.sorted { $0.name < $1.name }.map { server in
            var group = groups.first { $0.server.name == server.name } ?? WatchedGroup(server, at: now, wall: wall)
            group.server = server
            return group
        }
        var requests = settings.sendsTests ? test(at: now, wall: wall).map(Request.test) : []
        for index in groups.indices {
            groups[index].judge(canary, analysis, settings, at: now, wall: wall)
            guard let kind = groups[index].dueProbe(settings, at: now, wall: wall) else { continue }
            requests.append(.probe(groups[index].shard, kind))
        }
        for index in groups.indices {
            let role = groups[index].server.name.role
            let hasHealthyPeer = groups.contains {
                $0.server.name.role == role && $0.hasPassed && $0.verdict.showsAnswers
            }
            events += groups[index].newEvents(hasHealthyPeer: hasHealthyPeer, at: wall)
        }
        events = events.suffix(Self.eventLimit)
        return requests
    }

    private mutating func test(at now: Instant, wall: WallTime) -> [CanaryCall] {
        // A test through a router says nothing about that router while one of its engines fails.
        let tested = groups.filter { group in
            if group.isRouter, doesEngineFail { return false }
            return group.canBeTested
        }
        let engines = tested.map { group in
            var engine = group.canaryEngine
            engine.hasRandomWeights = settings.hasRandomWeights
            engine.rightAnswers = canary.rightAnswers[engine.revision] ?? []
            engine.isTestable = canary.rightAnswers[engine.revision] != nil
            return engine
        }
        func canPair(_ prefill: ShardID, _ decode: ShardID) -> Bool {
            tested.contains { $0.shard == prefill && $0.server.partners.contains(decode.group) }
        }
        canary.watch(engines, canPair: canPair, at: now)
        analysis.judge(canary, timing, at: now, wall: wall)
        guard let interval = timing.canaryInterval else { return [] }
        return canary.calls(every: isInFirstRound ? Self.firstRoundInterval : interval, at: now)
    }

    /// Takes the result of a test.
    /// - Returns: the next call, if the request stays open.
    public mutating func answered(_ answer: CanaryAnswer, at now: Instant, wall: WallTime) -> CanaryCall? {
        let next = canary.answered(answer, at: now, wall: wall)
        guard isRight(answer) else { return next }
        let call = answer.call
        update(call.route.generator) { $0.passed(rank: call.rank, at: wall) }
        if let prefill = call.route.prefill {
            update(prefill) { $0.passed(rank: call.prefillRank, at: wall) }
        }
        return next
    }

    /// A test also passes while its right answer is not known yet.
    private func isRight(_ answer: CanaryAnswer) -> Bool {
        let call = answer.call
        guard canary.tests[call.route]?.results.outcome == .passed,
            case .answered(let reply) = answer.generator.reply,
            let engine = canary.subjects[call.route.generator]?.engine
        else { return false }
        let right = [
            canary.key.answers(of: engine)[call.answerIndex],
            TestQuestion.all[call.question].knownAnswer,
        ]
        return right.contains { !$0.isEmpty && $0 == TestQuestion.gist(of: reply) }
    }

    /// Gives a reading to a group. A reading of an earlier generation is dropped.
    public mutating func update(_ shard: ShardID, _ change: (inout WatchedGroup) -> Void) {
        guard let index = groups.firstIndex(where: { $0.shard == shard }) else { return }
        change(&groups[index])
    }
}
