// The taints that follow from the checks of the doctor and from processes that do not end, and the end of all taints.
// Failures and lost nodes set theirs when they end an instance.

import Profiles
import Base
import Doctor
import Planning
import Supervision

struct TaintRules: Rules {
    let situation: Situation

    init(_ situation: Situation) { self.situation = situation }

    /// How long a node stays tainted after the gate has last blamed it. Nobody examines a node that the group has left.
    private static let retention = Duration.seconds(600)

    /// A process that does not end keeps the devices of its node. Its group no longer waits for it.
    func followProcesses(_ next: inout ReplicatedState) {
        guard !seen.isPreview else { return }
        for taint in state.taints {
            guard let shard = taint.stuckShard, seen.absences[taint.node] == nil,
                !seen.unreported.contains(taint.node),
                seen.lingering[Leftover(shard, on: taint.node)] == nil
            else { continue }
            next.taints.removeAll { $0 == taint }
        }
        for (left, time) in seen.lingering.sorted(by: {
            ($0.key.node, $0.key.shard) < ($1.key.node, $1.key.shard)
        }) {
            guard next.stuckShard(on: left.node) == nil, situation.hasPassed(timing.exitLimit, time) else { continue }
            let evidence = "the processes of \(left.shard) do not end"
            next.taint(
                left.node, .gate(of: left.shard.group, evidence: evidence, .error), at: stamp.time,
                stuckShard: left.shard)
            next.note(stamp, .impaired(left.node, NodeFinding(.unfit, evidence)))
        }
    }

    func followGate(_ next: inout ReplicatedState) {
        next.removeExpiredTaints(at: stamp.time)
        for group in state.plan?.groups ?? [] {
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
                // A driver frees the devices of an ended engine sooner than this.
                if found.blamedFor[node] ?? .zero >= timing.unresponsiveAfter {
                    suspect(node, of: group, finding, .error, &next)
                }
            }
        }
    }

    /// A group leaves the nodes with risks only once, because each move costs another examination.
    func noteRisks(_ next: inout ReplicatedState) {
        for group in state.plan?.groups ?? [] where state.current(of: group.name) == nil {
            guard let found = seen[group.name].gate.examination, found.obstacles.isEmpty,
                !state.taints.contains(where: {
                    if case .gate(group.name, _, .risk) = $0.cause { true } else { false }
                })
            else { continue }
            for node in group.nodes {
                guard let risk = found.risks.against(node, among: group.nodes).first else {
                    continue
                }
                suspect(node, of: group, risk, .risk, &next)
            }
        }
    }

    /// A fault that may heal counts as serious after this time. The vendor waits a minute, and the node needs up to two
    /// more to tell.
    private static let healingTime = Duration.seconds(180)

    func followInventories(_ next: inout ReplicatedState) {
        for (node, seen) in seen.nodeFindings.sorted(by: { $0.key < $1.key }) {
            let old = state.taints.first { $0.node == node && $0.nodeFinding != nil }
            var found = seen
            if found?.level == .passingFault, let old,
                [.passingFault, .fault].contains(old.nodeFinding?.level),
                old.effect == .noExecute || situation.hasPassed(Self.healingTime, stamp.time - old.since)
            {
                found?.level = .fault
            }
            guard found != old?.nodeFinding else { continue }
            // The figures in the evidence may change with each inventory.
            if let old, found?.level == old.nodeFinding?.level,
                !situation.hasPassed(Self.retention, stamp.time - old.since)
            {
                continue
            }
            next.taints.removeAll { $0 == old }
            guard let found else { continue }
            next.taint(node, .impaired(found), at: stamp.time)
            if [.unfit, .fault].contains(found.level), found.level != old?.nodeFinding?.level {
                next.note(stamp, .impaired(node, found))
            }
        }
        for record in state.groups {
            guard let errors = seen[record.name].errorsWhileServing, errors != record.harmlessErrors else { continue }
            next.update(record.name) { $0.harmlessErrors = errors }
        }
    }

    /// A finding between nodes does not show which one is wrong. While it lasts, it counts like failed starts on all of
    /// them.
    private func suspectAll(
        _ nodes: [NodeID], of group: Assignment, _ found: Gate.Examination, _ next: inout ReplicatedState
    ) {
        let interval = timing.obstacleLimit / 2
        let last = state.record(of: group.name).series.failures.last?.time
        let isBetweenNodes = found.obstacles.contains {
            $0.node == nil || ![.weights, .versions].contains($0.check)
        }
        guard group.role.isEngine, isBetweenNodes, found.hasBlocked(group.nodes, for: interval),
            last.map({ stamp.time - $0 >= interval }) ?? true, state.hasServed(group.name)
        else { return }
        next.changeSeries(of: group.name, at: stamp.time) { $0.suspect(nodes, at: stamp.time) }
    }

    private func suspect(
        _ node: NodeID, of group: Assignment, _ finding: GateFinding, _ result: Taint.GateResult,
        _ next: inout ReplicatedState
    ) {
        let isRecent = state.taints.contains {
            guard $0.node == node, $0.isSuspicion, case .gate(group.name, _, _) = $0.cause else {
                return false
            }
            return $0.isInForce(at: stamp.time, margin: .zero - Self.retention / 2)
        }
        guard !isRecent else { return }
        next.taint(
            node,
            .gate(of: group.name, evidence: finding.text.shortened(to: 500), result),
            at: stamp.time,
            for: Self.retention)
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
            return other == group.name
                || result == .error && group.role.isEngine && state.plan?.group(other)?.rank(of: node) == nil
        }
        if next.taints.contains(where: isRefuted) { next.taints.removeAll(where: isRefuted) }
    }
}
