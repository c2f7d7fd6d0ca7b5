import Ascend
import Base
import ClusterState
import Consensus
import Doctor
import Planning
import Profiles
import Supervision
import Testing
import WireProtocol

@testable import Node

/// Tests the worker without the rest of the node machine. It decides which shards this node must run.
@Suite struct WorkerTests {
    private var log: AgreedLog
    private var worker: Worker
    private let group: Assignment
    private let shard: ShardID

    /// `node-1`, which has rank 0 of a group in a committed launch.
    private init(engine: EngineKind) throws {
        log = try AgreedLog(engine: engine)
        worker = Worker(log.view)
        let plan = try log.plan()
        group = try #require(plan.groups.first { $0.rank(of: NodeID("node-1")) == .master })
        shard = ShardID(group: group.name, generation: Generation(1), rank: .master)
    }

    init() throws { try self.init(engine: .sglang) }

    private mutating func launch() {
        log.commit { [group] in $0.launch(group, sglang: Version("0.5.18"), $1) }
    }

    private func prepared(sglang: String = "0.5.18") -> NodeInput {
        .prepared(shard, .ready(InstalledSoftware(sglang: .known(sglang))))
    }

    /// The actions of the worker after an input, as text.
    private mutating func step(_ input: NodeInput = .tick) -> [String] {
        var actions: [NodeAction] = []
        told = worker.step(input, seeing: log.view, into: &actions)
        return actions.compactMap { action in
            switch action {
            case .prepare: "prepares"
            case .launch: "launches"
            case .stop: "stops"
            case .forget: "forgets"
            default: nil
            }
        }
    }

    private var told: [WireMessage] = []

    @Test
    mutating func `a launch first prepares the host, and then starts the command once`() {
        #expect(step() == [])
        launch()
        #expect(step() == ["prepares"])
        #expect(step(prepared()) == ["launches"])
        #expect(step(prepared()) == [])
    }

    @Test mutating func `a shard that is stopped during its preparation is never started`() {
        launch()
        _ = step()
        log.commit { [shard] in $0.end(shard.id, EndCause(.stopped), $1) }
        #expect(step() == ["forgets"])
        #expect(step(prepared()) == [])
    }

    @Test
    mutating func `new metrics wait for the periodic report, and no decision depends on them`() {
        _ = step()
        let before = log.view.relevantPart(of: worker.currentReport)
        let metrics = [ShardMetrics(shard: shard, reading: .off)]
        _ = step(.measured(metrics))
        #expect(told.isEmpty && log.view.relevantPart(of: worker.currentReport) == before)
        log.pass(log.configuration.reportInterval)
        _ = step()
        #expect(told.contains(.report(worker.currentReport)) && worker.currentReport.metrics == metrics)
    }

    @Test(arguments: ["main", "0.5.20"])
    mutating func `a shard is launched even if its SGLang is not the agreed one`(sglang: String) {
        launch()
        _ = step()
        #expect(step(prepared(sglang: sglang)) == ["launches"])
    }

    @Test
    mutating func
        `a shard is launched from the revision of its launch, even if another one follows`()
    {
        launch()
        _ = step()
        var new = log.configuration.deployment
        new.modelPath += "-2"
        log.agree(.apply(new))
        var actions: [NodeAction] = []
        _ = worker.step(prepared(), seeing: log.view, into: &actions)
        let commands = actions.compactMap {
            if case .launch(_, let spec, _) = $0 { spec.argv } else { nil }
        }
        #expect(commands.map { $0.contains(log.configuration.deployment.modelPath) } == [true])
    }

    @Test mutating func `a shard is stopped with its generation and then forgotten`() {
        launch()
        _ = step()
        _ = step(prepared())
        _ = step(.shard(shard, .started(processID: 7)))
        log.commit { [shard] in $0.end(shard.id, EndCause(.stopped), $1) }
        #expect(step() == ["stops"])
        #expect(step(.shard(shard, .stopped(.code(0)))) == ["forgets"])
    }

    @Test mutating func `a report is sent after a change and then only from time to time`() {
        launch()
        _ = step()
        #expect(!told.isEmpty)
        _ = step()
        #expect(told.isEmpty)
        log.pass(log.configuration.reportInterval)
        _ = step()
        #expect(!told.isEmpty)
    }
}
