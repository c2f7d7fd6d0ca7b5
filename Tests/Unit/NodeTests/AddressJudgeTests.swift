// When the leader moves the floating address, and what it tells about it.

import Base
import ClusterState
import Supervision
import Testing
import WireProtocol

@testable import Node

private let (holder, standby, third) = (NodeID("a"), NodeID("b"), NodeID("c"))
private let router = ShardID(group: GroupName("router"), generation: Generation(1), rank: .master).id

private struct Bench {
    var facts = AddressFacts()
    private var stopwatch = Stopwatch()
    private var verdict: AddressVerdict?
    private var now = Instant.zero

    init() {
        place(on: holder, standby: standby)
        pass(seconds: 1)
    }

    mutating func place(on node: NodeID, standby other: NodeID, failingFor failing: [NodeID] = []) {
        facts.holder = .init(router, on: node, workers: ["engine"])
        facts.runningRouters = [router]
        facts.standbys = [other]
        facts.workers = ["engine"]
        facts.tests = [holder, standby, third].map { witness in
            var test = AddressTest(holder: node)
            test.passes = !failing.contains(witness)
            test.failure = test.passes ? nil : "timed out"
            test.hasJustPassed = test.passes
            test.reached = [other]
            return (witness, test)
        }
    }

    mutating func elect() {
        stopwatch = Stopwatch(inherited: stopwatch.lasting(at: now).mapValues { now + (.zero - $0) })
    }

    @discardableResult
    mutating func pass(seconds: Int) -> AddressVerdict {
        for _ in 0..<seconds {
            now = now + .seconds(1)
            verdict = AddressJudge.judge(facts, after: verdict, &stopwatch, at: now)
            stopwatch.endRound()
        }
        return verdict ?? AddressVerdict()
    }
}

@Suite struct AddressJudgeTests {
    @Test(arguments: [([], false), (["b"], false), (["a", "c"], false), (["b", "c"], true)])
    func `the address moves only if it fails for all other nodes`(failing: [String], moves: Bool) {
        var bench = Bench()
        bench.place(on: holder, standby: standby, failingFor: failing.map { NodeID($0) })
        let verdict = bench.pass(seconds: 1)
        #expect(verdict.answers == (moves ? .no : .yes))
        #expect(verdict.successor == (moves ? standby : nil))
    }

    @Test(arguments: [true, false])
    func `a failing address stays during a pause, and if no standby is reached`(isPaused: Bool) {
        var bench = Bench()
        bench.place(on: holder, standby: standby, failingFor: [standby, third])
        bench.facts.isPaused = isPaused
        for index in 0..<3 where !isPaused { bench.facts.tests[index].result.reached = [] }
        let verdict = bench.pass(seconds: 1)
        #expect(verdict.answers == .no && verdict.successor == nil)
    }

    @Test func `a fault that has just passed is still told, and moves nothing`() {
        var bench = Bench()
        bench.place(on: holder, standby: standby, failingFor: [standby, third])
        for index in 0..<3 { bench.facts.tests[index].result.hasJustPassed = true }
        let verdict = bench.pass(seconds: 1)
        #expect(verdict.answers == .no && verdict.successor == nil)
    }

    @Test func `a router without an agent that takes the address gives it back`() {
        var bench = Bench()
        bench.place(on: holder, standby: holder)
        bench.facts.holder = nil
        #expect(bench.pass(seconds: 20).successor == holder)
    }

    @Test(arguments: [true, false])
    func `the address returns to a node on which it has failed after five minutes without users`(hasUsers: Bool) {
        var bench = Bench()
        bench.facts.doUsersGetTokens = hasUsers
        bench.place(on: holder, standby: standby, failingFor: [standby, third])
        bench.pass(seconds: 1)
        bench.place(on: standby, standby: holder, failingFor: [holder, third])
        let verdict = bench.pass(seconds: 290)
        #expect(verdict.successor == nil && verdict.avoided == [holder])
        #expect(verdict.answers == (hasUsers ? .unknown : .no) && !verdict.isPending)
        bench.elect()
        #expect(bench.pass(seconds: 20).successor == (hasUsers ? nil : holder))
    }

    @Test func `a holder without an agent is unverified, and stays five minutes, also under a new leader`() {
        var bench = Bench()
        bench.facts.holder = nil
        #expect(bench.pass(seconds: 10).isPending)
        let verdict = bench.pass(seconds: 280)
        bench.elect()
        #expect(verdict.answers == .unknown && !verdict.isPending && verdict.successor == nil)
        #expect(bench.pass(seconds: 20).successor == standby)
    }

    @Test func `a holder without an agent yields when it has missed a change of its workers`() {
        var bench = Bench()
        bench.facts.holder = nil
        bench.facts.workers = ["another engine"]
        #expect(bench.pass(seconds: 10).successor == nil)
        #expect(bench.pass(seconds: 10).successor == standby)
    }
}
