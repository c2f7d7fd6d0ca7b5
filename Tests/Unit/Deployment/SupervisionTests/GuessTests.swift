// A late test and a wavering answer are guesses. They are told, and they never add up.

import Base
import Supervision
import Testing

private let pair = ["prefill-0", "decode-0"]
private let two = ["prefill-0", "prefill-1", "decode-0", "decode-1"]
private let stalls: [(String, CanaryBench.Condition)] = [
    ("prefill-0", .frozen), ("prefill-0", .losesRequests), ("prefill-0", .stuckTransfers), ("prefill-0", .silent),
    ("decode-0", .frozen), ("decode-0", .frozenDetokenizer(isFull: true)), ("mixed-0", .frozen),
]

@Suite struct GuessTests {
    private func serving(_ groups: [String] = pair, hasCounters: Bool = true) -> CanaryBench {
        var bench = CanaryBench(groups)
        bench.hasCounters = hasCounters
        #expect(bench.run(60) == [])
        return bench
    }

    private func serving(with group: String) -> CanaryBench { serving(pair.contains(group) ? pair : [group]) }

    /// - Returns: whether a group had to end meanwhile.
    private func ends(_ bench: inout CanaryBench, within seconds: Int) -> Bool {
        (0..<seconds).contains { _ in
            bench.run(1)
            return !bench.ending.isEmpty
        }
    }

    // MARK: - Stalls

    @Test(arguments: stalls)
    func `stalls that end by themselves are told and counted, and end nothing`(row: (String, CanaryBench.Condition)) {
        let (group, stall) = row
        var bench = serving(with: group)
        for round in 1...12 {
            bench.set(group, stall)
            #expect(!ends(&bench, within: 55) && bench.failing[group]?.isGuess == true, "round \(round)")
            bench.set(group, nil)
            bench.run(6)
            #expect(bench.failing.isEmpty && bench.badTime(of: group) == .zero, "round \(round)")
            #expect(bench.report(of: group)?.stalls == (round < 3 ? nil : round))
        }
        bench.run(1800)
        #expect(bench.report(of: group)?.stalls == nil)
    }

    @Test(arguments: [true, false]) func `the end of a pass breaks a stall, although no token comes`(hasCounters: Bool)
    {
        var bench = serving(hasCounters: hasCounters)
        bench.set("prefill-0", .longPasses(50))
        bench.set("decode-0", .idle)
        #expect(!ends(&bench, within: 1000) && bench.report(of: "prefill-0")?.stalls != nil)
    }

