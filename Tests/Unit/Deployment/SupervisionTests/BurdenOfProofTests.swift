// What ends an engine that is alive, and what is said about one that has never worked. Protocols/health.md has the
// table.

import Base
import Profiles
import Supervision
import Testing

private let pair = ["prefill-0", "decode-0"]

@Suite struct BurdenOfProofTests {
    private func serving(_ groups: [String] = pair) -> CanaryBench {
        var bench = CanaryBench(groups)
        #expect(bench.run(60) == [])
        return bench
    }

    @Test(
        arguments: [
            (.says("a b"), false, 1200, 60), (.frozen, false, 20, 60), (.frozen, false, 1200, 120),
            (.stopped, true, 20, 60),
            (.losesRequests, false, 400, 100), (.frozen, true, 20, 300),
            (.frozen, true, 1200, 900), (.losesRequests, true, 20, 300),
            (.silent, false, 20, 300), (.silent, true, 600, 600),
        ] as [(CanaryBench.Condition, Bool, Int, Int)], ["prefill-0", "decode-0", "mixed-0"])
    func `the weaker the evidence, the later a group ends`(
        row: (CanaryBench.Condition, Bool, Int, Int), group: String
    ) throws {
        let (fault, processesWork, loadSeconds, earliest) = row
        var bench = serving(pair.contains(group) ? pair : [group])
        bench.load = .seconds(loadSeconds)
        bench.working = processesWork ? group : nil
        bench.set(group, fault)
        let seconds = bench.secondsUntilEnd() ?? 0
        #expect((earliest...earliest + 40).contains(seconds) && bench.ending == [group])
    }

    @Test(arguments: [.frozen, .losesRequests, .silent] as [CanaryBench.Condition], pair)
    func `a stall in which processes work is told at once, and ends nothing`(
        stall: CanaryBench.Condition, group: String
    ) {
        var bench = serving()
        bench.working = group
        bench.set(group, stall)
        #expect(bench.run(30) == [group])
        #expect((1...250).allSatisfy { _ in bench.run(1) == [group] && bench.ending == [] })
        #expect(bench.failing[group]?.work == .processesWork)
        bench.set(group, nil)
        bench.run(5)
        #expect(bench.run(60) == [] && bench.report(of: group)?.delay == nil)
    }

    @Test(arguments: [(4, false), (30, true)])
    func `decode gets time for a test that a slow prefill has just finished`(seconds: Int, isDropped: Bool) {
        var bench = serving()
        bench.set("prefill-0", .chunks)
        bench.set("decode-0", .idle)
        #expect(bench.run(50) == [])
        let requests = bench.calls.count
        bench.set("prefill-0", nil)
        bench.set("decode-0", .receivesCache)
        bench.run(seconds)
        #expect((bench.calls.count > requests) == isDropped)
    }

    @Test(arguments: [.full, .holdsTest, .overflows] as [CanaryBench.Condition], [true, false])
    func `an engine whose users get tokens is saturated, and never ends`(
        wait: CanaryBench.Condition, hasSnapshots: Bool
    ) {
        var bench = serving(["mixed-0"])
        bench.hasSnapshots = hasSnapshots
        bench.set("mixed-0", wait)
        #expect(bench.run(4000) == [] && bench.report(of: "mixed-0")?.delay == .saturated)
    }

