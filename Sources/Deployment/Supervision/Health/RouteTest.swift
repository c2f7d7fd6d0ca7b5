// The test requests of one route. A late request is a failure only if the work of users cannot explain the delay.

import Profiles
public import Base

/// An engine or a router that has served, as the leader knows it.
public struct CanaryEngine: Hashable, Sendable {
    /// Its rank 0.
    public let shard: ShardID
    public var revision: UInt64 = 0
    /// The right answer to each ``TestQuestion``; empty where it is not known.
    public var rightAnswers: [TestQuestion.Gist] = []
    /// Whether its revision or an earlier one has passed a test. If not, the tests may be what is wrong.
    public var isTestable = false
    /// Whether it must pass before it gets requests, or before its revision may stay.
    public var awaitsTest = false
    /// The most tokens of prompts in one pass.
    public var chunkTokens = 0
    public var pipelineStages = 1
    public var blocked: CanaryFinding.Evidence?
    public var failsProbe = false
    /// The DP ranks whose transfers have just failed, or for which it was ejected.
    public var failingRanks: [Int] = []

    public init(_ shard: ShardID) { self.shard = shard }

    var role: Role { shard.group.role ?? .mixed }

    var isStopped: Bool {
        if case .blocked(_, let processes) = blocked { processes.areStopped } else { false }
    }
}

/// An engine with its readings.
struct Subject: Hashable, Sendable {
    var engine: CanaryEngine
    var progress: EngineProgress
    /// When it last had a route.
    var routedAt: Instant?
    var passes = 0

    var hasPassed: Bool { passes > 0 }

    /// A pipelined prefill engine does not renew its snapshot while it only sends, but it passes its probe.
    var stillLimit: Duration {
        progress.stillLimit(chunkTokens: engine.chunkTokens)
            + (engine.role == .prefill && !engine.failsProbe ? progress.sendTime : .zero)
    }

    func isOccupied(at now: Instant) -> Bool {
        !engine.isStopped && progress.isOccupied(within: stillLimit, at: now)
    }
}

/// What a leader remembers about one route.
struct RouteTest: Hashable, Sendable {
    enum Outcome: Hashable, Sendable { case open, passed, busy, failed, refused }

    /// One side of the route, and what speaks against it.
    struct Clue: Hashable, Sendable {
        let engine: ShardID
        let evidence: CanaryFinding.Evidence

        init(_ engine: ShardID, _ evidence: CanaryFinding.Evidence) {
            (self.engine, self.evidence) = (engine, evidence)
        }

        /// Whether the engine shows its own fault, whatever the other routes do.
        var isDirect: Bool { if case .blocked = evidence { true } else { evidence == .frozen } }
    }

    /// Failures in a row.
    struct Trouble: Hashable, Sendable {
        var since: Instant
        let lastGood: WallTime
        let call: CanaryCall
        var symptom: CanaryFinding.Symptom
        var clue: Clue?
        var count = 1

        /// One failure may be chance.
        var isConfirmed: Bool { count > 1 || clue?.isDirect ?? false }
    }

    /// The request that is open.
    struct Request: Hashable, Sendable {
        var call: CanaryCall
        let began: Instant
        var calledAt: Instant
        var hasWaitedForUsers = false
        /// The steps of its DP rank when nothing was ahead of it any more.
        var stepsAtStart: Int?
        /// Since when its DP rank only waits for a cache that no prefill group computes.
        var stuckSince: Instant?
    }

    /// The shortest wait for a new request, and the wait after which an open one is examined again.
    private static let firstWait = Duration.seconds(5)
    static let nextWait = Duration.seconds(4)
    /// An HTTP server that tokenizes many long prompts may answer nothing for this time.
    private static let tokenizerDelay = Duration.seconds(30)
    private static let stuckLimit = Duration.seconds(30)

    var request: Request?
    private(set) var outcome = Outcome.open
    private(set) var resultAt: Instant
    var trouble: Trouble?
    /// The number of requests so far.
    private(set) var turn = 0
    private var slot: Int
    /// The slot in which another route fails. A test there shows which side is to blame.
    var askedSlot: Int?
    var soundSince: Instant?
    /// When each DP rank last passed.
    private(set) var passedAt: [Int?: Instant] = [:]
    private var goodAt: Instant?
    /// The times of the last two requests that have not waited for users.
    private var times: [Duration] = []

