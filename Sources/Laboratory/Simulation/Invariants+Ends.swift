// The reasons for which a generation may end. Each reason that a leader gives is compared with what has really happened.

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
        _ record: GroupRecord, _ cause: EndCause, _ state: ReplicatedState,
        hosts: [SimulatedHost], at now: Instant
    ) {
        self[Launch(record)].endReason = cause.reason
        switch cause.reason {
        case .nodeLost, .failedAfterLoss: checkIsSilent(record, hosts: hosts, at: now)
        default: break
        }
        guard !isJustified(record, cause, state, at: now) else { return }
        broken(
            "\(record.name) of generation \(record.generation) is ended without a reason: "
                + cause.reason.text)
    }

    private mutating func checkIsSilent(
        _ record: GroupRecord, hosts: [SimulatedHost], at now: Instant
    ) {
        if !self[Launch(record)].hasFailed, serves(record, hosts: hosts, at: now) {
            broken("\(record.name) is ended for a lost node, although its engine answers")
        }
    }

    private func isJustified(
        _ record: GroupRecord, _ cause: EndCause, _ state: ReplicatedState, at now: Instant
    ) -> Bool {
        let planned = state.plan?.group(record.name)
        let history = self[Launch(record)]
        // An operator has removed or drained one of its nodes.
        let mustLeave =
            record.launched?.ranks.contains { rosters.departed.contains($0.node) } == true
            || maintenance.excuses(record.launched)
        switch cause.reason {
        case .canaryFailed: return history.hasFailed || history.hasFailedTransfer
        case .rankFailed, .loadStalled, .accused:
            return history.hasFailed || wasDelayedInLoad(record, at: now)
                || servedTooLate(record, cause.reason)
        case .nodeLost, .failedAfterLoss:
            let index = cause.node.flatMap { indexOfNode[$0] } ?? 0
            // If loading takes too long, the cause may be a node that is absent at that moment.
            return history.hasFailed || wasDelayedInLoad(record, at: now)
                || disturbances.lasted(
                    ClusterSimulation.stableView - .seconds(2), of: index,
                    within: Self.lateAgreement, at: now)
        case .stopped, .restarted, .forcedOut, .revoked:
            return everythingTouched || touched.contains(record.name)
                || maintenance.excuses(record.launched)
                || record.launched?.ranks.contains {
                    state.roster.credentials[$0.node]?.isRevoked == true
                } == true
        case .softwareChanged:
            // An adopted launch has no version. Otherwise only an operator changes the software or the engine.
            return record.sglang == nil || touched.contains(record.name)
                || isApplyOrdered
        case .storeLost(let name, _):
            let owner = state.record(of: name)
            return mayShareStore(record)
                && (owner.phase != .running || owner.generation != record.storeGeneration
                    || state.plan?.storeOwner != name)
        case .preempted(let taker):
            let isBorrowed = state.predecessors.contains {
                $0.name.role == taker.role && $0.name != record.name
            }
            // The next plan may be committed together with the end.
            guard planned == nil else { return yieldsNodes(record, state) }
            return mustLeave || isBorrowed || wasObsolete(record, state)
                || mayPreempt(record, for: taker, state)
        case .jointRestart:
            return fabric.breaksLoneRestarts
                && histories.values.contains(where: \.hasFailedTransfer)
        case .decodeRankLimit:
            // A prefill group may be replaced before the decode successor is launched.
            let next =
                record.retirement == nil
                ? nil : state.groups.first { $0.name.role == .decode }?.launched
            return record.name.role == .prefill
                && decodeRanks(since: history) + (next.map(SimulatedFabric.ranks) ?? 0)
                    > fabric.decodeRankLimit

        // The simulated routers change their workers while they run.
        case .workersChanged: return false
        case .planChanged, .deploymentChanged, .removed, .drained, .launchLost:
            // Every engine depends on the address of a shared store. Ranks move only while the group does not run.
            let hasMoved = planned?.ranks != record.launched?.ranks
            // If a former cluster launched the generation and it has ended since, the launch is unknown here.
            return isApplyOrdered || record.launched == nil || !hasMoved && mayShareStore(record)
                || planned?.role == .router
                || yieldsNodes(record, state)
                || mustLeave
        }
    }

    /// Whether a generation could not pair with the groups that are launched now.
    private func wasObsolete(_ record: GroupRecord, _ state: ReplicatedState) -> Bool {
        if case .decodeRankLimit = record.pairing.dueEnd { return true }
        return state.deployment.flatMap {
            state.deployment(ofRevision: record.revision)?.canPair(with: $0)
        } == false
    }

    /// Whether another role takes nodes of a group. The group may get other nodes for them.
    private func yieldsNodes(_ record: GroupRecord, _ state: ReplicatedState) -> Bool {
        (state.plan?.groups ?? []).contains {
            $0.role.isEngine && $0.ranks.contains { record.launched?.rank(of: $0.node) != nil }
                && $0.role != record.name.role && mayPreempt(record, for: $0.name, state)
        }
    }

    /// A leader that does not know the MemFabric of a group must assume that its store is shared.
    private func mayShareStore(_ record: GroupRecord) -> Bool {
        fabric.sharesStore || record.pairing.rule == nil
    }

    /// A group gives up its nodes only for a role of which no other group runs, and only if its own role keeps a group.
    private func mayPreempt(_ record: GroupRecord, for taker: GroupName, _ state: ReplicatedState)
        -> Bool
    {
        let groups = state.plan?.groups ?? []
        return groups.contains { $0.role == record.name.role }
            && !groups.contains {
                $0.role == taker.role && $0.name != taker && state.isWanted($0.name)
                    && state.record(of: $0.name).hasServed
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
    private func serves(
        _ record: GroupRecord, hosts: [SimulatedHost], at now: Instant
    ) -> Bool {
        let long = ClusterSimulation.stableView + ClusterSimulation.probeLimit
        let ranks = (record.launched?.ranks ?? []).compactMap { indexOfNode[$0.node] }
        guard let master = ranks.first, unreachable.isSteady(master, for: long, at: now),
            let leader = leaders[newestTerm].flatMap({ indexOfNode[$0] }),
            unreachable.isSteady(leader, for: long, at: now)
        else { return false }
        return ranks.enumerated().allSatisfy { rank, index in
            let shard = ShardID(
                group: record.name, generation: record.generation, rank: NodeRank(rank))
            return hosts[index].engines[shard].map { $0.loadedAt + long <= now } ?? false
        }
    }

    /// The simulated load limit is short. A load that is delayed for longer than this may exceed it.
    private static let loadSlack =
        ClusterSimulation.loadLimit - ClusterSimulation.probeLimit - ClusterSimulation.longestLoad

    /// Whether a rank started late, for example because its devices were not free.
    private func hasLateRank(_ record: GroupRecord) -> Bool {
        let starts = self[Launch(record)].starts
        guard let first = starts.first, let last = starts.last else { return false }
        return last - first > Self.loadSlack
    }

    /// Whether a delayed load has ended after its limit, but before the leader heard that the limit had passed.
    private func servedTooLate(_ record: GroupRecord, _ reason: EndReason) -> Bool {
        guard case .rankFailed(let problem, _, _) = reason, case .loadTimedOut = problem.reason
        else { return false }
        return hasLateRank(record)
    }

    /// Whether a rank started late, or a node was absent while the generation loaded.
    private func wasDelayedInLoad(_ record: GroupRecord, at now: Instant) -> Bool {
        guard record.servesSince == nil else { return false }
        if hasLateRank(record) { return true }
        return (record.launched?.ranks ?? []).compactMap { indexOfNode[$0.node] }.contains {
            disturbances.lasted(
                Self.loadSlack, of: $0, within: ClusterSimulation.loadLimit, at: now)
        }
    }
}
