// The part of the judge that watches replacements: an order has one attempt, and an old group stays until the new one
// is good. It sees only processes and orders.

import Base
import ClusterState
import Planning
import Profiles
import Supervision

struct SuccessorJudge {
    /// The time in which the old group must have the requests again. The tests need most of it for a hang.
    private static let handBack = Leader.findingTime + .seconds(15)

    private var orderedAt = Duration.zero
    /// The engines that have loaded beside a serving one of their group since the last order, by that predecessor.
    private var successors: [InstanceID: InstanceID] = [:]
    /// Since when a client gets no answer, although loaded engines could give one.
    private var unusedSince: Duration?

    /// An order, a rollback or a fallback allows new attempts.
    mutating func begin(at now: Duration) { (orderedAt, successors) = (now, [:]) }

    // Each function below returns its complaint.

    mutating func started(_ engine: World.Engine, as id: InstanceID, in world: World) -> String? {
        let workers = world.engines.filter { world.answers($0.key) }.values.flatMap(\.workers)
        // The routers still have an engine that has just given up its requests.
        guard let old = workers.first(where: { $0.group == id.group && world.works($0) }),
            world.state.instance(old)?.stage != .withdrawn
        else { return nil }
        defer { successors[old] = id }
        // No operator has ordered the begin or the end of a fallback, or what MemFabric demands for a repair.
        guard let first = successors[old], world.state.revisions.last?.isWanted == true,
            world.state.hasTrial || world.state.instance(old)?.pairing.isAtRankLimit != true,
            world.state.record(of: id.group).lastFailure?.generation == first.generation
        else { return nil }
        return "\(id.group) gets a second successor beside its serving predecessor"
    }

    /// Without a second trouble, the old group stays until one with the change has served for `settle_after`.
    func stopped(_ id: InstanceID, in world: World) -> String? {
        guard let old = world.engines[id], let new = successors[id].flatMap({ world.engines[$0] }),
            !new.deployment.runsTheSame(old.assignment), world.works(id), world.client.isServed,
            world.client.lastChange <= orderedAt, !world.client.hadFaultSinceOrder, !world.state.isRolledBack
        else { return nil }
        // An earlier order has asked for its end.
        if world.client.restarted.contains(id) || !world.client.drained.isDisjoint(with: old.nodes) { return nil }
        let first = world.engines.values.filter { $0.role == old.role && $0.deployment == new.deployment }
        guard first.allSatisfy({ world.now - $0.loadedAt < Timing().settleAfter }), !world.excuses(.oldGroupIsUseless)
        else { return nil }
        return "the old \(id.group) is ended during the trial"
    }

    mutating func judge(_ world: World, isServed: Bool) -> String? {
        let isUnused = !isServed && (!successors.isEmpty || world.state.isRolledBack)
        unusedSince = isUnused && couldAnswer(world) ? unusedSince ?? world.now : nil
        guard let unusedSince, world.now - max(unusedSince, world.client.lastChange) > Self.handBack else { return nil }
        return "the client has no answer, although a loaded old group could serve"
    }

    private func couldAnswer(_ world: World) -> Bool {
        guard !world.excuses(.agentIsAway) else { return false }
        let routers = world.engines.filter { $0.value.role == .router && world.answers($0.key) }.values
        let working = world.engines.filter { id, engine in
            world.works(id) && routers.contains { $0.launch.roles.contains(engine.role) }
        }
        return working.contains { one, engine in
            engine.role == .mixed
                || working.contains { other, partner in
                    engine.role == .prefill && partner.role == .decode && world.transfers(from: one, to: other)
                        && engine.deployment.modelPath == partner.deployment.modelPath
                }
        }
    }
}
