// Users who send long prompts to every DP rank in each second, and what the engines show under an `UnevenFault`.

import Base
import ClusterState
import Planning
import Profiles
import Supervision

struct Traffic {
    static let ranks = 4

    let fault: UnevenFault
    var isFaultActive = false
    /// The share of the requests of the last second that got no right answer.
    private(set) var failedShare = 0.0
    /// The requests of the last second, and those of them that a router has counted as errors.
    private(set) var requests = 0
    private(set) var errors = 0
    /// The signs of the last seconds, oldest first.
    private var history: [[InstanceID: EngineSigns]] = [[:]]

    init(_ fault: UnevenFault) { self.fault = fault }

    private func symptom(on route: [InstanceID], rank: Int, isLong: Bool = true, in world: World) -> UnevenFault
        .Symptom?
    {
        guard route.allSatisfy(world.answers) else { return .hang }
        guard isFaultActive, !fault.isHealthy, isLong || !fault.needsLongPrompt else { return nil }
        return fault.hits(route, rank: rank, in: world) ? fault.symptom : nil
    }

    /// The healthy traffic that one of these instances has now.
    private func load(on route: [InstanceID], in world: World) -> UnevenFault.Symptom? {
        isFaultActive && fault.isHealthy && fault.hits(route, rank: 0, in: world) ? fault.symptom : nil
    }

    /// Each way through a router. A router leaves out the workers that it cannot reach.
    private func routes(through router: InstanceID, in world: World) -> [[InstanceID]] {
        let workers = (world.engines[router]?.workers ?? []).filter(world.answers)
        let pairs = workers.filter { $0.group.role == .prefill }.flatMap { prefill in
            workers.filter { $0.group.role == .decode }.map { [router, prefill, $0] }
        }
        return pairs + workers.filter { $0.group.role == .mixed }.map { [router, $0] }
    }

    // MARK: - Users

    mutating func passSecond(in world: World) {
        let router = world.engines.keys.filter { $0.group.role == .router && world.answers($0) }.min()
        let results = (router.map { routes(through: $0, in: world) } ?? []).flatMap { route in
            (0..<Self.ranks).map { (route: route, rank: $0, symptom: symptom(on: route, rank: $0, in: world)) }
        }
        requests = results.count
        errors = results.count { $0.symptom == .errors }
        failedShare = results.isEmpty ? 1 : Double(results.count { $0.symptom != nil }) / Double(requests)
        var all: [InstanceID: EngineSigns] = [:]
        for id in world.engines.keys where id.group.role != .router {
            let served = results.filter { $0.route.contains(id) && [nil, .wrongText].contains($0.symptom) }
            all[id] = nextSigns(of: id, servedRanks: served.map(\.rank), in: world)
        }
        history = history.suffix(5) + [all]
    }

    private func nextSigns(of id: InstanceID, servedRanks: [Int], in world: World) -> EngineSigns {
        let isPrefill = id.group.role == .prefill
        var idle = EngineSigns.Rank()
        idle.limit = fault.areEnginesFull ? 1 : 8
        // The warmup and the first tests have made passes.
        idle.prefill = .init(steps: 1, units: 4000, microseconds: 300_000)
        var signs =
            history.last?[id] ?? EngineSigns(Array(repeating: idle, count: isPrefill ? 1 : Self.ranks), output: 0)
        let hung = (0..<Self.ranks).filter { symptom(on: [id], rank: $0, in: world) == .hang }
        guard hung.count < Self.ranks else { return signs }
        let load = load(on: [id], in: world)
        if load == .longPrompt { return signsInLongPrompt(after: signs, in: world) }
        if load == .slowSteps { return signsInSlowSteps(after: signs, in: world) }
        signs.output? += servedRanks.count
        for number in signs.ranks.indices {
            var rank = signs.ranks[number]
            let works = isPrefill ? !servedRanks.isEmpty : servedRanks.contains(number)
            rank.number = number
            rank.timestamp = Int(world.now.inSeconds) * 1000
            rank.running = works && !isPrefill ? 1 : 0
            rank.queued = hung.contains(number) ? 3 : 0
            rank.held = rank.queued
            rank.usedTokens = 0
            let seconds = (rank.prefill?.steps ?? 0) + (works ? 1 : 0)
            rank.prefill = .init(steps: seconds, units: seconds * 4000, microseconds: seconds * 300_000)
            if !isPrefill {
                rank.decode = .init(steps: seconds * 20, units: seconds * 20, microseconds: seconds * 1_000_000)
            }
            signs.ranks[number] = rank
        }
        return signs
    }

