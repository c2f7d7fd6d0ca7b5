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
    var notes: [NodeNote] = []
}

extension Worker {
    /// Updates the workers of the router. A group whose generation has ended gets no more requests. A group that serves
    /// according to the leader gets requests again. For a group that is starting, the router uses its own health
    /// checks.
    mutating func reconcileRouter() {
        let running = shards.keys.filter { launchedGroup(of: $0)?.role == .router }.min()
        guard let running, let group = wantedShards[running], shards[running]?.isRunning == true
        else {
            router = nil
            return
        }
        if router?.shard != running {
            router = RunningRouter(
                shard: running, http: group.http, machine: RouterMachine(at: now))
        }
        let engines = state.groups.filter { $0.launched?.role.isEngine == true }
        let launched = engines.filter { $0.phase == .running }
        // The last group of a role stays in the list, because the leader may be wrong about it.
        let workers = launched.filter { record in
            summary(of: record)?.condition != .down
                || !launched.contains { $0.name.role == record.name.role && isServing($0.name) }
        }.compactMap(\.launched).map(PlannedWorker.init)
        let serving = workers.filter { isServing($0.group) }.map {
            RouterWorker(url: $0.url, role: $0.role, bootstrapPort: $0.bootstrapPort)
        }
        let kept = Set(workers.map(\.url))
        let gone: StaleWorkers =
            knowsAllWorkers
            ? .allExcept(kept)
            : .only(
                Set(engines.compactMap(\.launched).map { PlannedWorker($0).url }).subtracting(kept))
        let now = now
        router?.machine.want(serving: serving, gone: gone, at: now)
        if let call = router?.machine.tick(at: now) {
            actions.append(.callRouter(running, group.http, call))
        }
    }

    /// Whether every engine that runs is in the state. A group that was never launched may have an engine whose launch
    /// was lost with the disks of nodes.
    private var knowsAllWorkers: Bool {
        view.agreed.isCaughtUp
            && state.plan?.names.allSatisfy { state.record(of: $0).phase != .idle } == true
    }

    private func isServing(_ group: GroupName) -> Bool {
        let condition = summary(of: state.record(of: group))?.condition
        return condition == .ready || condition == .degraded && state.record(of: group).hasServed
    }

    mutating func routerAnswered(_ shard: ShardID, _ answer: RouterAnswer) {
        guard router?.shard == shard, let http = router?.http else { return }
        let now = now
        if let call = router?.machine.answered(answer, at: now) {
            actions.append(.callRouter(shard, http, call))
        }
        if case .failed = answer { return }
        var notes: [NodeNote] = []
        if case .fixed(let admits) = answer { notes = fixedRouterNotes(of: shard, admits) }
        for note in notes where router?.notes.contains(note) == false {
            log(.warning, note.text(on: local))
        }
        if case .fixed = answer { notes.append(.fixedWorkers(shard)) }
        router?.notes = notes
    }

    /// Names the workers that get no requests. The router is not restarted for them: it registers a worker and closes a
    /// circuit breaker by itself when the worker answers.
    private func fixedRouterNotes(of shard: ShardID, _ admits: [String: Bool]) -> [NodeNote] {
        let record = state.record(of: shard.group)
        var notes: [NodeNote] = []
        for worker in record.workers {
            if admits[worker.url] == false {
                notes.append(.openBreaker(router: shard.group, worker: worker.group, worker.http))
            } else if admits[worker.url] == nil, isServing(worker.group) {
                notes.append(
                    .unregisteredWorker(router: shard.group, worker: worker.group, worker.http))
            }
        }
        // The launch has already reported a profile that cannot be translated.
        if let program = SGLang.known.routers.last(where: \.hasFixedWorkers),
            let profile = try? state.deployment(ofRevision: record.revision)?.profile.withRouter(
                program.command)
        {
            notes += profile.routerWarnings.map { .routerWarning(router: shard.group, $0) }
        }
        return notes
    }
}
