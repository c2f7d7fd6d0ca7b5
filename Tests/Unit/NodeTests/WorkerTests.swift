import Base
import ClusterState
import Consensus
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
    private let group: PlannedGroup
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
        log.agree(.launch(group, shard.generation, stoppedAt: nil))
    }

    /// The actions of the worker after an input, as text.
    private mutating func step(_ input: NodeInput = .tick) -> [String] {
        var actions: [NodeAction] = []
        told = worker.step(input, seeing: log.view, into: &actions)
        return actions.compactMap { action in
            switch action {
            case .checkPorts: "checks ports"
            case .findSGLang: "asks for SGLang"
            case .launch: "launches"
            case .stop: "stops"
            case .forget: "forgets"
            default: nil
            }
        }
    }

    private var told: [WireMessage] = []

    @Test
    mutating func `a launch first checks the ports, then finds SGLang, then starts the command`() {
        #expect(step() == [])
        launch()
        #expect(step() == ["checks ports"])
        #expect(step(.shard(shard, .portsChecked(conflict: nil))) == ["asks for SGLang"])
        #expect(step(.sglangFound(shard, .unknown("no answer"))) == ["launches"])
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
        #expect(
            told.contains(.report(worker.currentReport)) && worker.currentReport.metrics == metrics)
    }

    @Test mutating func `a shard is not launched if the version of SGLang is unreadable`() {
        launch()
        _ = step()
        _ = step(.shard(shard, .portsChecked(conflict: nil)))
        #expect(step(.sglangFound(shard, .unreadable("main"))) == [])
        #expect(worker.currentReport[shard]?.state.isOver == true)
    }

    @Test mutating func `a shard is not launched if its deployment was replaced meanwhile`() {
        launch()
        _ = step()
        var new = log.configuration.deployment
        new.modelPath += "-2"
        log.agree(.apply(new, atOnce: false))
        #expect(step(.shard(shard, .portsChecked(conflict: nil))) == [])
        #expect(
            worker.currentReport[shard]?.reason
                == .launchFailed("the deployment it was launched with has been replaced"))
    }

    @Test mutating func `a shard is stopped with its generation and then forgotten`() {
        launch()
        _ = step()
        _ = step(.shard(shard, .portsChecked(conflict: nil)))
        _ = step(.sglangFound(shard, .unknown("no answer")))
        _ = step(.shard(shard, .started(processID: 7)))
        log.agree(
            .end(
                group.name, shard.generation, EndCause(.stopped),
                isTerminal: false, failedAt: nil))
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
