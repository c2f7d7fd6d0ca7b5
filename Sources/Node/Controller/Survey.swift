// The leader runs the checks of the doctor on the inventories that the nodes send by themselves. So it knows a useless
// spare before a repair needs it, a chip fault while the group serves, and the errors that do not keep a group from
// serving.

import Ascend
import Base
import ClusterState
import Doctor
import Planning
import Profiles
import Supervision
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
        // A planned node keeps its taint only as long as the finding, also while its group waits.
        let spares = cluster.view.contacts.members.map(\.node).filter {
            !state.runsEngine(on: $0) && (!busy.contains($0) || state.nodeFinding(of: $0) != nil)
        }
        guard let engine = engines.first else { return }
        if GateRules(cluster: cluster).scope(of: engine)?.examinesHosts ?? false {
            let healthy = (judgeGroups(cluster, into: &seen) + engines.flatMap(\.nodes)).uniqued
                .filter { cluster.examinations[$0] != nil && !spares.contains($0) }
            func pod(_ node: NodeID) -> Int? {
                cluster.examinations[node]?.inventory.place?.superPodID
            }
            let references = Dictionary(grouping: healthy, by: pod)
            for spare in spares where !healthy.isEmpty {
                // Two nodes outvote the spare.
                let nodes = (references[pod(spare)] ?? []).prefix(2) + [spare]
                judge(spare, among: Array(nodes), cluster, into: &seen)
            }
        } else {
            for taint in state.taints
            where taint.nodeFinding != nil && cluster.reports[taint.node] != nil {
                seen.nodeFindings[taint.node] = .some(nil)
            }
        }
        for spare in spares {
            for case .notAllowed(let refusal) in cluster.reports[spare]?.notes ?? [] {
                seen.nodeFindings[spare] = NodeFinding(.unfit, refusal.text)
            }
        }
    }

    /// - Returns: the nodes of the groups that serve.
    private mutating func judgeGroups(_ cluster: ClusterKnowledge, into seen: inout Observations) -> [NodeID] {
        let state = cluster.state
        var reference: [NodeID] = []
        for instance in state.instances where instance.role.isEngine && instance.takesTraffic {
            guard let findings = findings(of: instance.nodes, cluster) else { continue }
            reference += instance.nodes
            for node in instance.nodes { judge(node, among: instance.nodes, cluster, into: &seen) }
            let isSinceLaunch = instance.nodes.allSatisfy { node in
                guard let launch = instance.launchedAt else { return true }
                return cluster.inventories[node].map { $0.time >= launch } ?? false
            }
            guard instance.isCurrent, instance.revision == state.revision,
                seen[instance].verdict.answers == .yes, isSinceLaunch
            else { continue }
            seen.groups[instance.name]?.errorsWhileServing = findings.filter {
                $0.effect == .blocks
            }
            .prefix(Self.errorLimit).map(state.fingerprint)
        }
        return reference
    }

    private mutating func judge(
        _ node: NodeID, among nodes: [NodeID], _ cluster: ClusterKnowledge, into seen: inout Observations
    ) {
        guard let findings = findings(of: nodes, cluster) else { return }
        let dies = cluster.examinations[node]?.inventory.dies.value
        // npu-smi often fails on a broken chip. That does not show that the fault is over.
        let isUnread = dies?.contains { $0.health != .ok && $0.errorCodes.value == nil } ?? true
        if isUnread, [.passingFault, .fault].contains(cluster.state.nodeFinding(of: node)?.level) {
            return
        }
        seen.nodeFindings[node] = .some(
            NodeFinding(
                findings.against(node, among: nodes), dies: dies ?? [], isSpare: !cluster.state.runsEngine(on: node)))
    }

    /// The findings for a group of these nodes. Nil unless each has sent an inventory for the agreed weights.
    private mutating func findings(of nodes: [NodeID], _ cluster: ClusterKnowledge) -> [GateFinding]? {
        let path = cluster.state.deployment?.modelPath
        let examined = nodes.compactMap { node in
            cluster.examinations[node].flatMap {
                $0.modelPath == path ? ExaminedNode(node, .examined($0)) : nil
            }
        }
        guard examined.count == nodes.count else { return nil }
        let subject = Subject(
            nodes: nodes, times: nodes.compactMap { cluster.inventories[$0]?.time }, revision: cluster.state.revision)
        known[subject] =
            known[subject] ?? former[subject]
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
