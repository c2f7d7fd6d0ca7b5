// Engines for the tests of the canary. Their signs under each fault are those of Tests/System/RealEngine/signs.txt.

import Profiles
import Base
import Supervision

/// A leader with its canary, and engines that answer its calls. Time passes in steps of a second.
struct CanaryBench {
    enum Condition: Hashable, Sendable {
        /// The HTTP server takes requests, and gives none to a scheduler.
        case losesRequests
        /// The same, while each DP rank goes on with an earlier stream.
        case losesOnlyNewRequests
        case frozen, stopped
        /// The schedulers work, and no answer leaves the engine. With `isFull`, requests also wait in its queue.
        case frozenDetokenizer(isFull: Bool)
        /// Its node reaches no other engine.
        case cutOff
        /// The transfers of a prefill engine begin, and never end.
        case stuckTransfers
        case bans(rank: Int)
        /// It has no users, and one DP rank admits nothing.
        case stalls(rank: Int)
        /// One DP rank runs its requests without a step. The users of the others get tokens.
        case hangs(rank: Int)
        /// One DP rank of the generator, or all, computes this text.
        case says(String, rank: Int? = nil)
        case varies, refuses
        /// It is healthy, and gives wrong text for every second test with one of these questions. Nil means any length.
        case wavers(questions: [Int], isLong: Bool?)
        /// No request passes between this prefill engine and that decode group. Both work with other partners.
        case losesPath(to: String)
        /// The same, but each request fails at once.
        case failsPath(to: String)
        /// Only its answers to long prompts are wrong, or it refuses those.
        case garblesLongPrompts, refusesLongPrompts
        /// It is healthy, and its queue is full. A test still finds a place within a second.
        case crowded
        /// The same, but now and then DP rank 0 is empty for a moment, until its client sends the next request.
        case turnsOver
        case slow(factor: Int)
        /// Its passes are as fast as usual, and a test takes this many seconds in place of one.
        case answersAfter(Int)
        /// It is healthy. Each pass takes this many seconds, and prompts wait.
        case longPasses(Int)
        /// It is healthy, and its queue is full.
        case full
        /// It is healthy. Its cache is full of prompts that wait for prefill.
        case awaitsPrefill
        /// It is healthy, and its caches queue for the network.
        case slowNetwork
        /// It is healthy, and computes one long prompt in chunks.
        case chunks
        /// It is healthy. DP rank 0 computes a long prompt, and the other ranks run a request without a step.
        case promptOnOneRank
        /// It is healthy, and its users get tokens. Its steps are so slow that the counters leave them out.
        case slowSteps
        /// It is healthy, and has just got the cache of the test.
        case receivesCache
        /// It is healthy, and has only the test.
        case idle
        case rejectsDrafts
        /// Its HTTP server takes connections, and answers nothing.
        case silent
        /// It is healthy, and its users get tokens. The test waits in a place that no sign shows.
        case holdsTest
        /// It is healthy, and turns the test away because its queue is full.
        case overflows
    }

    static let ranks = 4

    var engines: [CanaryEngine]
    var hasCounters = true
    /// False if `/v1/loads` fails.
    var hasSnapshots = true
    /// The group whose processes tokenize, compile or write.
    var working: String?
    /// The measured load of each group.
    var load: Duration?
    /// The speed of prefill. A pass has up to 16384 tokens.
    var tokensPerSecond = 32768
    /// The speed of decode. It renews its snapshot after 15 steps.
    var stepsPerSecond = 20
    /// How often the leader looks for tests that are due.
    var secondsPerDecision = 1
    private(set) var canary = Canary()
    private(set) var analysis = CanaryAnalysis()
    private(set) var second = 1000
    private(set) var calls: [CanaryCall] = []

    private var machines: [ShardID: GroupMachine] = [:]
    private var stopwatch = Stopwatch()
    /// What the leader has committed. The next one knows nothing else.
    private var agreed: [GroupName: BadTime] = [:]
    private(set) var decisions: [String: GroupDecision] = [:]
    private var conditions: [GroupName: (condition: Condition, since: Int)] = [:]
    private var open: [(call: CanaryCall, since: Int)] = []

