// Tests that log findings reach the replicated state, both with the end of a generation and after it.

import Base
import ClusterState
import Diagnosis
import Node
import Supervision
import Testing

@testable import Simulation

@Suite struct DiagnosisTests {
    /// A log finding of a shard at the current time of its node.
    private func finding(_ kind: String, _ cluster: Cluster, on node: Int) -> LogFinding {
        let wall = cluster.simulation.wall(of: node).millisecondsSinceEpoch * 1000
        return LogFinding(
            kind: kind, line: "\(kind): told by a test",
            time: TimeSpan(earliest: wall, latest: wall),
            worldRank: 19, die: 3)
    }

    /// Rank 1 logs a problem and ends.
    private func fail(_ kind: String, in cluster: inout Cluster) throws -> Int {
        let process = try #require(cluster.processes(of: "prefill-0").first { $0.shard.rank.value == 1 })
        let index = cluster.index(process.node)
        cluster.simulation.give(.logFound(process.shard, [finding(kind, cluster, on: index)]), to: index)
        try cluster.killShard("prefill-0", rank: 1)
        return index
    }

    @Test(arguments: 1...6 as ClosedRange<UInt64>)
    func `the end of a generation contains the diagnosis, whichever node leads`(seed: UInt64) throws {
        var cluster = try Cluster(.onePrefill, nodes: 4, seed: seed)
        cluster.settle()
        let index = try fail("npu-memory", in: &cluster)
        cluster.wait { (try? $0.group("prefill-0", by: 0).generation) == 2 }
        cluster.settle()
        for node in cluster.indices {
            let failure = try #require(cluster.group("prefill-0", by: node).lastFailure)
            let told = try #require(failure.diagnosis, "seed \(seed)")
            #expect(told.kind == "npu-memory" && told.rank == NodeRank(1), "seed \(seed)")
            #expect(told.node.name == cluster.name(index) && told.die == 3, "seed \(seed)")
        }
        let ended = try cluster.machine(0).state.events.filter { $0.kind == .ended }
        #expect(ended.first?.text.contains("first: rank 1 on") == true)
    }

    @Test func `later findings improve the diagnosis and do not delay the next launch`() throws {
        // The other rank hangs, so its end takes seconds.
        var cluster = try Cluster(.onePrefill, nodes: 4) { $0.hangChance = 1 }
        cluster.settle()
        let process = try #require(cluster.processes(of: "prefill-0").first { $0.shard.rank.value == 1 })
        let index = cluster.index(process.node)
        try cluster.killShard("prefill-0", rank: 1)
        cluster.wait { (try? $0.group("prefill-0", by: 0).lastFailure) != nil }
        #expect(try cluster.group("prefill-0", by: 0).lastFailure?.diagnosis?.kind == "process-killed")
        let late = finding("EI0016", cluster, on: index)
        let found = LogFinding(
            kind: late.kind, line: late.line,
            time: TimeSpan(earliest: late.time.earliest - 2_000_000, latest: late.time.latest - 2_000_000))
        cluster.simulation.give(.logFound(process.shard, [found]), to: index)
        cluster.wait {
            (try? $0.group("prefill-0", by: 0).lastFailure?.diagnosis?.kind) == "EI0016"
        }
        let kinds = try cluster.machine(0).state.events.filter { $0.group?.name == "prefill-0" }
        #expect(kinds.contains { $0.kind == .diagnosed })
        cluster.settle()
    }

