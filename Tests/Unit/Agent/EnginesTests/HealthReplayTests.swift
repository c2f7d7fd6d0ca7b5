// The verdict on recordings of real SGLang. Tests/Support/Recordings/README.md says where each comes from.

import Base
import EventLoop
import Supervision
import Testing

@Suite struct HealthReplayTests {
    private static let root = #filePath.split(separator: "/Tests/").dropLast().joined(separator: "/Tests/")

    private struct Outcome {
        var blamed: Set<String> = []
        var ended: Set<String> = []
        var hasWaited = false
        var hasBadTime = false
    }

    private func replay(_ name: String) throws -> Outcome {
        var canary = Canary()
        var analysis = CanaryAnalysis()
        var outcome = Outcome()
        var machines: [ShardID: GroupMachine] = [:]
        var stopwatch = Stopwatch()
        // A recording stops at the real end, and a replay sees the processes a little later.
        var policy = SupervisionPolicy()
        policy.unresponsiveAfter = .seconds(50)
        for line in try Files.text("\(Self.root)/Tests/Support/Recordings/\(name).jsonl").split(separator: "\n") {
            let record = try HealthRecord(json: JSONValue(parsing: Array(line.utf8)))
            canary.replay(record)
            analysis.judge(canary, policy.timing, at: record.instant, wall: record.wall)
            for shard in record.engines.map(\.shard) {
                let report = ShardReport(shard: shard, state: .ready, processID: 1, since: record.wall)
                let master = RankView(
                    node: NodeID("n1"), rank: .master, absentSince: nil, hasReported: true, report: report)
                var view = GroupView(ranks: [master])
                view.group = shard.group
                view.health = analysis[shard]
                if view.health.finding != nil { outcome.blamed.insert(shard.group.name) }
                let decision = machines[shard, default: GroupMachine(policy: policy)].decide(
                    view, &stopwatch, at: record.instant)
                if decision.badTime.time > .zero { outcome.hasBadTime = true }
                if decision.end != nil {
                    outcome.ended.insert(shard.group.name)
                }
                if analysis.report(of: shard, hasPassed: true).delay != nil || view.health.finding?.work != nil {
                    outcome.hasWaited = true
                }
            }
            stopwatch.endRound()
        }
        return outcome
    }

    @Test(
        arguments: [
            ("retraction", []), ("no-loads", []), ("rough-pair", ["decode-0"]), ("rough-mixed", []),
            ("long-prompt", []), ("slow-tokens", []), ("tokenizer", ["prefill-0"]),
            ("compiler", ["decode-0"]), ("trace", ["decode-0"]), ("old-long-passes", ["prefill-0"]),
        ] as [(String, Set<String>)])
    func `a healthy wait ends no group, and is told only if no token comes`(recording: String, told: Set<String>) throws
    {
        let outcome = try replay(recording)
        #expect(outcome.hasWaited && outcome.ended == [] && !outcome.hasBadTime)
        #expect(outcome.blamed == told)
    }

    /// The last test of the engines passes. Those of the routers began later, and wait for the next long pass.
    @Test func `a router is not blamed for a test that waits in an engine`() throws {
        #expect(try replay("old-routers").blamed.isDisjoint(with: ["router", "router-1"]))
    }

    @Test func `a recording of watch blames the same group as watch did`() throws {
        #expect(try replay("watch").blamed == ["decode-0"])
    }

    @Test(arguments: [
        ("frozen-detokenizer", "decode-0"), ("other-weights", "decode-0"),
        ("blocked-path", "prefill-0"),
    ])
    func `a real fault ends one group`(recording: String, group: String) throws {
        #expect(try replay(recording).ended == [group])
    }
}
