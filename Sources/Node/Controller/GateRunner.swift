// The examinations of the launch gate: the questions to the nodes, their answers, and the results.

import Base
import ClusterState
import Consensus
import Doctor
import Membership
import Planning
import Profiles
import Supervision
import WireProtocol

/// Runs the examinations, and keeps their results.
struct GateRunner: Sendable {
    /// The maximum number of findings kept. People read them, and every view contains them.
    private static let findingsLimit = 40

    /// The results of the examinations before the next launch of each group.
    private(set) var gates: [GroupName: LaunchGate] = [:]
    private var obstacleStreaks: [ObstacleStreak.Key: ObstacleStreak] = [:]

    var nextDeadline: Instant? { gates.values.reduce(nil) { earlier($0, $1.due) } }

    subscript(group: GroupName) -> LaunchGate? { gates[group] }

    /// The result for a group as it is planned.
    func gate(of group: Assignment, _ cluster: ClusterKnowledge) -> Gate {
        let rules = GateRules(cluster: cluster)
        guard rules.scope(of: group) != nil else { return .unneeded }
        guard let gate = gates[group.name], gate.subject == rules.subject(of: group), let obstacles = gate.obstacles
        else { return .pending }
        var found = Gate.Examination(obstacles: obstacles)
        found.risks = gate.findings?.filter { $0.effect == .risk } ?? []
        found.isFresh = cluster.now < gate.foundAt + cluster.configuration.gateAge
        (found.sglang, found.transfer) = (gate.sglang, gate.transfer)
        for (key, streak) in obstacleStreaks
        where key.group == group.name && group.rank(of: key.node) != nil {
            let lasted = streak.seenAt - streak.since
            if key.blamesNode {
                found.blamedFor[key.node] = lasted
            } else {
                found.blockedFor[key.node] = lasted
            }
        }
        return .examined(found)
    }

    // MARK: - Examinations

    /// Starts the examinations that the decision needs, and discards the results of groups that are no longer planned.
    mutating func examine(
        for decision: Decision, _ cluster: ClusterKnowledge, conditions: Conditions,
        steps: inout StepQueue,
        using generator: inout SeededGenerator
    ) {
        let planned = cluster.state.plan?.groups ?? []
        gates = gates.filter { name, _ in planned.contains { $0.name == name } }
        for group in planned {
            // A move that waits for consent may wait for days.
            let isMoving = decision.held?[group.name] != .interruption && !cluster.state.newcomers(to: group).isEmpty
            examine(
                group, expires: decision.waits[group.name]?.isLaunchNear ?? false || isMoving,
                cluster,
                conditions: conditions, steps: &steps, using: &generator)
        }
    }

    /// Starts an examination of a group's nodes if its result is needed and the last one is old.
    private mutating func examine(
        _ group: Assignment, expires: Bool, _ cluster: ClusterKnowledge,
        conditions: Conditions, steps: inout StepQueue,
        using generator: inout SeededGenerator
    ) {
        let rules = GateRules(cluster: cluster)
        guard expires || cluster.state.isSuccessor(group), var scope = rules.scope(of: group) else {
            // The findings about a change that was taken back mean nothing.
            if gates[group.name]?.subject.isRunning == true { gates[group.name] = nil }
            gates[group.name]?.round = nil
            gates[group.name]?.due = nil
            return
        }
        let subject = rules.subject(of: group)
        var gate = gates[group.name] ?? LaunchGate(subject: subject)
        if gate.subject != subject { gate = LaunchGate(subject: subject) }
        let next = rules.nextExamination(of: gate, expires: expires)
        if gate.round == nil, let next, next <= cluster.now {
            scope.served = scope.examinesHosts ? rules.servedPorts(neededBy: group, conditions: conditions) : []
            gate.round = GateRound(DoctorRound(group.nodes, scope, clocksAhead: cluster.view.clocksAhead))
            advance(&gate, cluster, steps: &steps, using: &generator)
        }
        gate.due = gate.round?.deadline ?? rules.nextExamination(of: gate, expires: expires)
        gates[group.name] = gate
    }

    /// Handles the answer of a node to a question of the gate.
    mutating func examined(_ answer: PeerAnswer, to request: RequestID, by node: NodeID) {
        for group in gates.keys { gates[group]?.round?.take(answer, to: request, from: node) }
    }

    /// A question or its answer may have been lost with the previous stream. The examination then begins again.
    mutating func reconnected(to node: NodeID) {
        for (group, gate) in gates where gate.round?.awaited.contains(node) == true {
            gates[group]?.round = nil
        }
    }

    /// Continues every examination whose stage is over.
    mutating func step(_ cluster: ClusterKnowledge, steps: inout StepQueue, using generator: inout SeededGenerator) {
        for group in gates.keys.sorted() {
            guard var gate = gates[group], gate.round != nil else { continue }
            advance(&gate, cluster, steps: &steps, using: &generator)
            gates[group] = gate
        }
    }

