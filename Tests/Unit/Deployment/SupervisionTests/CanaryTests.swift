// Which groups the canary ends, for engines that hang, fail, or are only busy.

import Base
import Supervision
import Testing

/// What an engine does in every round.
private enum Behaviour {
    case answers, fails, refuses
    /// It holds the request, and waits for the other side.
    case waits
    /// It does not reply, and its queues are empty.
    case swallows
    /// It computes, and has no counter.
    case busy
    /// It computes, and the request waits for room.
    case full
    /// It computes, and the request waits for its handshake.
    case unmet
    /// It computes one long prompt that is in no queue.
    case chunks
    /// Its queues are empty at each reading, and its counter grows.
    case counts
    /// It has requests to compute, and its counter stands still.
    case frozen
    /// It computes only the test request, and cannot send its cache.
    case sends
    case hidesLoad
    /// It answers only every third request.
    case flaps

    func reply(in round: Int) -> CanaryAnswer.Reply? {
        switch self {
        case .answers: .answered
        case .flaps: round % 3 == 0 ? .answered : nil
        case .fails: .failed("HTTP 500")
        case .refuses: .refused("HTTP 503")
        default: nil
        }
    }

    func load(in round: Int) -> EngineLoad? {
        var load = EngineLoad()
        switch self {
        case .waits: load.waiting = 1
        case .busy: load.computing = 5
        case .full: (load.computing, load.waiting) = (5, 1)
        case .unmet: (load.computing, load.waiting, load.inHandshake) = (5, 1, 1)
        case .chunks: load.usedTokens = 60_000
        case .counts: load.work = 1000 * round
        case .frozen: (load.computing, load.work) = (5, 1000)
        case .sends: (load.transferring, load.usedTokens, load.work) = (1, 128, 4 * round)
        case .hidesLoad: return nil
        case .answers, .fails, .refuses, .swallows, .flaps: break
        }
        return load
    }
}

/// The first letter of the name is the role.
private func engine(_ name: String, generation: Generation = Generation(1)) -> CanaryEngine {
    CanaryEngine(
        GroupName(name), generation,
        role: name.first == "p" ? .prefill : name.first == "d" ? .decode : .mixed,
        http: Endpoint(host: name, port: 1), bootstrap: nil)
}

/// Runs rounds until a group must end or ten minutes are over.
private func run(
    _ groups: [String: Behaviour], suspects: Set<GroupName> = [],
    every interval: Duration = .seconds(60)
) -> (ended: [String], requests: Int) {
    let engines = groups.keys.sorted().map { engine($0) }
    var canary = Canary()
    var requests = 0
    for second in stride(from: 0, through: 600, by: 20) {
        var next = canary.tick(engines, every: interval, at: Instant.zero + .seconds(second))
        while let call = next {
            var answer = CanaryAnswer(to: call)
            for engine in engines {
                let behaviour = groups[engine.group.name]
                answer.loads[engine] = behaviour?.load(in: second / 60)
                guard let reply = behaviour?.reply(in: second / 60) else { continue }
                for route in call.routes where route.engines.contains(engine) {
                    answer.replies[route, default: [:]][engine] = reply
                }
            }
            requests += call.routes.count
            next = canary.answered(answer, suspects: suspects)
        }
        let ended = engines.filter { canary.findings[$0]?.endsGeneration == true }
        if !ended.isEmpty { return (ended.map(\.group.name), requests) }
    }
    return ([], requests)
}

@Suite struct CanaryTests {
    @Test func `a group ends after three failed requests, and never if it may be busy`() {
        let table: [(groups: [String: Behaviour], ended: [String], requests: Int)] = [
            (["m": .answers], [], 10),
            (["m": .swallows], ["m"], 3),
            (["m": .fails], ["m"], 3),
            (["m": .frozen], ["m"], 3),
            (["m": .flaps], [], 10),
            (["m": .refuses], [], 10),
            (["m": .hidesLoad], [], 10),
            (["m": .busy], [], 0),
            (["m": .counts], [], 1),
            (["m0": .busy, "m1": .swallows], ["m1"], 3),
            (["d": .swallows], [], 0),
            (["p": .answers, "d": .answers], [], 10),
            (["p": .swallows, "d": .waits], ["p"], 3),
            (["p": .waits, "d": .swallows], ["d"], 3),
            (["p": .answers, "d": .waits], ["d"], 3),
            (["p": .sends, "d": .waits], ["d", "p"], 3),
            (["p": .waits, "d": .fails], ["d", "p"], 3),
            (["p": .busy, "d": .waits], [], 10),
            (["p": .chunks, "d": .waits], [], 10),
            (["p": .counts, "d": .waits], [], 10),
            (["p": .refuses, "d": .fails], [], 10),
            (["p": .waits, "d": .full], [], 0),
            (["p0": .busy, "p1": .busy, "d": .busy], [], 0),
            (["p0": .busy, "p1": .waits, "d": .busy], ["p1"], 3),
            (["p0": .busy, "p1": .waits, "d": .full], [], 10),
            (["p0": .busy, "p1": .waits, "d": .unmet], ["p1"], 3),
            (["p": .swallows, "d0": .busy, "d1": .fails], ["p"], 6),
            (["p0": .busy, "p1": .waits, "d": .waits], [], 20),
            (["p0": .waits, "p1": .swallows, "d": .waits], ["p1"], 6),
        ]
        for row in table {
            let result = run(row.groups)
            #expect(
                result.ended == row.ended && result.requests == row.requests, "\(row): \(result)")
        }
    }

    @Test func `with a short interval, a counter that stands still may be one forward pass`() {
        #expect(run(["m": .frozen], every: .seconds(20)).ended == [])
        #expect(run(["m": .swallows], every: .seconds(20)).ended == ["m"])
    }

    @Test func `the logs name the side if the loads do not`() {
        #expect(run(["p": .waits, "d": .waits], suspects: [GroupName("p")]).ended == ["p"])
    }

    @Test func `an answer from before a restart is ignored`() throws {
        var canary = Canary()
        let minute = Duration.seconds(60)
        _ = canary.tick([engine("m")], every: minute, at: .zero)
        let call = canary.tick([engine("m")], every: minute, at: Instant.zero + minute)
        _ = canary.tick(
            [engine("m", generation: Generation(2))], every: minute, at: Instant.zero + minute)
        let next = canary.answered(CanaryAnswer(to: try #require(call)), suspects: [])
        #expect(next == nil)
    }
}
