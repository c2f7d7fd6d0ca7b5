// Starts the shards that are wanted on this node, and ends outdated ones. An outdated generation must end before a
// newer one starts. No shard starts while an unwanted one is left, because they would share devices.

import Base
import ClusterState
import Consensus
import Planning
import Supervision

extension Worker {
    /// The shards that the committed state wants on this node.
    var wantedShards: [ShardID: Assignment] {
        var wanted: [ShardID: Assignment] = [:]
        for record in state.groups where record.phase == .running {
            guard let group = record.launched, let rank = group.rank(of: local) else { continue }
            let shard = record.shard(rank)
            if !view.isFenced(shard) { wanted[shard] = group }
        }
        return wanted
    }

    mutating func reconcileShards() {
        guard view.agreed.isDurable else { return }
        let wanted = wantedShards
        stopLimits = stopLimits.filter { shards[$0.key] != nil && wanted[$0.key] == nil }
        for shard in shards.keys.sorted() where wanted[shard] == nil && mayEnd(shard) {
            guard !waitsForMaster(shard) else { continue }
            drive(shard, .end)
            if shards[shard]?.isGone == true {
                shards[shard] = nil
                launchers[shard] = nil
                actions.append(.forget(shard))
            }
        }
        guard view.agreed.isCaughtUp, !view.nodes.isRemoved,
            !shards.keys.contains(where: { wanted[$0] == nil })
        else { return }
        for shard in wanted.keys.sorted() where shards[shard] == nil {
            drive(shard, .begin)
        }
    }

    /// Whether an unwanted shard may be ended. The record on disk may be older than the shard, or the record of its
    /// launch may be lost. Therefore only the agreed end of its own generation or a newer generation ends it.
    private func mayEnd(_ shard: ShardID) -> Bool {
        if view.isFenced(shard) { return true }
        if formerCluster(of: shard) != nil { return state.cordon(of: local)?.isDraining == true }
        let known = state.record(of: shard.group)
        let isOver = known.generation == shard.generation && known.phase != .running
        return shard.generation < known.generation || view.agreed.isCaughtUp && isOver
    }

    mutating func drive(_ shard: ShardID, _ input: ShardInput) {
        if shards[shard] == nil {
            // A shard becomes known when it begins, or when its shim from an earlier run of this agent reports.
            switch input {
            case .begin, .adopted, .exited, .stopped:
                shards[shard] = ShardMachine(
                    shard: shard, policy: supervision, wall: wall)
            default: return
            }
        }
        var effects: [ShardAction] = []
        let wasGone = shards[shard]?.isGone == true
        let blockedBefore = shards[shard]?.report.blocked
        let (now, wall, timing) = (now, wall, timing)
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
            actions.append(.probe(shard, ProbeTarget(kind, of: group)))
        case .changed: logChange(of: shard)
        }
    }

    /// The group of a shard as it was launched. Nil if the shard's generation is not the newest one that this node
    /// knows. A shard of a newer generation is left alone until this node knows that generation.
    func launchedGroup(of shard: ShardID) -> Assignment? {
        let record = state.record(of: shard.group)
        let hasRank = record.launched?.ranks.indices.contains(shard.rank.value) == true
        return record.generation == shard.generation && hasRank ? record.launched : nil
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
