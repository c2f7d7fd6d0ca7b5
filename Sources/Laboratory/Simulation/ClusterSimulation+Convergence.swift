// Checks whether the cluster has converged: the state that the nodes report must match the real state.

import Base
import ClusterState
import Consensus
import Node
import Planning
import Supervision
import WireProtocol

extension ClusterSimulation {
    /// The leader sends its view every two seconds.
    private static let oldestViewSeconds = 2.5

    /// After all repairs, the cluster must converge in time and then stay stable.
    mutating func awaitConvergence() {
        // Random launch obstacles continue after the repairs, and each delays a launch by up to ten seconds.
        let limit = configuration.convergenceLimit * (configuration.obstacleChance > 0 ? 2 : 1)
        let end = now + limit
        var converged = false
        while !converged, now < end, invariants.violation == nil {
            converged = advance(upTo: .seconds(3)) {
                $0.hasConverged && $0.newestMachine?.state.isFallback == false
            }
            if !converged { reportRepairs() }
        }

        if !converged {
            invariants.broken(
                "not converged \(limit) after the last fault: \(missing)")
        }
        let launches = counters["launches"]
        advance(to: now + configuration.calmEnd)
        // The leader may begin to replace a voter just before it learns of that voter's return. The voter is then on
        // probation for ten seconds.
        advance(upTo: .seconds(12)) { $0.isRosterSettled }
        invariants.checkEnd(self)
        if !serves { invariants.broken("the cluster has converged, and a client gets no answer") }
        invariants.broken(unreportedRank)
        if counters["launches"] != launches || !hasConverged {
            invariants.broken("the cluster had converged and did not stay so: \(missing)")
        }
    }

    /// An operator ends a fallback, accepts an interruption, and tells the cluster that the nodes with a long hold are repaired.
    private mutating func reportRepairs() {
        guard let state = newestMachine?.state else { return }
        for lost in state.lostNodes where lost.losses > 1 {
            askAnyMember(.propose(.uncordon(lost.node)))
        }
        for node in state.avoidedNodes { askAnyMember(.propose(.uncordon(node))) }
        // Two faults of the same kind may hit two starts of one group.
        for record in state.groups {
            guard case .failed = record.phase else { continue }
            askAnyMember(.propose(.start(record.name)))
        }
        if state.isFallback, let wanted = state.wantedRevision {
            askAnyMember(.propose(.apply(wanted.deployment)))
        } else if !state.strategy.mayInterrupt, let deployment = state.deployment {
            let restarted = state.groups.first { $0.isRestartOrdered && $0.phase == .running }
            askAnyMember(.propose(restarted.map { .restart($0.name) } ?? .apply(deployment)))
        }
    }

    /// Whether all nodes know the same leader and report that everything wanted serves, and whether that is true.
    var hasConverged: Bool {
        guard newestMachine?.state.plan?.unplaced.isEmpty == true, arePlacedGroupsAsPlanned,
            doAllPairsTransfer, isRosterSettled, let leader = newestMachine?.consensus.leader
        else {
            return false
        }
        let members = memberIndices
        let outside = hosts.indices.filter { hosts[$0].isInService && !members.contains($0) }
        guard outside.allSatisfy({ machines[$0]?.isOutside == true }) else { return false }
        return members.allSatisfy { index in
            guard let machine = machines[index], machine.consensus.leader == leader else {
                return false
            }
            let status = machine.status(at: now, wall: wall(of: index))
            // The leader sends no view to a node that it does not hear. Such a node still shows its last one.
            guard let age = status.ageSeconds, age <= Self.oldestViewSeconds else { return false }
            // During a rollout everything may serve, but not yet with the wanted deployment.
            return status.ready && status.rollout == nil
        }
    }

    /// Whether exactly the engines of the plan run, each on its node. No engine may
    /// hang, and the router must know all workers.
    var arePlacedGroupsAsPlanned: Bool {
        guard let newest = newestMachine, let plan = newest.state.plan else { return false }
        var running = 0
        for group in plan.groups {
            let record = newest.state.record(of: group.name)
            guard record.phase == .running, record.launched == group else { return false }
            for (rank, planned) in group.ranks.enumerated() {
                let shard = ShardID(
                    group: group.name, generation: record.generation, rank: NodeRank(rank))
                guard let index = indexOfNode[planned.node],
                    let engine = hosts[index].engines[shard], !engine.isWedged,
                    Set(engine.workers) == Set(group.role == .router ? plan.workers.map(\.url) : [])
                else { return false }
                running += 1
            }
        }
        return running == hosts.map(\.engines.count).reduce(0, +)
    }

    /// The reason why the cluster has not converged.
    var missing: String {
        (isRosterSettled ? "" : "the roster is not settled: \(rosterText) | ") + machinesText
    }

    private var rosterText: String {
        let machine = newestMachine
        let nodes = machine?.state.roster.nodes.map(\.node.name).joined(separator: ", ") ?? ""
        return "\(nodes); \(machine.map { "\($0.consensus.participants)" } ?? "")"
    }

    private var machinesText: String {
        machines.enumerated().filter { hosts[$0.offset].isInService }.map { index, machine in
            guard let machine else { return "\(nodes[index].node) is down" }
            let status = machine.status(at: now, wall: wall(of: index))
            let reasons = status.reasons.joined(separator: "; ")
            let engines = hosts[index].engines.keys.sorted().map { shard in
                "\(shard)\(hosts[index].engines[shard]?.isWedged == true ? " (wedged)" : "")"
            }
            let own = status.groups.flatMap { group in
                group.ranks.filter { $0.node == nodes[index].node.name && $0.state != .ready }
                    .map { "\(group.name)/\($0.rank) is \($0.state) (\($0.why))" }
            }
            return "\(nodes[index].node): \(own.joined(separator: ", ")), "
                + "leader \(status.leader ?? "none"), runs \(engines), "
                + "says: \(reasons.isEmpty ? "ready" : reasons)"
        }.joined(separator: " | ")
    }
}
