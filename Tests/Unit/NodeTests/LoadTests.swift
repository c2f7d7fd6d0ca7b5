// The history of starts with its compile cache, the comparison of starts, and the decision to warm the weights.

import Base
import ClusterState
import Diagnosis
import Planning
import Profiles
import Supervision
import Testing

@testable import Node

private func second(_ number: Int64) -> WallTime { WallTime(millisecondsSinceEpoch: number * 1000) }

@Suite struct StartHistoryTests {
    private var log: AgreedLog
    private var history = StartHistory()
    private let group: Assignment
    private var generation = Generation.none
    private var shard: ShardID { ShardID(group: group.name, generation: generation, rank: .master) }

    private static let crash = EndReason.rankFailed(
        RankProblem(RankPlace(.master, on: NodeID("node-1")), .exited, .exited(.code(1))))
    private static let loss = EndReason.nodeLost(RankPlace(.master, on: NodeID("node-1")))

    init() throws {
        log = try AgreedLog(engine: .sglang)
        let plan = try log.plan()
        group = try #require(plan.groups.first { $0.rank(of: NodeID("node-1")) == .master })
    }

    /// - Returns: the name of the compile cache.
    @discardableResult private mutating func launch(sglang: String = "0.5.18", cann: String = "8.5.0") -> String {
        generation = generation.next
        log.commit { [group] in $0.launch(group, sglang: Version(sglang), $1) }
        #expect(log.applied.state.current(of: group.name)?.id == shard.id)
        history.launched(shard, toolchain: [cann], in: log.applied.state, at: second(Int64(generation.value)))
        return history.cache
    }

    private mutating func end(_ reason: EndReason, afterServing: Bool = false) {
        let id = shard.id
        if afterServing { log.commit { $0.loaded(id, $1) } }
        log.commit { $0.end(id, EndCause(reason), $1) }
    }

    @Test(arguments: [
        (crash, false, StartRecord.Outcome.failed), (loss, false, .failed),
        (crash, true, .served), (.restarted, false, .stopped), (.planChanged, false, .stopped),
    ])
    mutating func `only a failed start costs the compile cache`(
        reason: EndReason, hasServed: Bool, outcome: StartRecord.Outcome
    ) {
        let first = launch()
        end(reason, afterServing: hasServed)
        #expect((launch() != first) == (outcome == .failed))
        #expect(history.starts.map(\.end?.outcome) == [outcome, nil])
    }

    @Test(arguments: [("0.5.19", "8.5.0"), ("0.5.18", "9.0.0")])
    mutating func `another SGLang or CANN gets another compile cache`(sglang: String, cann: String) {
        let first = launch()
        end(.restarted, afterServing: true)
        #expect(launch(sglang: sglang, cann: cann) != first)
    }

    @Test mutating func `the last start that served outlasts failed ones`() {
        for isFirst in [true, false, false, false] {
            launch()
            end(Self.loss, afterServing: isFirst)
        }
        #expect(history.starts.map(\.shard.generation.value) == [1, 3, 4])
    }

    @Test mutating func `a restarted agent keeps the times, and waits for the agreed state`() throws {
        launch()
        history.logged([PhaseStart(.weights, at: second(5))], by: shard)
        history = try StartHistory(json: history.json)
        history.settle(in: ReplicatedState(), at: second(8))
        history.logged([PhaseStart(.weights, at: second(9)), PhaseStart(.memory, at: second(10))], by: shard)
        #expect(history.starts.flatMap(\.phases).map(\.time) == [second(5), second(10)])
        #expect(history.starts.last?.end == nil)
    }
}

@Suite struct StartComparisonTests {
    /// A start at second 0. `times` are the beginnings of the phases from the meeting on.
    private func start(
        _ rank: Int, _ times: [Int64], generation: UInt64 = 1, end: StartRecord.Outcome? = nil
    ) -> (node: NodeID, start: StartRecord) {
        let shard = ShardID(group: GroupName("decode-0"), generation: Generation(generation), rank: NodeRank(rank))
        let phases = zip(LoadingProgress.Phase.allCases, times).map {
            PhaseStart($0, at: second($1))
        }
        return (
            NodeID("node-\(rank)"),
            StartRecord(shard, launchedAt: second(0), phases: phases, end: end.map { .init($0, at: second(380)) })
        )
    }

