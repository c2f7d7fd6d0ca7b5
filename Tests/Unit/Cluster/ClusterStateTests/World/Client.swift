// The judge of the world. It knows the processes, the faults and the orders that were given. It reads nothing of the agreed
// state, so no reason of the product can excuse anything.

import Base
import ClusterState
import Planning
import Profiles
import Supervision

struct Client {
    /// The first thing that went wrong.
    private(set) var complaint: String?
    private(set) var isServed = false
    /// The deployment that the operator has applied last, unless that cannot load.
    var wanted: Deployment?
    private(set) var drained: Set<NodeID> = []
    /// The time of the last fault, repair or order.
    var lastChange = Duration.zero
    /// Whether an order has accepted an interruption of the service.
    var acceptsInterruption = false

    /// Whether the wanted profile has ever lacked nodes or storage, or a node has had a defect.
    private var hadTrouble = false

    /// Whether the wanted deployment has not given any right answer yet. Its tests then restart nothing.
    private var isUntried = false
    /// Since when it gives right answers. A test shows that only after its own time.
    private var rightSince: Duration?
    private var lastOutage = Duration.zero
    /// When a defect will end the newest engine of a group, if no sound node was free at its launch.
    private var forcedDeaths: [GroupName: Duration] = [:]
    private var harmfulSince: [InstanceID: Duration] = [:]

    /// Only an operator ends a fallback, so it must not begin without need.
    mutating func started(_ engine: World.Engine, in world: World) {
        let used = world.engines.values.filter { $0.role.isEngine && $0.goneAt == nil }
            .flatMap(\.assignment.nodes)
        let hasSpare = world.nodes.map(\.node).contains {
            isSound($0, in: world) && !(used + engine.assignment.nodes).contains($0)
        }
        if engine.role.isEngine {
            forcedDeaths[engine.assignment.name] = hasSpare ? nil : engine.death?.time
        }
        if engine.role.isEngine, wanted?.profile.role(engine.role) == nil, !hadTrouble {
            complain("a fallback begins, although the wanted profile has always had its nodes")
        }
    }

    mutating func complain(_ text: String) { complaint = complaint ?? text }

    mutating func heard(_ order: Order, at now: Duration) {
        lastChange = now
        switch order {
        case .apply(let new, _) where new.canServe: (wanted, isUntried) = (new, true)
        case .cordon(let node, _, _): drained.insert(node)
        case .uncordon(let node): drained.remove(node)
        default: break
        }
    }

    /// The prefill and decode engines that a router sends requests through together.
    func pairs(in world: World) -> [(prefill: InstanceID, decode: InstanceID)] {
        workers(in: world).flatMap { workers in
            workers.filter { $0.group.role == .prefill }.flatMap { prefill in
                workers.filter { $0.group.role == .decode }.map { (prefill, $0) }
            }
        }
    }

    /// For each router that answers, its workers that answer. A router serves only the layout for which it was started.
    private func workers(in world: World) -> [[InstanceID]] {
        world.engines.filter { $0.value.role == .router && world.answers($0.key) }.map {
            _, router in
            router.workers.filter {
                world.answers($0) && $0.group.role.flatMap(router.deployment.profile.role) != nil
            }
        }
    }