    @Test(arguments: stalls)
    func `elections do not break a stall`(row: (String, CanaryBench.Condition)) {
        let (group, stall) = row
        var bench = serving(with: group)
        bench.set(group, stall)
        let terms = (1...12).first { _ in
            bench.forget()
            return ends(&bench, within: 40)
        }
        #expect(
            bench.ending == [group]
                && terms ?? 0 <= ([.silent, .frozenDetokenizer(isFull: true)].contains(stall) ? 9 : 3))
    }

    private static let doubts: [@Sendable (inout CanaryBench, _ holds: Bool) -> Void] = [
        { $0.working = $1 ? "decode-0" : nil }, { $0.hasSnapshots = !$1 }, { $0.hasCounters = !$1 },
        { $0.engines[1].processWork = $1 ? nil : 0 }, { $0.set("decode-0", $1 ? .silent : .losesRequests) },
    ]

    @Test(arguments: doubts.indices) func `the short limit begins again after each doubt`(doubt: Int) {
        var bench = serving()
        bench.set("decode-0", .losesRequests)
        #expect(!ends(&bench, within: 40))
        Self.doubts[doubt](&bench, true)
        #expect(!ends(&bench, within: 120))
        Self.doubts[doubt](&bench, false)
        #expect((55...85).contains(bench.secondsUntilEnd() ?? 0))
    }

    @Test func `passes do not end the stall of an engine that loses their results, and make its limit long`() {
        var bench = serving()
        bench.set("decode-0", .idle)
        let rounds = (1...9).first { _ in
            bench.set("prefill-0", .stuckTransfers)
            if ends(&bench, within: 40) { return true }
            bench.set("prefill-0", .chunks)
            return ends(&bench, within: 30)
        }
        #expect((5...6).contains(rounds ?? 0) && bench.ending == ["prefill-0"])
    }

    @Test func `a path that stays stalled between two working engines ends one of them, at the long limit`() {
        var bench = serving(two)
        bench.set("prefill-1", .losesPath(to: "decode-0"))
        #expect(bench.run(45) == ["prefill-1"] && bench.failing["prefill-1"]?.isPartial == true)
        #expect((255...300).contains(bench.secondsUntilEnd() ?? 0) && bench.ending == ["prefill-1"])
    }

    @Test(arguments: Array(stride(from: 0, to: 80, by: 3)), [(nil, 25), ("prefill-1", 29)] as [(String?, Int)])
    func `a stalled path is found soon, whichever test meets it`(phase: Int, row: (working: String?, seconds: Int)) {
        var bench = serving(two)
        bench.working = row.working
        for index in bench.engines.indices { bench.engines[index].answersUsers = true }
        bench.run(phase)
        bench.set("prefill-1", .losesPath(to: "decode-0"))
        #expect(bench.run(row.seconds) == ["prefill-1"])
    }

    @Test func `a full decode engine gets no comparisons for the slow tests of another one`() {
        var bench = serving(["prefill-0", "decode-0", "decode-1"])
        for index in bench.engines.indices { bench.engines[index].answersUsers = true }
        bench.set("decode-1", .crowded)
        bench.run(40)
        let before = bench.calls.count
        for _ in 1...10 {
            bench.set("prefill-0", .losesPath(to: "decode-0"))
            bench.run(7)
            bench.set("prefill-0", nil)
            bench.run(10)
        }
        #expect(bench.calls[before...].count { $0.route.generator.group.name == "decode-1" } <= 2)
    }

    @Test(arguments: 0..<20) func `a test that is overtaken for a moment is no finding`(phase: Int) {
        var bench = serving(two)
        for index in bench.engines.indices { bench.engines[index].answersUsers = true }
        bench.run(phase)
        bench.set("prefill-1", .losesPath(to: "decode-0"))
        #expect(bench.run(12) == [])
        bench.set("prefill-1", nil)
        #expect(bench.run(30) == [])
    }

    @Test(
        arguments: [("mixed-0", .stalls(rank: 2)), ("decode-0", .stalls(rank: 2)), ("decode-0", .hangs(rank: 2))]
            as [(String, CanaryBench.Condition)])
    func `a DP rank that stays stalled ends its group, at the long limit`(row: (String, CanaryBench.Condition)) {
        let (group, stall) = row
        var bench = serving(with: group)
        bench.set("prefill-0", .idle)
        bench.set(group, stall)
        #expect((300...370).contains(bench.secondsUntilEnd() ?? 0) && bench.ending == [group])
    }

    @Test func `a mixed engine that takes no new request is told as failing, while its old streams go on`() {
        var bench = serving(["mixed-0"])
        bench.engines[0].answersUsers = true
        bench.set("mixed-0", .losesOnlyNewRequests)
        #expect(bench.run(30) == ["mixed-0"] && !ends(&bench, within: 200))
    }

    @Test(arguments: [(30, 60...85), (200, 200...220)])
    func `an engine that takes no new request ends only after its old streams`(streams: Int, end: ClosedRange<Int>) {
        var bench = serving()
        bench.engines[1].answersUsers = true
        bench.set("decode-0", .losesRequests)
        #expect(!ends(&bench, within: streams))
        bench.engines[1].answersUsers = false
        #expect(end.contains(streams + (bench.secondsUntilEnd() ?? 3600)))
    }

    @Test func `an election does not join two stalls`() {
        var bench = serving(["mixed-0"])
        bench.set("mixed-0", .frozen)
        #expect(!ends(&bench, within: 55))
        bench.forget()
        bench.set("mixed-0", .chunks)
        bench.run(7)
        bench.set("mixed-0", .frozen)
        #expect(!ends(&bench, within: 55))
    }

    @Test func `a test is not cancelled while it may wait for the tokenizer`() {
        var bench = serving(["mixed-0"])
        bench.working = "mixed-0"
        bench.set("mixed-0", .silent)
        let before = bench.calls.count
        bench.run(200)
        #expect(bench.calls.count == before + 1)
    }

    @Test func `a short stop does not make a long stall a fact`() {
        var bench = serving()
        bench.working = "decode-0"
        bench.set("decode-0", .frozen)
        bench.run(200)
        bench.engines[1].blocked = BlockedProcesses(stopped: [.init(7)]).map { .blocked(rankPlace(0), $0) }
        #expect(!ends(&bench, within: 10) && bench.badTime(of: "decode-0") > .zero)
    }

    @Test func `a stopped process is a fact, and adds up`() {
        var bench = serving()
        let rounds = (1...5).first { _ in
            bench.set("decode-0", nil)
            bench.run(6)
            bench.set("decode-0", .stopped)
            return ends(&bench, within: 30)
        }
        #expect(rounds == 3)
    }

    @Test(
        arguments: [("mixed-0", .promptOnOneRank), ("mixed-0", .slowSteps), ("decode-0", .slowSteps)]
            as [(String, CanaryBench.Condition)], 0..<CanaryBench.ranks)
    func `an engine that ends passes or gives tokens does not stall, on any rank`(
        row: (String, CanaryBench.Condition), turn: Int
    ) {
        let (group, traffic) = row
        var bench = serving(with: group)
        bench.run(turn * 11)
        bench.set("prefill-0", .idle)
        bench.set(group, traffic)
        #expect(bench.run(900) == [] && bench[group] == .saturated)
    }

    // MARK: - Questions

    @Test(arguments: [[0], [1], [2], [0, 2]], [false, true])
    func `questions that waver while another one passes are dropped, and no finding`(questions: [Int], isLong: Bool) {
        var bench = serving(pair + ["router"])
        bench.engines[1].answersUsers = true
        bench.set("decode-0", .wavers(questions: questions, isLong: isLong))
        var isNoted = false
        for _ in 1...200 {
            #expect(bench.run(10) == [])
            isNoted = isNoted || bench.report(of: "decode-0")?.dropsQuestion == true
        }
        // Another long question is asked only in place of the usual one.
        #expect(isNoted == (!isLong || questions.contains(2)))
        bench.set("decode-0", nil)
        bench.run(630)
        #expect(bench.report(of: "decode-0")?.dropsQuestion == nil)
    }

    @Test(arguments: [false, true]) func `text that wavers for all questions is a fact`(isLong: Bool) {
        var bench = serving()
        bench.engines[1].answersUsers = true
        bench.set("decode-0", .wavers(questions: [0, 1, 2], isLong: isLong))
        #expect(ends(&bench, within: 600) && bench.ending == ["decode-0"])
    }

    @Test(arguments: 0..<8) func `text that is wrong half of the time is told within a minute, and stays told`(
        phase: Int
    ) {
        var bench = serving(["mixed-0"])
        bench.engines[0].answersUsers = true
        bench.run(phase)
        bench.set("mixed-0", .wavers(questions: [0, 1, 2], isLong: nil))
        bench.run(60)
        #expect((1...60).allSatisfy { _ in bench.run(1) == ["mixed-0"] })
    }

    @Test func `a fault that has passed does not make a wavering question count`() {
        var bench = serving()
        bench.set("decode-0", .says("a b"))
        #expect(bench.run(25) == ["decode-0"])
        bench.set("decode-0", .wavers(questions: [0], isLong: false))
        #expect(!ends(&bench, within: 120) && bench.run(1000) == [])
    }
}
