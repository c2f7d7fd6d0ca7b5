// Invariants of rollouts: no serving group ends early, and revisions never mix.

import Node
import Base
import ClusterState
import Planning
import Profiles
import Supervision

extension Invariants {
    /// Compares the states before and after one step of a rollout.
    mutating func checkStep(from old: ReplicatedState, to new: ReplicatedState) {
        func roles(_ state: ReplicatedState) -> Set<Role> {
            Set(
                state.runningGenerations.filter(\.takesTraffic).compactMap(\.name.role).filter(
                    \.isEngine))
        }
        func serves(_ state: ReplicatedState) -> Bool {
            roles(state) == [.mixed] || roles(state) == [.prefill, .decode]
        }
        guard serves(old), !serves(new), !old.strategy.mayInterrupt, !old.strategy.isAtOnce else {
            return
        }
        for record in new.predecessors
        where !record.takesTraffic && old.record(of: record.id)?.takesTraffic == true {
            switch record.retirement {
            case .deploymentChanged, .restarted, .drained:
                if new.isWanted(record.name) {
                    broken("\(record.name) loses its traffic before a successor serves")
                }
            default: break
            }
        }
    }
}

extension ClusterSimulation {
    /// A router must never have a prefill group and a decode group with different weights.
    mutating func checkPair(_ prefill: Master, _ decode: Master, ofRouterOn index: Int) {
        let models = [prefill, decode].compactMap { invariants[Invariants.Launch($0.shard)].model }
        guard models.count == 2, models[0] != models[1], diskLossWatch == nil,
            invariants.disturbances.isSteady(index, for: .seconds(15), at: now)
        else { return }
        invariants.broken(
            "a router pairs \(prefill.shard) with \(decode.shard), which has other weights")
    }

    /// A generation that may finish its requests must get no new ones.
    mutating func checkDrain(of shard: ShardID, grace: Duration, on index: Int) {
        guard grace == machines[index]?.policy.timing.drainTimeout,
            let group = hosts[index].engines[shard]?.group, group.role.isEngine
        else { return }
        count("drains")
        for router in answeringMasters
        where router.engine.workers.contains(PlannedWorker(group).url)
            && !invariants.hasEnded(router.shard)
            && invariants.disturbances.isSteady(router.host, for: .seconds(15), at: now)
            && router.engine.loadedAt + Self.probeLimit * 2 < now
            && machines[index]?.state.record(of: router.shard.id)?.takesTraffic == true
        {
            invariants.broken(
                "\(shard) is stopped while \(router.shard) still sends requests to it")
        }
    }
}
