// One examination by the doctor. First, all nodes report their facts at the same time. Then each node connects to the
// planned ports of the others and pings them over the HCCS fabric. At last everything is judged. The examination takes
// as long as the slowest node. A node that does not answer is a finding itself.
//
// The launch gate examines only the nodes of one group. These nodes also connect to the services that the group needs
// from other groups.

import Ascend
import Base
import Doctor
import WireProtocol

/// A running examination. It keeps itself alive until it is finished.
final class DoctorRound {
    /// What the examination covers.
    struct Scope {
        /// The group that is about to be launched; nil if a person has asked for the examination.
        var group: GroupName?
        /// The services that the group needs from other groups.
        var served: [DialTarget] = []
        var hasPreflight = false
    }

    private let survey: NodeSurvey
    private let scope: Scope
    private let completion: (Diagnosis, [AcceptedFinding]) -> Void
    private var cluster: ClusterExamination
    /// The findings that the nodes' configurations accept.
    private var accepted: [AcceptedFinding] = []
    private var answering: [NodeID] { cluster.answered.map(\.node) }

    init(
        _ survey: NodeSurvey, _ scope: Scope,
        completion: @escaping (Diagnosis, [AcceptedFinding]) -> Void
    ) {
        self.survey = survey
        self.scope = scope
        self.completion = completion
        cluster = ClusterExamination(nodes: [], isOneGroup: scope.group != nil)
    }

    /// `clockAhead` returns how far a node's clock is ahead of this one's; nil if unknown.
    func start(clockAhead: @escaping (NodeID) -> Duration?) {
        survey.put(survey.nodes, for: FactsAnswer.self) { _ in
            .facts(launchOf: scope.group)
        } then: { [self] answers in
            for (node, answer) in answers {
                switch answer {
                case .failure(let error):
                    cluster.nodes.append(ExaminedNode(node, .silent("\(error)")))
                case .success(let facts):
                    guard let found = facts.examination else { continue }
                    accepted += facts.accepted
                    cluster.nodes.append(
                        ExaminedNode(node, .examined(found), clockAhead: clockAhead(node)))
                }
            }
            // If no node takes part in the launch gate, there is nothing to report.
            if cluster.nodes.isEmpty { completion(Diagnosis(), []) } else { reach() }
        }
    }

    private func reach() {
        guard survey.nodes.count > 1 || !scope.served.isEmpty else { return preflight() }
        survey.put(answering, for: ReachAnswer.self, reachQuestion) { [self] answers in
            for (node, answer) in answers {
                switch answer {
                case .success(let reached):
                    cluster.dials += reached.dials
                    cluster.pings += reached.pings.sorted { $0.die < $1.die }
                case .failure(let error):
                    let reason = "it sent its inventory, and then failed: \(error)"
                    for index in cluster.nodes.indices where cluster.nodes[index].node == node {
                        cluster.nodes[index].answer = .silent(reason)
                    }
                }
            }
            preflight()
        }
    }

    private func preflight() {
        guard scope.hasPreflight, !answering.isEmpty else { return finish() }
        survey.onProgress("the SGLang of every node checks the planned commands")
        survey.put(answering, for: Fact<[ReadCommand]>.self) { _ in
            .preflight(launchOf: scope.group)
        } then: { [self] answers in
            cluster.preflights = answers.map { NodeFact($0, fact($1, "preflight")) }
            finish()
        }
    }

    private func finish() { completion(Diagnosis(of: cluster), accepted) }

    private func fact<Value>(_ answer: Result<Fact<Value>, PlainError>, _ subject: String) -> Fact<
        Value
    > {
        do { return try answer.get() } catch {
            return .unknown(Gap(.unreadable, subject, "\(error)"))
        }
    }

    private func reachQuestion(for node: NodeID) -> NodeQuestion {
        let others = cluster.answered.filter { $0.node != node }
        let dials = others.flatMap { other in
            other.found.ports.filter { $0.state != .taken }
                .map { DialTarget(node: other.node, endpoint: $0.endpoint) }
        }
        // Only nodes of the same super pod can answer pings.
        let own = cluster.answered.first { $0.node == node }?.found.inventory
        let pod = own?.place?.superPodID
        let peers = others.filter { pod != nil && $0.found.inventory.place?.superPodID == pod }
        let mesh = FabricMesh(
            dies: (own?.dies.value ?? []).map(\.id),
            peers: peers.map { ($0.node, Self.addresses($0.found.inventory)) })
        return .reach(
            dials: dials + scope.served.filter { $0.node != node },
            pings: mesh.pings(isWhole: scope.group == nil))
    }

    private static func addresses(_ inventory: NodeInventory) -> [DieID: String] {
        let dies = (inventory.dies.value ?? []).compactMap { die in
            die.place.value?.sdid.vnicAddress.map { (die.id, $0) }
        }
        return Dictionary(dies, uniquingKeysWith: { first, _ in first })
    }
}
