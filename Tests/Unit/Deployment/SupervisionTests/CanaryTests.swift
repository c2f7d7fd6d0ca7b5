// The verdict that test requests and the progress of the ranks give. CanaryBench.swift has the engines.

import Base
import Supervision
import Testing

private let pair = ["prefill-0", "decode-0", "router"]
private let three = ["prefill-0", "prefill-1", "prefill-2", "decode-0", "router"]
private let two = ["prefill-0", "prefill-1", "decode-0", "decode-1"]
private let mixed = ["mixed-0", "mixed-1"]

@Suite struct CanaryTests {
    private func serving(_ groups: [String], tokensPerSecond: Int = 32768) -> CanaryBench {
        var bench = CanaryBench(groups)
        bench.tokensPerSecond = tokensPerSecond
        #expect(bench.run(60) == [])
        return bench
    }

    @Test(arguments: [3, 5, 20])
    func `a frozen detokenizer stays a finding, however slow the steps of decode are`(steps: Int) {
        var bench = CanaryBench(["prefill-0", "decode-0"])
        bench.stepsPerSecond = steps
        #expect(bench.run(60).isEmpty)
        bench.set("decode-0", .frozenDetokenizer(isFull: false))
        bench.run(25 + 120 / steps)
        let silent = (0..<120).filter { _ in bench.run(1) != ["decode-0"] }
        #expect(silent.isEmpty)
    }

    @Test(
        arguments: [
            (pair, "prefill-0", .losesRequests, .neverScheduled),
            (pair, "decode-0", .losesRequests, .neverScheduled),
            (pair, "prefill-0", .frozen, .frozen),
            (pair, "decode-0", .frozen, .frozen),
            (pair, "decode-0", .frozenDetokenizer(isFull: false), .otherAnswered),
            (pair, "decode-0", .frozenDetokenizer(isFull: true), .otherAnswered),
            (pair, "prefill-0", .stuckTransfers, .unexplained),
            (pair, "decode-0", .says("a b"), .computesWrongToken),
            (pair, "prefill-0", .says("a b"), .computesWrongToken),
            (three, "prefill-1", .losesRequests, .otherServes),
            (three, "prefill-1", .frozen, .frozen),
            (three, "prefill-1", .cutOff, .otherServes),
            (three, "prefill-1", .stuckTransfers, .otherServes),
            (three, "prefill-1", .says(""), .otherServes),
            (three, "prefill-1", .slow(factor: 6), .alone),
            (three, "decode-0", .losesRequests, .neverScheduled),
            (three, "decode-0", .says("a b"), .failsWithAll),
            (two, "decode-1", .says("a b"), .otherServes),
            (two, "decode-1", .frozen, .frozen),
            (two, "decode-1", .slow(factor: 8), .alone),
            (mixed, "mixed-1", .frozen, .frozen),
            (mixed, "mixed-1", .says(""), .alone),
        ] as [([String], String, CanaryBench.Condition, CanaryFinding.Evidence)])
    func `only the group with the fault is blamed, within 30 s, and only until it is mended`(
        groups: [String], group: String, fault: CanaryBench.Condition, evidence: CanaryFinding.Evidence
    ) {
        for phase in 0..<10 {
            var bench = serving(groups)
            bench.run(phase)
            bench.set(group, fault)
            #expect(bench.run(30) == [group], "phase \(phase)")
            #expect(bench.run(70) == [group] && bench.failing[group]?.evidence == evidence)
            let isLate = fault == .frozenDetokenizer(isFull: true) || bench.failing[group]?.isSlow == true
            if isLate { bench.run(230) }
            #expect(bench.ending == [group], "phase \(phase)")
            bench.set(group, nil)
            bench.run(30)
            #expect(bench.failing.isEmpty)
        }
    }

    @Test(
        arguments: [
            (pair, "decode-0", .silent, false),
            (three, "decode-0", .silent, false),
            (three, "decode-0", .frozenDetokenizer(isFull: false), false),
            (three, "decode-0", .says("a b"), true),
            (pair, "prefill-0", .stuckTransfers, true),
            // Prefill reports success, and the cache never arrives.
            (three, "decode-0", .receivesCache, true),
        ] as [([String], String, CanaryBench.Condition, Bool)])
    func `a partner may be at fault only if the group shows no fault by itself`(
        groups: [String], group: String, fault: CanaryBench.Condition, mayLieInPair: Bool
    ) {
        var bench = serving(groups)
        bench.set(group, fault)
        bench.run(100)
        #expect(bench.failing[group]?.mayLieInPair == mayLieInPair)
    }

