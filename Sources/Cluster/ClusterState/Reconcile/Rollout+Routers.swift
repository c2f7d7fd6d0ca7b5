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
                return !agrees && !isReachedElsewhere(engine)
            case .untold: return !isAbandoned(router)
            case .irrelevant: return false
            }
        }?.name
    }

    /// Whether the agent of a router has long been away, and clients have another router.
    private func isAbandoned(_ router: Instance) -> Bool {
        guard let absence = seen.absences[router.nodes[0]], situation.hasPassed(timing.obstacleLimit, absence.duration)
        else { return false }
        return state.current.contains {
            $0.role == .router && seen.absences[$0.nodes[0]] == nil && seen[$0].verdict.answers == .yes
        }
    }

    /// Whether an engine has long served through some router. One that still lacks it cannot reach it, and is not
    /// awaited.
    private func isReachedElsewhere(_ engine: Instance) -> Bool {
        guard engine.takesTraffic, let since = engine.servesSince, situation.hasCome(since + timing.obstacleLimit)
        else { return false }
        let url = PlannedWorker(engine.assignment).url
        return seen.instances.values.contains { router in
            guard case .listed(let urls) = router.workers else { return false }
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
