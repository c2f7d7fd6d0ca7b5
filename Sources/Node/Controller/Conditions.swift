// The condition of each group, for people and for the routers: the decision about its current instance, or else what
// its launch waits for.

import Base
import ClusterState
import Planning
import Supervision
import WireProtocol

/// The summaries that the leader sends to all nodes.
struct Conditions: Sendable {
    private var current: [GroupName: GroupSummary] = [:]
    private var retired: [GroupSummary] = []
    /// Why instances that must be replaced keep running, according to the last decision that tells it.
    private var held: [GroupName: GroupWait] = [:]

    subscript(group: GroupName) -> GroupSummary? { current[group] }

    /// The summary of exactly this instance. Nil if it was not judged yet.
    subscript(instance: Instance) -> GroupSummary? {
        let ofRetired = retired.first { $0.group == instance.name && $0.generation == instance.generation }
        if let ofRetired { return ofRetired }
        guard let summary = current[instance.name], summary.generation == instance.generation else { return nil }
        return summary
    }

    /// The summaries of the groups by name, followed by those of retired instances.
    var all: [GroupSummary] { current.keys.sorted().compactMap { current[$0] } + retired }

    mutating func update(
        _ cluster: ClusterKnowledge, _ decision: Decision, _ seen: Observations, _ observer: Observer,
        _ gates: GateRunner, steps: inout StepQueue
    ) {
        let previous = self
        current = [:]
        retired = []
        held = decision.held ?? held
        addInstances(cluster, decision, observer, gates)
        addWaitingGroups(cluster, decision, seen, gates, previous: previous, steps: &steps)
    }

    private mutating func addInstances(
        _ cluster: ClusterKnowledge, _ decision: Decision, _ observer: Observer, _ gates: GateRunner
    ) {
        for instance in cluster.state.instances {
            guard let groupDecision = observer.groupDecisions[instance.id] else { continue }
            var summary = summary(of: instance, groupDecision, gates, cluster)
            summary.tests = observer.tests[instance.id]
            if case .nodeAbsent = groupDecision.reason {
                summary.then = decision.takeovers[instance.name]
            }
            if instance.isRetired {
                retired.append(summary)
            } else {
                current[instance.name] = summary
            }
        }
    }

    private mutating func addWaitingGroups(
        _ cluster: ClusterKnowledge, _ decision: Decision, _ seen: Observations, _ gates: GateRunner,
        previous: Conditions, steps: inout StepQueue
    ) {
        let state = cluster.state
        let limits = Limits(cluster.timing)
        for name in state.plan?.names ?? [] {
            guard let wait = decision.waits[name] else { continue }
            var summary = GroupSummary(
                group: name, condition: wait.condition, reason: wait.reason,
                gate: gates[name]?.findings ?? [],
                answers: .no, launchAt: wait.launchIn.map { (cluster.wall + $0).second })
            summary.generation = state.record(of: name).generation
            let isTakingOver = GateRules(cluster: cluster).isTakingOver(gates[name])
            if !isTakingOver, case .waits(let obstacle, _) = wait.reason, case .gateFinding = obstacle,
                limits.deadline(of: obstacle).hasCome(after: seen[name].gate.longestBlock)
            {
                summary.reason = .obstructed(obstacle, longerThan: limits.gate)
                summary.needsOperator = true
            }
            let wasLogged = previous.current[name]?.needsOperator == true
            if summary.needsOperator, !wasLogged, let reason = summary.reason {
                steps.log(.error, "\(name) cannot be launched: it waits \(reason.text)")
            }
            current[name] = summary
        }
    }

    private func summary(
        of instance: Instance, _ groupDecision: GroupDecision, _ gates: GateRunner, _ cluster: ClusterKnowledge
    ) -> GroupSummary {
        var condition = groupDecision.condition
        var reason = groupDecision.reason
        // During a pause, a failed generation is not stopped.
        if groupDecision.end != nil, cluster.state.pause != nil { condition = .down }
        if case .ejected(let finding) = instance.stage, [.ready, .degraded].contains(condition) {
            let newest = if case .failsTests(let new, _) = reason { new } else { finding }
            condition = .degraded
            reason = .failsTests(newest, isEjected: true)
        } else if condition == .ready, let wait = reasonToHoldBack(instance) {
            reason = .heldBack(wait)
        }
        var summary = GroupSummary(
            group: instance.name, condition: condition, reason: reason,
            gate: instance.isCurrent ? gates[instance.name]?.findings ?? [] : [],
            answers: instance.isEjected ? .no : groupDecision.answers(of: instance))
        summary.until = groupDecision.until.map { cluster.wall.second(of: $0, at: cluster.now) }
        summary.generation = instance.generation
        return summary
    }

    private func reasonToHoldBack(_ instance: Instance) -> GroupWait? {
        guard instance.isCurrent else { return nil }
        if let wait = held[instance.name] { return wait }
        return instance.isPending ? .admission : nil
    }
}
