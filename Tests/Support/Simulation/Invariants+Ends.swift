// The reasons for which a generation may end. Each reason that a leader gives is compared with what has really
// happened.

import Doctor
import Base
import ClusterState
import Consensus
import Planning
import Profiles
import Supervision

extension Invariants {
    /// A leader may lose its quorum after a proposal. The proposal may be committed later, when the node concerned has
    /// already returned.
    static let lateAgreement = Duration.seconds(20)

    /// A generation may end only for one of these reasons: one of its engines ended, MemFabric requires it, one of its
    /// nodes was absent for longer than the stable view, an operator ordered it, or its plan changed.
    mutating func checkEnd(
        _ instance: Instance, _ reason: EndReason, _ state: ReplicatedState, hosts: [SimulatedHost], at now: Instant
    ) {
        self[Launch(instance)].endReason = reason
        switch reason {
        case .nodeLost, .failedAfterLoss: checkIsSilent(instance, hosts: hosts, at: now)
        case .drained
        where instance.nodes.contains(where: {
            hosts[indexOfNode[$0] ?? 0].defect != nil && state.nodeFinding(of: $0)?.level == .fault
        }): return
        default: break
        }
        guard !isJustified(instance, reason, state, at: now) else { return }
        broken("\(instance.name) of generation \(instance.generation) is ended without a reason: " + reason.text)
    }

    private mutating func checkIsSilent(_ instance: Instance, hosts: [SimulatedHost], at now: Instant) {
        if !self[Launch(instance)].hasFailed, serves(instance, hosts: hosts, at: now) {
            broken("\(instance.name) is ended for a lost node, although its engine answers")
        }
    }

    private func isJustified(
        _ instance: Instance, _ reason: EndReason, _ state: ReplicatedState, at now: Instant
    ) -> Bool {
        let planned = state.plan?.group(instance.name)
        let history = self[Launch(instance)]
        // An operator has removed or drained one of its nodes.
        let mustLeave = instance.nodes.contains(where: rosters.departed.contains) || maintenance.excuses(instance)
        switch reason {
        case .canaryFailed: return history.hasFailed || history.hasFailedTransfer
        case .rankFailed, .loadStalled, .accused:
            return history.hasFailed || wasDelayedInLoad(instance, at: now)

        case .nodeLost, .failedAfterLoss:
            let index = reason.place.flatMap { indexOfNode[$0.node] } ?? 0
            // If loading takes too long, the cause may be a node that is absent at that moment.
            return history.hasFailed || wasDelayedInLoad(instance, at: now)
                || disturbances.lasted(stableView - .seconds(2), of: index, within: Self.lateAgreement, at: now)
        case .stopped, .restarted, .forcedOut, .revoked:
            return everythingTouched || touched.contains(instance.name)
                || maintenance.excuses(instance)
                || instance.nodes.contains { state.roster.credentials[$0]?.isRevoked ?? false }
        case .softwareChanged:
            // An adopted launch has no version. Otherwise only an operator changes the software or the engine.
            return instance.sglang == nil || touched.contains(instance.name) || isApplyOrdered
        case .storeLost(let name, _):
            let owner = state.current(of: name)
            return mayShareStore(instance)
                && (owner == nil || owner?.generation != instance.storeGeneration || state.plan?.storeOwner != name)
        case .preempted(let taker):
            let isBorrowed = state.retired.contains {
                $0.name.role == taker.role && $0.name != instance.name
            }
            // The next plan may be committed together with the end.
            guard planned == nil else { return yieldsNodes(instance, state) || endsWithPeer(instance, taker, state) }
            return mustLeave || isBorrowed || wasObsolete(instance, state) || mayPreempt(instance, for: taker, state)
        case .jointRestart:
            return fabric.breaksLoneRestarts && histories.values.contains(where: \.hasFailedTransfer)
        case .decodeRankLimit:
            // A prefill group may be replaced before the decode successor is launched.
            let next = instance.retirement == nil ? nil : state.latest(of: Role.decode.group(0))?.assignment
            return instance.name.role == .prefill
                && decodeRanks(since: history) + (next.map(SimulatedFabric.ranks) ?? 0) > fabric.decodeRankLimit

        // The simulated routers change their workers while they run.
        case .workersChanged: return false
        // It takes a change back, and the rollback ends the instance.
        case .tooSlow: return false
        case .planChanged, .deploymentChanged, .removed, .drained, .launchLost:
            // Every engine depends on the address of a shared store. Ranks move only while the group does not run.
            let hasMoved = planned?.ranks != instance.assignment.ranks

            return isChanged(instance, reason, state) || !hasMoved && mayShareStore(instance)
                || planned?.role == .router
                || yieldsNodes(instance, state)
                || mustLeave
        }
    }

    /// Whether a revision has asked for another launch than this one, or for none. That revision may be rolled back by
    /// now.
    private func isChanged(_ instance: Instance, _ reason: EndReason, _ state: ReplicatedState) -> Bool {
        guard isApplyOrdered else { return false }
        if instance.revision < state.revision { return true }
        return reason != .planChanged
            && state.revisions.contains {
                !$0.deployment.runsTheSame(instance.assignment)
                    || $0.deployment.profile.groups(of: instance.role) <= instance.assignment.index
            }
    }