    /// As in Tests/System/RealEngine/signs-mixed.txt: all snapshots are fresh, and only rank 0 works.
    private func signsInLongPrompt(after old: EngineSigns, in world: World) -> EngineSigns {
        var signs = old
        for number in signs.ranks.indices {
            signs.ranks[number].timestamp = Int(world.now.inSeconds) * 1000
            signs.ranks[number].running = number == 0 ? 0 : 1
        }
        let passes = (signs.ranks[0].prefill?.steps ?? 0) + 1
        signs.ranks[0].prefill = .init(steps: passes, units: passes * 4000, microseconds: passes * 300_000)
        signs.ranks[0].usedTokens += 4000
        return signs
    }

    private func signsInSlowSteps(after old: EngineSigns, in world: World) -> EngineSigns {
        var signs = old
        let second = Int(world.now.inSeconds)
        if second.isMultiple(of: 3) { signs.output? += 1 }
        for number in signs.ranks.indices where second.isMultiple(of: 45) {
            signs.ranks[number].timestamp = second * 1000
        }
        return signs
    }

    // MARK: - Tests

    /// Adds what the agents report.
    func describe(_ engine: inout CanaryEngine, in world: World) {
        let id = engine.shard.id
        engine.shape.chunkTokens = 16384
        engine.answersUsers = history.last?[id]?.output ?? 0 > history.first?[id]?.output ?? 0
        if id.group.role == fault.noisyRole { engine.processWork = Int(world.now.inSeconds) }
    }

    func answer(to call: CanaryCall, in world: World) -> CanaryAnswer {
        var answer = CanaryAnswer(to: call)
        var route = call.route.engines.map(\.id)
        if call.route.isEntry {
            guard let first = routes(through: route[0], in: world).first else {
                answer.generator.reply = .refused("HTTP 503")
                return answer
            }
            route = first
        }
        let rank = call.rank ?? 0
        var symptom = symptom(on: route, rank: rank, isLong: call.isLong == true, in: world)
        if let load = load(on: route, in: world), load != .oneQuestion || call.question == 2 { symptom = load }
        let isLate = [.hang, .longPrompt, .slowSteps].contains(symptom)
        for shard in call.route.engines {
            func signs(_ all: [InstanceID: EngineSigns]?) -> EngineSigns? {
                guard var signs = all?[shard.id], symptom == .hang else { return all?[shard.id] }
                let index = min(rank, signs.ranks.count - 1)
                signs.ranks[index].held = max(signs.ranks[index].held, 1)
                return signs
            }
            answer[shard].signs = signs(history.last)
            if call.readsOnly == true { continue }
            if isLate { answer[shard].earlier = signs(history.dropLast(2).last) }
            let words = TestQuestion.all[call.question].knownAnswer
            let firstWord = fault.hits([route[0]], rank: rank, in: world) ? "no" : words[0]
            switch symptom {
            case nil: answer[shard].reply = .answered(words.joined(separator: " "))
            case .wrongText, .oneQuestion: answer[shard].reply = .answered("\(firstWord) such words")
            case .errors:
                answer[shard].reply = fault.hits([shard.id], rank: rank, in: world) ? .failed("HTTP 500") : nil
                answer[shard].isOwnError = answer[shard].reply != nil
            case .hang, .longPrompt, .slowSteps: break
            }
        }
        if symptom == .errors, answer.generator.reply == nil, call.readsOnly != true {
            answer.generator.reply = .failed("HTTP 500")
            if case .path = fault.part, !call.route.isEntry { answer.generator = .init(.unreachable("no connection")) }
        }
        return answer
    }
}