    init(_ groups: [String]) {
        engines = groups.map {
            var engine = CanaryEngine(ShardID(group: GroupName($0), generation: Generation(1), rank: .master))
            engine.shape.chunkTokens = 16384
            return engine
        }
    }

    /// A new leader begins.
    mutating func forget() {
        (canary, analysis, open, machines) = (Canary(), CanaryAnalysis(), [], [:])
        for index in engines.indices { engines[index].finding = agreed[engines[index].shard.group]?.finding }
    }

    mutating func set(_ group: String, _ condition: Condition?) {
        conditions[GroupName(group)] = condition.map { ($0, second) }
        for index in engines.indices where engines[index].shard.group.name == group {
            engines[index].failsProbe = condition == .silent
            let processes = BlockedProcesses(stopped: condition == .stopped ? [.init(7)] : [])
            engines[index].blocked = processes.map {
                .blocked(RankPlace(.master, on: NodeID("n1")), $0)
            }
        }
    }

    /// The groups that fail their tests now.
    var failing: [String: CanaryFinding] {
        engines.reduce(into: [:]) { $0[$1.shard.group.name] = analysis[$1.shard].finding }
    }

    /// The groups that must end now.
    var ending: [String] { decisions.filter { $0.value.end != nil }.keys.sorted() }

    func badTime(of group: String) -> Duration { decisions[group]?.badTime.time ?? .zero }

    /// Runs until a group must end. Nil if none must within an hour.
    mutating func secondsUntilEnd() -> Int? {
        (1...3600).first { _ in
            run(1)
            return !ending.isEmpty
        }
    }

    func report(of group: String) -> TestReport? {
        engines.first { $0.shard.group.name == group }.map {
            analysis.report(of: $0.shard, hasPassed: $0.isTestable)
        }
    }

    subscript(group: String) -> Health {
        engines.first { $0.shard.group.name == group }.map { analysis[$0.shard] } ?? .unknown
    }

    /// - Returns: all groups that were blamed meanwhile.
    @discardableResult
    mutating func run(_ seconds: Int) -> Set<String> {
        var blamed: Set<String> = []
        for _ in 0..<seconds {
            second += 1
            let now = Instant.zero + .seconds(second)
            let wall = WallTime(millisecondsSinceEpoch: Int64(second) * 1000)
            answerCalls(at: now, wall: wall)
            for index in engines.indices {
                if engines[index].shard.group.name == working {
                    engines[index].processWork = second
                }
                guard let answers = canary.rightAnswers[engines[index].revision] else { continue }
                (engines[index].rightAnswers, engines[index].isTestable) = (answers, true)
            }
            canary.watch(engines, canPair: { _, _ in true }, at: now)
            let new = second.isMultiple(of: secondsPerDecision) ? canary.calls(every: .seconds(10), at: now) : []
            open += new.map { ($0, second) }
            calls += new.filter { $0.readsOnly != true }
            answerCalls(at: now, wall: wall)
            analysis.judge(canary, Timing(), at: now, wall: wall)
            for index in engines.indices { decide(index, at: now) }
            stopwatch.endRound()
            blamed.formUnion(failing.keys)
        }
        return blamed
    }

    /// A reading takes no time, and a test at least a second.
    private mutating func answerCalls(at now: Instant, wall: WallTime) {
        open = open.compactMap { call, since in
            guard call.readsOnly == true || since < second, let answer = answer(call, after: second - since) else {
                return (call, since)
            }
            guard let next = canary.answered(answer, at: now, wall: wall) else { return nil }
            if call.readsOnly == true { calls.append(next) }
            return (next, second)
        }
    }

