// Whether the routers have followed the agreed state. A handover takes its next step only when they have.

import Base
import Planning
import Profiles
import Supervision

extension Rollout {
    /// Whether an instance answers, and the rollout waits for no router to list it.
    func isInUse(_ instance: Instance) -> Bool {
        instance.takesTraffic && seen[instance].verdict.answers == .yes && awaitedRouter(of: instance) == nil
    }

    /// Whether this is a router on the node with the floating address.
    func holdsAddress(_ instance: Instance) -> Bool {
        guard instance.role == .router, let holder = seen.addressHolder else { return false }
        return instance.has(holder.node)
    }

    /// Whether a router that cannot change its workers lacks one that serves, or has one that must get no requests.
    func hasStaleWorkers(_ router: Instance) -> Bool {
        guard router.role == .router, seen[router].workers == .fixed, state.isServing else {
            return false
        }
        let wanted = state.lastingWorkers
        let lacksWorker = wanted.contains { !router.workers.contains($0) }
        if lacksWorker { return true }
        let unadmitted = state.running.filter { !$0.isAdmitted }.map { PlannedWorker($0.assignment) }
        return router.workers.contains { worker in
            guard !wanted.contains(worker) else { return false }
            let isPlanned = state.plan?.contains(worker.group) == true
            return unadmitted.contains(worker) || !isPlanned
        }
    }

    /// A router that does not agree yet with the traffic of an engine.
    func awaitedRouter(of engine: Instance) -> GroupName? {
        guard engine.role.isEngine else { return nil }
        let worker = PlannedWorker(engine.assignment)
        return state.instances.first { router in
            guard router.role == .router, router.takesTraffic else { return false }
            switch seen[router].workers {
            case .fixed:
                let agrees = router.workers.contains(worker) == engine.takesTraffic
                return !agrees && state.isServing
            case .listed(let urls):
                let agrees = urls.contains(worker.url) == engine.takesTraffic
                return !agrees && !isLeftBehind(router, with: engine)
            case .untold: return !isAbandoned(router)
            case .irrelevant: return false
            }
        }?.name
    }

    /// Whether the agent of a router has long been away, and clients have another router.
    private func isAbandoned(_ router: Instance) -> Bool {
        guard let absence = seen.absences[router.nodes[0]],
            isOver(.router(router.name), of: router.name, after: absence.duration)
        else { return false }
        return state.current.contains {
            $0.role == .router && seen.absences[$0.nodes[0]] == nil && seen[$0].verdict.answers == .yes
        }
    }

    /// Whether a router has not followed a change of an engine in time, although another router has.
    private func isLeftBehind(_ router: Instance, with engine: Instance) -> Bool {
        guard isOver(.router(router.name), of: engine.name, after: timeInStage(engine)) else { return false }
        // A withdrawn engine has its successor, so its end takes no service away.
        guard engine.takesTraffic else { return true }
        let url = PlannedWorker(engine.assignment).url
        return seen.instances.values.contains { other in
            guard case .listed(let urls) = other.workers else { return false }
            return urls.contains(url)
        }
    }

    /// Whether a router that was replaced for its workers has this one. It accepts requests for some seconds more.
    func hasFormerRouter(_ engine: Instance) -> Bool {
        state.instances.contains {
            $0.retirement?.reason == .workersChanged && $0.workers.contains(PlannedWorker(engine.assignment))
        }
    }
}
