// The next step of every group: a launch, an end, or nothing. `GroupMachine` decides. This file collects its input.

import Base
import ClusterState
import Consensus
import Diagnosis
import Membership
import Planning
import Supervision
import WireProtocol

extension Controller {
    mutating func reconcileGroups() {
        let planned = state.plan?.names ?? []
        let orphaned = state.groups.filter { $0.phase == .running }.map(\.name)
            .filter { !planned.contains($0) }
        let names = (planned + orphaned + forgottenGroups).uniqued
        for name in names { reconcileGroup(name) }
        // Nothing would clear the deadlines of a group that is no longer planned.
        machines = machines.filter { names.contains($0.key) }
        amendments = amendments.filter { names.contains($0.key) }
        conditions = conditions.filter { planned.contains($0.key) }
        gates = gates.filter { planned.contains($0.key) }
    }

    private mutating func reconcileGroup(_ name: GroupName) {
        let forgotten = forgottenStep(of: name)
        var view = groupView(name)
        view.forgotten = forgotten?.wait
        var machine = machines[name] ?? GroupMachine(policy: supervision)
        machine.policy.timing = timing
        let decision = machine.decide(view, at: now, using: &generator)
        machines[name] = machine
        examine(state.plan?.group(name), isLaunchNear: decision.isLaunchNear)
        var summary = GroupSummary(
            group: name, condition: decision.condition, reason: decision.reason,
            gate: gates[name]?.findings ?? [], serves: serves(decision, name),
            launchAt: decision.launchAt.map { wall.second(of: $0, at: now) })
        summary.needsOperator = decision.needsOperator
        summary.until = decision.until.map { wall.second(of: $0, at: now) }
        summary.then = decision.then
        conditions[name] = summary
        callOperator(decision, for: name)
        if let adoption = forgotten?.proposal, hasHeardLiveMembers {
            return propose(adoption, about: .group(name))
        }
        let record = state.record(of: name)
        if decision.probesMaster, let group = record.launched {
            act(.probeMaster(name, ProbeTarget(.liveness, of: group)))
        }
        if let proposal = proposal(for: record, decision) { propose(proposal, about: .group(name)) }
    }

    private mutating func proposal(
        for record: GroupRecord, _ decision: GroupDecision
    ) -> Command.Action? {
        let name = record.name
        switch decision.proposal {
        case .launch:
            // The nodes discard their findings at the next launch.
            if let amendment = amendDiagnosis(of: record, isLastChance: true) { return amendment }
            // An engine is launched with the number of its cluster. That number survives even if the record of the
            // launch is lost.
            guard isPlanCurrent, let group = state.plan?.group(name),
                view.participants.cluster != nil
            else {
                return nil
            }
            return .launch(
                group, record.generation.next, sglang: gates[name]?.sglang,
                stoppedAt: stoppedAt(record))
        case .end(var cause, let isTerminal):
            // The next plan may take the change back.
            guard isPlanCurrent || cause.kind != .planChanged else { return nil }
            if !cause.leavesEngineSound { cause = diagnosed(cause, record) }
            return .end(
                name, record.generation, cause, isTerminal: isTerminal,
                failedAt: failedAt(cause, record))
        case .settle: return .settle(name, record.generation)
        case nil:
            guard decision.serves, record.servesSince == nil else {
                return amendDiagnosis(of: record)
            }
            return .serves(name, record.generation)
        }
    }

    /// Whether the engine of a group answers. Nil if the leader cannot tell.
    private func serves(_ decision: GroupDecision, _ group: GroupName) -> Bool? {
        decision.serves
            ? true : decision.mayServe && state.record(of: group).hasServed ? nil : false
    }

    /// Logs the error once, when the condition begins.
    private mutating func callOperator(_ decision: GroupDecision, for name: GroupName) {
        guard decision.needsOperator, let reason = decision.reason else {
            complaints.remove(name)
            return
        }
        guard complaints.insert(name).inserted else { return }
        log(.error, "\(name) cannot be launched: it waits \(reason.text)")
    }