    mutating func judge(_ world: World, isCausedByCluster: Bool) {
        let (pairs, wasServed) = (pairs(in: world), isServed)
        isServed =
            pairs.contains(where: world.transfers)
            || workers(in: world).joined().contains { $0.group.role == .mixed && world.works($0) }
        judgeEjections(world)
        let engines = world.engines.filter { $0.value.role.isEngine && world.answers($0.key) }
        let isRight =
            isServed && isUntried
            && engines.values.allSatisfy { wanted?.runsTheSame($0.assignment) ?? false }
        rightSince = isRight ? rightSince ?? world.now : nil
        if let rightSince, world.now - rightSince >= Leader.testTime { isUntried = false }
        hadTrouble =
            hadTrouble || !world.defects.isEmpty || world.storageReturns > .zero
            || soundNodes(in: world) < wanted?.profile.leastNodes ?? 0
        for (prefill, decode) in pairs {
            if world.engines[prefill]?.deployment.modelPath
                != world.engines[decode]?.deployment.modelPath
            {
                complain(
                    "a router pairs \(prefill.group) and \(decode.group), which have different weights"
                )
            }
            if world.memfabric == "1.3.0", world.engines[prefill]?.met.values.reduce(0, +) ?? 0 > 64
            {
                complain("\(prefill.group) meets more decode ranks than MemFabric can")
            }
        }
        // A decision cannot know of a fault that is too new, or that comes before the routers have followed it.
        func isNew(_ time: Duration?, noticedAfter delay: Duration) -> Bool {
            time.map { (.zero...delay + World.routerDelay).contains(world.now - $0) } ?? false
        }
        let isRace = world.engines.values.contains {
            isNew($0.death?.time, noticedAfter: Leader.noticeTime)
                || isNew($0.hangsSince, noticedAfter: Leader.testTime * 2)
        }
        if wasServed, !isServed, isCausedByCluster, !acceptsInterruption, !isRace {
            complain("the cluster has interrupted the service, and no order allows that")
        }
        if wasServed != isServed {
            // A suspicion expires, so a node that is still defective may get an engine again if no other is free.
            if wasServed, forcedDeaths.values.contains(world.now),
                world.now - lastOutage > FailureSeries.memory
            {
                lastChange = world.now
            }
            lastOutage = world.now
        }
        if !isServed, let deadline = deadline(in: world), world.now >= deadline {
            complain(
                "sound nodes suffice, and the client has no answer \(Int((world.now - lastChange).inSeconds)) s after the last change"
            )
        }
    }

    /// A router must not keep a bad engine beside a good one of its role. The world looks only every ten seconds.
    private mutating func judgeEjections(_ world: World) {
        let workers = Set(workers(in: world).joined())
        func isGood(_ id: InstanceID) -> Bool { world.works(id) && !world.has(.slow, id) }
        let harmful = workers.filter { bad in
            isServed && !isGood(bad)
                && workers.contains {
                    $0.group.role == bad.group.role && $0.group != bad.group && isGood($0)
                }
        }
        harmfulSince = Dictionary(
            uniqueKeysWithValues: harmful.map { ($0, harmfulSince[$0] ?? world.now) })
        for (id, since) in harmfulSince where world.now - max(since, lastChange) > .seconds(40) {
            complain("\(id.group) harms requests beside a sound group")
        }
    }

    func soundNodes(in world: World) -> Int {
        world.nodes.count { isSound($0.node, in: world) }
    }

    private func isSound(_ node: NodeID, in world: World) -> Bool {
        world.downSince[node] == nil && world.defects[node] == nil && !drained.contains(node)
    }

    /// The groups of a role to which a router sends requests.
    func servingGroups(of role: Role, in world: World) -> Int {
        Set(workers(in: world).joined().map(\.group)).count { $0.role == role }
    }

    /// From when on every request must be answered. Nil if the sound nodes do not suffice.
    func deadline(in world: World) -> Duration? {
        let sound = soundNodes(in: world)
        if isUntried, world.engines.keys.contains(where: { world.answers($0) && !world.works($0) })
        {
            return nil
        }
        guard let wanted, wanted.profiles.contains(where: { $0.leastNodes <= sound }) else {
            return nil
        }
        return max(lastChange, world.storageReturns) + Self.bound(in: world)
    }

    /// Without a defect, a pause and two loads must do: a load may be under way in vain. A defect shows only by failures, and
    /// its logs may blame the wrong node, so each costs some attempts.
    static func bound(in world: World) -> Duration {
        let attempt = world.load + Timing().backoffLimit
        return attempt + world.load + .seconds(300) + attempt * (6 * world.defects.count)
    }
}

extension Profile {
    /// The nodes that one group of each role needs.
    var leastNodes: Int { roles.map(\.nodes).reduce(0, +) }
}

extension Deployment {
    fileprivate var canServe: Bool {
        modelPath != World.missingPath
            && !(profile.router?.arguments.contains(World.badArgument) ?? false)
            && !profile.roles.flatMap(\.environment).contains(
                where: [World.badVariable, World.nonsenseVariable].contains)
    }
}
