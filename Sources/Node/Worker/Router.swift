// The router on this node, if there is one. The worker tells it which groups serve whenever generations start or end.

import Base
import ClusterState
import Planning
import Profiles
import Supervision
import WireProtocol

/// The state of the router process on this node.
struct RunningRouter: Sendable {
    let shard: ShardID
    let http: Endpoint
    var machine: RouterMachine
    /// What operators should know about a router with fixed workers.
    var notes: [String] = []
}

extension Worker {
    /// Updates the workers of the router. A group whose generation has ended gets no more requests. A group that serves
    /// according to the leader gets requests again. For a group that is starting, the router uses its own health
    /// checks.
    mutating func reconcileRouter() {
        let running = shards.keys.first { $0.group.name == Role.router.rawValue }
        guard let running, let group = wantedShards[running], shards[running]?.isRunning == true
        else {
            router = nil
            return
        }
        if router?.shard != running {
            router = RunningRouter(
                shard: running, http: group.http, machine: RouterMachine(at: now))
        }
        var serving: [RouterWorker] = []
        var gone: Set<String> = []
        for planned in group.workers {
            let record = state.record(of: planned.group)
            let worker = record.launched.map(PlannedWorker.init) ?? planned
            let url = "http://\(worker.http)"
            if record.phase != .running {
                gone.insert(url)
            } else if isServing(worker.group) {
                serving.append(
                    RouterWorker(url: url, role: worker.role, bootstrapPort: worker.bootstrapPort))
            }
            // The group runs at a different address than the router was launched with. One of the two has not moved
            // yet.
            if planned.http != worker.http { gone.insert("http://\(planned.http)") }
        }
        gone.subtract(serving.map(\.url))
        let now = now
        router?.machine.want(serving: serving, gone: gone, at: now)
        if let call = router?.machine.tick(at: now) {
            actions.append(.callRouter(running, group.http, call))
        }
    }

    private func isServing(_ group: GroupName) -> Bool {
        let condition = leaderView[group]?.condition
        return condition == .ready || condition == .degraded && state.record(of: group).hasServed
    }

    mutating func routerAnswered(_ shard: ShardID, _ answer: RouterAnswer) {
        guard router?.shard == shard, let http = router?.http else { return }
        let now = now
        if let call = router?.machine.answered(answer, at: now) {
            actions.append(.callRouter(shard, http, call))
        }
        if case .failed = answer { return }
        var notes: [String] = []
        if case .fixed(let admits) = answer { notes = fixedRouterNotes(of: shard, admits) }
        for note in notes where router?.notes.contains(note) == false {
            log(.warning, note)
        }
        router?.notes = notes
    }

    /// Names the workers that get no requests. The router is not restarted for them: it registers a worker and closes a
    /// circuit breaker by itself when the worker answers.
    private mutating func fixedRouterNotes(of shard: ShardID, _ admits: [String: Bool]) -> [String]
    {
        var notes: [String] = []
        for worker in launchedGroup(of: shard)?.workers ?? [] {
            let url = "http://\(worker.http)"
            if admits[url] == false {
                notes.append(
                    "requests to \(worker.group) at \(url) have failed, so its circuit breaker is "
                        + "open; see `glm-agent logs \(worker.group)/0`")
            } else if admits[url] == nil, isServing(worker.group) {
                notes.append(
                    "\(worker.group) serves at \(url), but is not registered; see `glm-agent logs router`"
                )
            }
        }
        // The launch has already reported a profile that cannot be read or translated.
        if let deployment = state.deployment(
            ofRevision: state.record(of: shard.group).revision),
            let program = SGLang.known.routers.last(where: \.hasFixedWorkers),
            let profile = try? deployment.profile.withRouter(program.command)
        {
            notes += profile.routerWarnings
        }
        return notes.map { "router: \($0)" }
    }
}
