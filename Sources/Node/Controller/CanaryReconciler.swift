// The leader's test requests. `Canary` plans them, and `Verdicts` judges them. This file collects their input. It needs no
// deadline of its own, because the controller decides at least once in each report interval.

import Base
import ClusterState
import Planning
import Profiles
import Supervision
import WireProtocol

/// Tests the engines and the routers that have served.
struct CanaryReconciler: Sendable {
    private(set) var canary = Canary()
    private(set) var verdicts = Verdicts()
    private(set) var notes: [NodeNote] = []
    /// By revision and role. A profile needs long to tell them.
    private var shapes: [UInt64: [Role: Passes]] = [:]

    private typealias Passes = (chunkTokens: Int, pipelineStages: Int)

    /// Without `--chunked-prefill-size`, a pass may have the whole context.
    private static let contextTokens = 200_000

    mutating func reconcile(_ cluster: ClusterKnowledge, steps: inout StepQueue) {
        guard let interval = cluster.timing.canaryInterval else { return self = Self() }
        let (state, reader) = (cluster.state, ReportReading(cluster: cluster))
        let tested = state.running.compactMap { engine($0, reader) }
        shapes = shapes.filter { number, _ in tested.contains { $0.revision == number } }
        canary.isPrefillDraining = state.retired.contains {
            $0.role == .prefill && !$0.takesTraffic
        }
        canary.watch(
            tested,
            canPair: { prefill, decode in
                let pair = [prefill.id, decode.id].compactMap(state.instance)
                return pair.count == 2 && state.canPair(pair[0], pair[1])
            }, at: cluster.now)
        for call in canary.calls(every: interval, at: cluster.now) { send(call, cluster, &steps) }
        verdicts.judge(canary, cluster.timing, at: cluster.now, wall: cluster.wall)
        notes = (verdicts.warnings + warnings(cluster)).map { .canary($0) }
    }

    mutating func answered(
        _ answer: CanaryAnswer, by node: NodeID, _ cluster: ClusterKnowledge, steps: inout StepQueue
    ) {
        guard cluster.state.instance(answer.call.route.sender.id)?.nodes.first == node,
            let call = canary.answered(answer, at: cluster.now, wall: cluster.wall)
        else { return }
        send(call, cluster, &steps)
    }

    private func send(_ call: CanaryCall, _ cluster: ClusterKnowledge, _ steps: inout StepQueue) {
        guard let node = cluster.state.instance(call.route.sender.id)?.nodes.first else { return }
        steps.act(
            node == cluster.local
                ? .callCanary(call) : .send(WireMessage.test(call).frame, to: node))
    }

    /// Nil if the instance is not tested: it does not serve yet, or its end is being decided for another reason.
    private mutating func engine(_ instance: Instance, _ reader: ReportReading) -> CanaryEngine? {
        guard instance.hasServed, instance.stage != .withdrawn, instance.role != .store else {
            return nil
        }
        let (state, group) = (reader.state, reader.view(of: instance))
        let master = group.ranks.first?.report
        guard !group.isBroken(at: reader.now),
            instance.role.isEngine || instance.isCurrent && master?.isHealthy ?? false
        else { return nil }
        var engine = state.canaryEngine(of: instance)
        (engine.chunkTokens, engine.pipelineStages) = passes(of: instance, state)
        engine.blocked = group.blockage
        engine.failsProbe = master?.reason?.failsProbes ?? false
        engine.failingRanks = instance.nodes.flatMap { reader.reports[$0]?.metrics ?? [] }
            .filter { $0.shard.id == instance.id }.flatMap(\.failures.ranks)
        if case .ejected(let finding) = instance.stage, let rank = finding.rank,
            finding.route.last == instance.name
        {
            engine.failingRanks = [rank]
        }
        return engine
    }

    private mutating func passes(of instance: Instance, _ state: ReplicatedState) -> Passes {
        if let known = shapes[instance.revision]?[instance.role] { return known }
        let profile = state.deployment(ofRevision: instance.revision)?.profile
        let arguments = profile?.role(instance.role).flatMap { profile?.arguments(of: $0) } ?? []
        let chunk = arguments.number(["--chunked-prefill-size"]) ?? 0
        let stages = arguments.number(["--pp-size", "--pipeline-parallel-size"]) ?? 1
        let passes = (chunk > 0 ? chunk : Self.contextTokens, stages)
        shapes[instance.revision, default: [:]][instance.role] = passes
        return passes
    }

    private func warnings(_ cluster: ClusterKnowledge) -> [CanaryWarning] {
        let state = cluster.state
        let unmeasured = state.current.filter { instance in
            instance.role.isEngine
                && cluster.reports[instance.nodes[0]]?.metrics.contains {
                    $0.shard.id == instance.id && $0.reading == .off
                } ?? false
        }
        // A published profile runs a trained model. Others may have random weights, for a trial.
        let answers = state.revisions.last?.rightAnswers ?? []
        let isIgnorant =
            state.deployment?.profile.published != nil && answers.contains { !$0.isEmpty }
            && !zip(answers, TestQuestion.all).contains { $0 == $1.knownAnswer }
        return (unmeasured.isEmpty ? [] : [.noMetrics(unmeasured.prefix(8).map(\.name))])
            + (isIgnorant ? [.unknownAnswers(areStable: true)] : [])
    }
}
