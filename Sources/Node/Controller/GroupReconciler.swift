// The next step of every group: a launch, an end, or nothing. `GroupMachine` decides, and `GroupObserver` collects its
// input.

import Profiles
import Base
import ClusterState
import Consensus
import Diagnosis
import Planning
import Supervision
import WireProtocol

/// Runs the machine of each group, and proposes its decisions.
struct GroupReconciler: Sendable {
    private(set) var machines: [GroupName: GroupMachine] = [:]
    private(set) var conditions = Conditions()
    private(set) var predecessors: [GenerationID: GroupMachine] = [:]
    private var amendments: [GroupName: Amendment] = [:]
    /// What the rollout lets groups wait for, according to its last decision.
    private var waits: [GroupName: GroupWait] = [:]
    /// The groups for which the log already asks for an operator.
    private var complaints: Set<GroupName> = []

    /// When a rollout may go on without any other change.
    private var rolloutDeadline: Instant?

    var nextDeadline: Instant? {
        var next = rolloutDeadline
        for machine in machines.values { next = earlier(next, machine.nextDeadline) }
        for machine in predecessors.values { next = earlier(next, machine.nextDeadline) }
        for amendment in amendments.values { next = earlier(next, amendment.due) }
        return next
    }

    mutating func masterProbed(of id: GenerationID, _ result: ProbeResult, at now: Instant) {
        if predecessors[id]?.masterProbed(result, at: now) == nil {
            machines[id.group]?.masterProbed(result, at: now)
        }
    }

    mutating func slept(for pause: Duration) {
        for group in machines.keys { machines[group]?.slept(for: pause) }
        for id in predecessors.keys { predecessors[id]?.slept(for: pause) }
    }

    /// The groups decide one after another. Each sees the conditions and the gates that the earlier ones have left.
    mutating func reconcile(
        _ cluster: ClusterKnowledge, plan: inout PlanReconciler, gates: inout GateReconciler,
        canary: CanaryReconciler, steps: inout StepQueue, using generator: inout SeededGenerator
    ) {
        let state = cluster.state
        let orphans = OrphanGenerations(cluster: cluster)
        let isPlanCurrent = plan.isCurrent(steps)
        let planned = state.plan?.names ?? []
        let unplanned = state.groups.filter { $0.phase == .running }.map(\.name)
            .filter { !planned.contains($0) }
        let names = (planned + unplanned + orphans.orphanGroups).uniqued
        supervisePredecessors(
            cluster, gates, canary, isPlanCurrent: isPlanCurrent, steps: &steps, using: &generator)
        let observer = RolloutObserver(cluster: cluster, gates: gates, conditions: conditions)
        let rollout = observer.rollout
        rolloutDeadline = state.groups.compactMap(observer.trustedAt).min()
        for name in names {
            let (record, group) = (state.record(of: name), state.plan?.group(name))
            let orphan = orphans.orphanStep(
                of: name, isPlanComing: steps.inFlight.contains(.plan))
            var view = GroupObserver(
                cluster: cluster, gates: gates, conditions: conditions, isPlanCurrent: isPlanCurrent
            ).groupView(name, in: rollout, wait: waits[name])
            view.takeover = plan.takeover(of: group, record, gates.schedulerInput(cluster))
            view.canary = canary.finding(of: record)
            view.orphan = orphan?.wait
            var machine = machines[name] ?? GroupMachine(policy: cluster.supervision)
            machine.policy = cluster.supervision
            // The failure of a successor undoes a change. So the leader first waits for signs that a node was lost.
            if record.traffic == .pending {
                machine.policy.collectWindow = cluster.timing.stableView / 3
            }
            let decision = machine.decide(view, at: cluster.now, using: &generator)
            machines[name] = machine
            gates.examine(
                name, isLaunchNear: decision.isLaunchNear, cluster, conditions: conditions,
                steps: &steps, using: &generator)
            conditions.current[name] = summary(of: record, decision, gates[name], cluster)
            callOperator(decision, for: name, steps: &steps)
            if let adoption = orphan?.proposal, cluster.hasHeardLiveMembers {
                steps.propose(adoption, about: .group(name))
                continue
            }
            if decision.probesMaster, let launched = record.launched {
                steps.act(.probeMaster(record.id, ProbeTarget(.liveness, of: launched)))
            }
            let proposal = proposal(
                for: record, decision, gates[name], cluster, isPlanCurrent: isPlanCurrent,
                steps: steps)
            if let proposal { steps.propose(proposal, about: .group(name)) }
            if let undo = observer.undo(blocking: record) {
                steps.propose(undo, about: .deployment)
            }
        }
        // Nothing would clear the deadlines of a group that is no longer planned.
        machines = machines.filter { names.contains($0.key) }
        amendments = amendments.filter { names.contains($0.key) }
        conditions.current = conditions.current.filter {
            planned.contains($0.key) || unplanned.contains($0.key)
        }
        gates.keep(only: planned)
        guard isPlanCurrent, orphans.orphanGroups.isEmpty else { return }
        let next = RolloutObserver(cluster: cluster, gates: gates, conditions: conditions).rollout
            .next()
        waits = next.waits
        if let action = next.action { steps.propose(action, about: .rollout) }
    }

