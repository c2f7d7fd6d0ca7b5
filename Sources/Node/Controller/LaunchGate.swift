// The launch gate. A leftover process, an unhealthy die or a different CANN version on one node makes a whole group
// fail, minutes after its launch and often on another node. Therefore the doctor's checks examine the nodes of a group
// before its launch, each alone and compared with one another. While they find an error, the group does not start, and
// `status` shows the error.
//
// The leader starts the examination when the previous generation is gone, and repeats it while the group waits. A
// result is valid for one launch only. It also gives the version of SGLang, which is agreed with the launch.
//
// A serving group ends only for a successor that can start. So its new nodes are examined before a rank moves, and all
// its nodes are examined before it ends for a changed deployment.

import Base
import ClusterState
import Consensus
import Doctor
import Membership
import Planning
import Profiles
import Supervision
import WireProtocol

/// The results of examining the nodes of one group.
struct LaunchGate: Equatable, Sendable {
    /// The launch for which the nodes are examined.
    struct Subject: Hashable, Sendable {
        let group: PlannedGroup
        let generation: Generation
        let deployment: UInt64
        /// Whether the previous generation still runs. Such a result does not count for a launch.
        let isRunning: Bool
    }

    let subject: Subject
    /// The examination under way.
    var round: GateRound?
    /// The findings of the last examination. Nil before the first one ends.
    var findings: [GateFinding]?
    /// The version of SGLang on the nodes. Nil if the group does not run SGLang.
    var sglang: Version?
    /// When the last examination ended.
    var foundAt = Instant.zero
    var examinations = 0
    /// When to decide again. Nil if nothing is planned.
    var due: Instant?

    /// The findings that prevent the launch. Nil while they are not known.
    var obstacles: [GateFinding]? { findings?.filter { $0.standing == .blocks } }
}

/// Examinations for a group found that a node cannot run a rank.
struct Unfitness: Sendable {
    struct Key: Hashable, Sendable {
        let group: GroupName
        let node: NodeID
    }

    /// When the current series of such findings began.
    var since: Instant
    /// When the last such finding was made.
    var seenAt: Instant
}

extension Controller {
    /// The maximum number of findings kept. People read them, and every view contains them.
    private static let findingsLimit = 40

    /// Only SGLang needs dies, and only the operator knows what a custom command needs. Other groups notice a port
    /// conflict when they start. The installed software is always examined, because the commands depend on it.
    private func scope(of group: PlannedGroup) -> DoctorRound.Scope? {
        guard let deployment = state.deployment else { return nil }
        let engine = deployment.engine
        var examinesHosts = false
        if case .check(_, let always) = deployment.policy.launchGate, group.role.isEngine {
            examinesHosts = engine.isSGLang || always && engine != .rehearsal
        }
        guard examinesHosts || engine.isSGLang && group.role != .store else { return nil }
        return DoctorRound.Scope(
            group: group.name, examinesHosts: examinesHosts,
            hasPreflight: deployment.policy.hasPreflight)
    }

    private func subject(of group: PlannedGroup) -> LaunchGate.Subject {
        let record = state.record(of: group.name)
        return LaunchGate.Subject(
            group: group, generation: record.generation, deployment: state.revision,
            isRunning: record.phase == .running)
    }

    // MARK: - Obstacles

    /// Why a group cannot be launched, according to the examination of its nodes.
    func obstacle(
        to group: PlannedGroup?, expires: Bool = true,
        counting counts: (GateFinding) -> Bool = { _ in true }
    ) -> GroupWait? {
        guard let group, scope(of: group) != nil else { return nil }
        guard let gate = gates[group.name], gate.subject == subject(of: group),
            let obstacles = gate.obstacles?.filter(counts)
        else { return .examination(isRepeated: false) }
        guard let first = obstacles.first else {
            let isFresh = !expires || now < gate.foundAt + configuration.gateAge
            return isFresh ? nil : .examination(isRepeated: true)
        }
        return .gateFinding(
            check: first.check.number, node: first.node, evidence: first.text,
            more: obstacles.count - 1)
    }

    /// Why a rank of a serving group cannot move yet: its new node cannot run it, or was not examined yet.
    func obstacle(toMoving record: GroupRecord) -> GroupWait? {
        guard let group = state.plan?.group(record.name) else { return nil }
        let newcomers = newcomers(to: group)
        // Ignore findings on nodes that already run the group. They did not prevent it from running.
        return newcomers.isEmpty
            ? nil : obstacle(to: group) { $0.node.map(newcomers.contains) ?? true }
    }

