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
        let engines = state.plan?.groups.filter(\.role.isEngine) ?? []
        let busy = Set(engines.flatMap(\.nodes))
        let spares = cluster.view.contacts.members.map(\.node).filter {
            !busy.contains($0) && !state.runsEngine(on: $0)
        }
        guard let engine = engines.first else { return }
        if GateRules(cluster: cluster).scope(of: engine)?.examinesHosts ?? false {
            let reference = judgeGroups(cluster, into: &seen)
            for spare in spares where !reference.isEmpty {
                guard let findings = findings(of: reference + [spare], cluster) else { continue }
                seen.impairments[spare] = .some(
                    impairment(
                        of: spare, findings.against(spare, among: reference + [spare]), cluster))
            }
        } else {
            for taint in state.taints
            where taint.impairment != nil && cluster.reports[taint.node] != nil {
                seen.impairments[taint.node] = .some(nil)
            }
        }
        for spare in spares {
            for case .notAllowed(let objection) in cluster.reports[spare]?.notes ?? [] {
                seen.impairments[spare] = Impairment(.unfit, objection.text)
            }
        }
    }

    /// - Returns: the nodes of the largest group that serves.
    private mutating func judgeGroups(_ cluster: ClusterKnowledge, into seen: inout Observations)
        -> [NodeID]
    {
        let state = cluster.state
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
        return reference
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

extension ReplicatedState {
    /// Identifies a finding in two examinations of the same nodes and weights.
    func fingerprint(of finding: GateFinding) -> String {
        let text = "\(deployment?.modelPath ?? "") \(finding.node?.name ?? "") \(finding.text)"
        return String(text.utf8.fnv1a, radix: 16)
    }
}