    private mutating func decide(_ index: Int, at now: Instant) {
        let shard = engines[index].shard
        var view = GroupView(ranks: [GroupDriver.rank(0, .ready)])
        view.health = analysis[shard]
        view.load = load
        view.takesTraffic = false
        view.badTime = decisions[shard.group.name]?.badTime ?? BadTime()
        view.group = shard.group
        let decision = machines[shard, default: GroupMachine(policy: GroupDriver.policy)].decide(
            view, &stopwatch, at: now)
        decisions[shard.group.name] = decision
        engines[index].finding = decision.badTime.finding
        if decision.badTime.differs(from: agreed[shard.group] ?? BadTime()) { agreed[shard.group] = decision.badTime }
    }

    private subscript(shard: ShardID?) -> Condition? {
        shard.flatMap { conditions[$0.group]?.condition }
    }

    private func answer(_ call: CanaryCall, after seconds: Int) -> CanaryAnswer? {
        let route = call.route
        for case .answersAfter(let time) in route.engines.map({ self[$0] }) where seconds < time {
            if call.readsOnly != true { return nil }
        }
        var answer = CanaryAnswer(to: call)
        if call.readsOnly != true { (answer.prefill.reply, answer.generator.reply) = replies(to: call) }
        answer.generator.isOverloaded = self[route.generator] == .overflows
        let isLate = answer.generator.reply == nil && call.readsOnly != true
        guard !isLate || .seconds(seconds) >= call.wait else { return nil }
        for engine in route.engines where !route.isEntry {
            if engine == route.generator && self[route.prefill] == .cutOff || self[engine] == .silent {
                continue
            }
            let holds = isLate && answer.prefill.reply == nil
            answer[engine].signs = signs(of: engine, holds: holds, at: second)
            answer[engine].earlier = isLate ? signs(of: engine, holds: holds, at: second - 2) : nil
        }
        return answer
    }

    private func replies(to call: CanaryCall) -> (CanaryAnswer.Reply?, CanaryAnswer.Reply?) {
        let (done, rank) = (CanaryAnswer.Reply.answered("x"), call.rank ?? 0)
        var text = TestQuestion.all[call.question].prompt()
        // A router passes the request to all engines in turn.
        for side in call.route.isEntry ? engines.map(\.shard) : call.route.engines {
            switch self[side] {
            case .losesRequests, .frozen, .stopped, .silent, .stuckTransfers, .longPasses, .full,
                .awaitsPrefill, .slowNetwork, .holdsTest, .chunks, .stalls(rank), .hangs(rank), .promptOnOneRank,
                .slowSteps, .losesOnlyNewRequests,
                .losesPath(call.route.generator.group.name):
                return (nil, nil)
            case .overflows: return (nil, .refused("HTTP 503"))
            case .frozenDetokenizer, .receivesCache: return (done, nil)
            case .cutOff, .failsPath(call.route.generator.group.name): return (nil, .unreachable("no connection"))
            case .bans(rank): return (.failed("HTTP 500"), .failed("HTTP 500"))
            case .garblesLongPrompts where call.isLong == true: text = "\(text.prefix { $0 != " " }) a b"
            case .refuses,
                .refusesLongPrompts where call.isLong == true:
                return (.refused("HTTP 400"), .refused("HTTP 400"))
            case .says(let other, let only) where only ?? rank == rank:
                text = side.group.role == .prefill || other.isEmpty ? other : "\(text.prefix { $0 != " " }) \(other)"
            case .wavers(let questions, let isLong) where [nil, call.isLong].contains(isLong):
                guard questions.contains(call.question), second % 4 < 2 else { break }
                text = "\(text.prefix { $0 != " " }) a b"
            case .varies: text = "w\(second)"
            default: break
            }
        }
        return (done, .answered(text))
    }

    /// Prefill computes nothing while no decode group takes requests.
    private var decodeHangsSince: Int? {
        let decodes = engines.map(\.shard).filter { $0.group.role == .decode }
        guard decodes.allSatisfy({ [.frozen, .silent].contains(self[$0]) }) else { return nil }
        return decodes.compactMap { conditions[$0.group]?.since }.max()
    }