    @Test func `a finding that arrives just before the next launch is not lost`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4) { $0.hangChance = 0 }
        cluster.settle()
        let process = try #require(cluster.processes(of: "decode-0").first { $0.shard.rank.value == 1 })
        let index = cluster.index(process.node)
        let found = finding("EI0016", cluster, on: index)
        try cluster.killShard("decode-0", rank: 1)
        cluster.simulation.advance(upTo: .seconds(5)) {
            $0.newestMachine?.state.record(of: process.shard.group).lastFailure != nil
        }
        cluster.simulation.give(.logFound(process.shard, [found]), to: index)
        cluster.settle()
        #expect(try cluster.group("decode-0", by: 0).lastFailure?.diagnosis?.kind == "EI0016")
    }

    @Test func `if a node is lost, the diagnosis uses the findings of the reachable nodes`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 5)
        cluster.settle()
        let lost = try cluster.nodes(of: "decode-0")[1]
        let witness = try #require(cluster.indices.first { $0 != lost })
        cluster.simulation.isolate(lost)
        cluster.pass(.seconds(7))
        try cluster.killShard("decode-0", rank: 0)
        cluster.wait { (try? $0.group("decode-0", by: witness).lastFailure) != nil }
        let failure = try #require(cluster.group("decode-0", by: witness).lastFailure)
        #expect(failure.kind == .nodeLost && failure.node == cluster.name(lost))
        #expect(failure.why.contains("is gone; rank 0 on"), "\(failure.why)")
        #expect(failure.diagnosis?.kind == "process-killed" && failure.diagnosis?.rank == .master)
    }

    @Test(arguments: ["peer-closed", "npu-memory"])
    func `an unreachable node is the cause if the other rank only reports a lost peer`(kind: String) throws {
        var cluster = try Cluster(.onePrefill, nodes: 5)
        cluster.settle()
        let ranks = try cluster.nodes(of: "decode-0")
        let master = try #require(cluster.processes(of: "decode-0").first { $0.shard.rank == .master })
        let asked = try #require(cluster.indices.first { !ranks.contains($0) })
        cluster.simulation.crashAgent(ranks[1])
        cluster.pass(.seconds(3))
        cluster.simulation.give(.logFound(master.shard, [finding(kind, cluster, on: ranks[0])]), to: ranks[0])
        try cluster.killShard("decode-0", rank: 0)
        cluster.wait { (try? $0.group("decode-0", by: asked).lastFailure) != nil }
        let failure = try #require(cluster.group("decode-0", by: asked).lastFailure)
        let first = kind == "peer-closed" ? 1 : 0
        #expect(failure.rank.map { Int($0) } == first, "\(failure.why)")
        #expect(failure.node == cluster.name(ranks[first]))
        #expect(failure.diagnosis?.rank == NodeRank(first))
        #expect(failure.why.contains("rank 0 on \(cluster.name(ranks[0])) ended"))
        // The host of the absent agent still answers.
        #expect(failure.diagnosis?.kind == (first == 1 ? "agent-away" : kind))
    }

    @Test(arguments: [("error-line", 2, false), ("error-line", 3, true), ("exception", 1, true)])
    func `an exception of a serving engine, or an error that it repeats, is a note for a while`(
        kind: String, count: Int, isNote: Bool
    ) throws {
        var cluster = try Cluster(.onePrefill, nodes: 4)
        cluster.settle()
        cluster.pass(.seconds(2))
        let process = try #require(cluster.processes(of: "prefill-0").first)
        let index = cluster.index(process.node)
        let time = finding("exception", cluster, on: index).time
        let found = LogFinding(kind: kind, line: "KeyError: 7", time: time, count: count)
        cluster.simulation.give(.logFound(process.shard, [found]), to: index)
        cluster.pass(.seconds(2))
        let leader = try #require(cluster.leader)
        func isShown(on node: Int) throws -> Bool {
            let inRank = try cluster.group("prefill-0", by: node).ranks.contains {
                $0.why.contains("\(count == 1 ? "once" : "\(count) times"): KeyError: 7")
            }
            #expect(try cluster.status(node).noteTexts.contains { $0.contains("KeyError: 7") } == inRank)
            return inRank
        }
        #expect(try isShown(on: index) == isNote && isShown(on: leader) == isNote)
        cluster.pass(.seconds(130))
        #expect(try !isShown(on: leader))
    }

    @Test func `the errors from the time in which another group was away end with its repair`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4)
        cluster.settle()
        let process = try #require(cluster.processes(of: "prefill-0").first)
        let index = cluster.index(process.node)
        func isNoted() throws -> Bool {
            try cluster.status(index).notes.contains { $0.text.contains("the transfer broke") }
        }
        cluster.pass(.seconds(2))
        let time = finding("exception", cluster, on: index).time
        let found = LogFinding(kind: "bootstrap-unreachable", line: "the transfer broke", time: time)
        cluster.simulation.give(.logFound(process.shard, [found]), to: index)
        cluster.pass(.seconds(2))
        #expect(try isNoted())
        try cluster.killShard("decode-0", rank: 0)
        cluster.wait { (try? $0.group("decode-0", by: 0).generation) == 2 }
        cluster.settle()
        #expect(try cluster.group("prefill-0", by: 0).generation == 1)
        #expect(finding("exception", cluster, on: index).time.latest - time.latest < 120_000_000)
        #expect(try !isNoted())
    }

    @Test(arguments: [
        ("the transfer broke", true), ("timed out in KVPoll.WaitingForInput", false),
        ("E0506 07:10:00.100200 7 a.cpp:1] no mapping", false),
    ])
    func `a failed transfer is no warning while the tests pass, if a cancel can explain it`(
        line: String, isExcused: Bool
    ) throws {
        var cluster = try Cluster(.onePrefill, nodes: 4)
        cluster.settle()
        let process = try #require(cluster.processes(of: "prefill-0").first)
        let index = cluster.index(process.node)
        cluster.pass(.seconds(2))
        let time = finding("exception", cluster, on: index).time
        let found = LogFinding(kind: "cache-transfer", line: line, time: time)
        cluster.simulation.give(.logFound(process.shard, [found]), to: index)
        cluster.pass(.seconds(2))
        #expect(
            try cluster.status(index).notes.filter { $0.text.contains("transfer") }.map(\.severity)
                == [isExcused ? .info : .warning])
        let simulation = cluster.simulation
        let hidden = try #require(simulation.asked(index))
            .status(at: simulation.now, wall: simulation.wall(of: index), withEngineText: false)
        #expect(hidden.notes.filter { $0.text.contains("transfer") }.map(\.severity) == [isExcused ? .info : .warning])
        #expect(!hidden.notes.contains { $0.text.contains(line) })
    }

    @Test func `findings of an older generation do not affect the newer one`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4)
        cluster.settle()
        let index = try fail("npu-memory", in: &cluster)
        cluster.wait { (try? $0.group("prefill-0", by: 0).generation) == 2 }
        cluster.settle()
        let old = ShardID(group: GroupName("prefill-0"), generation: Generation(1), rank: NodeRank(1))
        cluster.simulation.give(.logFound(old, [finding("EI0020", cluster, on: index)]), to: index)
        try cluster.killShard("prefill-0", rank: 0)
        cluster.wait { (try? $0.group("prefill-0", by: 0).lastFailure?.generation) == 2 }
        let told = try cluster.group("prefill-0", by: 0).lastFailure?.diagnosis
        #expect(told?.kind == "process-killed" && told?.rank == NodeRank(0))
    }
}
