// A simulated cluster for tests. A test waits until the cluster serves, causes an event, and then checks the status and
// the running engines.

import Base
import ClusterState
import Consensus
import Node
import Planning
import Profiles
import Supervision
import Testing
import WireProtocol

@testable import Simulation

/// The published deployments that the tests use.
enum Shape: String {
    /// prefill-0 and decode-0 with two nodes each.
    case onePrefill = "glm-5.1-w4a8-1p1d-32p-in64k-out1k-50ms"
    /// prefill-0, prefill-1 and decode-0 with two nodes each.
    case twoPrefills = "glm-5.1-w4a8-2p1d-48p-in128k-out1k-prefix90-50ms"
    /// prefill-0 with two nodes, and decode-0 with four.
    case wideDecode = "glm-5.1-w4a8-1p1d-48p-in65k-out1k5-prefix100-33ms"
    /// Four prefill groups with one node each, and decode-0 with two nodes.
    case fourPrefills = "glm-5.1-w4a8-4p1d-48p-in64k-out1k-prefix90-50ms"
    /// One mixed group of two nodes.
    case mixed = "glm-5.1-w4a8-16p-in3k5-out1k5-50ms"
}

struct Cluster {
    /// A running engine.
    struct Process: Hashable {
        let shard: ShardID
        let node: String
        let processID: Int32
    }

    /// The requested object does not exist at the moment.
    struct Missing: Error {
        let what: String
    }

    var simulation: ClusterSimulation

    /// Makes a cluster and starts its agents, unless `starts` is false.
    init(
        _ shape: Shape, nodes: Int, seed: UInt64 = 1, starts: Bool = true,
        _ change: (inout SimulationConfiguration) -> Void = { _ in }
    ) throws {
        var configuration = try SimulationConfiguration.scenario(
            seed: seed, profileName: shape.rawValue, nodeCount: nodes, asPublished: true)
        configuration.newcomerCount = 0
        configuration.slowExaminationChance = 0
        configuration.obstacleChance = 0
        change(&configuration)
        simulation = ClusterSimulation(configuration, keepsTranscript: true)
        if starts { simulation.start() }
    }

    // MARK: - Time

    /// Continues until everything serves.
    mutating func settle(within limit: Duration = .seconds(60), sourceLocation: SourceLocation = #_sourceLocation) {
        let converged = simulation.advance(upTo: limit) { $0.hasConverged }
        #expect(converged, "\(simulation.missing)\n\(story)", sourceLocation: sourceLocation)
        #expect(simulation.invariants.violation == nil, sourceLocation: sourceLocation)
    }

    /// The leader still commits for a moment after the status says ready. This waits for those commits too.
    mutating func settleAndRest(sourceLocation: SourceLocation = #_sourceLocation) {
        settle(sourceLocation: sourceLocation)
        pass(.seconds(3), sourceLocation: sourceLocation)
    }

    mutating func pass(_ duration: Duration, sourceLocation: SourceLocation = #_sourceLocation) {
        simulation.advance(to: simulation.now + duration)
        let violation = simulation.invariants.violation
        #expect(violation == nil, "\(story)", sourceLocation: sourceLocation)
    }

    /// Continues until the condition is true.
    mutating func wait(
        _ limit: Duration = .seconds(30), sourceLocation: SourceLocation = #_sourceLocation,
        until isSo: (Cluster) -> Bool
    ) {
        let end = simulation.now + limit
        while simulation.now < end, !isSo(self) {
            pass(.milliseconds(100), sourceLocation: sourceLocation)
        }
        #expect(isSo(self), "\(simulation.missing)\n\(story)", sourceLocation: sourceLocation)
    }

    /// The last events as readable text.
    var story: String { simulation.transcript.suffix(60).joined(separator: "\n") }

    // MARK: - State

    var indices: Range<Int> { simulation.nodes.indices }

    func name(_ index: Int) -> String { simulation.nodes[index].node.name }

    func index(_ node: String) -> Int { simulation.indexOfNode[NodeID(node)] ?? 0 }

    var leader: Int? {
        indices.first { simulation.machines[$0]?.consensus.role == .leader }
    }

    /// A running node that is not the leader.
    var follower: Int {
        indices.first { simulation.machines[$0] != nil && $0 != leader } ?? 0
    }