    /// A predecessor that fails just ends, because its group already has a successor.
    private mutating func supervisePredecessors(
        _ cluster: ClusterKnowledge, _ gates: GateReconciler, _ canary: CanaryReconciler,
        isPlanCurrent: Bool,
        steps: inout StepQueue, using generator: inout SeededGenerator
    ) {
        let observer = GroupObserver(
            cluster: cluster, gates: gates, conditions: conditions, isPlanCurrent: isPlanCurrent)
        let known = predecessors
        (predecessors, conditions.predecessors) = ([:], [])
        for record in cluster.state.predecessors where record.phase == .running {
            var view = observer.groupView(of: record, record.launched)
            view.canary = canary.finding(of: record)
            var machine = known[record.id] ?? GroupMachine(policy: cluster.supervision)
            let decision = machine.decide(view, at: cluster.now, using: &generator)
            predecessors[record.id] = machine
            conditions.predecessors.append(summary(of: record, decision, nil, cluster))
            if decision.probesMaster, let launched = record.launched {
                steps.act(.probeMaster(record.id, ProbeTarget(.liveness, of: launched)))
            }
            if case .end(let cause) = decision.proposal {
                steps.propose(
                    .end(record.name, record.generation, cause),
                    about: .group(record.name))
            }
        }
    }

    private func summary(
        of record: GroupRecord, _ decision: GroupDecision, _ gate: LaunchGate?,
        _ cluster: ClusterKnowledge
    ) -> GroupSummary {
        let (wall, now) = (cluster.wall, cluster.now)
        // Nil if the leader cannot tell whether the engine answers.
        let serves: Bool? =
            decision.serves ? true : decision.mayServe && record.hasServed ? nil : false
        var summary = GroupSummary(
            group: record.name, condition: decision.condition, reason: decision.reason,
            gate: gate?.findings ?? [], serves: serves,
            launchAt: decision.launchAt.map { wall.second(of: $0, at: now) })
        summary.needsOperator = decision.needsOperator
        summary.until = decision.until.map { wall.second(of: $0, at: now) }
        summary.then = decision.then
        summary.generation = record.generation
        return summary
    }

    /// Logs the error once, when the condition begins.
    private mutating func callOperator(
        _ decision: GroupDecision, for name: GroupName, steps: inout StepQueue
    ) {
        guard decision.needsOperator, let reason = decision.reason else {
            complaints.remove(name)
            return
        }
        guard complaints.insert(name).inserted else { return }
        steps.log(.error, "\(name) cannot be launched: it waits \(reason.text)")
    }