    /// The nodes that the plan adds to a running group that has served.
    private func newcomers(to group: PlannedGroup) -> [NodeID] {
        let record = state.record(of: group.name)
        guard record.hasServed, let launched = record.launched else { return [] }
        return group.nodes.filter { launched.rank(of: $0) == nil }
    }

    /// Why a serving group does not end for a changed deployment yet. Every successor must be able to start, because
    /// the end of one group can end others.
    func obstacle(toReplacing record: GroupRecord) -> GroupWait? {
        guard isOutdated(record) else { return nil }
        return (state.plan?.groups ?? []).filter(isSuccessor).lazy.compactMap { group in
            obstacle(to: group, expires: false) { !isOfRunningEngine($0) }
        }.first
    }

    /// Whether a group serves, and the agreed deployment launches it differently or not at all.
    private func isOutdated(_ record: GroupRecord) -> Bool {
        record.hasServed && record.revision != state.plan?.revision
    }

    /// Whether a planned group replaces an outdated one: under the same name, or on its nodes.
    private func isSuccessor(_ group: PlannedGroup) -> Bool {
        state.groups.contains { record in
            guard isOutdated(record), state.isWanted(group.name) else { return false }
            return record.name == group.name
                || group.role.isEngine && state.record(of: group.name).phase != .running
                    && group.nodes.contains { record.runsEngine(on: $0) }
        }
    }

    /// Whether a finding may be caused by an engine of this cluster, and then disappears with it.
    private func isOfRunningEngine(_ finding: GateFinding) -> Bool {
        [.holders, .ports].contains(finding.check) && finding.node.map(runsEngine) == true
    }

    private func runsEngine(_ node: NodeID) -> Bool {
        state.groups.contains { $0.runsEngine(on: node) }
    }

    /// Why a generation must end before all its ranks have started: a node no longer has the software that the gate
    /// found. This is no failure. The next examination tells what has changed.
    func changedSoftware(_ record: GroupRecord) -> EndReason? {
        guard record.phase == .running, let group = record.launched else { return nil }
        for (index, node) in group.nodes.enumerated()
        where reports[node]?[record.shard(NodeRank(index))]?.reason == .softwareChanged {
            return .softwareChanged(on: node)
        }
        return nil
    }

    // MARK: - Examinations

    /// Starts an examination of a group's nodes if its result is needed and the last one is old.
    mutating func examine(_ group: PlannedGroup?, isLaunchNear: Bool) {
        guard let group else { return }
        let expires = isLaunchNear || !newcomers(to: group).isEmpty
        guard expires || isSuccessor(group), var scope = scope(of: group) else {
            // The findings about a change that was taken back mean nothing.
            if gates[group.name]?.subject.isRunning == true { gates[group.name] = nil }
            gates[group.name]?.round = nil
            gates[group.name]?.due = nil
            return
        }
        let subject = subject(of: group)
        var gate = gates[group.name] ?? LaunchGate(subject: subject)
        if gate.subject != subject { gate = LaunchGate(subject: subject) }
        let next = nextExamination(of: gate, expires: expires)
        if gate.round == nil, let next, next <= now {
            scope.served = scope.examinesHosts ? servedPorts(neededBy: group) : []
            gate.round = GateRound(DoctorRound(group.nodes, scope, clocksAhead: view.clocksAhead))
            advance(&gate)
        }
        gate.due = gate.round?.deadline ?? nextExamination(of: gate, expires: expires)
        gates[group.name] = gate
    }

    /// The first examinations follow quickly, because a driver frees memory within seconds.
    private func nextExamination(of gate: LaunchGate, expires: Bool) -> Instant? {
        guard let obstacles = gate.obstacles else { return now }
        guard obstacles.isEmpty else {
            return gate.foundAt + min(configuration.gateInterval, .seconds(gate.examinations))
        }
        return expires ? gate.foundAt + configuration.gateAge * 2 / 3 : nil
    }