    /// A node without an engine.
    var spare: Int {
        indices.first { index in !processes.contains { $0.node == name(index) } } ?? 0
    }

    func machine(_ index: Int) throws -> NodeMachine {
        guard let machine = simulation.machines[index] else { throw Missing(what: name(index)) }
        return machine
    }

    /// The number of the node's proposals whose result it does not know yet.
    func openProposals(of index: Int) throws -> Int {
        var sizes = Sizes()
        sizes.add(try machine(index), at: "")
        return try #require(sizes.counts["#requests.proposals"])
    }

    func status(_ index: Int) throws -> ClusterStatus {
        guard let machine = simulation.asked(index) else { throw Missing(what: name(index)) }
        return machine.status(at: simulation.now, wall: simulation.wall(of: index))
    }

    func group(_ name: String, by index: Int) throws -> ClusterStatus.Group {
        guard let group = try status(index).groups.first(where: { $0.name == name }) else {
            throw Missing(what: name)
        }
        return group
    }

    var processes: Set<Process> {
        Set(
            indices.flatMap { index in
                simulation.hosts[index].engines.map {
                    Process(shard: $0.key, node: name(index), processID: $0.value.processID)
                }
            })
    }

    /// The engine of a rank in the newest generation of its group. Nil if it does not run.
    func engine(_ group: String, rank: Int) -> SimulatedHost.Engine? {
        let running = indices.flatMap { simulation.hosts[$0].engines }.filter {
            $0.key.group.name == group && $0.key.rank.value == rank
        }
        return running.max { $0.key < $1.key }?.value
    }

    func processes(of group: String) -> Set<Process> {
        processes.filter { $0.shard.group.name == group }
    }

    func processes(outside group: String) -> Set<Process> {
        processes.filter { $0.shard.group.name != group }
    }

    /// The planned nodes of a group, in the order of the ranks.
    func nodes(of group: String) throws -> [Int] {
        let plan = simulation.machines.compactMap { $0 }.first?.state.plan
        guard let group = plan?.groups.first(where: { $0.name.name == group }) else {
            throw Missing(what: group)
        }
        return group.ranks.map { index($0.node.name) }
    }

    var launches: Int { simulation.counters["launches"] ?? 0 }

    // MARK: - Actions

    mutating func killShard(_ group: String, rank: Int) throws {
        let victim = try #require(processes(of: group).first { $0.shard.rank.value == rank }, "\(story)")
        let host = index(victim.node)
        simulation.after(.zero) { $0.engineEnds(host, victim.shard, .signal(9)) }
    }

    /// Sends a request to an agent and waits for the answer.
    mutating func ask(_ index: Int, _ request: OperatorRequest) throws -> PeerAnswer {
        if case .propose(.stop(let group, _)) = request {
            simulation.invariants.operatorTouched(group)
        } else if case .propose(.restart(let group, _)) = request {
            simulation.invariants.operatorTouched(group)
        }
        let id = simulation.ask(index, request)
        simulation.advance(upTo: .seconds(20)) { $0.answers[id] != nil }
        return try #require(simulation.answers[id], "\(story)")
    }
}

extension PeerAnswer {
    var isAccepted: Bool {
        if case .accepted = self { true } else { false }
    }

    var refusal: Refusal.Kind? {
        if case .refused(let refusal) = self { refusal.kind } else { nil }
    }

    /// The sentence that the operator reads.
    var text: String {
        switch self {
        case .accepted(let consequence): consequence.text
        case .refused(let refusal): refusal.text
        case .log, .document, .confirmed: "\(self)"
        }
    }
}

extension ClusterSimulation {
    /// Cuts the connections between a node and all others.
    mutating func isolate(_ index: Int) { partition([index]) }
}

extension SimulationConfiguration {
    /// The rehearsal engines have a MemFabric with which all groups share the transfer store.
    mutating func sharesStore() {
        deployment.profile.environment.append(NamedValue(MemFabric.rehearsalVariable, "1.0.8"))
    }
}

extension Cluster {
    /// What the leader expects of these orders, asked at any node.
    mutating func preview(_ orders: [Order], at index: Int) throws -> Preview {
        let answer = try ask(index, .preview(orders))
        guard case .document(let document) = answer else { throw PlainError("\(answer)") }
        return try document.value(as: Preview.self)
    }
}

extension ClusterStatus {
    var noteTexts: [String] { notes.map(\.text) }
}
