// The leader runs the checks of the doctor on the inventories that the nodes send by themselves. So it knows a useless spare
// before a repair needs it, a chip fault while the group serves, and the errors that do not keep a group from serving.

import Ascend
import Base
import ClusterState
import Doctor
import Planning
import Profiles
import WireProtocol

/// Judges inventories, and keeps the findings until one of them changes.
struct Survey: Sendable {
    private struct Subject: Hashable {
        let nodes: [NodeID]
        let times: [WallTime]
        let revision: UInt64
    }

    private var known: [Subject: [GateFinding]] = [:]
    private var former: [Subject: [GateFinding]] = [:]

    /// The row of a group keeps this many errors.
    private static let errorLimit = 64

    mutating func observe(_ cluster: ClusterKnowledge, into seen: inout Observations) {
        (former, known) = (known, [:])
        let state = cluster.state
        guard let plan = state.plan, let engine = plan.groups.first(where: \.role.isEngine) else {
            return
        }
        guard GateRules(cluster: cluster).scope(of: engine)?.examinesHosts ?? false else {
            for taint in state.taints where taint.impairment != nil {
                seen.impairments[taint.node] = .some(nil)
            }
            return
        }
        var reference: [NodeID] = []
        for instance in state.instances where instance.role.isEngine && instance.takesTraffic {
            guard let findings = findings(of: instance.nodes, cluster) else { continue }
            if instance.nodes.count > reference.count { reference = instance.nodes }
            for node in instance.nodes {
                seen.impairments[node] = .some(
                    impairment(of: node, findings.against(node, among: instance.nodes), cluster))
            }
            guard instance.isCurrent, instance.revision == state.revision,
                seen[instance].answers == .yes,
                instance.nodes.allSatisfy({
                    cluster.inventories[$0]?.time ?? cluster.wall >= instance.launchedAt
                        ?? cluster.wall
                })
                    || instance.launchedAt == nil
            else { continue }
            seen.groups[instance.name]?.errorsWhileServing = findings.filter {
                $0.effect == .blocks
            }
            .prefix(Self.errorLimit).map(state.fingerprint)
        }
        let busy = Set(plan.groups.filter(\.role.isEngine).flatMap(\.nodes))
        for spare in cluster.view.contacts.members.map(\.node)
        where !busy.contains(spare) && !state.runsEngine(on: spare) {
            if case .notAllowed(let objection) = cluster.reports[spare]?.notes.first(
                where: \.isRefusal)
            {
                seen.impairments[spare] = Impairment(
                    .unfit, "its file does not allow the deployment: \(objection.text)")
            } else if !reference.isEmpty, let findings = findings(of: reference + [spare], cluster)
            {
                seen.impairments[spare] = .some(
                    impairment(
                        of: spare, findings.against(spare, among: reference + [spare]), cluster))
            }
        }
    }

    private func impairment(of node: NodeID, _ findings: [GateFinding], _ cluster: ClusterKnowledge)
        -> Impairment?
    {
        Impairment(
            findings, dies: cluster.examinations[node]?.inventory.dies.value ?? [],
            isSpare: !cluster.state.runsEngine(on: node))
    }

    /// The findings for a group of these nodes. Nil unless each has sent an inventory for the agreed weights.
    private mutating func findings(of nodes: [NodeID], _ cluster: ClusterKnowledge)
        -> [GateFinding]?
    {
        let path = cluster.state.deployment?.modelPath
        let examined = nodes.compactMap { node in
            cluster.examinations[node].flatMap {
                $0.modelPath == path ? ExaminedNode(node, .examined($0)) : nil
            }
        }
        guard examined.count == nodes.count else { return nil }
        let subject = Subject(
            nodes: nodes, times: nodes.compactMap { cluster.inventories[$0]?.time },
            revision: cluster.state.revision)
        known[subject] =
            former[subject]
            ?? DoctorReport(of: ClusterExamination(nodes: examined, isOneGroup: true))
            .gate(accepting: GateRules(cluster: cluster).accepted).filter { $0.effect != .unknown }
        return known[subject]
    }
}

extension NodeNote {
    fileprivate var isRefusal: Bool { if case .notAllowed = self { true } else { false } }
}

extension ReplicatedState {
    /// Identifies a finding in two examinations of the same nodes and weights.
    func fingerprint(of finding: GateFinding) -> String {
        let text = "\(deployment?.modelPath ?? "") \(finding.node?.name ?? "") \(finding.text)"
        return String(text.utf8.fnv1a, radix: 16)
    }
}