    @Test(
        arguments: [
            (pair, "prefill-0", .bans(rank: 2)), (three, "prefill-1", .bans(rank: 2)),
            (pair, "decode-0", .says("a b", rank: 2)), (three, "decode-0", .says("a b", rank: 2)),
        ] as [([String], String, CanaryBench.Condition)])
    func `a fault of one DP rank is found by rotation, and stays in sight`(
        groups: [String], group: String, fault: CanaryBench.Condition
    ) {
        var bench = serving(groups)
        bench.set(group, fault)
        #expect(bench.run(120) == [group] && bench.failing[group]?.rank == 2)
    }

    @Test func `a rank whose transfers fail is tested next`() {
        var bench = serving(pair)
        bench.set("prefill-0", .bans(rank: 2))
        bench.engines[1].failingRanks = [2]
        #expect(bench.run(15) == ["prefill-0"])
    }

    @Test(
        arguments: [
            [("prefill-0", .longPasses(36))], [("prefill-0", .full)],
            [("decode-0", .full)], [("decode-0", .holdsTest)], [("prefill-0", .holdsTest)],
            [("prefill-0", .slowNetwork)], [("prefill-0", .slow(factor: 3))],
            [("decode-0", .slow(factor: 8))],
            [("prefill-0", .longPasses(13)), ("decode-0", .awaitsPrefill)],
        ] as [[(String, CanaryBench.Condition)]], [pair, three])
    func `busy is healthy, and its test is not cancelled`(loads: [(String, CanaryBench.Condition)], groups: [String]) {
        var bench = serving(groups, tokensPerSecond: 600)
        for (group, condition) in loads { bench.set(group, condition) }
        let before = bench.calls.count
        #expect(bench.run(900) == [])
        #expect(groups.allSatisfy { bench[$0] != .unknown })
        let own = bench.calls.dropFirst(before).filter { $0.route.sender.group.name == "prefill-0" }
        if bench["prefill-0"] == .saturated { #expect(own.count == 1) }
    }

    @Test func `a stopped process is named, even if a pass could take long`() {
        var bench = serving(pair, tokensPerSecond: 600)
        bench.set("prefill-0", .longPasses(36))
        bench.run(50)
        bench.set("prefill-0", .stopped)
        bench.run(10)
        #expect(bench.failing["prefill-0"]?.evidence == bench.engines[0].blocked)
    }

    @Test func `a group does not inherit the time for which its partner has failed`() {
        var bench = serving(three)
        bench.set("prefill-1", .losesRequests)
        bench.run(200)
        bench.set("decode-0", .stopped)
        bench.run(18)
        #expect(bench.failing["decode-0"] != nil && bench.badTime(of: "decode-0") < Timing().unresponsiveAfter / 2)
    }

    @Test func `the end of another engine does not delay the proof against a hung one`() {
        var bench = serving(three)
        bench.set("prefill-1", .losesRequests)
        bench.run(50)
        var undisturbed = bench
        bench.engines.removeFirst()
        #expect(bench.secondsUntilEnd() == undisturbed.secondsUntilEnd() && bench.ending == ["prefill-1"])
    }

    @Test func `one late answer does not delay the next finding`() {
        var bench = serving(three)
        bench.set("decode-0", .frozen)
        bench.run(18)
        bench.set("decode-0", nil)
        bench.run(5)
        bench.set("prefill-1", .losesRequests)
        #expect(bench.run(25) == ["prefill-1"])
    }

    @Test func `an outage begins at the last good answer`() throws {
        var bench = serving(pair)
        let start = bench.second
        bench.set("decode-0", .says("a b"))
        bench.run(50)
        let since = try #require(bench.failing["decode-0"]).since.millisecondsSinceEpoch / 1000
        #expect((start - 12...start).contains(Int(since)))
    }

    @Test func `a router is blamed only if its engines pass`() {
        var bench = serving(pair)
        bench.set("router", .losesRequests)
        #expect(bench.run(60) == ["router"])
    }

    @Test(arguments: 0..<12)
    func `a router is not blamed if its test ends a long wait just after that of the engines`(phase: Int) {
        var bench = serving(pair)
        bench.run(phase)
        bench.set("prefill-0", .chunks)
        bench.set("router", .losesRequests)
        #expect(bench.run(50) == [])
        bench.set("prefill-0", nil)
        #expect(bench.run(1) == [])
        bench.set("router", nil)
        #expect(bench.run(30) == [])
    }

    @Test func `a router that answers nothing ends, also if a client reaches the engines now and then`() {
        var bench = serving(pair)
        bench.set("router", .losesRequests)
        var ended: Set<String> = []
        for second in 0..<600 {
            bench.engines[0].answersUsers = second % 60 >= 55
            bench.run(1)
            ended.formUnion(bench.ending)
        }
        #expect(ended == ["router"])
    }

    @Test func `the failure of a router begins after its last users, and not at its last test`() throws {
        var bench = serving(pair)
        bench.engines[0].answersUsers = true
        bench.run(1000)
        let start = bench.second
        bench.engines[0].answersUsers = false
        bench.set("router", .losesRequests)
        bench.run(60)
        let since = try #require(bench.failing["router"]).since.millisecondsSinceEpoch / 1000
        #expect((start - 15...start).contains(Int(since)))
    }

    @Test func `a model with random weights is compared with its first answers`() {
        var bench = CanaryBench(pair)
        for index in pair.indices { bench.engines[index].hasRandomWeights = true }
        bench.set("prefill-0", .says("w1 w2 w3 w4"))
        #expect(bench.run(5) == [] && bench.analysis.warnings.isEmpty)
        bench.set("prefill-0", .says("W1, w2 w3 w9"))
        #expect(bench.run(60) == [])
        bench.set("prefill-0", .says("w5 w2 w3"))
        #expect(bench.run(30) == ["prefill-0"])
    }

    @Test func `answers that always vary are a warning`() {
        var bench = CanaryBench(pair)
        for index in pair.indices { bench.engines[index].hasRandomWeights = true }
        bench.set("decode-0", .varies)
        #expect(bench.run(300) == [])
        #expect(bench.analysis.warnings == [.unknownAnswers(areStable: false)])
    }

    @Test(arguments: [.says("a b"), .garblesLongPrompts] as [CanaryBench.Condition])
    func `a successor that talks nonsense fails, and its partner does not`(fault: CanaryBench.Condition) {
        var bench = serving(pair)
        var new = CanaryBench(["decode-1"]).engines[0]
        (new.revision, new.awaitsTest, new.rightAnswers) = (2, true, bench.engines[0].rightAnswers)
        bench.engines.append(new)
        bench.set("decode-1", fault)
        #expect((1...10).allSatisfy { _ in !bench.run(1).contains("prefill-0") && bench["decode-1"] != .healthy })
        #expect(bench.run(30) == ["decode-1"])
    }

    @Test(arguments: [(4, false, true), (3, false, false), (4, true, false)])
    func `a successor on trial is slow if its best test takes four times as long, unless its partner is full`(
        seconds: Int, isPartnerFull: Bool, isSlow: Bool
    ) {
        var bench = serving(pair)
        var new = CanaryBench(["decode-1"]).engines[0]
        (new.revision, new.awaitsTest, new.isOnTrial) = (2, true, true)
        new.rightAnswers = bench.engines[0].rightAnswers
        bench.engines.append(new)
        bench.set("decode-1", .answersAfter(seconds))
        if isPartnerFull { bench.set("prefill-0", .crowded) }
        #expect(bench.run(30) == (isSlow ? ["decode-1"] : []))
        #expect(
            !isSlow || bench.failing["decode-1"]?.text.contains("4000 ms, and that of an old group 1000 ms") == true)
    }