    private mutating func groupView(_ name: GroupName) -> GroupView {
        let record = state.record(of: name)
        let planned = state.plan?.group(name)
        let phase: GroupView.Phase =
            switch record.phase {
            case .idle: .idle
            case .running: .running
            case .ended(let cause): .ended(cause)
            case .failed(let cause): .failed(cause)
            }
        let group = record.phase == .running ? record.launched : planned
        let takeover = takeover(of: planned, record)
        var view = GroupView(
            phase: phase, generation: record.generation, failures: record.failures,
            ranks: rankViews(of: group, record))
        let isRemoved = state.plan?.contains(name) != true
        view.isWanted = state.isWanted(name) || (isRemoved && record.phase != .running)
        view.unplaced = shortage(of: name)
        view.change = change(of: record)
        view.heldBack = obstacle(toReplacing: record) ?? heldBack(record)
        // A group that the plan no longer has serves until its successors can start.
        if isRemoved, view.heldBack != nil { view.isWanted = state.isWanted }
        view.hasServed = record.servesSince != nil || group?.role.isEngine != true
        view.lostDependency = lostDependencies(of: record).first
        view.silence = silence(before: group, record)
        view.prerequisite = record.phase == .running ? nil : prerequisites(of: group, record).first
        view.obstacle = obstacle(to: group)
        view.leftovers = leftovers(of: name, record)
        view.takeover = takeover
        view.canary = canaryFinding(of: record)
        return view
    }

    /// What a running generation has lost. Orders come first, because they may be the reason why its store ended.
    private func lostDependencies(of record: GroupRecord) -> [EndReason] {
        [revokedRank(record), forcedOut(record), lostStore(of: record), changedSoftware(record)]
            .compactMap { $0 }
    }

    /// What must happen before a launch, in this order: the nodes must be free, and the
    /// groups that it uses must run.
    private func prerequisites(of group: PlannedGroup?, _ record: GroupRecord) -> [GroupWait] {
        [
            unreportedHolder(record),
            storePrerequisite(of: group), group?.role == .router ? routerPrerequisite : nil,
        ].compactMap { $0 }
    }

    private func rankViews(of group: PlannedGroup?, _ record: GroupRecord) -> [RankView] {
        (group?.ranks ?? []).enumerated().map { index, planned in
            let rank = NodeRank(index)
            let shard = record.shard(rank)
            let report = reports[planned.node]
            return RankView(
                node: planned.node, rank: rank, absentSince: absentSince(planned.node),
                hostAnsweredAt: view.nodes.agentGoneReports[planned.node],
                hasReported: report != nil,
                report: report?.shards.first { $0.shard == shard },
                clockAhead: .microseconds(view.clockAhead(of: planned.node).middle))
        }
    }

    /// The shards of a group that still exist on nodes, except those of the running generation.
    func leftovers(of name: GroupName, _ record: GroupRecord) -> [Leftover] {
        view.contacts.everyone.flatMap { node in
            (reports[node.node]?.shards ?? [])
                .filter {
                    $0.shard.group == name && !$0.state.isOver
                        && $0.formerCluster == nil
                        && !(record.phase == .running && $0.shard.generation == record.generation)
                }
                .map { Leftover($0.shard, on: node.node) }
        }
    }

    /// Why the launch waits for the report of a node. A node may still run an older generation until it reports that it
    /// knows the end of that generation. The wait for a silent node is limited, unless the node held a rank of the last
    /// generation.
    private func unreportedHolder(_ record: GroupRecord) -> GroupWait? {
        for node in view.presentContacts {
            let held = record.launched?.rank(of: node) != nil
            if let report = reports[node] {
                let ended = view.agreed.endings[record.name] ?? .zero
                if held, report.applied < ended { return .staleReport(node) }
            } else {
                let since = max(reportTimes.since, view.nodes.memberships[node]?.since ?? .zero)
                if held || now < since + timing.planGrace {
                    return .firstReport(node)
                }
            }
        }
        return nil
    }

    /// The router waits until one group of every role serves. Before that it could only answer with errors.
    private var routerPrerequisite: GroupWait? {
        let workers = state.plan?.wanted.filter { $0.role.isEngine } ?? []
        for role in Role.allCases {
            let ofRole = workers.filter { $0.role == role }
            let serves = ofRole.contains { conditions[$0.name]?.condition == .ready }
            if !ofRole.isEmpty && !serves { return .role(role) }
        }
        return nil
    }
}
