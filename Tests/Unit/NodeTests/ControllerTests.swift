import Profiles
import Base
import ClusterState
import Consensus
import Planning
import Supervision
import Testing
import WireProtocol

@testable import Node

/// Tests the controller without the rest of the node machine. This node is the leader.
@Suite struct ControllerTests {
    private var log: AgreedLog
    private var controller: Controller

    init() throws {
        log = try AgreedLog()
        controller = Controller(log.view, term: log.consensus.term, seed: 1)
    }

    /// Commits the proposals of the controller until it makes no more.
    private mutating func settle() {
        for _ in 0..<20 {
            for step in controller.step(.tick, seeing: view) {
                switch step {
                case .commit(let next, _):
                    log.commit { state, _ in state = next }
                    controller.settled(.state, isRefused: false, at: log.now)
                case .change(let change):
                    log.change(change)
                    controller.settled(.participants, isRefused: false, at: log.now)
                case .handOver, .act: break
                }
            }
        }
    }

    private var view: NodeView { log.view(controller: controller) }

    private mutating func report(from nodes: [ConfiguredNode]) {
        for node in nodes.map(\.node) {
            let report = NodeReport(node: node, applied: log.applied.index, shards: [])
            controller.cluster.receive(.report(report), from: node, at: log.now)
        }
    }

    @Test mutating func `a new leader proposes nothing before it has applied an entry of its term`() {
        controller = Controller(log.view, term: log.consensus.term.next, seed: 1)
        #expect(controller.step(.tick, seeing: view).isEmpty)
    }

    @Test mutating func `the controller makes no plan before every node has reported`() {
        report(from: log.configuration.nodes.dropLast())
        settle()
        #expect(log.applied.state.deployment == log.configuration.deployment)
        #expect(log.applied.state.plan == nil)
        #expect(controller.planWait == .firstReport(NodeID("node-4")))
        report(from: log.configuration.nodes)
        settle()
        #expect(log.applied.state.plan != nil)
    }

    @Test mutating func `a launch waits until the nodes of the last generation know its end`() throws {
        let group = try #require(log.plan().group(Role.decode.group(0)))
        log.commit { $0.launch(group, $1) }
        report(from: log.configuration.nodes)
        log.commit { $0.end(InstanceID(group.name, Generation(1)), EndCause(.restarted), $1) }
        settle()

        #expect(controller.publisher.shownView?[group.name]?.reason == .waits(.staleReport(group.nodes[0])))
    }

    @Test mutating func `a plan with a host name is not proposed, and the status says why`() throws {
        log = try AgreedLog { $0.replacing("127.0.0.1", with: "localhost") }
        report(from: log.configuration.nodes)
        settle()
        #expect(log.applied.state.plan == nil)
        #expect(controller.planWait?.text.hasSuffix("`router.host` is an IP address") == true)
    }

    @Test mutating func `a full roster takes no new node, but a member still gets a token`() throws {
        let others = (5...10_000).map {
            ConfiguredNode(node: NodeID("node-\($0)"), address: "10.1.\($0 / 256).\($0 % 256)")
        }
        log.agree(roster: log.configuration.nodes + others)
        let admission = MemberAdmission(cluster: controller.admission(seeing: view).cluster)
        var generator = SeededGenerator(seed: 1)
        let token = JoinToken(using: &generator, expires: WallTime(millisecondsSinceEpoch: 1))
        let new = ConfiguredNode(node: NodeID("new"), address: "10.2.0.1")
        let refusal = try #require(admission.refusal(of: .add(new), log.consensus))
        #expect(refusal == .rosterFull(limit: 10_000))
        #expect(admission.refusal(of: .invite(others[0], token), log.consensus) == nil)
    }

    /// Otherwise the node would not learn that the generation has ended, and could start its rank again.
    @Test mutating func `a removed node stays in the log while a running group has a rank on it`() throws {
        let node = NodeID("node-4")
        log.agree(roster: log.configuration.nodes)
        log.change(.record)
        log.change(.addLearner(node))
        let group = try #require(log.plan().groups.first { $0.rank(of: node) != nil })
        log.commit { $0.launch(group, $1) }
        for other in log.configuration.nodes.dropFirst() {
            log.agree(.members(.remove(other.node, isForced: true)))
        }
        func removes() -> Bool {
            var (roster, steps) = (RosterUpdater(), StepQueue())
            roster.step(ClusterKnowledge(log.view, term: log.consensus.term), steps: &steps)
            return steps.take().contains {
                if case .change(.remove(node)) = $0 { true } else { false }
            }
        }
        #expect(!removes())
        let cause = EndCause(.nodeLost(RankPlace(.master, on: group.ranks[0].node)))
        log.commit { $0.end(InstanceID(group.name, Generation(1)), cause, $1) }
        #expect(removes())
    }