    /// Whether a generation could not pair with the groups that are launched now.
    private func wasObsolete(_ instance: Instance, _ state: ReplicatedState) -> Bool {
        if instance.pairing.isAtRankLimit { return true }
        return state.deployment.flatMap {
            state.deployment(ofRevision: instance.revision)?.canPair(with: $0)
        } == false
    }

    /// Whether another role takes nodes of a group. The group may get other nodes for them.
    private func yieldsNodes(_ instance: Instance, _ state: ReplicatedState) -> Bool {
        (state.plan?.groups ?? []).contains {
            $0.role.isEngine && $0.ranks.contains { instance.has($0.node) }
                && $0.role != instance.name.role && mayPreempt(instance, for: $0.name, state)
        }
    }

    /// A leader that does not know the MemFabric of a group must assume that its store is shared.
    private func mayShareStore(_ instance: Instance) -> Bool {
        fabric.sharesStore || instance.pairing.rule == nil
    }

    /// A group gives up its nodes only for a role of which no other group runs, and only if its own role keeps a group.
    private func mayPreempt(_ instance: Instance, for taker: GroupName, _ state: ReplicatedState) -> Bool {
        let groups = state.plan?.groups ?? []
        return groups.contains { $0.role == instance.name.role }
            && !groups.contains {
                $0.role == taker.role && $0.name != taker && state.isWanted($0.name)
                    && state.current(of: $0.name)?.hasLoaded ?? false
            }
    }

    /// Protocols/supervision.md, "A bad node": the loads of a role end together, if each has failed three times on the
    /// same suspects. Each load that ends is judged by a call of its own.
    private func endsWithPeer(_ instance: Instance, _ peer: GroupName, _ state: ReplicatedState) -> Bool {
        let allLoad = !state.current.contains { $0.role == instance.role && $0.hasLoaded }
        guard peer.role == instance.role, !instance.hasLoaded, allLoad,
            let end = state.record(of: peer).ends.all.last
        else { return false }
        let suspects = state.suspicion(at: end.time).suspects
        return [instance.name, peer].allSatisfy { name in
            let launches = histories.filter { $0.key.group == name && $0.key.generation >= countsFrom[name] ?? .none }
            let nodes = launches.max { $0.key.generation < $1.key.generation }?.value.group?.nodes.sorted() ?? []
            // The end of the peer is in the same entry of the log, so only the state may have its reason.
            let failures = launches.count { launch, history in
                let reason = state.instance(InstanceID(name, launch.generation))?.endReason ?? history.endReason
                return reason?.kind == .failure && history.group?.nodes.sorted() == nodes
            }
            return failures >= 3 && nodes.contains(where: suspects.contains)
        }
    }

    /// The ranks of all decode generations that have run since this launch.
    private func decodeRanks(since launch: History) -> Int {
        let decodes = histories.values.filter {
            $0.group?.role == .decode && $0.endedAt.map { $0 < launch.launchedAt ?? .zero } != true
        }
        return decodes.compactMap(\.group).map(SimulatedFabric.ranks).reduce(0, +)
    }

    /// Whether the leader must have probed this generation by now: all ranks have been up, and rank 0 has been
    /// reachable from the leader, for long enough.
    private func serves(_ instance: Instance, hosts: [SimulatedHost], at now: Instant) -> Bool {
        let long = stableView + ClusterSimulation.probeLimit
        let ranks = instance.assignment.ranks.compactMap { indexOfNode[$0.node] }
        guard let master = ranks.first, unreachable.isSteady(master, for: long, at: now),
            let leader = leaders[newestTerm].flatMap({ indexOfNode[$0] }),
            unreachable.isSteady(leader, for: long, at: now)
        else { return false }
        return ranks.enumerated().allSatisfy { rank, index in
            let shard = ShardID(group: instance.name, generation: instance.generation, rank: NodeRank(rank))
            return hosts[index].engines[shard].map { $0.loadedAt + long <= now } ?? false
        }
    }

    /// The simulated load limit is short. A load that is delayed for longer than this may exceed it.
    static let loadSlack = Duration.seconds(1)

    /// Whether a rank started late, for example because its devices were not free.
    private func hasLateRank(_ instance: Instance) -> Bool {
        let starts = self[Launch(instance)].starts
        guard let first = starts.first, let last = starts.last else { return false }
        return last - first > Self.loadSlack
    }

    /// Whether a rank started late, or a node was absent while the generation loaded.
    private func wasDelayedInLoad(_ instance: Instance, at now: Instant) -> Bool {
        guard instance.servesSince == nil else { return false }
        if hasLateRank(instance) { return true }
        return instance.assignment.ranks.compactMap { indexOfNode[$0.node] }.contains {
            disturbances.lasted(Self.loadSlack, of: $0, within: configuration.loadLimit, at: now)
        }
    }
}
