// The taints that follow from the checks of the doctor and from processes that do not end, and the end of all taints.
// Failures and lost nodes set theirs when they end an instance.

import Profiles
import Base
import Doctor
import Planning
import Supervision

struct TaintRules: Rules {
    let situation: Situation

    /// The longest evidence in a taint, because an entry of the Raft log is limited.
    private static let evidenceLimit = 500

    /// A process that does not end keeps the devices of its node. Its group no longer waits for it.
    func followProcesses(_ next: inout ReplicatedState) {
        guard !seen.isPreview else { return }
        for taint in state.taints {
            guard let shard = taint.stuckShard else { continue }
            let hasReport = seen.absences[taint.node] == nil && !seen.unreported.contains(taint.node)
            let isGone = seen.lingering[Leftover(shard, on: taint.node)] == nil
            if hasReport, isGone { next.taints.removeAll { $0 == taint } }
        }
        let lingering = seen.lingering.sorted { ($0.key.node, $0.key.shard) < ($1.key.node, $1.key.shard) }
        for (left, time) in lingering {
            guard next.stuckShard(on: left.node) == nil, isOver(.leftovers([left]), of: left.shard.group, after: time)
            else { continue }
            let evidence = "the processes of \(left.shard) do not end"
            next.taint(
                left.node, .gate(of: left.shard.group, evidence: evidence, .error), at: stamp.time,
                stuckShard: left.shard)
            next.note(stamp, .impaired(left.node, NodeFinding(.unfit, evidence)))
        }
    }

    func followGate(_ next: inout ReplicatedState) {
        next.removeExpiredTaints(at: stamp.time)
        for group in plannedGroups {
            guard let found = seen[group.name].gate.examination else { continue }
            // The findings on a node with an engine may come from that engine.
            let idle = group.nodes.filter { !state.runsEngine(on: $0) }
            let isUnexplained = !found.obstacles.isEmpty && found.blamedFor.isEmpty
            if isUnexplained {
                suspectAll(idle, of: group, found, &next)
                continue
            }
            for node in idle {
                guard let finding = found.obstacles.obstacle(of: node, among: group.nodes) else {
                    removeTaint(node, examinedFor: group, &next)
                    continue
                }
                // A driver frees the devices of an ended engine within `unresponsiveAfter`.
                if found.blamedFor[node, default: .zero] >= timing.unresponsiveAfter {
                    suspect(node, of: group, finding, .error, &next)
                }
            }
        }
    }

    /// A group leaves the nodes with risks only once, because each move costs another examination.
    func noteRisks(_ next: inout ReplicatedState) {
        for group in plannedGroups where state.current(of: group.name) == nil {
            guard let found = seen[group.name].gate.examination, found.obstacles.isEmpty else { continue }
            let hasNotedRisks = state.taints.contains {
                if case .gate(group.name, _, .risk) = $0.cause { true } else { false }
            }
            guard !hasNotedRisks else { continue }
            for node in group.nodes {
                guard let risk = found.risks.against(node, among: group.nodes).first else {
                    continue
                }
                suspect(node, of: group, risk, .risk, &next)
            }
        }
    }

    func followInventories(_ next: inout ReplicatedState) {
        for (node, finding) in seen.nodeFindings.sorted(by: { $0.key < $1.key }) {
            follow(finding, of: node, &next)
        }
        for record in state.groups {
            guard let errors = seen[record.name].errorsWhileServing, errors != record.harmlessErrors else { continue }
            next.update(record.name) { $0.harmlessErrors = errors }
        }
        // No gate has seen the launch of an adopted instance. Its files are the best evidence of what it has loaded.
        for instance in state.running where instance.weights == nil {
            guard let weights: String = seen[instance].weights else { continue }
            next.update(instance.id) { $0.weights = weights }
        }
    }

    /// Makes the taint of a node agree with what its inventory says.
    private func follow(_ reported: NodeFinding?, of node: NodeID, _ next: inout ReplicatedState) {
        let old = state.taints.first { $0.node == node && $0.nodeFinding != nil }
        var found = reported
        if found?.level == .passingFault, let old, hasFailedToHeal(old) { found?.level = .fault }
        guard found != old?.nodeFinding else { return }
        let keepsLevel = found?.level == old?.nodeFinding?.level
        // The figures in the evidence may change with each inventory, so they are renewed only after `Limits.taint`.
        if keepsLevel, let old, !situation.hasPassed(Limits.taint, stamp.time - old.since) { return }
        next.taints.removeAll { $0 == old }
        guard let found else { return }
        next.taint(node, .impaired(found), at: stamp.time)
        let isSerious = found.level == .unfit || found.level == .fault
        if isSerious, !keepsLevel { next.note(stamp, .impaired(node, found)) }
    }

    private func hasFailedToHeal(_ taint: Taint) -> Bool {
        let level = taint.nodeFinding?.level
        guard level == .passingFault || level == .fault else { return false }
        return taint.effect == .noExecute || situation.hasPassed(Limits.healing, stamp.time - taint.since)
    }

    /// A finding between nodes does not show which one is wrong. While it lasts, it counts like failed starts on all of
    /// them.
    private func suspectAll(
        _ nodes: [NodeID], of group: Assignment, _ found: Gate.Examination, _ next: inout ReplicatedState
    ) {
        let interval = timing.obstacleLimit / 2
        let isBetweenNodes = found.obstacles.contains { $0.node == nil || !$0.isAboutWeightsOrVersions }
        guard group.role.isEngine, isBetweenNodes else { return }
        guard let time = found.block(of: group.nodes), time >= interval,
            state.isFallbackOrReturn || state.isLaunchProven(of: group.name)
        else { return }
        let lastFailure = state.record(of: group.name).ends.evidence.last?.time
        if let lastFailure, stamp.time - lastFailure < interval { return }
        next.recordObstacle(to: group.name, among: nodes, at: stamp.time)
    }

    private func suspect(
        _ node: NodeID, of group: Assignment, _ finding: GateFinding, _ result: Taint.GateResult,
        _ next: inout ReplicatedState
    ) {
        let isRecent = state.taints.contains {
            guard $0.node == node, $0.isSuspicion, case .gate(group.name, _, _) = $0.cause else {
                return false
            }
            return $0.isInForce(at: stamp.time, margin: .zero - Limits.taintRenewal)
        }
        guard !isRecent else { return }
        next.taint(
            node,
            .gate(of: group.name, evidence: finding.text.shortened(to: Self.evidenceLimit), result),
            at: stamp.time,
            for: Limits.taint)
    }

    /// A group that has left a node does not examine it again. So the examination for another engine counts for it too,
    /// unless the finding was between the nodes of that group.
    private func removeTaint(_ node: NodeID, examinedFor group: Assignment, _ next: inout ReplicatedState) {
        func isRefuted(_ taint: Taint) -> Bool {
            guard taint.node == node, taint.isSuspicion, taint.stuckShard == nil,
                case .gate(let other, _, let result) = taint.cause
            else {
                return false
            }
            if other == group.name { return true }
            let hasOtherLeft = state.plan?.group(other)?.rank(of: node) == nil
            return result == .error && group.role.isEngine && hasOtherLeft
        }
        if next.taints.contains(where: isRefuted) { next.taints.removeAll(where: isRefuted) }
    }
}
