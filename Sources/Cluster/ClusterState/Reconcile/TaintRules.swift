// The taints that follow from the checks of the doctor, and the end of all taints. Failures and lost nodes set theirs when they end
// an instance.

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

    func updateTaints(_ next: inout ReplicatedState) {
        next.removeExpiredTaints(at: stamp.time)
        for group in state.plan?.groups ?? [] {
            guard let found = seen[group.name].gate.examination else { continue }
            // The findings on a node with an engine may come from that engine.
            let idle = group.nodes.filter { !state.runsEngine(on: $0) }
            let isUnexplained = !found.obstacles.isEmpty && found.blamedFor.isEmpty
            if isUnexplained {
                if let node = guess(for: group, found), idle.contains(node) {
                    for other in idle where other != node {
                        acquit(other, examinedFor: group, &next)
                    }
                    suspect(node, of: group, found.obstacles[0], .guess, &next)
                }
                continue
            }
            for node in idle {
                guard let finding = found.obstacles.obstacle(of: node, among: group.nodes) else {
                    acquit(node, examinedFor: group, &next)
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

    /// A fault that may heal counts as serious after this time. The vendor waits a minute, and the node needs up to two more to tell.
    private static let healingTime = Duration.seconds(180)

    func followInventories(_ next: inout ReplicatedState) {
        for (node, seen) in seen.impairments.sorted(by: { $0.key < $1.key }) {
            let old = state.taints.first { $0.node == node && $0.impairment != nil }
            var found = seen
            if found?.level == .passingFault, let old,
                [.passingFault, .fault].contains(old.impairment?.level),
                old.effect == .noExecute
                    || situation.hasPassed(Self.healingTime, stamp.time - old.since)
            {
                found?.level = .fault
            }
            guard found != old?.impairment else { continue }
            // The figures in the evidence may change with each inventory.
            if let old, found?.level == old.impairment?.level,
                !situation.hasPassed(Self.retention, stamp.time - old.since)
            {
                continue
            }
            next.taints.removeAll { $0 == old }
            guard let found else { continue }
            next.taint(node, .impaired(found), at: stamp.time)
            if [.unfit, .fault].contains(found.level), found.level != old?.impairment?.level {
                next.note(stamp, .impaired(node, found))
            }
        }
        for record in state.groups {
            guard let errors = seen[record.name].errorsWhileServing, errors != record.harmlessErrors
            else { continue }
            next.update(record.name) { $0.harmlessErrors = errors }
        }
    }

    /// A group that cannot leave its own suspect may try the free nodes that only a guess or other failures speak against.
    /// If its role is down, that includes the nodes of an idle group that the service does not need.
    func retrySuspects(_ next: inout ReplicatedState) {
        guard situation.isPlanCurrent, let engines = state.plan?.groups.filter(\.role.isEngine)
        else { return }
        for group in engines
        where state.isWanted(group.name) && state.current(of: group.name) == nil {
            let own = state.taints.filter { $0.isSuspicion && group.rank(of: $0.node) != nil }.map(
                \.cause)
            guard !own.isEmpty else { continue }
            func holder(_ taint: Taint) -> Assignment? {
                engines.first { $0.nodes.contains(taint.node) }
            }
            // A guess is weaker than a failure. `FailureSeries` gives the suspects of the group's own failures their next chance.
            let guesses = state.taints.filter {
                if case .gate(group.name, _, .guess) = $0.cause { holder($0) == nil } else { false }
            }
            let suspects = state.suspects(of: group.name)
            let failures = state.taints.filter { taint in
                guard case .failures(let other) = taint.cause else { return false }
                guard let holder = holder(taint)?.name else {
                    return !own.contains(taint.cause)
                        || other == group.name && !suspects.contains(taint.node)
                }
                return !state.runsEngine(on: taint.node) && hasSoundPeer(holder)
                    && !hasSoundPeer(group.name)
            }
            next.taints.removeAll(where: (guesses.isEmpty ? failures : guesses).contains)
        }
    }

    /// The groups of a role that is down may each keep a suspect, and are seldom idle at the same time. So a load ends in
    /// its first half if their other nodes make a sound group.
    func joinSoundNodes(_ next: inout ReplicatedState) {
        func hasSoundGroup(_ role: Role, in plan: Plan?) -> Bool {
            let suspects = state.taints.filter(\.isSuspicion).map(\.node)
            return (plan?.groups ?? []).contains {
                $0.role == role && !$0.nodes.contains(where: suspects.contains)
            }
        }
        guard situation.isPlanCurrent, state.taints.count(where: \.isSuspicion) > 1 else { return }
        for loading in supervised where loading.isCurrent && !loading.hasServed {
            let age = loading.launchedAt.map { stamp.time - $0 } ?? .forever
            guard age < (state.expectedLoad(of: loading.name) ?? .zero) / 2,
                loading.nodes.count > 1, !hasSoundGroup(loading.role, in: state.plan),
                !state.workers.contains(where: { $0.role == loading.role }),
                deployment.profile.groups(of: loading.role) > 1
            else { continue }
            var ended = state
            ended.end(loading.id, EndCause(.planChanged), stamp)
            if hasSoundGroup(loading.role, in: Rollout(situation).plan { $0 = ended }) {
                return next = ended
            }
        }
    }

    /// A finding between nodes does not show which one is wrong. If it lasts, the group leaves one node after the other,
    /// beginning with the one that it has had longest. That order may never part two wrong nodes, so chance decides later.
    private func guess(for group: Assignment, _ found: Gate.Examination) -> NodeID? {
        func blocked(_ node: NodeID) -> Duration { found.blockedFor[node] ?? .zero }
        guard group.role.isEngine, group.nodes.allSatisfy({ blocked($0) >= timing.obstacleLimit }),
            !state.running.contains(where: { $0.name == group.name }), state.hasServed(group.name)
        else { return nil }
        let moves = state.ledger.reversed().prefix { $0.kind == .planned }.count
        let longest = group.nodes.reversed().max { blocked($0) < blocked($1) }
        let stays = Int((longest.map(blocked) ?? .zero) / max(timing.obstacleLimit, .seconds(1)))
        guard max(moves, stays) > 2 * group.nodes.count else { return longest }
        var chance = SeededGenerator(seed: state.nextSequence &+ UInt64(stays))
        return group.nodes[Int(chance.next() % UInt64(group.nodes.count))]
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
    private func acquit(
        _ node: NodeID, examinedFor group: Assignment, _ next: inout ReplicatedState
    ) {
        func isRefuted(_ taint: Taint) -> Bool {
            guard taint.node == node, taint.isSuspicion,
                case .gate(let other, _, let result) = taint.cause
            else {
                return false
            }
            return other == group.name
                || result == .error && group.role.isEngine
                    && state.plan?.group(other)?.rank(of: node) == nil
        }
        if next.taints.contains(where: isRefuted) { next.taints.removeAll(where: isRefuted) }
    }
}