    private mutating func advance(
        _ gate: inout LaunchGate, _ cluster: ClusterKnowledge, steps: inout StepQueue,
        using generator: inout SeededGenerator
    ) {
        while var round = gate.round, round.isStageOver(cluster.view) {
            // A random number matches no late answer to an earlier leadership, and no request of an operator.
            let request = RequestID(generator.next() / 2)
            let questions = round.advance(as: request, cluster.view)
            guard !questions.isEmpty else {
                return conclude(&gate, round.round.examination, cluster)
            }
            gate.round = round
            for (node, question) in questions where cluster.absentSince(node) == nil {
                ask(node, question, as: request, cluster, steps: &steps)
            }
        }
    }

    /// A node answers only after it has applied what this leader has. Otherwise it would examine an older deployment.
    private func ask(
        _ node: NodeID, _ question: NodeQuestion, as request: RequestID,
        _ cluster: ClusterKnowledge, steps: inout StepQueue
    ) {
        guard node != cluster.local else {
            return steps.act(.examine(.peer(cluster.local, request), question))
        }
        let message = WireMessage.request(request, .examine(question, after: cluster.view.agreed.index))
        steps.act(.send(message.frame, to: node))
    }

    private mutating func conclude(
        _ gate: inout LaunchGate, _ examination: ClusterExamination, _ cluster: ClusterKnowledge
    ) {
        let rules = GateRules(cluster: cluster)
        let group = gate.subject.group
        var findings = examination.gate(accepting: rules.accepted)
        let harmless = cluster.state.record(of: group.name).harmlessErrors
        for (index, finding) in findings.enumerated()
        where finding.effect == .blocks && harmless.contains(cluster.state.fingerprint(of: finding)) {
            findings[index].effect = .risk
        }
        findings = findings.filter { $0.effect == .blocks } + findings.filter { $0.effect != .blocks }
        if gate.subject.isRunning { findings.removeAll(where: cluster.state.isOfRunningEngine) }
        gate.sglang = group.nodes.compactMap { examination.software[$0]?.version }.first
        // If the nodes differ, the version with the strictest rule counts.
        let found = group.nodes.compactMap { examination.software[$0]?.memfabricVersion }.sorted()
            .map(TransferRule.init)
        gate.transfer = found.first(where: \.sharesStore) ?? found.first { $0.decodeRankLimit != nil } ?? found.first
        let software = group.nodes.first.flatMap { examination.software[$0] }
        findings = (cluster.state.deployment?.unsupportedSettings(of: group, for: software) ?? []) + findings
        let waitOfOther = gate.scripts == nil ? nil : waitForRunningScripts(beside: group.name, at: cluster.now)
        let wait = examination.waitForScripts(accepting: rules.accepted) ?? waitOfOther
        gate.scripts = examination.scripts ?? (waitOfOther == nil ? nil : .ended)
        if let wait, !rules.skipsQuietTime {
            // The status tells the first finding. An operator must hear of the others before the scripts end.
            let others = findings.filter { $0.effect == .blocks && !$0.mayEndWithEngine }
            findings = (others + [wait] + findings).uniqued
        }
        gate.round = nil
        gate.findings = Array(findings.prefix(Self.findingsLimit))
        gate.foundAt = cluster.now
        gate.examinations += 1
        noteObstacleStreaks(of: group, findings, cluster)
    }

    /// The scripts may have lost only one of their groups. If we took its nodes, neither service could work.
    private func waitForRunningScripts(beside group: GroupName, at now: Instant) -> GateFinding? {
        let others = gates.filter { name, gate in
            name != group && gate.scripts == .running && now - gate.foundAt < ScriptWatch.quietTime
        }
        return others.sorted { $0.key < $1.key }.flatMap { $0.value.findings ?? [] }.first(where: \.isWaitForScripts)
    }

    /// The gate repeats an examination with errors in each interval. So a longer pause ends a series, and so does a new
    /// revision.
    private mutating func noteObstacleStreaks(
        of group: Assignment, _ findings: [GateFinding], _ cluster: ClusterKnowledge
    ) {
        let (now, isBlocked) = (cluster.now, findings.contains { $0.effect == .blocks })
        obstacleStreaks = obstacleStreaks.filter {
            now - $0.value.seenAt <= Self.longestPause(cluster) && $0.value.revision == cluster.state.revision
        }
        for node in group.nodes {
            let isBlamed = findings.obstacle(of: node, among: group.nodes) != nil
            for (blamesNode, holds) in [(true, isBlamed), (false, isBlocked)] {
                let key = ObstacleStreak.Key(group: group.name, node: node, blamesNode: blamesNode)
                obstacleStreaks[key] =
                    holds
                    ? ObstacleStreak(
                        revision: cluster.state.revision, since: obstacleStreaks[key]?.since ?? now, seenAt: now) : nil
            }
        }
    }

    private static func longestPause(_ cluster: ClusterKnowledge) -> Duration {
        cluster.configuration.gateInterval * 3 + cluster.configuration.examinationTimeout
    }
}