    @Test func `the last phase lasts until the group serves`() {
        let shown = StartComparison([start(0, [60, 75, 314, 320], end: .served)], at: second(999))
        #expect(shown.nodes.first?.seconds.elements.map(\.value) == [60, 15, 239, 6, 60])
        #expect(shown.nodes.first?.totalSeconds == 380)
    }

    @Test(
        arguments: [
            // The fast node waits in the next phase, and is not named for that.
            ([60, 75, 120, 320], [60, 75, 314, 320], ["node-1 weights"]),
            ([20, 200, 300], [195, 200, 300], ["node-1 imports"]),
            // A node is named while it still loads, but only after another one has finished.
            ([60, 75, 120], [60, 75], ["node-1 weights"]),
            ([60, 390], [60, 75], []),
            ([60, 75, 275], [70, 75, 314], []),
            ([1, 2, 3], [1, 2, 9], []),
        ] as [([Int64], [Int64], [String])])
    func `a node is named if it is much slower in work of its own`(first: [Int64], other: [Int64], named: [String]) {
        let shown = StartComparison([start(0, first), start(1, other)], at: second(400))
        #expect(shown.slow.map { "\($0.node) \($0.phase)" } == named)
    }

    @Test func `the last two starts stand beside the last one that served`() {
        let ends: [StartRecord.Outcome?] = [.served, .served, .failed, .failed, nil]
        let starts = zip(1..., ends).map { start(0, [], generation: $0, end: $1) }
        #expect(StartComparison(starts, at: second(400)).nodes.map(\.generation) == [5, 4, 2])
    }
}

@Suite struct WeightWarmingTests {
    private var log: AgreedLog

    init() throws { log = try AgreedLog(.mixed, engine: .sglang) }

    private mutating func decision(of node: String) -> WeightWarming? {
        let own = log.configuration
        defer { log.configuration = own }
        log.configuration = NodeConfiguration(
            cluster: own.cluster, version: own.version, local: NodeID(node), interface: "eth0",
            nodes: own.nodes, deployment: own.deployment)
        var worker = Worker(log.view)
        var actions: [NodeAction] = []
        _ = worker.step(.tick, seeing: log.view, into: &actions)
        return WeightWarming(beside: worker.shards)
    }

    @Test mutating func `only a spare warms the weights, and it pauses while a group loads`() throws {
        #expect(decision(of: "node-4") == nil)
        let group = try #require(try log.plan().groups.first)
        #expect(decision(of: "node-1") == nil)
        log.commit { $0.launch(group, sglang: Version("0.5.18"), $1) }
        #expect(decision(of: "node-4")?.yieldsToLoad == true)
        log.commit { $0.loaded(InstanceID(group.name, Generation(1)), $1) }
        #expect(decision(of: "node-4")?.yieldsToLoad == false)
        log.agree(.cordon(NodeID("node-4"), .cordon))
        #expect(decision(of: "node-4") == nil)
        #expect(decision(of: "node-3") != nil)
        log.agree(.stop(nil))
        #expect(decision(of: "node-3") == nil)
    }

    @Test mutating func `a spare follows a change of the model path`() throws {
        _ = try log.plan()
        let old = log.configuration.deployment
        let path = old.modelPath + "-next"
        log.agree(.apply(Deployment(profile: old.profile, modelPath: path, engine: .sglang)))
        #expect(decision(of: "node-4")?.modelPath == path)
    }

    @Test mutating func `a rehearsal reads no weights`() throws {
        log = try AgreedLog(.mixed, engine: .rehearsal)
        _ = try log.plan()
        #expect(decision(of: "node-4") == nil)
    }
}