    /// The ports of serving groups that the ranks of this group will connect to: the transfer store and, for a decode
    /// group, the bootstrap server of every prefill group.
    private func servedPorts(neededBy group: PlannedGroup) -> [DialTarget] {
        (state.plan?.groups ?? []).flatMap { planned -> [DialTarget] in
            guard planned.name != group.name,
                conditions[planned.name]?.condition == .ready,
                let other = state.record(of: planned.name).launched,
                let node = other.ranks.first?.node
            else { return [] }
            // A store that will move does not listen at its new address yet.
            let hasStore = other.name == state.plan?.storeOwner && other == planned
            let bootstrap = group.role == .decode ? other.bootstrap : nil
            return [hasStore ? group.store : nil, bootstrap].compactMap { $0 }
                .map { DialTarget(node: node, endpoint: $0) }
        }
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
    mutating func advanceExaminations() {
        for group in gates.keys.sorted() {
            guard var gate = gates[group], gate.round != nil else { continue }
            advance(&gate)
            gates[group] = gate
        }
    }

    private mutating func advance(_ gate: inout LaunchGate) {
        while var round = gate.round, round.isStageOver(view) {
            // A random number matches no late answer to an earlier leadership, and no request of an operator.
            let request = RequestID(generator.next() / 2)
            let questions = round.advance(as: request, view)
            guard !questions.isEmpty else { return conclude(&gate, round.round.examination) }
            gate.round = round
            for (node, question) in questions where absentSince(node) == nil {
                ask(node, question, as: request)
            }
        }
    }

    /// A node answers only after it has applied what this leader has. Otherwise it would examine an older deployment.
    private mutating func ask(_ node: NodeID, _ question: NodeQuestion, as request: RequestID) {
        guard node != local else { return act(.examine(.peer(local, request), question)) }
        let message = WireMessage.request(request, .examine(question, after: view.agreed.index))
        act(.send(message.frame, to: node))
    }

    private mutating func conclude(_ gate: inout LaunchGate, _ examination: ClusterExamination) {
        let group = gate.subject.group
        var accepted: [AcceptedFinding] = []
        if case .check(let accepting, _) = view.policy.launchGate { accepted = accepting }
        var findings = examination.gate(accepting: accepted)
        if gate.subject.isRunning { findings.removeAll(where: isOfRunningEngine) }
        gate.sglang = group.nodes.first.flatMap { examination.software[$0]?.version }
        findings = unsupportedSettings(of: group, for: gate.sglang) + findings
        gate.round = nil
        gate.findings = Array(findings.prefix(Self.findingsLimit))
        gate.foundAt = now
        gate.examinations += 1
        noteUnfitness(of: group.name, group.nodes.filter { !runsEngine($0) }, findings)
    }

    /// A finding if the profile cannot be translated for that version.
    private func unsupportedSettings(
        of group: PlannedGroup, for sglang: Version?
    ) -> [GateFinding] {
        guard let sglang, let profile = state.deployment?.profile,
            let role = profile.role(group.role)
        else { return [] }
        do {
            _ = try profile.translated(role, for: sglang)
            return []
        } catch {
            let remedy = "install a version of SGLang that the profile supports"
            return [
                GateFinding(.blocks, .versions, node: nil, evidence: "\(error)", remedy: remedy)
            ]
        }
    }

    // MARK: - Unfit nodes

    /// How long a node stays unfit after its last examination.
    static let unfitMemory = Duration.seconds(600)

    /// Only findings about a single node count. A finding between nodes does not show that another node would do
    /// better.
    private mutating func noteUnfitness(
        of group: GroupName, _ nodes: [NodeID], _ findings: [GateFinding]
    ) {
        for node in nodes {
            let key = Unfitness.Key(group: group, node: node)
            let finding = findings.first {
                $0.node == node && $0.standing == .blocks && $0.check.isOfOneNode
            }
            guard let finding else {
                unfit[key] = nil
                continue
            }
            let wasUnfit = isUnfit(node)
            var unfitness = unfit[key] ?? Unfitness(since: now, seenAt: now)
            if now - unfitness.seenAt > configuration.gateInterval * 3 { unfitness.since = now }
            unfitness.seenAt = now
            unfit[key] = unfitness
            if !wasUnfit, isUnfit(node), eligibility(of: node) == .avoided {
                log(
                    .warning,
                    "\(node) cannot run a rank of \(group), and is passed over where another "
                        + "can: \(finding.text)")
            }
        }
    }

    /// Whether a node has been unfit for at least as long as an engine may be unresponsive. A driver frees devices
    /// sooner than that.
    func isUnfit(_ node: NodeID) -> Bool {
        unfit.contains { key, unfitness in
            key.node == node && now - unfitness.seenAt < Self.unfitMemory
                && unfitness.seenAt - unfitness.since >= timing.unresponsiveAfter
        }
    }
}

extension GroupRecord {
    fileprivate func runsEngine(on node: NodeID) -> Bool {
        phase == .running && launched?.role.isEngine == true && launched?.rank(of: node) != nil
    }
}