    @Test(arguments: [true, false])
    mutating func `a leader counts all failed requests only of its own launches`(isOwnLaunch: Bool) throws {
        let group = try #require(log.plan().group(Role.router.group(0)))
        var count = FailureCount()
        var cluster = ClusterKnowledge(log.view, term: log.consensus.term)
        if isOwnLaunch { count.update(cluster, Observations(members: [])) }
        // The wall clock was wrong at the launch.
        log.commit { $0.launch(group, Stamp($1.wall + .seconds(isOwnLaunch ? -3600 : 3600), time: $1.time)) }
        log.pass(.seconds(60))
        var failures = ShardMetrics.Failures()
        failures.errors = 7
        var report = NodeReport(node: group.nodes[0], applied: log.applied.index, shards: [])
        let shard = ShardID(group: group.name, generation: Generation(1), rank: .master)
        report.metrics = [ShardMetrics(shard: shard, reading: .off, failures: failures)]
        cluster.update(to: log.view)
        cluster.receive(.report(report), from: group.nodes[0], at: log.now)
        count.update(cluster, Observations(members: []))
        #expect(count.unrecorded == (isOwnLaunch ? 7 : 0))
    }

    @Test(arguments: [true, false])
    mutating func `a failed test is subtracted only if decode has counted it`(isCounted: Bool) throws {
        let group = try #require(log.plan().group(Role.decode.group(0)))
        var count = FailureCount()
        var cluster = ClusterKnowledge(log.view, term: log.consensus.term)
        count.update(cluster, Observations(members: []))
        log.commit { $0.launch(group, $1) }
        log.pass(.seconds(60))
        let decode = ShardID(group: group.name, generation: Generation(1), rank: .master)
        let prefill = ShardID(group: Role.prefill.group(0), generation: Generation(1), rank: .master)
        let route = CanaryRoute(prefill: prefill, decode)
        var answer = CanaryAnswer(to: CanaryCall(route, request: 1, question: 0, slot: 0, rank: nil, wait: .zero))
        answer[isCounted ? decode : prefill].isOwnError = false
        count.note(answer, at: log.now)
        var failures = ShardMetrics.Failures()
        failures.transfers = 7
        var report = NodeReport(node: group.nodes[0], applied: log.applied.index, shards: [])
        report.metrics = [ShardMetrics(shard: decode, reading: .off, failures: failures)]
        cluster.update(to: log.view)
        cluster.receive(.report(report), from: group.nodes[0], at: log.now)
        count.update(cluster, Observations(members: []))
        #expect(count.unrecorded == (isCounted ? 6 : 7))
    }

    @Test mutating func `every planned group is launched when all nodes are free`() {
        for _ in 0..<3 {
            report(from: log.configuration.nodes)
            settle()
        }
        let engines = log.applied.state.plan?.groups.filter(\.role.isEngine) ?? []
        #expect(!engines.isEmpty)
        for group in engines {
            #expect(log.applied.state.current(of: group.name) != nil)
        }
    }

    @Test mutating func `without a change, the controller decides nothing`() {
        report(from: log.configuration.nodes)
        settle()
        let steps = controller.step(.tick, seeing: view)
        #expect(steps.isEmpty)
    }

    @Test
    mutating func `a node that others can reach but that sends no report counts as unreachable`() {
        report(from: log.configuration.nodes)
        settle()
        log.pass(log.configuration.reportInterval * NodeView.missedReports)
        report(from: log.configuration.nodes.dropLast())
        _ = controller.step(.tick, seeing: view)
        #expect(view.absentSince(NodeID("node-4")) != nil)
        #expect(view.absentSince(NodeID("node-3")) == nil)
        #expect(controller.notes.contains(.unreachable([NodeID("node-4")])))
    }
}