    @Test func `a first start is never verified if its long answers are wrong`() {
        var bench = CanaryBench(pair)
        for index in bench.engines.indices { bench.engines[index].hasPassed = false }
        bench.set("decode-0", .garblesLongPrompts)
        for _ in 1...60 {
            bench.run(1)
            #expect(bench["decode-0"] != .healthy || bench.report(of: "decode-0")?.result == .unverified)
        }
        #expect(bench.report(of: "decode-0")?.result == .unverified)
    }

    @Test func `a mixed engine that computes a prompt in chunks is saturated`() {
        var bench = serving(["mixed-0"])
        bench.set("mixed-0", .chunks)
        #expect(bench.run(60).isEmpty && bench["mixed-0"] == .saturated)
    }

    @Test func `a new leader finds an HTTP server that hangs`() {
        var bench = serving(pair)
        bench.set("decode-0", .silent)
        bench.forget()

        #expect(bench.run(25) == ["decode-0"])
        #expect((270...330).contains(bench.secondsUntilEnd() ?? 0))
    }

    @Test func `the time behind users does not count against a group`() {
        var bench = serving(pair)
        bench.set("decode-0", .says("a b"))
        bench.run(20)
        bench.set("decode-0", .full)
        bench.run(300)
        #expect(bench.failing["decode-0"] != nil && bench.badTime(of: "decode-0") < .seconds(20))
    }

