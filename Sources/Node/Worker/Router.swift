// The routers on this node. The worker tells them which groups serve whenever generations start or end.

import Base
import ClusterState
import Planning
import Profiles
import Supervision
import WireProtocol

/// The state of the router process on this node.
struct RunningRouter: Sendable {
    let http: Endpoint
    var machine: RouterMachine
    /// What operators should know about a router with fixed workers.
    var notes: [NodeNote] = []
}

/// Finds the workers that this node cannot connect to, although the leader may reach them.
struct WorkerReach: Sendable {
    private static let interval = Duration.seconds(3)

    private var due: Instant? = .zero
    /// The failed attempts in a row.
    private(set) var misses: [Endpoint: Int] = [:]

    /// Whether to try the connections now.
    mutating func isDue(at now: Instant) -> Bool {
        guard let time = due, time <= now else { return false }
        due = nil
        return true
    }

    mutating func dialled(unreachable new: [Endpoint], at now: Instant) {
        misses = Dictionary(new.map { ($0, misses[$0, default: 0] + 1) }) { first, _ in first }
        due = new.isEmpty ? now + Self.interval : now
    }
}

extension Worker {
    /// Updates the workers of the router. A group whose generation has ended gets no more requests. A group that serves
    /// according to the leader gets requests again. For a group that is starting, the router uses its own health
    /// checks.
    mutating func reconcileRouters() {
        let running = shards.keys.filter {
            $0.group.role == .router && shards[$0]?.isRunning == true && wantedShards[$0] != nil
        }
        routers = routers.filter { running.contains($0.key) }
        guard !running.isEmpty else { return }
        let engines = state.instances.filter(\.role.isEngine)
        let admitted = engines.filter(\.isAdmitted)
        // The last group of a role stays in the list, because the leader may be wrong about it.
        var kept = admitted.filter { instance in
            summary(of: instance)?.condition != .down
                || !admitted.contains { $0.role == instance.role && isServing($0) }
        }
        if reach.isDue(at: now) {
            actions.append(.dial(kept.filter(isServing).map(\.assignment.http)))
        }
        let unreachable = unreachableWorkers.map(\.id)
        kept.removeAll { unreachable.contains($0.id) }
        func urls(_ instances: [Instance]) -> Set<String> {
            Set(instances.map(\.assignment).map { PlannedWorker($0).url })
        }
        let serving = kept.filter(isServing).map(\.assignment).map(PlannedWorker.init).map {
            RouterWorker(url: $0.url, role: $0.role, bootstrapPort: $0.bootstrapPort)
        }
        let gone: StaleWorkers = knowsAllWorkers ? .allExcept(urls(kept)) : .only(urls(engines).subtracting(urls(kept)))
        let incompatible = urls(
            state.retired.filter { old in kept.contains { !state.canPair(old, $0) } }
        ).subtracting(urls(kept))
        for shard in running.sorted() {
            guard let http = launchedGroup(of: shard)?.http else { continue }
            var router = routers[shard] ?? RunningRouter(http: http, machine: RouterMachine(at: now))
            router.machine.want(serving: serving, gone: gone, incompatible: incompatible, at: now)
            if let call = router.machine.tick(at: now) {
                actions.append(.callRouter(shard, http, call))
            }
            routers[shard] = router
        }
    }

    /// The serving groups that the router here must not use. Without any group of a role it gives up the floating
    /// address, which helps only if there is another router.
    var unreachableWorkers: [Instance] {
        guard !reach.misses.isEmpty, !routers.isEmpty else { return [] }
        let serving = state.instances.filter { $0.takesTraffic && summary(of: $0)?.answers == .yes }
        let reached = serving.filter { reach.misses[$0.assignment.http] == nil }
        let hasOtherRouter = reached.contains { $0.role == .router && !$0.has(local) }
        return serving.filter { worker in
            let misses = reach.misses[worker.assignment.http] ?? 0
            return reached.contains { $0.role == worker.role } ? misses >= 2 : misses >= 5 && hasOtherRouter
        }
    }

    /// Whether every engine that runs is in the state. A group that was never launched may have an engine whose launch
    /// was lost with the disks of nodes.
    private var knowsAllWorkers: Bool {
        view.agreed.isCaughtUp && state.plan?.names.allSatisfy { state.record(of: $0).generation != .none } == true
    }

    private func isServing(_ instance: Instance) -> Bool {
        let condition = summary(of: instance)?.condition
        return condition == .ready || condition == .degraded && instance.hasServed
    }

    mutating func routerAnswered(_ shard: ShardID, _ answer: RouterAnswer) {
        guard var router = routers[shard] else { return }
        defer { routers[shard] = router }
        if let call = router.machine.answered(answer, at: now) {
            actions.append(.callRouter(shard, router.http, call))
        }

        if case .failed = answer { return }
        var notes: [NodeNote] = []
        if case .fixed(let admits) = answer { notes = fixedRouterNotes(of: shard, admits) }
        for note in notes where !router.notes.contains(note) {
            log(.warning, note.text(on: local))
        }
        if case .fixed = answer { notes.append(.fixedWorkers(shard)) }
        router.notes = notes
    }

    /// Names the workers that get no requests. The router is not restarted for them: it registers a worker and closes a
    /// circuit breaker by itself when the worker answers.
    private func fixedRouterNotes(of shard: ShardID, _ admits: [String: Bool]) -> [NodeNote] {
        guard let instance = state.instance(shard.id) else { return [] }
        var notes: [NodeNote] = []
        for worker in instance.workers {
            if admits[worker.url] == false {
                notes.append(.openBreaker(router: shard.group, worker: worker.group, worker.http))
            } else if admits[worker.url] == nil, state.current(of: worker.group).map(isServing) ?? false {
                notes.append(.unregisteredWorker(router: shard.group, worker: worker.group, worker.http))
            }
        }
        // The launch has already reported a profile that cannot be translated.
        if let program = SGLang.known.routers.last(where: \.hasFixedWorkers),
            let profile = try? state.deployment(ofRevision: instance.revision)?.profile.withRouter(program.command)
        {
            notes += profile.routerWarnings.map { .routerWarning(router: shard.group, $0) }
        }
        return notes
    }
}
