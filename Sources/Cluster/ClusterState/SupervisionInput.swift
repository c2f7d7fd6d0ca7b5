// What the machines of `Supervision` must know of the agreed state.

public import Base
import Planning
import Profiles
public import Supervision

extension ReplicatedState {
    public func limits(of group: GroupName) -> Limits { Limits(timing, load: expectedLoad(of: group)) }

    var hasSpare: Bool { plan?.spares.isEmpty == false }

    /// The input of the `GroupMachine` of an instance.
    public func view(of instance: Instance, ranks: [RankView]) -> GroupView {
        var view = GroupView(ranks: ranks)
        view.group = instance.name
        view.generation = instance.generation
        view.hasLoaded = instance.hasLoaded || !instance.role.isEngine
        view.badTime = badTime(of: instance.id)
        view.takesTraffic = instance.takesTraffic
        view.lacksWorkers = instance.role == .router && !isServing
        view.repeatsRestart = record(of: instance.name).ends.failedTests > 0 && !hasSpare
        // The end of a store ends the engines that use it.
        let costliest = instance.role == .store ? Role.decode.group(0) : instance.name
        view.load = instance.role == .router ? nil : expectedLoad(of: costliest)
        view.isAwaited = service.isUnplannedOutage
        return view
    }

    /// An instance as the subject of test requests.
    public func canaryEngine(of instance: Instance) -> CanaryEngine {
        let answers = rightAnswers(ofRevision: instance.revision)
        var engine = CanaryEngine(instance.shard(.master))
        engine.finding = badTime(of: instance.id).finding
        engine.silentNode = badTime(of: instance.id).silentNode
        engine.hasMuchBadTime = !badTime(of: instance.id).isLow
        engine.hasPassed = instance.hasPassed
        engine.revision = instance.revision
        engine.rightAnswers = answers ?? []
        engine.hasRandomWeights = deployment(ofRevision: instance.revision)?.policy.hasRandomWeights ?? false
        if instance.role.isEngine { engine.needsKnownAnswer = needsKnownAnswer(inRevision: instance.revision) }
        engine.isTestable = answers != nil
        // A changed engine gets requests before its test if nothing else serves. It must pass all the same.
        let lacksTest = engine.isTestable && instance.role.isEngine && !instance.hasPassed
        let isUntried = lacksTest && isOnTrial(instance.assignment)
        if instance.isPending, hasChange(instance) { engine.isOnTrial = true }
        engine.awaitsTest = instance.isPending || instance.isEjected || isUntried
        return engine
    }
}
