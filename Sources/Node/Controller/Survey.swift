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

    /// The findings that this call of `observe` has used.
    private var known: [Subject: [GateFinding]] = [:]
    /// The findings of the call before. Those that are not used again are dropped.
    private var former: [Subject: [GateFinding]] = [:]

    /// The row of a group keeps this many errors.
    private static let errorLimit = 64
    /// A spare is compared with this many nodes, so that they outvote it.
    private static let referenceCount = 2

    mutating func observe(_ cluster: ClusterKnowledge, into seen: inout Observations) {
        former = known
        known = [:]
        let engines = cluster.state.plan?.groups.filter(\.role.isEngine) ?? []
        guard let engine = engines.first else { return }
        let planned = engines.flatMap(\.nodes)
        let spares = Self.spares(planned: Set(planned), cluster)
        let examinesHosts = GateRules(cluster: cluster).scope(of: engine)?.examinesHosts == true
        if examinesHosts {
            let serving = judgeGroups(cluster, into: &seen)
            judgeSpares(spares, against: (serving + planned).uniqued, cluster, into: &seen)
        } else {
            // Without host checks, no inventory can end a finding. `.some(nil)` says that the node has none.
            for taint in cluster.state.taints where taint.nodeFinding != nil && cluster.reports[taint.node] != nil {
                seen.nodeFindings[taint.node] = .some(nil)
            }
        }
        for spare in spares {
            for case .notAllowed(let refusal) in cluster.reports[spare]?.notes ?? [] {
                seen.nodeFindings[spare] = NodeFinding(.unfit, refusal.text)
            }
        }
    }

    /// The members that run no engine. A planned node counts only while it has a `NodeFinding`, so that its taint ends
    /// with the finding even while its group waits.
    private static func spares(planned: Set<NodeID>, _ cluster: ClusterKnowledge) -> [NodeID] {
        let state = cluster.state
        return cluster.members.map(\.node).filter { node in
            if state.runsEngine(on: node) { return false }
            return !planned.contains(node) || state.nodeFinding(of: node) != nil
        }
    }

    /// Compares each spare with the first of `candidates` that are in its super pod.
    private mutating func judgeSpares(
        _ spares: [NodeID], against candidates: [NodeID], _ cluster: ClusterKnowledge, into seen: inout Observations
    ) {
        func pod(_ node: NodeID) -> Int? { cluster.examinations[node]?.inventory.place?.superPodID }
        let healthy = candidates.filter { cluster.examinations[$0] != nil && !spares.contains($0) }
        guard !healthy.isEmpty else { return }
        let healthyByPod = Dictionary(grouping: healthy, by: pod)
        for spare in spares {
            let references = Array((healthyByPod[pod(spare)] ?? []).prefix(Self.referenceCount))
            judge(spare, among: references + [spare], cluster, into: &seen)
        }
    }

    /// Judges the nodes of each engine group that takes traffic, and notes the errors in spite of which it serves.
    /// - Returns: the nodes of the groups that serve.
    private mutating func judgeGroups(_ cluster: ClusterKnowledge, into seen: inout Observations) -> [NodeID] {
        let state = cluster.state
        var reference: [NodeID] = []
        for instance in state.instances where instance.role.isEngine && instance.takesTraffic {
            guard let findings = findings(of: instance.nodes, cluster) else { continue }
            reference += instance.nodes
            for node in instance.nodes { judge(node, among: instance.nodes, cluster, into: &seen) }
            let isUpToDate = instance.isCurrent && instance.revision == state.revision
            guard isUpToDate, seen[instance].verdict.answers == .yes else { continue }
            guard instance.nodes.allSatisfy({ cluster.inventoried[$0]?.contains(instance.id) == true }) else {
                continue
            }
            if instance.weights == nil, let master: NodeID = instance.nodes.first {
                let files: [WeightsDigest.File]? = WeightsAgreement(cluster: cluster).files(
                    of: master, in: cluster.examinations[master])
                seen.instances[instance.id]?.weights = files?.identity
            }
            // An engine that has loaded needs its weights no more.
            let errors = findings.filter { $0.effect == .blocks && $0.remedy != AgentProblem.weightsRemedy }
            seen.groups[instance.name]?.errorsWhileServing = errors.prefix(Self.errorLimit).map(state.fingerprint)
        }
        return reference
    }

    private mutating func judge(
        _ node: NodeID, among nodes: [NodeID], _ cluster: ClusterKnowledge, into seen: inout Observations
    ) {
        guard let findings = findings(of: nodes, cluster) else { return }
        let readDies = cluster.examinations[node]?.inventory.dies.value
        let dies = readDies ?? []
        let lacksErrorCodes = dies.contains { $0.health != .ok && $0.errorCodes.value == nil }
        if readDies == nil || lacksErrorCodes {
            // npu-smi often fails on a broken chip. That does not show that a known fault is over.
            let level = cluster.state.nodeFinding(of: node)?.level
            if level == .passingFault || level == .fault { return }
        }
        let isSpare = !cluster.state.runsEngine(on: node)
        seen.nodeFindings[node] = .some(NodeFinding(findings.against(node, among: nodes), dies: dies, isSpare: isSpare))
    }

    /// The findings for a group of these nodes. Nil unless each has sent an inventory for the agreed weights.
    private mutating func findings(of nodes: [NodeID], _ cluster: ClusterKnowledge) -> [GateFinding]? {
        let path = cluster.state.deployment?.modelPath
        var examined: [ExaminedNode] = []
        for node in nodes {
            guard let examination = cluster.examinations[node], examination.modelPath == path else { return nil }
            examined.append(ExaminedNode(node, .examined(examination)))
        }
        let subject = Subject(
            nodes: nodes, times: nodes.compactMap { cluster.inventories[$0]?.time }, revision: cluster.state.revision)
        if let cached = known[subject] ?? former[subject] {
            known[subject] = cached
            return cached
        }
        let report = DoctorReport(of: ClusterExamination(nodes: examined, isOneGroup: true))
        let found = report.gate(accepting: GateRules(cluster: cluster).accepted).filter { $0.effect != .unknown }
        known[subject] = found
        return found
    }
}

extension ReplicatedState {
    /// Identifies a finding in two examinations of the same nodes and weights.
    func fingerprint(of finding: GateFinding) -> String {
        let text = "\(deployment?.modelPath ?? "") \(finding.node?.name ?? "") \(finding.text)"
        return String(text.utf8.fnv1a, radix: 16)
    }
}