    @Test(arguments: [true, false])
    func `a DP rank that admits nothing is blamed after one control, whichever test meets it`(isLong: Bool) throws {
        var bench = serving(pair)
        let earlier = bench.calls.count
        for _ in 0..<600 where bench.calls.count == earlier || bench.calls.last?.isLong != isLong { bench.run(1) }
        try #require(bench.calls.last?.isLong == isLong)
        bench.set("prefill-0", .idle)
        bench.set("decode-0", .stalls(rank: try #require(bench.calls.last?.rank)))
        bench.run(35)
        #expect(bench.failing.mapValues(\.isPartial) == ["decode-0": true])
        #expect(bench.secondsUntilEnd() != nil && bench.ending == ["decode-0"])
    }

    @Test func `an old prefill that shows no request may wait for a full decode`() {
        var bench = CanaryBench(pair)
        bench.hasCounters = false
        bench.run(60)
        bench.set("prefill-0", .losesRequests)
        bench.set("decode-0", .full)
        #expect(bench.run(1000) == [])
    }

    @Test func `a stall is no proof while an agent of the group is away`() {
        var bench = serving()
        bench.engines[1].processWork = nil
        bench.set("decode-0", .frozen)
        #expect((300...340).contains(bench.secondsUntilEnd() ?? 0))
    }

    @Test func `errors that have passed do not turn a backlog into an outage`() {
        var bench = serving()
        bench.engines[1].failingRanks = [2]
        bench.set("prefill-0", .bans(rank: 2))
        #expect(bench.run(20) == ["prefill-0"])
        bench.engines[1].failingRanks = []
        bench.set("prefill-0", .full)
        bench.run(15)
        #expect(bench.run(600) == [])
    }

    @Test func `the answers of users overrule the probes of an engine that refuses the tests`() {
        var bench = serving(["mixed-0"])
        bench.set("mixed-0", .refuses)
        #expect(bench.run(30) == [] && !bench["mixed-0"].overrulesProbe)
        bench.engines[0].answersUsers = true
        #expect(bench.run(1) == [] && bench["mixed-0"].overrulesProbe)
    }

    // MARK: - The first start

    @Test(
        arguments: [
            (.losesRequests, false, .failing), (.losesRequests, true, .unverified),
            (.says(""), false, .unverified),
            (.says("a b"), false, .unverified), (.refuses, false, .unverified),
            (nil, false, .passed), (.garblesLongPrompts, false, .unverified), (.refusesLongPrompts, false, .passed),
        ] as [(CanaryBench.Condition?, Bool, TestReport.Result)])
    func `a first start is told as it is, and nothing restarts`(
        fault: CanaryBench.Condition?, answersUsers: Bool, result: TestReport.Result
    ) {
        var bench = CanaryBench(["mixed-0"])
        bench.engines[0].answersUsers = answersUsers
        bench.set("mixed-0", fault)
        #expect(bench.run(30) == [] && bench.report(of: "mixed-0")?.result == result)
        #expect(bench.run(900) == [] && bench.report(of: "mixed-0")?.result == result)
        bench.set("mixed-0", nil)
        #expect(
            bench.run(fault == .garblesLongPrompts ? 320 : 40) == [] && bench.report(of: "mixed-0")?.result == .passed)
    }

    @Test func `a learned answer never ends a group of a trained model`() {
        var bench = CanaryBench(pair)
        for index in pair.indices { bench.engines[index].rightAnswers = [["w1", "w2", "w3"]] }
        bench.set("prefill-0", .says("w1 w2 w3"))
        #expect(bench.run(60) == [])
        bench.set("prefill-0", .says("w4 w5 w6"))
        #expect(bench.run(600) == [])
    }

    // MARK: - The cost of the tests

    @Test(arguments: [1, 16, 32], TestQuestion.all.indices)
    func `a prompt has two tokens for each context rank, and is shorter than a page`(ranks: Int, index: Int) {
        var shape = PassShape()
        shape.contextRanks = ranks
        let question = TestQuestion.all[index]
        let words = question.prompt(repetitions: question.repetitions(for: shape)).split(separator: " ")
        #expect((2 * ranks..<shape.pageTokens - 4).contains(words.count))
    }

    @Test(
        arguments: [(nil, 350...400), (.crowded, 16...20), (.turnsOver, 16...20)]
            as [(CanaryBench.Condition?, ClosedRange<Int>)])
    func `only a full engine has a budget, and each test names its DP rank`(
        condition: CanaryBench.Condition?, tests: ClosedRange<Int>
    ) {
        var bench = serving(pair + ["router"])
        for index in pair.indices { bench.engines[index].answersUsers = true }
        bench.set("decode-0", condition)
        let before = bench.calls.count
        #expect(bench.run(4000) == [])
        let calls = bench.calls.dropFirst(before)
        #expect(tests.contains(calls.count) && calls.allSatisfy { $0.rank != nil })
        #expect(calls.count { $0.isLong == true } > calls.count / 3)
    }

    @Test(arguments: [.frozen, .frozenDetokenizer(isFull: true), .silent] as [CanaryBench.Condition])
    func `the budget does not delay the finding of a hang`(fault: CanaryBench.Condition) {
        var bench = serving()
        bench.set("decode-0", .crowded)
        bench.run(100)
        bench.set("decode-0", fault)
        #expect(bench.run(30) == ["decode-0"])
    }

    @Test func `the budget of a full prefill group does not hide a decode group that loses its requests`() {
        var bench = serving()
        bench.set("prefill-0", .crowded)
        bench.run(100)
        bench.set("decode-0", .losesRequests)
        #expect(bench.run(40) == ["decode-0"])
    }

    @Test func `short tests go on after long ones are refused`() {
        var bench = serving()
        bench.engines[1].answersUsers = true
        for (condition, seconds) in [(.garblesLongPrompts, 30), (nil, 10), (.refusesLongPrompts, 200)]
            as [(CanaryBench.Condition?, Int)]
        {
            bench.set("decode-0", condition)
            bench.run(seconds)
        }
        #expect(bench["decode-0"] == .healthy)
    }

    @Test func `a lower limit keeps the share of the bad time that is used`() {
        var bad = BadTime()
        bad.add(.seconds(150), limit: .seconds(300))
        bad.add(.zero, limit: .seconds(60))
        #expect(bad.time == .seconds(30))
    }

    @Test func `the next leader learns that partial errors have turned out to be a bad path`() {
        let times = [CanaryFinding.Evidence.reportsError, .otherServes].map { evidence in
            var finding = CanaryFinding(
                route: pair.map { GroupName($0) }, .error(GroupName("decode-0"), "HTTP 500"), evidence,
                since: WallTime(millisecondsSinceEpoch: 0))
            finding.isPartial = true
            var time = BadTime()
            time.finding = finding
            return time
        }
        #expect(times[1].differs(from: times[0]) && !times[1].differs(from: times[1]))
    }

    @Test func `one error after a long stall ends nothing`() {
        var bench = serving()
        bench.working = "decode-0"
        bench.set("decode-0", .frozen)
        bench.run(150)
        bench.set("decode-0", .says("a b"))
        bench.run(10)
        #expect(bench.failing["decode-0"]?.work == nil && bench.ending == [])
    }

    /// Each row has the increases within 5 s, in which 50 requests end.
    @Test(
        arguments: [(10, 0, 0, 20), (0, 10, 0, 20), (0, 10, 10, nil), (0, 15, 10, 10), (1, 0, 0, nil)]
            as [(UInt64, UInt64, UInt64, Int?)])
    func `cancelled requests and rare errors do not count as failing users`(
        errors: UInt64, transfers: UInt64, aborted: UInt64, percent: Int?
    ) {
        var recent = UserFailures()
        var increase = ShardMetrics.Failures()
        (increase.errors, increase.transfers, increase.aborted) = (errors, transfers, aborted)
        for step in 0..<20 { recent.add(increase, serving: [], at: .zero + .seconds(step * 5)) }
        #expect(recent.percent(requestsPerSecond: 10) == percent)
    }

    /// Clients cancel during eight readings. The failed transfers come `lag` readings after the aborts.
    @Test(arguments: -1...3, [3, 10])
    func `cancelled requests do not count, whichever node is read first`(lag: Int, start: Int) {
        let cancels = start..<start + 8
        var recent = UserFailures()
        for step in 0..<40 {
            var increase = ShardMetrics.Failures()
            increase.aborted = cancels.contains(step) ? 10 : 0
            increase.transfers = cancels.contains(step - lag) ? 10 : 0
            recent.add(increase, serving: [], at: .zero + .seconds(step * 5))
            #expect(recent.percent(requestsPerSecond: 2) == nil, "step \(step)")
        }
    }

    @Test func `failed transfers count only when the master shows the ends of requests`() {
        var recent = UserFailures()
        var increase = ShardMetrics.Failures()
        increase.transfers = 10
        for step in 0..<20 { recent.add(increase, serving: [], at: .zero + .seconds(step * 5)) }
        #expect(recent.percent(requestsPerSecond: 0) == nil && recent.percent(requestsPerSecond: 2) == 100)
    }
}