    private mutating func proposal(
        for record: GroupRecord, _ decision: GroupDecision, _ gate: LaunchGate?,
        _ cluster: ClusterKnowledge, isPlanCurrent: Bool, steps: StepQueue
    ) -> Command.Action? {
        let name = record.name
        let diagnoses = Diagnoses(cluster: cluster)
        switch decision.proposal {
        case .launch:
            // The nodes discard their findings at the next launch.
            if let amendment = amendDiagnosis(of: record, cluster, steps: steps, isLastChance: true)
            {
                return amendment
            }
            // An engine is launched with the number of its cluster. That number survives even if the record of the
            // launch is lost.
            guard isPlanCurrent, let group = cluster.state.plan?.group(name),
                cluster.view.participants.cluster != nil
            else {
                return nil
            }
            return .launch(
                group, record.nextGeneration, sglang: gate?.sglang,
                transfer: transferRule(of: group, gate, cluster),
                stoppedAt: stoppedAt(record, cluster))
        case .end(var cause):
            // The next plan may take the change back.
            guard isPlanCurrent || cause.kind != .planChanged else { return nil }
            if !cause.leavesEngineSound { cause = diagnoses.diagnosed(cause, record) }
            return .end(
                name, record.generation, cause,
                failedAt: diagnoses.failedAt(cause, record))
        case .giveUp:
            // A better diagnosis may change the rule, and the next plan may move the rank.
            return amendDiagnosis(of: record, cluster, steps: steps, isLastChance: true)
                ?? (isPlanCurrent ? .giveUp(record.id) : nil)
        case .settle: return .settle(name, record.generation)
        case nil:
            guard decision.serves, record.servesSince == nil else {
                return amendDiagnosis(of: record, cluster, steps: steps)
            }
            return .serves(name, record.generation)
        }
    }

    /// The rehearsal engine imitates the MemFabric that its environment names. Nil if the version is unknown.
    private func transferRule(
        of group: Assignment, _ gate: LaunchGate?, _ cluster: ClusterKnowledge
    ) -> TransferRule? {
        guard group.store != nil, let deployment = cluster.state.deployment,
            let role = deployment.profile.role(group.role)
        else { return nil }
        guard deployment.engine == .rehearsal else { return gate?.transfer }
        return TransferRule(
            MemFabric.rehearsed(
                deployment.profile.environment(of: role)[MemFabric.rehearsalVariable]))
    }

    /// When the last shard of the previous generation was gone, as far as this leader knows.
    private func stoppedAt(_ record: GroupRecord, _ cluster: ClusterKnowledge) -> WallTime? {
        guard record.generation > .none else { return nil }
        return machines[record.name]?.goneSince.flatMap { cluster.view.wall(at: $0) }
    }

    /// Amends the diagnosis of the newest generation if more was found after its end.
    private mutating func amendDiagnosis(
        of record: GroupRecord, _ cluster: ClusterKnowledge, steps: StepQueue,
        isLastChance: Bool = false
    ) -> Command.Action? {
        guard !steps.inFlight.contains(.group(record.name)),
            let found = Diagnoses(cluster: cluster).betterDiagnosis(of: record)
        else {
            amendments[record.name]?.due = nil
            return nil
        }
        let fresh = Amendment(generation: record.generation)
        var amendment = amendments[record.name] ?? fresh
        if amendment.generation != record.generation { amendment = fresh }
        guard amendment.count < Amendment.limit else { return nil }
        // Wait a moment, because more findings may follow.
        let due = amendment.due ?? cluster.now + Amendment.delay
        let isDue = isLastChance || due <= cluster.now
        amendment.due = isDue ? nil : due
        amendment.count += isDue ? 1 : 0
        amendments[record.name] = amendment
        return isDue ? .amend(record.name, record.generation, found) : nil
    }
}

/// A pending amendment of a diagnosis.
private struct Amendment: Sendable {
    static let delay = Duration.seconds(1)
    /// The maximum number of amendments for each generation.
    static let limit = 3

    let generation: Generation
    var due: Instant?
    var count = 0
}
