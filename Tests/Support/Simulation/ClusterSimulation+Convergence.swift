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

    /// After all repairs, the cluster must converge in time and then stay stable. Only a halted rollout gets help.
    mutating func awaitConvergence() {
        // Random launch obstacles continue after the repairs, and each delays a launch by up to ten seconds.
        let limit = configuration.convergenceLimit * (configuration.obstacleChance > 0 ? 2 : 1)
        // A view from before the repairs does not show that the streams are open again.
        let viewTime = Duration.seconds(Self.oldestViewSeconds)
        advance(to: now + viewTime)
        let isSettled = { (cluster: ClusterSimulation) in
            guard cluster.newestMachine?.state.pause == nil, !cluster.owesReturn else { return false }
            // A cut may last beyond the period of the faults, and the cluster may seem well for a moment.
            return !cluster.network.pairs.contains { cluster.network[$0].isCut }
                && cluster.hasConverged || cluster.restsAsOrdered
        }
        let longestTrial = longestTrial
        if !advance(upTo: limit - viewTime, until: isSettled) {
            // Several obstacles in a row taint a node for ten minutes. That would be a fault after the last one.
            let obstacleChance = configuration.obstacleChance
            configuration.obstacleChance = 0
            defer { configuration.obstacleChance = obstacleChance }
            // A node that has flapped gets a rank only after its hold.
            guard
                advance(upTo: longestHold, until: isSettled) || advance(upTo: longestReturn, until: isSettled)
                    || advance(upTo: longestTrial, until: isSettled)
                    || resumeHaltedRollout() && advance(upTo: limit, until: isSettled)
            else {
                return invariants.broken("not converged \(limit) after the last fault: \(missing)")
            }
        }
        guard hasConverged else { return invariants.checkEnd(self) }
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

    /// A rollout without a trial halts after a successor has failed. The old groups must serve, and the status must
    /// call the operator, who then restarts the group.
    private mutating func resumeHaltedRollout() -> Bool {
        guard haltWhileServing != nil, let state: ReplicatedState = newestMachine?.state,
            let group: GroupName = state.groupThatHaltsRollout, let old: Instance = state.current(of: group),
            state.record(of: group).lastFailure.map({ $0.generation > old.generation }) == true
        else { return false }
        askAnyMember(.propose(.restart(group)))
        return true
    }

    /// Whether a fallback runs that must end by itself.
    private var owesReturn: Bool {
        guard let state = newestMachine?.state else { return false }
        return state.isFallback && !state.fallback.stays
    }

    /// The time for the return from a fallback. Two failed returns make its wait four times as long.
    private var longestReturn: Duration {
        guard owesReturn || newestMachine?.state.isPlannedReturn == true else { return .zero }
        let load = configuration.loads.upperBound + Self.probeDelay
        return Limits(configuration.deployment.policy.timing, load: load).fallback * 4 + configuration.convergenceLimit
    }

    /// The time for the trials of all roles, one after the other. Zero unless a change is open.
    private var longestTrial: Duration {
        guard let state = newestMachine?.state, state.wayBack != nil else { return .zero }
        return configuration.deployment.policy.timing.settleAfter * 3 + configuration.convergenceLimit
    }

    /// The rest of the longest hold of a node, and then the time for the groups that wait for it. Zero without a hold.
    private var longestHold: Duration {
        let losses = (newestMachine?.state.taints ?? []).compactMap { taint -> Int? in
            if case .losses(let count) = taint.cause, count > 1 { count } else { nil }
        }
        let timing = configuration.deployment.policy.timing
        return losses.max().map {
            Limits(timing).returnedNode(losses: $0) + configuration.convergenceLimit
        } ?? .zero
    }

    /// Whether the cluster may rest although it does not run as wanted, when all faults and orders are over. It may if
    /// a launch that has never served was given up, and if it serves and an operator has refused the interruption that
    /// a change needs.
    var restsAsOrdered: Bool {
        guard now > faultsBegin + configuration.faultPeriod + .seconds(60),
            let state = newestMachine?.state
        else { return false }
        let givenUp = state.groups.filter { $0.isGivenUp && state.isWanted($0.name) }
        guard givenUp.isEmpty else { return !invariants.hasServed(state.deployment) }
        return invariants.isInterruptionRefused && haltWhileServing != nil
    }

    /// Whether the cluster serves, and its status asks for the downtime that an operator has refused.
    var awaitsConsent: Bool {
        invariants.isInterruptionRefused && haltWhileServing?.contains("only with an interruption") == true
    }

    /// Why a change has halted, in the words of the status. Nil if none has, or if the cluster does not serve.
    private var haltWhileServing: String? {
        guard serves, let machine: NodeMachine = newestMachine,
            let index: Int = indexOfNode[machine.configuration.local],
            let rollout: ClusterStatus.Rollout = machine.status(at: now, wall: wall(of: index)).rollout,
            rollout.isHalted
        else { return nil }
        return rollout.waits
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
            guard let current = newest.state.current(of: group.name), current.assignment == group else { return false }
            for (rank, planned) in group.ranks.enumerated() {
                let shard = current.shard(NodeRank(rank))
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
                + "leader \(status.leader ?? "none") as of \(status.ageSeconds ?? .infinity) s ago, runs \(engines), "
                + "says: \(reasons.isEmpty ? "ready" : reasons)"
        }.joined(separator: " | ")
    }
}