    @Test(arguments: [.frozen, .losesRequests] as [CanaryBench.Condition])
    func `without the counters of a new SGLang a hang is told as a doubt, and ends late`(fault: CanaryBench.Condition) {
        var bench = CanaryBench(pair)
        bench.hasCounters = false
        bench.run(60)
        #expect(bench.analysis.warnings == [.noProgressCounters(GroupName("decode-0"))])
        bench.set("prefill-0", fault)
        #expect(bench.run(35) == ["prefill-0"] && bench.failing["prefill-0"]?.answers == .unknown)
        #expect((265...320).contains(bench.secondsUntilEnd() ?? 0))
    }

    @Test(arguments: 0..<10) func `without counters, a pass of 15 s is no finding, and a hang is told within 30 s`(
        phase: Int
    ) {
        var bench = CanaryBench(pair)
        bench.hasCounters = false
        bench.run(60 + phase)
        bench.set("prefill-0", .frozen)
        #expect(bench.run(15) == [])
        #expect(bench.run(15) == ["prefill-0"])
    }

    @Test(arguments: [.says("a b", rank: 2), .garblesLongPrompts] as [CanaryBench.Condition])
    func `a partial fault is told as partial, and elections do not hide it`(fault: CanaryBench.Condition) {
        var bench = serving(pair)
        bench.engines[1].answersUsers = true
        bench.set("decode-0", fault)
        // Short and long tests each rotate over the four ranks, so the faulty one may come last.
        #expect((1...90).contains { _ in !bench.run(1).isEmpty })
        bench.run(5)
        for _ in 1...8 {
            #expect(bench.failing["decode-0"]?.isPartial == true)
            bench.forget()
            #expect((1...15).allSatisfy { _ in bench.run(1) == ["decode-0"] })
        }
        #expect(bench.ending == ["decode-0"])
    }

    @Test(arguments: [5, 20, 38, 42, 47])
    func `an election does not readmit a group whose path fails again and again`(electedAt: Int) {
        var bench = serving(["prefill-0", "prefill-1", "decode-0", "decode-1"])
        for second in 0..<250 {
            bench.set("prefill-1", second % 50 < 40 ? .failsPath(to: "decode-0") : nil)
            if second == 100 + electedAt { bench.forget() }
            let blamed = bench.run(1)
            if second > 60 { #expect(blamed == ["prefill-1"], "second \(second)") }
        }
        bench.forget()
        bench.run(35)
        #expect(bench.run(60) == [])
    }

    @Test(arguments: [8, 20, 28])
    func `frequent elections do not keep the finding of a path that works again`(termSeconds: Int) {
        var bench = serving(["prefill-0", "prefill-1", "decode-0", "decode-1"])
        for second in 0..<140 {
            bench.set("prefill-1", second % 50 < 40 ? .failsPath(to: "decode-0") : nil)
            bench.run(1)
        }
        #expect(bench.failing["prefill-1"]?.isPartial == true)
        bench.set("prefill-1", nil)
        for _ in 0..<2 {
            bench.forget()
            bench.run(termSeconds)
        }
        #expect(bench.failing.isEmpty)
    }

    @Test func `the old passes of a hung peer make no group slow`() {
        var bench = serving(mixed)
        bench.working = "mixed-1"
        bench.set("mixed-1", .frozen)
        bench.run(30)
        bench.set("mixed-0", .slow(factor: 8))
        #expect(bench.run(100) == ["mixed-1"])
    }

    @Test func `rejected drafts are a warning, and no failure`() {
        var bench = serving(pair)
        bench.set("decode-0", .rejectsDrafts)
        #expect(bench.run(30) == [])
        #expect(bench.analysis.warnings.map(\.text).first?.contains("usually 2.9") == true)
    }

    @Test func `a prefill group whose node was silent is not ended for a decode group that fails with all`() {
        var bench = CanaryBench(["prefill-0", "prefill-1", "decode-0"])
        bench.run(60)
        bench.set("decode-0", .frozen)
        bench.engines[0].silentNode = NodeID("n1")
        bench.forget()
        bench.run(25)
        #expect(bench.secondsUntilEnd() != nil && bench.ending == ["decode-0"])
    }

    @Test func `a route in doubt gets a test each 2 s, also if the leader decides only so often`() {
        var bench = serving(["mixed-0"])
        bench.secondsPerDecision = 2
        bench.set("mixed-0", .says("a b"))
        bench.run(20)
        let before = bench.calls.count
        bench.run(20)
        #expect(bench.calls.count - before == 10)
    }

    @Test func `a healthy engine gets one test for each route in each interval`() {
        var bench = serving(three)
        let before = bench.calls.count
        bench.run(1000)
        let calls = bench.calls.dropFirst(before).filter { !$0.route.isEntry }
        #expect((250...300).contains(calls.count))
        #expect(Set(calls.map(\.rank)).count == CanaryBench.ranks)
    }
}
