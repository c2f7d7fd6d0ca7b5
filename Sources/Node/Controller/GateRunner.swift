// The examinations of the launch gate: the questions to the nodes, their answers, and the results.

import Ascend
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
        found.sglang = gate.sglang
        found.weights = gate.weights
        found.transfer = gate.transfer
        found.hasFixedWorkers = gate.router.flatMap(RouterProgram.init(command:))?.hasFixedWorkers
        found.foundAt = gate.foundAt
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
            // A move may wait for consent for days. The gate keeps no result fresh for so long.
            let awaitsConsent = decision.held?[group.name] == .interruption
            let isMoving = !awaitsConsent && !cluster.state.newcomers(to: group).isEmpty
            let isLaunchNear = decision.waits[group.name]?.isLaunchNear == true
            examine(
                group, needsFreshResult: isLaunchNear || isMoving, cluster, conditions: conditions, steps: &steps,
                using: &generator)
        }
    }

    /// Starts an examination of a group's nodes if its result is needed and the last one is old.
    private mutating func examine(
        _ group: Assignment, needsFreshResult: Bool, _ cluster: ClusterKnowledge,
        conditions: Conditions, steps: inout StepQueue,
        using generator: inout SeededGenerator
    ) {
        let rules = GateRules(cluster: cluster)
        let needsResult = needsFreshResult || cluster.state.isSuccessor(group)
        guard needsResult, var scope = rules.scope(of: group) else {
            stopExamining(group.name)
            return
        }
        let subject = rules.subject(of: group)
        var gate = gates[group.name] ?? LaunchGate(subject: subject)
        if gate.subject != subject { gate = LaunchGate(subject: subject) }
        // Another group may have shown other weights since the last examination.
        if gate.obstacles == [], WeightsAgreement(cluster: cluster).rival(of: gate, among: gates) != nil {
            gate.findings = nil
        }
        let next = rules.nextExamination(of: gate, needsFreshResult: needsFreshResult)
        if gate.round == nil, let next, next <= cluster.now {
            scope.served = scope.examinesHosts ? rules.servedPorts(neededBy: group, conditions: conditions) : []
            gate.round = GateRound(DoctorRound(group.nodes, scope, clocksAhead: cluster.view.clocksAhead))
            advance(&gate, cluster, steps: &steps, using: &generator)
        }
        gate.due = gate.round?.deadline ?? rules.nextExamination(of: gate, needsFreshResult: needsFreshResult)
        gates[group.name] = gate
    }

    private mutating func stopExamining(_ group: GroupName) {
        if gates[group]?.subject.isRunning == true {
            // The findings are about a change of a running group, and that change was taken back.
            gates[group] = nil
        } else {
            gates[group]?.round = nil
            gates[group]?.due = nil
        }
    }

    /// Handles the answer of a node to a question of the gate.
    mutating func examined(_ answer: PeerAnswer, to request: RequestID, by node: NodeID) {
        for group in gates.keys { gates[group]?.round?.take(answer, to: request, from: node) }
    }

    /// A question or its answer may have been lost with the previous stream. The examination then begins again,
    /// but only a few times. After that, the node counts as one that does not answer.
    mutating func reconnected(to node: NodeID) {
        for (group, gate) in gates where gate.round?.awaited.contains(node) == true {
            guard gate.restarts < Limits.examinationRestarts else { continue }
            gates[group]?.round = nil
            gates[group]?.restarts += 1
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
                conclude(&gate, round.round.examination, cluster)
                return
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
            steps.act(.examine(.peer(cluster.local, request), question))
            return
        }
        let message = WireMessage.request(request, .examine(question, after: cluster.view.agreed.index))
        steps.act(.send(message.frame, to: node))
    }

    // MARK: - Results

    /// Stores the result of a finished examination in `gate`.
    private mutating func conclude(
        _ gate: inout LaunchGate, _ examination: ClusterExamination, _ cluster: ClusterKnowledge
    ) {
        let rules = GateRules(cluster: cluster)
        let group = gate.subject.group
        var findings = Self.findings(in: examination, for: gate.subject, cluster)
        let agreement: WeightsAgreement = WeightsAgreement(cluster: cluster)
        let files: [NodeID: [WeightsDigest.File]] = agreement.files(in: examination)
        gate.files = group.nodes.first.flatMap { files[$0] }
        gate.weights = gate.files?.identity
        findings.insert(
            contentsOf: agreement.findings(for: gate, with: files, among: gates),
            at: findings.prefix { $0.effect == .blocks }.count)
        // Only a group whose last examination knew of scripts waits for the scripts of other groups.
        let waitOfOther = gate.scripts == nil ? nil : waitForRunningScripts(beside: group.name, at: cluster.now)
        let wait = examination.waitForScripts(accepting: rules.accepted) ?? waitOfOther
        if let wait, !rules.skipsQuietTime {
            // `status` shows the first finding. An operator must hear of lasting obstacles before the scripts end.
            let lasting = findings.filter { $0.effect == .blocks && !$0.mayEndWithEngine }
            findings = (lasting + [wait] + findings).uniqued
        }
        gate.scripts = examination.scripts
        if gate.scripts == nil, waitOfOther != nil { gate.scripts = .ended }
        gate.sglang = group.nodes.compactMap { examination.software[$0]?.version }.first
        if group.role == .router { gate.router = examination.software[group.nodes[0]]?.router?.value }
        gate.transfer = Self.strictestTransferRule(of: group, in: examination)
        gate.round = nil
        gate.restarts = 0
        gate.findings = Array(findings.prefix(Self.findingsLimit))
        gate.foundAt = cluster.now
        gate.examinations += 1
    }

    /// The findings that count for the launch, with the obstacles first.
    private static func findings(
        in examination: ClusterExamination, for subject: LaunchGate.Subject, _ cluster: ClusterKnowledge
    ) -> [GateFinding] {
        let state = cluster.state
        let group = subject.group
        var found = examination.gate(accepting: GateRules(cluster: cluster).accepted)
        // The group has served in spite of its `harmlessErrors`, so they are only risks.
        let harmless = state.record(of: group.name).harmlessErrors
        for (index, finding) in found.enumerated() where finding.effect == .blocks {
            if harmless.contains(state.fingerprint(of: finding)) { found[index].effect = .risk }
        }
        if subject.isRunning { found.removeAll(where: state.isOfRunningEngine) }
        let software = group.nodes.first.flatMap { examination.software[$0] }
        let unsupported = state.deployment?.unsupportedSettings(of: group, for: software) ?? []
        let obstacles = found.filter { $0.effect == .blocks }
        let others = found.filter { $0.effect != .blocks }
        return unsupported + obstacles + others
    }

    /// The nodes of a group may have different versions of MemFabric. Nil if no version is known.
    private static func strictestTransferRule(of group: Assignment, in examination: ClusterExamination) -> TransferRule?
    {
        let versions = group.nodes.compactMap { examination.software[$0]?.memfabricVersion }.sorted()
        let rules = versions.map(TransferRule.init)
        if let sharing = rules.first(where: \.sharesStore) { return sharing }
        if let limiting = rules.first(where: { $0.decodeRankLimit != nil }) { return limiting }
        return rules.first
    }

    /// The scripts may have lost only one of their groups. If we took its nodes, neither service could work.
    private func waitForRunningScripts(beside group: GroupName, at now: Instant) -> GateFinding? {
        let others = gates.filter { name, gate in
            name != group && gate.scripts == .running && now - gate.foundAt < ScriptWatch.quietTime
        }
        return others.sorted { $0.key < $1.key }.flatMap { $0.value.findings ?? [] }.first(where: \.isWaitForScripts)
    }

}