    /// Routes with different `offset`s test different DP ranks at a time.
    init(offset: Int, at now: Instant) { (slot, resultAt) = (offset, now) }

    // MARK: - Requests

    /// Begins a request. It goes to the rank that fails, or else to the next one with room.
    mutating func begin(_ route: CanaryRoute, _ sides: [Subject], question: Int, at now: Instant)
        -> CanaryCall
    {
        let ranks = sides.last?.progress.signs?.ranks ?? []
        let slots = max(1, sides.map { $0.progress.signs?.ranks.count ?? 1 }.max() ?? 1)
        func rank(_ slot: Int) -> EngineSigns.Rank? {
            ranks.count > 1 ? ranks[slot % ranks.count] : nil
        }
        let rotation = (1...slots).map { (slot + $0) % slots }
        let failing = rotation.first {
            sides.last?.engine.failingRanks.contains(rank($0)?.number ?? 0) ?? false
        }
        let free = rotation.first {
            rank($0).map { $0.running < $0.limit ?? 1 } ?? true
        }
        let chosen = trouble?.call.slot ?? askedSlot ?? failing ?? free ?? rotation[0]
        if trouble == nil, askedSlot == nil { slot = chosen }
        let usual = times.count == 2 ? times.min() ?? .zero : .zero
        let call = CanaryCall(
            route, request: now.nanoseconds / 1_000_000, question: question,
            slot: chosen, rank: rank(chosen)?.number,
            wait: min(max(Self.firstWait, usual * 2), CanaryCall.longestWait).flooredToSeconds)
        turn += 1
        request = Request(call: call, began: now, calledAt: now)
        return call
    }

    // MARK: - Results

    mutating func pass(at now: Instant) {
        guard let request = request.take() else { return }
        if !request.hasWaitedForUsers { times = times.suffix(1) + [now - request.began] }
        if request.call.slot == askedSlot { askedSlot = nil }
        (outcome, resultAt, goodAt, trouble) = (.passed, now, now, nil)
        (passedAt[request.call.rank], soundSince) = (now, soundSince ?? now)
    }

    /// The work of users explains why there is no answer. That time is no evidence. A wrong text stays in doubt, and so
    /// does an error while transfers go on failing.
    mutating func excuse(keepsErrors: Bool = false, at now: Instant) {
        request?.hasWaitedForUsers = true
        switch trouble?.symptom {
        case .wrongText: break
        // One sign of work may be chance too.
        case _ where outcome == .failed && trouble?.isConfirmed ?? false: break
        case .error where keepsErrors && outcome != .refused: break
        default: (trouble, goodAt) = (nil, now)
        }
        if let since = trouble?.since { trouble?.since = since + (now - resultAt) }
        (outcome, resultAt, askedSlot) = (.busy, now, nil)
    }

    /// `since` is when the failure began at the latest.
    mutating func fail(
        _ symptom: CanaryFinding.Symptom, _ clue: Clue?, isRefusal: Bool = false, since: Instant,
        at now: Instant, wall: WallTime
    ) {
        guard let call = request?.call else { return }
        let lastGood = wall + (min(goodAt ?? since, since) - now)
        var new =
            trouble
            ?? Trouble(since: since, lastGood: lastGood, call: call, symptom: symptom, count: 0)
        (new.symptom, new.clue, new.count) = (symptom, clue, min(new.count + 1, 2))
        (trouble, outcome, resultAt) = (new, isRefusal ? .refused : .failed, now)
        (soundSince, askedSlot) = (nil, nil)
    }

    // MARK: - A late request

    enum Delay: Equatable {
        case busy
        case fault(Clue?)
    }

