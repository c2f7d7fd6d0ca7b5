// Invariants of one transaction about pauses, measured loads and boots.

import Base
import ClusterState
import Planning
import Supervision

extension Invariants {
    /// During a pause, the leader ends nothing for a fault, and chooses no other deployment.
    mutating func checkPause(from old: ReplicatedState, to new: ReplicatedState) {
        guard old.pause != nil, new.pause != nil else { return }
        count("commits during pauses")
        for instance in old.running {
            guard let reason = new.instance(instance.id)?.endReason, [.failure, .nodeLost].contains(reason.kind)
            else { continue }
            broken("\(instance.name) is ended during a pause: \(reason.text)")
        }
        // An order may add a second revision, to stay on its fallback.
        switch new.revisions.first(where: { $0.number > old.revision })?.author {
        case .undo, .fallback, .retry: broken("the leader changes the deployment during a pause")
        default: break
        }
    }

    /// A measured load exceeds the true one at most by the time that the probes need to see its end.
    mutating func checkMeasuredLoads(from old: ReplicatedState, to new: ReplicatedState) {
        for record in new.groups where record.lastLoad != old.record(of: record.name).lastLoad {
            let history = self[Launch(group: record.name, generation: record.generation)]
            guard let measured = record.lastLoad, let start = history.starts.first else { continue }
            count("measured loads")
            if measured / 4 > stableView { count("loads that lengthen a wait") }
            if let limit = new.deployment?.policy.timing.patienceLimit, measured / 4 > limit {
                count("loads that reach a limit")
            }
            let real = history.loadedAt - start
            if measured > real + ClusterSimulation.probeDelay + Self.loadSlack {
                broken("the load of \(record.name) is measured as \(measured), and took \(real)")
            }
        }
    }

    /// A rank that went down with its host has not failed, and no other end counts as a boot.
    mutating func checkBoots(from old: ReplicatedState, to new: ReplicatedState) {
        for instance in old.running {
            let crashed = self[Launch(instance)].crashedHosts
            switch new.instance(instance.id)?.endReason {
            case .rankFailed(let problem, _, _) where problem.state == .exited && crashed.contains(problem.place.node):
                broken("the boot of \(problem.place.node) counts as a failure of \(instance.name)")
            case .nodeLost(let place, _, _, true):
                count("ends by a boot")
                if !crashed.contains(place.node) {
                    broken("\(instance.name) is ended for a boot of \(place.node) that has not ended its rank")
                }
                let before = old.record(of: instance.name)
                let after = new.record(of: instance.name)
                // The successor of the instance may fail in the same transaction.
                let failed = old.running.count {
                    $0.name == instance.name && new.instance($0.id)?.endReason?.kind == .failure
                }
                let added = after.failures - before.failures
                if added > failed {
                    broken("the boot of \(place.node) adds to the failures of \(instance.name)")
                }
            default: break
            }
        }
    }

    mutating func count(_ what: String) { counters[what, default: 0] += 1 }
}
