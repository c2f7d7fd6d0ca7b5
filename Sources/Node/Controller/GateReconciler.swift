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
struct GateReconciler: Sendable {
    /// The maximum number of findings kept. People read them, and every view contains them.
    private static let findingsLimit = 40

    /// The results of the examinations before the next launch of each group.
    private(set) var gates: [GroupName: LaunchGate] = [:]
    /// The nodes that cannot run a rank, according to their last examinations.
    private var unfit: [Unfitness.Key: Unfitness] = [:]

    var nextDeadline: Instant? { gates.values.reduce(nil) { earlier($0, $1.due) } }

    subscript(group: GroupName) -> LaunchGate? { gates[group] }

    func schedulerInput(_ cluster: ClusterKnowledge) -> SchedulerInput {
        SchedulerInput(cluster: cluster, unfit: unfit)
    }

    /// Why a group cannot be launched, according to the examination of its nodes.
    func obstacle(
        to group: Assignment?, _ cluster: ClusterKnowledge, expires: Bool = true,
        counting counts: (GateFinding) -> Bool = { _ in true }
    ) -> GroupWait? {
        let rules = GateRules(cluster: cluster)
        guard let group, rules.scope(of: group) != nil else { return nil }
        guard let gate = gates[group.name], gate.subject == rules.subject(of: group),
            let obstacles = gate.obstacles?.filter(counts)
        else { return .examination(isRepeated: false) }
        guard let first = obstacles.first else {
            let isFresh = !expires || cluster.now < gate.foundAt + cluster.configuration.gateAge
            return isFresh ? nil : .examination(isRepeated: true)
        }
        return .gateFinding(
            check: first.check.number, node: first.node, evidence: first.text,
            more: obstacles.count - 1)
    }

    /// Discards the results of all other groups.
    mutating func keep(only groups: [GroupName]) {
        gates = gates.filter { groups.contains($0.key) }
    }

    // MARK: - Examinations

    /// Starts an examination of a group's nodes if its result is needed and the last one is old.
    mutating func examine(
        _ name: GroupName, isLaunchNear: Bool, _ cluster: ClusterKnowledge,
        conditions: Conditions, steps: inout StepQueue,
        using generator: inout SeededGenerator
    ) {
        guard let group = cluster.state.plan?.group(name) else {
            gates[name] = nil
            return
        }
        let rules = GateRules(cluster: cluster)
        let expires = isLaunchNear || !rules.newcomers(to: group).isEmpty
        guard expires || rules.isSuccessor(group), var scope = rules.scope(of: group) else {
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
            scope.served =
                scope.examinesHosts
                ? rules.servedPorts(neededBy: group, conditions: conditions) : []
            gate.round = GateRound(
                DoctorRound(group.nodes, scope, clocksAhead: cluster.view.clocksAhead))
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
    mutating func reconcile(
        _ cluster: ClusterKnowledge, steps: inout StepQueue, using generator: inout SeededGenerator
    ) {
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
                return conclude(&gate, round.round.examination, cluster, steps: &steps)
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
        let message = WireMessage.request(
            request, .examine(question, after: cluster.view.agreed.index))
        steps.act(.send(message.frame, to: node))
    }

    private mutating func conclude(
        _ gate: inout LaunchGate, _ examination: ClusterExamination, _ cluster: ClusterKnowledge,
        steps: inout StepQueue
    ) {
        let rules = GateRules(cluster: cluster)
        let group = gate.subject.group
        var accepted: [AcceptedFinding] = []
        if case .check(let accepting, _) = cluster.view.policy.launchGate { accepted = accepting }
        var findings = examination.gate(accepting: accepted)
        if gate.subject.isRunning { findings.removeAll(where: rules.isOfRunningEngine) }
        gate.sglang = group.nodes.first.flatMap { examination.software[$0]?.version }
        // If the nodes differ, the version with the strictest rule counts.
        let found = group.nodes.compactMap { examination.software[$0]?.memfabricVersion }.sorted()
            .map(TransferRule.init)
        gate.transfer =
            found.first(where: \.sharesStore) ?? found.first { $0.decodeRankLimit != nil }
            ?? found.first
        let software = group.nodes.first.flatMap { examination.software[$0] }
        findings = rules.unsupportedSettings(of: group, for: software) + findings
        gate.round = nil
        gate.findings = Array(findings.prefix(Self.findingsLimit))
        gate.foundAt = cluster.now
        gate.examinations += 1
        noteUnfitness(
            of: group, group.nodes.filter { !rules.runsEngine($0) }, findings, cluster,
            steps: &steps)
    }

    /// Only findings about a single node count. A finding between nodes does not show that another node would do
    /// better.
    private mutating func noteUnfitness(
        of group: Assignment, _ nodes: [NodeID], _ findings: [GateFinding],
        _ cluster: ClusterKnowledge, steps: inout StepQueue
    ) {
        for node in nodes {
            let key = Unfitness.Key(group: group.name, node: node)
            guard let finding = findings.obstacle(of: node, among: group.nodes) else {
                unfit[key] = nil
                if group.role.isEngine { forgetFormerGroups(of: node, cluster) }
                continue
            }
            let wasUnfit = schedulerInput(cluster).isUnfit(node)
            var unfitness = unfit[key] ?? Unfitness(since: cluster.now, seenAt: cluster.now)
            if !unfitness.isCurrent(cluster) { unfitness.since = cluster.now }
            (unfitness.seenAt, unfitness.revision) = (cluster.now, cluster.state.revision)
            unfit[key] = unfitness
            let input = schedulerInput(cluster)
            if !wasUnfit, input.isUnfit(node), input.eligibility(of: node) == .avoided {
                steps.log(
                    .warning,
                    "\(node) cannot run a rank of \(group.name), and is passed over where another "
                        + "can: \(finding.text)")
            }
        }
    }

    /// A group that has left a node does not examine it again, so its findings would remain after a repair.
    private mutating func forgetFormerGroups(of node: NodeID, _ cluster: ClusterKnowledge) {
        unfit = unfit.filter { key, _ in
            key.node != node || cluster.state.plan?.group(key.group)?.rank(of: node) != nil
        }
    }
}
