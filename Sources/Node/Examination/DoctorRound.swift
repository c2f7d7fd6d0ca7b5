// The questions of one examination, in stages. All nodes get the question of a stage at the same time, and the next
// stage depends on their answers. A node that does not answer is a finding itself. The launch gate and
// `glm-agent doctor` ask the same questions. They differ in who sends them.

import Ascend
public import Base
public import Doctor
import Profiles
public import WireProtocol

/// One examination of several nodes.
public struct DoctorRound: Equatable, Sendable {
    /// What the examination covers.
    public struct Scope: Equatable, Sendable {
        /// The group that is about to be launched. Nil for all planned groups.
        var group: GroupName?
        /// The services that the group needs from other groups.
        var served: [DialTarget] = []
        /// False asks only for the installed software.
        var examinesHosts = true
        var hasPreflight = false
        /// The states of the scripts in which no die is pinged. The gate repeats its examination while it waits.
        var sparesFabricWhile: [ScriptState] = []
    }

    private enum Stage: Equatable, Sendable { case facts, reach, software, preflight }

    private let nodes: [NodeID]
    private let scope: Scope
    private let clocksAhead: [NodeID: Duration]
    /// The stages after the current one.
    private var stages: [Stage]
    private var stage: Stage?
    /// The answers so far.
    public private(set) var examination: ClusterExamination

    /// An examination of all planned groups. `clocksAhead` tells how far the clock of each node is ahead of this one's.
    public init(_ nodes: [NodeID], hasPreflight: Bool, clocksAhead: [NodeID: Duration]) {
        self.init(nodes, Scope(hasPreflight: hasPreflight), clocksAhead: clocksAhead)
    }

    init(_ nodes: [NodeID], _ scope: Scope, clocksAhead: [NodeID: Duration]) {
        self.nodes = nodes
        self.scope = scope
        self.clocksAhead = clocksAhead
        examination = ClusterExamination(nodes: [], isOneGroup: scope.group != nil)
        stages = scope.examinesHosts ? [.facts, .reach, .software] : [.software]
        if nodes.count == 1, scope.served.isEmpty { stages.removeAll { $0 == .reach } }
        if scope.examinesHosts, scope.hasPreflight { stages.append(.preflight) }
    }

    /// Ends the current stage with these answers. A node that was asked and has no answer counts as silent.
    /// - Returns: the questions of the next stage. Empty if the examination is complete.
    public mutating func next(after answers: [NodeID: PeerAnswer] = [:]) -> [(node: NodeID, question: NodeQuestion)] {
        if let stage {
            for node in answering { take(answers[node], from: node, in: stage) }
        }
        guard let next = stages.first else { return [] }
        stage = stages.removeFirst()
        return answering.map { ($0, question(of: next, for: $0)) }
    }

    private var answering: [NodeID] { nodes.filter { !examination.silent.contains($0) } }

    private func question(of stage: Stage, for node: NodeID) -> NodeQuestion {
        switch stage {
        case .facts: .facts(launchOf: scope.group)
        case .reach: reachQuestion(for: node)
        case .software: .software(launchOf: scope.group)
        case .preflight: .preflight(launchOf: scope.group)
        }
    }

    private mutating func take(_ answer: PeerAnswer?, from node: NodeID, in stage: Stage) {
        do {
            guard let answer else { throw PlainError("its agent did not answer") }
            switch stage {
            case .facts:
                let found = try answer.decoded(as: NodeExamination.self).get()
                examination.nodes.append(ExaminedNode(node, .examined(found), clockAhead: clocksAhead[node]))
            case .reach:
                let reached = try answer.decoded(as: Reachability.self).get()
                examination.dials += reached.dials
                examination.pings += reached.pings.sorted { $0.die < $1.die }
            case .software:
                examination.software[node] = try answer.decoded(as: InstalledSoftware.self).get()
            case .preflight:
                let commands = try answer.decoded(as: [ReadCommand].self).get()
                examination.preflights.append(NodeFact(node, .known(commands)))
            }
        } catch {
            failed(node, in: stage, "\(error)")
        }
    }

    private mutating func failed(_ node: NodeID, in stage: Stage, _ reason: String) {
        if stage == .preflight {
            let gap = Gap(.unreadable, "preflight", reason)
            examination.preflights.append(NodeFact(node, .unknown(gap)))
        } else if let index = examination.nodes.firstIndex(where: { $0.node == node }) {
            examination.nodes[index].answer = .silent("it sent its inventory, and then failed: \(reason)")
        } else {
            examination.nodes.append(ExaminedNode(node, .silent(reason)))
        }
    }

    /// A node connects to the planned ports of the others, and pings them over the HCCS fabric.
    private func reachQuestion(for node: NodeID) -> NodeQuestion {
        let others = examination.answered.filter { $0.node != node }
        let dials = others.flatMap { other in
            other.found.ports.filter { $0.state != .taken }
                .compactMap { other.found.remoteEndpoint(of: $0.endpoint) }
                .map { DialTarget(node: other.node, endpoint: $0) }
        }
        // Only nodes of the same super pod can answer pings.
        let own = examination.answered.first { $0.node == node }?.found.inventory
        let pod = own?.place?.superPodID
        let peers = others.filter { pod != nil && $0.found.inventory.place?.superPodID == pod }
        let mesh = FabricMesh(
            dies: (own?.dies.value ?? []).map(\.id), peers: peers.map { ($0.node, Self.addresses($0.found.inventory)) })
        let sparesFabric = scope.sparesFabricWhile.contains { $0 == examination.scripts }
        return .reach(
            dials: dials + scope.served.filter { $0.node != node },
            pings: sparesFabric ? [] : mesh.pings(isWhole: scope.group == nil))
    }

    private static func addresses(_ inventory: NodeInventory) -> [DieID: String] {
        let dies = (inventory.dies.value ?? []).compactMap { die in
            die.place.value?.sdid.vnicAddress.map { (die.id, $0) }
        }
        return Dictionary(dies, uniquingKeysWith: { first, _ in first })
    }
}

extension NodeExamination {
    /// Where other nodes reach a port of this node. Nil if it listens only for its own host, as a router does by
    /// default. In a rehearsal, the address of the node is a loopback address too.
    fileprivate func remoteEndpoint(of port: Endpoint) -> Endpoint? {
        if ["0.0.0.0", "::"].contains(port.host) {
            return address.map { Endpoint(host: $0, port: port.port) }
        }
        let isLoopback = port.host.hasPrefix("127.") || port.host == "::1"
        return isLoopback && port.host != address ? nil : port
    }
}
