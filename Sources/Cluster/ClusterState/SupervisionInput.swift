// What the verdicts of `Supervision` must know of the agreed state.

public import Base
import Planning
import Profiles
public import Supervision

extension ReplicatedState {
    /// How long a group waits for a silent node.
    public func patience(of group: GroupName) -> Duration {
        timing.patience(forLoad: expectedLoad(of: group))
    }

    var hasSpare: Bool { plan?.spares.isEmpty == false }

    /// The input of the `GroupMachine` of an instance.
    public func view(of instance: Instance, ranks: [RankView]) -> GroupView {
        var view = GroupView(ranks: ranks)
        view.hasServed = instance.hasServed || !instance.role.isEngine
        view.takesTraffic = instance.takesTraffic
        view.repeatsRestart = record(of: instance.name).series.failedTests > 0 && !hasSpare
        // The end of a store ends the engines that use it.
        let costliest = instance.role == .store ? Role.decode.group(0) : instance.name
        view.load = instance.role == .router ? nil : expectedLoad(of: costliest)
        if let current = service.current, current.level == .notServing, let cause = current.cause {
            view.isAwaited = !cause.isPlanned
        }
        return view
    }

    /// Whether a group of another role waits for a silent node. A group that outlasts that wait works without the
    /// agent.
    public func isPartnerSilent(of instance: Instance, _ absences: [NodeID: Absence]) -> Bool {
        guard instance.role.isEngine else { return false }
        return absences.contains { node, absence in
            !absence.hostAnswers
                && running.contains {
                    ![instance.role, .router].contains($0.role) && $0.has(node)
                        && absence.duration < patience(of: $0.name) * 2
                }
        }
    }

    /// An instance as the subject of test requests.
    public func canaryEngine(of instance: Instance) -> CanaryEngine {
        let answers = rightAnswers(ofRevision: instance.revision)
        var engine = CanaryEngine(instance.shard(.master))
        engine.revision = instance.revision
        engine.rightAnswers = answers ?? []
        engine.hasRandomWeights = deployment(ofRevision: instance.revision)?.policy.hasRandomWeights ?? false
        engine.isTestable = answers != nil
        // A changed engine gets requests before its test if nothing else serves. It must pass all the same.
        let isUntried =
            engine.isTestable && instance.role.isEngine && !instance.hasPassed
            && isOnTrial(instance.assignment)
        engine.awaitsTest = instance.isPending || instance.isEjected || isUntried
        return engine
    }
}