    /// Why the open request has no answer yet. `prefillWorks`: whether any prefill group computes for users.
    mutating func explainDelay(
        _ answer: CanaryAnswer, _ sides: [Subject], prefillWorks: Bool, at now: Instant
    ) -> Delay {
        guard let request else { return .busy }
        let open = sides.filter { answer[$0.engine.shard].reply == nil }
        if let clue = directClue(open, answer, prefillWorks: prefillWorks) { return .fault(clue) }
        for side in open {
            let progress = side.progress
            if progress.signs != nil, progress.isBlind {
                let isEarly = trouble == nil && now - request.began < EngineProgress.longestPass
                let works =
                    progress.signs?.hasQueue ?? false
                    && progress.computes(within: side.stillLimit, at: now)
                if isEarly || works { return .busy }
            } else if answer[side.engine.shard].signs == nil {
                let silence = now - max(progress.readAt ?? request.began, request.began)
                let isSilent = trouble != nil || silence >= Self.tokenizerDelay
                return isSilent ? .fault(Clue(side.engine.shard, .unreachable)) : .busy
            }
        }
        let lost = open.count == 2 ? open.filter { isMissing(from: $0, answer) } : []
        let clue = lost.count == 1 ? Clue(lost[0].engine.shard, .neverScheduled) : nil
        // The queue of decode cannot keep a request from an empty prefill engine.
        if clue != nil, clue?.engine == answer.call.route.prefill { return .fault(clue) }
        for side in open {
            let isBusy =
                side.engine.role == .prefill
                ? side.isOccupied(at: now)
                : isBusy(side, answer, prefillWorks: prefillWorks, at: now)
            if isBusy { return .busy }
        }
        // It shows within seconds whether a generator that stands still is frozen.
        if trouble == nil, open.count == 2, open[1].progress.isStill { return .busy }
        let isLast = open.count == 1 && sides.count == 2
        return .fault(isLast ? Clue(open[0].engine.shard, .otherAnswered) : clue)
    }

    /// Before 0.5.19, a rank whose requests only wait for the other engine does not renew its snapshot either.
    private func directClue(_ open: [Subject], _ answer: CanaryAnswer, prefillWorks: Bool) -> Clue?
    {
        let still = open.filter {
            answer[$0.engine.shard].signs != nil && $0.progress.stillFor > $0.stillLimit
        }
        let frozen = still.filter { side in
            let mayWait =
                side.engine.role == .prefill
                ? answer.generator.signs?[answer.call.rank]?.queued ?? 0 > 0
                    || open.last?.progress.isStill ?? false && open.count == 2
                : side.engine.role == .decode
                    && side.progress.signs?.ranks.allSatisfy { $0.running == 0 } ?? false
                    && (prefillWorks || still.count == 2)
            return !mayWait
                || side.engine.failsProbe && !(side.engine.role == .decode && prefillWorks)
        }
        return (open.first(where: \.engine.isStopped) ?? frozen.last).map {
            Clue($0.engine.shard, $0.engine.blocked ?? .frozen)
        }
    }

    /// Whether the schedulers run, and have the request in none of their queues.
    private func isMissing(from side: Subject, _ answer: CanaryAnswer) -> Bool {
        guard let signs = answer[side.engine.shard].signs, !side.progress.isStill else {
            return false
        }
        return side.engine.role == .prefill
            ? signs.ranks.allSatisfy { $0.held == 0 && $0.sending == 0 && $0.usedTokens == 0 }
            : signs[answer.call.rank]?.held == 0
    }

    /// Whether the request waits for its turn in a generator that works, or is being generated slowly.
    private mutating func isBusy(
        _ side: Subject, _ answer: CanaryAnswer, prefillWorks: Bool, at now: Instant
    ) -> Bool {
        let progress = side.progress
        guard let rank = answer.generator.signs?[answer.call.rank], !progress.losesOutput else {
            return false
        }
        let computes = progress.computes(within: side.stillLimit, at: now)
        guard rank.queued == 0 else {
            let isStuck = rank.running == 0 && rank.held > rank.queued && !prefillWorks
            let since = isStuck ? request?.stuckSince ?? now : now
            request?.stepsAtStart = nil
            request?.stuckSince = isStuck ? since : nil
            // Decode reserves room for a prompt while prefill computes it.
            return computes && now - since < Self.stuckLimit || prefillWorks
        }
        if progress.isInPass { return true }
        guard answer.call.route.prefill == nil || answer.prefill.reply != nil else { return false }
        // A snapshot is up to 15 steps old. The request needs fewer.
        let start = request?.stepsAtStart ?? rank.decode.steps
        request?.stepsAtStart = start
        return rank.running > 0 && computes && rank.decode.steps &- start < 15
    }
}
