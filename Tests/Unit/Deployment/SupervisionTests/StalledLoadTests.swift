// Loading that makes no progress, and loading that only takes long.

import Base
import Diagnosis
import Supervision
import Testing

@Suite struct StalledLoadTests {
    private static let stall = GroupDriver.policy.loadStall

    private static func weights(_ done: Int, moves: Int) -> LoadingProgress {
        LoadingProgress(phase: .weights, steps: LoadingProgress.Steps(done: done, total: 29), moves: moves)
    }

    /// Two ranks that load, with the progress of each.
    private func loading(_ first: LoadingProgress?, _ second: LoadingProgress?) -> GroupDriver {
        var group = GroupDriver()
        group.set(0, .loading, progress: first)
        group.set(1, .loading, progress: second)
        _ = group.decide()
        return group
    }

    @Test func `loading fails after a time without progress, and the slowest rank is named`() {
        var group = loading(LoadingProgress(phase: .memory, moves: 40), Self.weights(13, moves: 14))
        #expect(group.nextDeadline == group.now + Self.stall / 2)
        #expect(group.decide(after: Self.stall - .seconds(1)).end == nil)
        let decision = group.decide(after: .seconds(1))
        #expect(decision.end?.kind == .failure && decision.end?.rank == NodeRank(1))
        #expect(decision.end?.reason == .loadStalled(rankPlace(1), Self.weights(13, moves: 14), nil, for: Self.stall))
    }

    @Test func `after half the limit, the group says what it waits for and until when`() {
        var group = loading(LoadingProgress(phase: .memory, moves: 40), Self.weights(13, moves: 14))
        let limit = group.now + Self.stall
        #expect(group.decide(after: Self.stall / 2 - .seconds(1)).condition == .starting)
        let decision = group.decide(after: .seconds(1))
        #expect(decision.condition == .degraded && decision.until == limit)
        #expect(decision.reason == .stalled(rankPlace(1), Self.weights(13, moves: 14)))
        group.set(0, .loading, progress: LoadingProgress(phase: .memory, moves: 41))
        #expect(group.decide().condition == .starting)
    }

    @Test func `loading that makes progress continues, however long it takes`() {
        var group = loading(Self.weights(0, moves: 0), nil)
        for move in 1...200 {
            group.set(0, .loading, progress: Self.weights(min(move, 29), moves: move))
            #expect(group.decide(after: Self.stall - .seconds(1)).end == nil, "move \(move)")
        }
    }

    @Test func `a rank that has finished loading is not stuck while another rank makes progress`() {
        var group = loading(Self.weights(0, moves: 0), LoadingProgress(phase: .graphs, moves: 60))
        for move in 1...5 {
            group.set(0, .loading, progress: Self.weights(move, moves: move))
            #expect(group.decide(after: Self.stall - .seconds(1)).end == nil)
        }
        let decision = group.decide(after: Self.stall)
        #expect(decision.end?.rank == .master, "\(decision)")
    }

    enum Reason: CaseIterable {
        case nothingTold, rankWaits, warmup
    }

    @Test(arguments: Reason.allCases)
    func `where little progress can be seen, a load gets five times the limit`(reason: Reason) {
        var group: GroupDriver
        switch reason {
        case .nothingTold: group = loading(nil, nil)
        case .rankWaits:
            group = loading(Self.weights(1, moves: 1), nil)
            group.set(1, .waiting, reason: .portInUse(Endpoint(host: "10.0.0.1", port: 8000), "held"))
        case .warmup:
            group = loading(LoadingProgress(phase: .warmup, moves: 90), Self.weights(29, moves: 30))
        }
        _ = group.decide()
        let waiting = group.decide(after: Self.stall * 5 - .seconds(1))
        #expect(waiting.condition == .starting && group.nextDeadline == group.now + .seconds(1))
        #expect(group.decide(after: .seconds(1)).end?.summary.contains("load_stall") == true)
    }

    @Test(arguments: [0, 1])
    func `a rank that works for hours without a log line keeps the load alive`(rank: Int) {
        let full = Self.weights(29, moves: 30)
        var group = loading(full, full)
        for work in 1...100 {
            group.set(rank, .loading, progress: full, work: work)
            #expect(group.decide(after: Self.stall / 4).condition == .starting)
        }
        #expect(group.decide(after: Self.stall).end?.kind == .failure)
    }

    @Test func `a long load shows its warning, and is not ended`() {
        var group = GroupDriver()
        let long = ShardReason.loadsLong(over: GroupDriver.policy.loadLimit, .refused)
        group.set(0, .loading, reason: long)
        group.set(1, .loading)
        let decision = group.decide()
        #expect(decision.reason == .loading(long) && decision.end == nil && decision.answers == .no)
    }

    @Test func `the time in service does not count when a restarted agent adopts the engine`() {
        var group = loading(nil, nil)
        group.set(0, .ready)
        _ = group.decide()
        group.set(0, .loading)
        #expect(group.decide(after: Self.stall * 100).end == nil)
    }

    @Test func `an engine that its agent cannot probe has no limit`() {
        var group = loading(nil, nil)
        group.set(0, .loading, reason: .deploymentUnknown)
        for _ in 0..<3 { #expect(group.decide(after: Self.stall * 100).end == nil) }
    }

    @Test func `a new leader waits for the whole limit before it judges the progress`() {
        var group = loading(Self.weights(3, moves: 3), nil)
        _ = group.decide(after: Self.stall - .seconds(1))
        group.changeLeader()
        #expect(group.decide(after: .seconds(5)).end == nil)
        #expect(group.decide(after: Self.stall).end?.rank == NodeRank(1), "it has told nothing yet")
    }
}