    private func signs(of shard: ShardID, stalled: Int, holds: Bool, at time: Int) -> EngineSigns {
        var idle = self
        idle.set(shard.group.name, .idle)
        var ranks = idle.signs(of: shard, holds: holds, at: time).ranks
        ranks[stalled].queued = ranks[stalled].held
        for call in calls where call.route.generator == shard && call.rank != stalled {
            ranks[call.rank ?? 0].decode.steps += TestQuestion.tokens
        }
        return EngineSigns(ranks, output: 0)
    }

    private func signs(of shard: ShardID, holds: Bool, at time: Int) -> EngineSigns {
        if case .stalls(let stalled) = self[shard] { return signs(of: shard, stalled: stalled, holds: holds, at: time) }
        let (condition, since) = conditions[shard.group] ?? (.slow(factor: 1), 0)
        var (rank, clock, output) = (EngineSigns.Rank(), time, time)
        var (factor, accepted) = (1, time * 1200)
        (rank.limit, rank.held) = (8, holds ? 1 : 0)
        switch condition {
        case .losesRequests: (rank.held, output) = (0, since)
        case .frozen, .stopped: (clock, output) = (min(time, since), since)
        case .frozenDetokenizer(let isFull):
            (rank.running, rank.queued, output) = (3, isFull ? 5 : 0, since)
        case .stuckTransfers:
            (rank.sending, rank.usedTokens, output) = (time - since + 1, 9000, since)
        case .slowNetwork: (rank.sending, rank.usedTokens) = (9, 9000)
        case .longPasses(let length):
            (clock, output) = (time - max(time - since, 0) % length, since)
        case .slowSteps: (rank.running, rank.held, clock) = (1, 0, time - max(time - since, 0) % 45)
        case .chunks, .promptOnOneRank: (rank.held, rank.usedTokens, output) = (0, 9000, since)
        case .idle, .receivesCache: (rank.held, output) = (1, 0)
        case .holdsTest: rank.running = 1
        case .losesOnlyNewRequests: (rank.running, rank.held, rank.usedTokens) = (1, 0, 9000)
        case .full, .overflows, .crowded, .turnsOver: (rank.running, rank.queued) = (8, 30)
        case .awaitsPrefill: (rank.queued, output) = (30, since)
        case .slow(let times): factor = times
        case .rejectsDrafts: accepted = since * 1200 + (time - since) * 410
        default: break
        }
        if shard.group.role == .decode { clock -= clock % max(15 / stepsPerSecond, 1) }
        rank.held += rank.queued
        var work = [.awaitsPrefill, .losesRequests, .slowSteps].contains(condition) ? since : clock
        if [.idle, .receivesCache].contains(condition) { work = 0 }
        if shard.group.role == .prefill, let idleSince = decodeHangsSince {
            (work, output) = (idleSince, idleSince)
        }
        let micros = (since + (work - since) * factor) * 1_000_000
        let healthChecks = shard.group.role == .prefill ? clock / 30 : 0
        rank.timestamp = clock * 1000
        if hasCounters {
            rank.prefill = .init(
                steps: work * tokensPerSecond / 16384, units: work * tokensPerSecond + healthChecks,
                microseconds: micros)
            if condition == .losesOnlyNewRequests { rank.prefill?.units = since * tokensPerSecond }
            if shard.group.role != .prefill, ![.chunks, .promptOnOneRank].contains(condition) {
                rank.decode = .init(steps: work * stepsPerSecond, units: work * 400, microseconds: micros)
                rank.generated = accepted
            }
        }
        let count = shard.group.role == .prefill ? 1 : Self.ranks
        return EngineSigns(
            (0..<(hasSnapshots ? count : 0)).map { number in
                var rank = rank
                rank.number = number
                if condition == .hangs(rank: number) {
                    (rank.running, rank.prefill, rank.decode) = (1, .init(), .init())
                }
                if condition == .turnsOver, number == 0, (time - since) % 37 > 34 {
                    (rank.running, rank.queued, rank.held) = (0, 0, 0)
                }
                if condition == .promptOnOneRank, number > 0 {
                    (rank.running, rank.usedTokens, rank.prefill) = (1, 13, .init())
                }
                return rank
            }, output: output)
    }
}
