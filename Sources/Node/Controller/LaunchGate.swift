// The launch gate. A leftover process, an unhealthy die or a different CANN version on one node makes a whole group
// fail, minutes after its launch and often on another node. Therefore the doctor's checks examine the nodes of a group
// before its launch, each alone and compared with one another. While they find an error, the group does not start, and
// `status` shows the error.
//
// The leader starts the examination when the previous generation is gone, and repeats it while the group waits. A
// result is valid for one launch only. Before a rank of a serving group moves to another node, that node is examined
// too, so an unfit spare does not end the group.

import Base
import ClusterState
import Doctor
import Planning
import Supervision
import WireProtocol

/// The results of examining the nodes of one group.
struct LaunchGate: Equatable, Sendable {
    /// The launch for which the nodes are examined.
    struct Subject: Hashable, Sendable {
        let nodes: [NodeID]
        let generation: Generation
        let deployment: UInt64
        /// Whether the examination is for moving a rank of a serving group. Its result does not count for a launch,
        /// even on the same nodes.
        let isForMove: Bool
    }

    struct Round: Equatable, Sendable {
        let number: UInt64
        let begunAt: Instant
    }

    let subject: Subject
    /// The examination under way.
    var round: Round?
    /// The findings of the last examination. Nil before the first one ends.
    var findings: [GateFinding]?
    /// When the last examination ended.
    var foundAt = Instant.zero
    var examinations = 0
    /// When to examine again. Nil while no launch is near.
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

    /// Only SGLang needs dies. Other groups notice a port conflict when they start. Only the operator knows what a
    /// custom command needs.
    private func hasGate(_ group: PlannedGroup) -> Bool {
        guard group.role.isEngine, let engine = state.deployment?.engine else { return false }
        switch engine {
        case .sglang, .container: return true
        case .rehearsal: return false
        case .command: return view.policy.launchGate.gatesCommands
        }
    }

    private func subject(of group: PlannedGroup) -> LaunchGate.Subject {
        LaunchGate.Subject(
            nodes: group.nodes, generation: state.record(of: group.name).generation,
            deployment: state.revision, isForMove: !newcomers(to: group).isEmpty)
    }

    /// The nodes that the plan adds to a running group that has served.
    private func newcomers(to group: PlannedGroup) -> [NodeID] {
        let record = state.record(of: group.name)
        guard record.hasServed, let launched = record.launched else { return [] }
        return group.nodes.filter { launched.rank(of: $0) == nil }
    }

    /// Why a rank of a serving group cannot move yet: its new node cannot run it, or was not examined yet.
    func obstacle(toMoving record: GroupRecord) -> GroupWait? {
        guard let group = state.plan?.group(record.name) else { return nil }
        let newcomers = newcomers(to: group)
        // Ignore findings on nodes that already run the group. They did not prevent it from running.
        return newcomers.isEmpty
            ? nil : obstacle(to: group) { $0.node.map(newcomers.contains) ?? true }
    }

    /// Why a group cannot be launched, according to the examination of its nodes.
    func obstacle(
        to group: PlannedGroup?, counting counts: (GateFinding) -> Bool = { _ in true }
    ) -> GroupWait? {
        guard let group, hasGate(group) else { return nil }
        guard let gate = gates[group.name], gate.subject == subject(of: group),
            let obstacles = gate.obstacles?.filter(counts)
        else { return .examination(isRepeated: false) }
        guard let first = obstacles.first else {
            let isFresh = now < gate.foundAt + configuration.gateAge
            return isFresh ? nil : .examination(isRepeated: true)
        }
        return .gateFinding(
            check: first.check.number, node: first.node, evidence: first.text,
            more: obstacles.count - 1)
    }

    /// Starts an examination of a group's nodes if a launch is near and the last result is old.
    mutating func examine(_ group: PlannedGroup?, isLaunchNear: Bool) {
        guard let group else { return }
        guard isLaunchNear || !newcomers(to: group).isEmpty, hasGate(group) else {
            gates[group.name]?.due = nil
            return
        }
        let subject = subject(of: group)
        var gate = gates[group.name] ?? LaunchGate(subject: subject)
        if gate.subject != subject { gate = LaunchGate(subject: subject) }
        // Every examination ends, but its result may be lost. Give up after this time.
        let limit = configuration.examinationTimeout * 6
        if let round = gate.round, round.begunAt + limit <= now { gate.round = nil }
        if gate.round == nil, nextExamination(of: gate) <= now {
            lastExamination += 1
            gate.round = LaunchGate.Round(number: lastExamination, begunAt: now)
            act(
                .examineGroup(
                    group.name, subject.nodes, reaching: servedPorts(neededBy: group),
                    round: lastExamination))
        }
        gate.due = gate.round.map { $0.begunAt + limit } ?? nextExamination(of: gate)
        gates[group.name] = gate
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
            let store = other.name == state.plan?.storeOwner ? group.store : nil
            let bootstrap = group.role == .decode ? other.bootstrap : nil
            return [store, bootstrap].compactMap { $0 }.map { DialTarget(node: node, endpoint: $0) }
        }
    }

    /// The first examinations follow quickly, because a driver frees memory within seconds.
    private func nextExamination(of gate: LaunchGate) -> Instant {
        guard let obstacles = gate.obstacles else { return now }
        guard obstacles.isEmpty else {
            return gate.foundAt + min(configuration.gateInterval, .seconds(gate.examinations))
        }
        return gate.foundAt + configuration.gateAge * 2 / 3
    }

    mutating func groupExamined(
        _ group: GroupName, round number: UInt64, _ findings: [GateFinding]
    ) {
        guard var gate = gates[group], gate.round?.number == number else { return }
        gate.round = nil
        gate.findings = Array(findings.prefix(Self.findingsLimit))
        gate.foundAt = now
        gate.examinations += 1
        gates[group] = gate
        noteUnfitness(of: group, gate.subject.nodes, findings)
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
            if !wasUnfit, isUnfit(node), !isUsable(node) {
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
