// The condition of each group, for people and for the routers: the judgement of its current instance, or else what its
// launch waits for.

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
    /// Since when the launch gate keeps a group from starting.
    private var obstructedSince: [GroupName: Instant] = [:]

    subscript(group: GroupName) -> GroupSummary? { current[group] }

    /// The summary of exactly this instance. Nil if it was not judged yet.
    subscript(instance: Instance) -> GroupSummary? {
        retired.first { $0.group == instance.name && $0.generation == instance.generation }
            ?? current[instance.name].flatMap { $0.generation == instance.generation ? $0 : nil }
    }

    /// Those of retired instances come last.
    var all: [GroupSummary] { current.keys.sorted().compactMap { current[$0] } + retired }

    mutating func update(
        _ cluster: ClusterKnowledge, _ decision: Decision, _ observer: Observer,
        _ gates: GateRunner,
        steps: inout StepQueue
    ) {
        let (state, before) = (cluster.state, (current: current, obstructedSince: obstructedSince))
        (current, retired, obstructedSince) = ([:], [], [:])
        held = decision.held ?? held
        for instance in state.instances {
            guard let judgement = observer.judgements[instance.id] else { continue }
            var summary = summary(of: instance, judgement, gates, cluster)
            summary.tests = observer.tests[instance.id]
            if case .nodeAbsent = judgement.reason {
                summary.then = decision.takeovers[instance.name]
            }
            if instance.isRetired {
                retired.append(summary)
            } else {
                current[instance.name] = summary
            }
        }
        for name in state.plan?.names ?? [] {
            guard let wait = decision.waits[name] else { continue }
            var summary = GroupSummary(
                group: name, condition: wait.condition, reason: wait.reason,
                gate: gates[name]?.findings ?? [],
                answers: .no, launchAt: wait.launchIn.map { (cluster.wall + $0).second })
            summary.generation = state.record(of: name).generation
            let isTakingOver = GateRules(cluster: cluster).isTakingOver(gates[name])
            if case .waits(let obstacle, _) = wait.reason, obstacle.isOfGate, !isTakingOver {
                let (since, limit) = (before.obstructedSince[name] ?? cluster.now, cluster.timing.obstacleLimit)
                obstructedSince[name] = since
                if cluster.now - since >= limit {
                    (summary.reason, summary.needsOperator) = (.obstructed(obstacle, longerThan: limit), true)
                }
            }
            if summary.needsOperator, !(before.current[name]?.needsOperator ?? false), let reason = summary.reason {
                steps.log(.error, "\(name) cannot be launched: it waits \(reason.text)")
            }
            current[name] = summary
        }
    }

    private func summary(
        of instance: Instance, _ judgement: GroupDecision, _ gates: GateRunner, _ cluster: ClusterKnowledge
    ) -> GroupSummary {
        var (condition, reason) = (judgement.condition, judgement.reason)
        // During a pause, a failed generation is not stopped.
        if judgement.end != nil, cluster.state.pause != nil { condition = .down }
        if case .ejected(let finding) = instance.stage, [.ready, .degraded].contains(condition) {
            let newest = if case .failsTests(let new, _) = reason { new } else { finding }
            (condition, reason) = (.degraded, .failsTests(newest, isEjected: true))
        } else if condition == .ready, instance.isCurrent,
            let wait = held[instance.name] ?? (instance.isPending ? .admission : nil)
        {
            reason = .heldBack(wait)
        }
        var summary = GroupSummary(
            group: instance.name, condition: condition, reason: reason,
            gate: instance.isCurrent ? gates[instance.name]?.findings ?? [] : [],
            answers: instance.isEjected ? .no : judgement.answers(of: instance))
        summary.until = judgement.until.map { cluster.wall.second(of: $0, at: cluster.now) }
        summary.generation = instance.generation
        return summary
    }
}

extension GroupWait {
    fileprivate var isOfGate: Bool {
        switch self {
        case .examination, .gateFinding: true
        default: false
        }
    }
}
