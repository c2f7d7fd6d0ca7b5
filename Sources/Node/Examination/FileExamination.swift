// Examines the nodes of a file that no agent runs yet. The questions and the checks are those of the launch gate.

import Ascend
public import Base
public import ClusterState
public import Doctor
public import Planning
public import Profiles
public import WireProtocol

/// A `NodeQuestion` for a node without an agent.
public enum FileQuestion: Codable, Hashable, Sendable {
    case facts, software, preflight
    case reach(dials: [DialTarget], pings: [PingTarget])

    fileprivate init?(_ question: NodeQuestion) {
        switch question {
        case .facts: self = .facts
        case .reach(let dials, let pings): self = .reach(dials: dials, pings: pings)
        case .software: self = .software
        case .preflight: self = .preflight
        case .inject: return nil
        }
    }
}

/// The first plan of a deployment, and its examination.
public struct FileExamination: Sendable {
    public typealias Answers = [NodeID: Result<JSONValue, PlainError>]

    private let deployment: Deployment
    private let nodes: [NodeID]
    private let groups: [Assignment]

    public init(_ deployment: Deployment, on nodes: [ConfiguredNode]) {
        self.deployment = deployment
        self.nodes = nodes.map(\.node)
        groups = Scheduler.schedule(deployment, on: nodes.map { $0.candidate() }).groups
    }

    /// Whether the launch gate examines any group.
    public var hasGate: Bool { groups.contains { deployment.gateScope(of: $0) != nil } }

    /// What the deployment wants from one node.
    public func hostPlan(
        of node: NodeID, interface: String, dialect: (LaunchSpec, EngineKind) -> Dialect?
    ) -> HostPlan {
        HostPlanner(deployment: deployment, local: node, interface: interface).plan(for: groups, dialect: dialect)
    }

    /// Runs all stages. `ask` returns the answers to the questions of one stage.
    public func run(hasPreflight: Bool, ask: ([NodeID: FileQuestion]) -> Answers) -> ClusterExamination {
        var round = DoctorRound(nodes, hasPreflight: hasPreflight, clocksAhead: [:])
        var failures: [NodeID: PlainError] = [:]
        var stage = round.next()
        while !stage.isEmpty {
            var questions: [NodeID: FileQuestion] = [:]
            for (node, question) in stage { questions[node] = FileQuestion(question) }
            var answers: [NodeID: PeerAnswer] = [:]
            for (node, result) in ask(questions) {
                switch result {
                case .success(let document): answers[node] = .document(of: document)
                case .failure(let failure): failures[node] = failure
                }
            }
            stage = round.next(after: answers)
        }
        var found = round.examination
        found.hasAgents = false
        for (index, examined) in found.nodes.enumerated() {
            if let failure = failures[examined.node] {
                found.nodes[index].answer = .silent("\(failure)")
            }
        }
        for group in groups where deployment.gateScope(of: group) != nil {
            let software = group.nodes.first.flatMap { found.software[$0] }
            found.refusals += deployment.unsupportedSettings(of: group, for: software)
        }
        return found
    }

    /// The findings that would block a launch. A spare blocks none.
    public func obstacles(in found: ClusterExamination) -> [GateFinding] {
        let findings = groups.flatMap { group -> [GateFinding] in
            guard let scope = deployment.gateScope(of: group) else { return [] }
            var part = found.part(of: group.nodes)
            if !scope.examinesHosts { part.nodes.removeAll { !found.silent.contains($0.node) } }
            return part.gate(accepting: deployment.policy.gateExceptions)
        }
        return (findings + differences(in: found)).filter { $0.effect == .blocks }.uniqued
    }

    /// Groups with different weights do not start together.
    private func differences(in found: ClusterExamination) -> [GateFinding] {
        let masters: [NodeID] = groups.filter { deployment.gateScope(of: $0)?.examinesHosts == true }.map {
            $0.nodes[0]
        }
        var part: ClusterExamination = found.part(of: masters)
        let identities: [String] = part.answered.compactMap { $0.found.inventory.weights.value?.files.identity }
        if Set(identities).count < 2 { part.nodes = [] }
        return part.gate(accepting: deployment.policy.gateExceptions).filter { $0.check == .weights }
    }
}
