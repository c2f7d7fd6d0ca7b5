// Invariants of rollouts: no serving group ends early, and revisions never mix.

import Base
import ClusterState
import Node
import Planning
import Profiles
import Supervision

extension Invariants {
    /// Compares the states before and after one step of a rollout.
    mutating func checkStep(from old: ReplicatedState, to new: ReplicatedState) {
        guard old.isServing, !new.isServing else { return }
        let step = new.retired.filter {
            $0.stage == .withdrawn && old.instance($0.id)?.takesTraffic ?? false
        }
        // An operator must have accepted it, and with an order that concerns one of these instances.
        let strategies = step.compactMap(\.retirement?.strategy)
        if isInterruptionAccepted, strategies.contains(where: { $0.mayInterrupt || $0.isAtOnce }) {
            return
        }
        // The leader's own return from a fallback needs its nodes and its routers.
        let fallbacks = new.isPlannedReturn ? new.deployment?.fallbacks ?? [] : []
        for withdrawn in step where !fallbacks.contains(where: { $0 == new.profile(of: withdrawn) }) {
            switch withdrawn.retirement?.reason {
            case .deploymentChanged, .restarted, .drained:
                if new.isWanted(withdrawn.name) {
                    broken("\(withdrawn.name) loses its traffic before a successor serves")
                }
            default: break
            }
        }
    }
}

extension ReplicatedState {
    fileprivate func profile(of instance: Instance) -> Profile? { deployment(ofRevision: instance.revision)?.profile }
}

extension ClusterSimulation {
    /// A router must never have a prefill group and a decode group with different weights.
    mutating func checkPair(_ prefill: Master, _ decode: Master, ofRouterOn index: Int) {
        let models = [prefill, decode].compactMap { invariants[Invariants.Launch($0.shard)].model }
        guard models.count == 2, models[0] != models[1], diskLossWatch == nil,
            invariants.disturbances.isSteady(index, for: .seconds(15), at: now)
        else { return }
        invariants.broken("a router pairs \(prefill.shard) with \(decode.shard), which has other weights")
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
            && machines[index]?.state.instance(router.shard.id)?.takesTraffic == true
        {
            invariants.broken("\(shard) is stopped while \(router.shard) still sends requests to it")
        }
    }
}
