// Starts the shards that are wanted on this node, and ends outdated ones. An outdated generation must end before a
// newer one starts. No shard starts while an unwanted one is left, because they would share devices.

import Base
import ClusterState
import Consensus
import Planning
import Profiles
import Supervision
import WireProtocol

extension Worker {
    /// The shards that the committed state wants on this node.
    var wantedShards: [ShardID: Assignment] {
        var wanted: [ShardID: Assignment] = [:]
        for instance in state.instances where instance.isRunning {
            guard let shard = instance.rank(on: local).map(instance.shard) else { continue }
            if !view.isFenced(shard) { wanted[shard] = instance.assignment }
        }
        return wanted
    }

    mutating func reconcileShards() {
        guard view.agreed.isDurable else { return }
        let wanted = wantedShards
        stopLimits = stopLimits.filter { shards[$0.key] != nil && wanted[$0.key] == nil }
        for shard in shards.keys.sorted() where wanted[shard] == nil && mayEnd(shard) {
            guard !waitsToStop(shard) else { continue }
            drive(shard, .end)
            if shards[shard]?.isGone == true {
                shards[shard] = nil
                launchers[shard] = nil
                actions.append(.forget(shard))
            }
        }
        guard view.agreed.isCaughtUp, !view.nodes.isRemoved else { return }
        let unwanted = shards.keys.filter { wanted[$0] == nil }
        for shard in wanted.keys.sorted() where shards[shard] == nil {
            // A predecessor may take minutes to finish its requests. Only engines compete for the devices.
            let waits = unwanted.contains {
                !(state.instance($0.id)?.isRetired ?? false)
                    || $0.group.role?.isEngine == true && shard.group.role?.isEngine == true
            }
            if !waits { drive(shard, .begin) }
        }
    }

    /// How long a shard may take to end. Only rank 0 of a predecessor that ends as planned finishes its requests. After
    /// a failure, an engine would wait in vain for its requests, and the next load waits for its devices.
    func grace(of shard: ShardID) -> Duration {
        guard let instance = state.instance(shard.id), let cause = instance.endReason else {
            return timing.stopGrace
        }
        let isDown = state.service.current?.level == .notServing
        let short = min(timing.stopGrace, .seconds(3))
        if instance.isDraining, shard.rank == .master {
            let isUnplanned = isDown && state.service.current?.cause?.isPlanned == false
            return hasLostNode(instance) || isUnplanned && state.delaysService(instance) ? short : timing.drainTimeout
        }
        let givesWay = [.planChanged, .dependency].contains(cause.kind) && isDown
        let isBroken = !cause.leavesEngineHealthy && (cause.kind == .nodeLost || instance.servesSince != nil)
        return isBroken || givesWay ? short : timing.stopGrace
    }

    private func hasLostNode(_ instance: Instance) -> Bool {
        instance.nodes.contains { node in
            !view.hostAnswers(node) && absentSince(node).map { now - $0 >= timing.stableView } == true
        }
    }

    /// Whether an unwanted shard may be ended. The record on disk may be older than the shard, or the record of its
    /// launch may be lost. Therefore only the agreed end of its own generation or a newer generation ends it, and only
    /// if this node can read all rows that may say otherwise.
    private func mayEnd(_ shard: ShardID) -> Bool {
        if view.isFenced(shard) { return true }
        if formerCluster(of: shard) != nil { return state.cordon(of: local)?.isDraining == true }
        guard view.agreed.replica.gaps.isEmpty else { return false }
        let known = state.record(of: shard.group)
        guard !(state.instance(shard.id)?.isRunning ?? false) else { return false }
        let isOver = known.lastGeneration == shard.generation
        return shard.generation < known.lastGeneration || view.agreed.isCaughtUp && isOver
    }

    mutating func drive(_ shard: ShardID, _ input: ShardInput) {
        if shards[shard] == nil {
            // A shard becomes known when it begins, or when its shim from an earlier run of this agent reports.
            switch input {
            case .begin, .adopted, .exited, .stopped:
                shards[shard] = ShardMachine(shard: shard, policy: supervision, wall: wall)
            default: return
            }
        }
        var effects: [ShardAction] = []
        let wasGone = shards[shard]?.isGone == true
        let blockedBefore = shards[shard]?.report.blocked
        let (now, wall) = (now, wall)
        var timing = timing
        if case .end = input { timing.stopGrace = grace(of: shard) }
        shards[shard]?.policy.timing = timing
        shards[shard]?.step(input, at: now, wall: wall, into: &effects)
        if !wasGone { foundEnd(of: shard) }
        if case .schedulers = input { foundProcesses(of: shard, blockedBefore: blockedBefore) }
        for effect in effects { perform(effect, on: shard) }
    }

    private mutating func perform(_ effect: ShardAction, on shard: ShardID) {
        switch effect {
        case .prepare: prepare(shard)
        case .stop(let grace): actions.append(.stop(shard, grace: grace))
        case .probe(let kind):
            guard let group = launchedGroup(of: shard) else { return drive(shard, .unasked) }
            // A probe that generates costs a pass, and may advance the round robin of the users.
            let tests = state.instance(shard.id).flatMap { summary(of: $0)?.tests }
            let isTested = view.leader != nil && tests?.overrulesProbe == true
            actions.append(.probe(shard, ProbeTarget(isTested ? .ping : kind, of: group)))
        case .changed: logChange(of: shard)
        }
    }

    /// The group of a shard as it was launched. Nil unless its generation is the current one or a predecessor.
    /// A shard of a newer generation is left alone until this node knows that generation.
    func launchedGroup(of shard: ShardID) -> Assignment? {
        let group = state.instance(shard.id)?.assignment
        return group?.ranks.indices.contains(shard.rank.value) == true ? group : nil
    }

    private mutating func logChange(of shard: ShardID) {
        guard let report = shards[shard]?.report, let reason = report.reason else { return }
        switch report.state {
        case .exited: log(.warning, "\(shard) ended: \(reason.text)")
        case .unresponsive: log(.warning, "\(shard) \(reason.text)")
        case .starting, .loading, .ready, .stopping, .stopped, .waiting: break
        }
    }

    // MARK: - Engines of another cluster

    /// The cluster that launched a shard of this node. Nil if it is this cluster, so that generation numbers can be
    /// compared.
    func formerCluster(of shard: ShardID) -> ClusterNumber? {
        guard let launcher = launchers[shard] else { return nil }
        let known = [view.participants.cluster, state.record(of: shard.group).formerCluster]
        return known.contains { $0?.sharesHistory(with: launcher) == true } ? nil : launcher
    }
}
