// The leader's test requests. `Canary` plans them, and `CanaryAnalysis` judges them. This file collects their input. It
// needs no deadline of its own, because the controller decides at least once in each report interval.

import Base
import ClusterState
import Planning
import Profiles
import Supervision
import WireProtocol

/// Tests the engines and the routers that have served.
struct CanaryRunner: Sendable {
    /// The maximum number of groups that a warning names.
    private static let namedGroupLimit = 8

    private(set) var canary = Canary()
    private(set) var analysis = CanaryAnalysis()
    private(set) var notes: [NodeNote] = []
    /// The `PassShape` of each tested revision. It is kept because `Profile.arguments(of:)` is slow.
    private var shapes: [UInt64: PassShape] = [:]

    mutating func step(_ cluster: ClusterKnowledge, steps: inout StepQueue) {
        guard let interval = cluster.timing.canaryInterval else {
            self = Self()
            return
        }
        let state = cluster.state
        let reader = ReportReading(cluster: cluster)
        let tested = state.running.compactMap { engine($0, reader) }
        shapes = shapes.filter { number, _ in tested.contains { $0.revision == number } }
        canary.isPrefillDraining = state.retired.contains {
            $0.role == .prefill && !$0.takesTraffic
        }
        canary.doUsersFail = state.failedPercent != nil
        canary.watch(
            tested,
            canPair: { prefill, decode in
                guard let first = state.instance(prefill.id), let second = state.instance(decode.id) else {
                    return false
                }
                return state.canPair(first, second)
            }, at: cluster.now)
        for call in canary.calls(every: interval, at: cluster.now) { send(call, cluster, &steps) }
        analysis.judge(canary, cluster.timing, at: cluster.now, wall: cluster.wall)
        notes = (analysis.warnings + warnings(cluster)).map { .canary($0) }
    }

    mutating func answered(_ answer: CanaryAnswer, _ cluster: ClusterKnowledge, steps: inout StepQueue) {
        if cluster.configuration.recordsHealth {
            steps.act(.recordHealth(canary.record(answer, at: cluster.now, wall: cluster.wall)))
        }
        guard let call = canary.answered(answer, at: cluster.now, wall: cluster.wall) else {
            return
        }
        send(call, cluster, &steps)
    }

    /// The agent of rank 0 sends the tests. While it is away, that of another rank does, or else the leader.
    func sender(of route: CanaryRoute, _ cluster: ClusterKnowledge) -> NodeID? {
        guard let instance = cluster.state.instance(route.sender.id) else { return nil }
        if route.isEntry { return instance.nodes.first }
        return instance.nodes.first { cluster.absentSince($0) == nil } ?? cluster.local
    }

    private func send(_ call: CanaryCall, _ cluster: ClusterKnowledge, _ steps: inout StepQueue) {
        guard let node = sender(of: call.route, cluster) else { return }
        if node == cluster.local {
            steps.act(.callCanary(call))
        } else {
            steps.act(.send(WireMessage.test(call).frame, to: node))
        }
    }

    /// Nil if the instance is not tested: it does not serve yet, or its end is being decided for another reason.
    private mutating func engine(_ instance: Instance, _ reader: ReportReading) -> CanaryEngine? {
        guard instance.hasLoaded, ![.standby, .withdrawn].contains(instance.stage), instance.role != .store else {
            return nil
        }
        let state = reader.state
        let group = reader.view(of: instance)
        let master = group.ranks.first?.report
        guard !group.isBroken(at: reader.now) else { return nil }
        if !instance.role.isEngine {
            guard instance.isCurrent, master?.isHealthy == true else { return nil }
        }
        var engine = state.canaryEngine(of: instance)
        engine.shape = shape(of: instance, state)
        engine.blocked = group.blockedEvidence
        engine.failsProbe = master?.reason?.failsProbes ?? false
        let present = group.ranks.filter { $0.absentSince == nil }
        let metrics = present.flatMap { reader.reports[$0.node]?.metrics ?? [] }.filter {
            $0.shard.id == instance.id
        }
        engine.failingRanks = metrics.flatMap(\.failures.ranks)
        engine.answersUsers = metrics.contains { $0.shard.rank == .master && $0.hasNewOutput }
        let work = present.compactMap(\.report?.work)
        engine.processWork = work.count == group.ranks.count ? work.reduce(0, &+) : nil
        return engine
    }

    /// A router and a decode group get the shape of the role that computes their prompts.
    private mutating func shape(of instance: Instance, _ state: ReplicatedState) -> PassShape {
        if let known = shapes[instance.revision] { return known }
        let profile = state.deployment(ofRevision: instance.revision)?.profile
        let arguments = profile?.roles.first.flatMap { profile?.arguments(of: $0) } ?? []
        let shape = PassShape(arguments)
        shapes[instance.revision] = shape
        return shape
    }

    private func warnings(_ cluster: ClusterKnowledge) -> [CanaryWarning] {
        let unmeasured = cluster.state.current.filter { $0.role.isEngine && hasMetricsOff($0, cluster) }
        guard !unmeasured.isEmpty else { return [] }
        return [.noMetrics(unmeasured.prefix(Self.namedGroupLimit).map(\.name))]
    }

    private func hasMetricsOff(_ instance: Instance, _ cluster: ClusterKnowledge) -> Bool {
        guard let report = cluster.reports[instance.nodes[0]] else { return false }
        return report.metrics.contains { $0.shard.id == instance.id && $0.reading == .off }
    }
}
