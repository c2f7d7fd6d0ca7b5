// Dependencies between groups. Before MemFabric 1.1.3, all groups share the transfer store in the memory of its owner. When
// the owner ends, everything that the groups wrote there is lost. They may fail to connect to a new store, so they
// restart together with it. ClusterState/Pairing.swift has the rules for later versions.
//
// A decode group forgets a prefill group only after heartbeats have failed. If the prefill group returned sooner at the
// same address, the decode group would take it for the old one.

import Base
import ClusterState
import Consensus
import Membership
import Planning
import Profiles
import Supervision
import WireProtocol

/// What a group needs from other groups and from its nodes.
struct Dependencies: ClusterReader {
    let nodes: SchedulerInput
    let conditions: [GroupName: GroupSummary]
    let isPlanCurrent: Bool

    var cluster: ClusterKnowledge { nodes.cluster }

    // MARK: - Running generations

    /// What a running generation has lost. Orders come first, because they may be the reason why its store ended.
    func lostDependencies(of record: GroupRecord) -> [EndReason] {
        [
            revokedRank(record), forcedOut(record), lostStore(of: record), dueEnd(of: record),
            changedSoftware(record),
        ]
        .compactMap { $0 }
    }

    /// Why a generation must end: one of its nodes is revoked. Its engine may still answer, but must get no requests.
    private func revokedRank(_ record: GroupRecord) -> EndReason? {
        guard record.phase == .running else { return nil }
        for departure in state.roster.departures where departure.credential.isRevoked {
            let node = departure.node.node
            guard let rank = record.launched?.rank(of: node) else { continue }
            return .revoked(RankPlace(rank, on: node))
        }
        return nil
    }

    /// Why a generation must end because a node is drained by force and no spare can take its rank. Nil while another
    /// plan is under way, because that plan may have a spare.
    private func forcedOut(_ record: GroupRecord) -> EndReason? {
        guard isPlanCurrent, record.phase == .running,
            let (node, rank) = state.cordonedRank(of: record.launched, .force),
            state.plan?.group(record.name)?.ranks.contains(where: { nodes.isUnfit($0.node) })
                != false
        else { return nil }
        return .forcedOut(RankPlace(rank, on: node))
    }

    /// Why a running generation must end because its transfer store has ended. If the operator stopped the owner, the
    /// groups that share the store keep running, because connected groups keep each other's addresses.
    private func lostStore(of record: GroupRecord) -> EndReason? {
        guard record.phase == .running, let launchedWith = record.storeGeneration,
            let owner = record.launched?.storeOwner, state.sharesStore
        else { return nil }
        // The store moves to another group, which starts only when no group of the old store is left.
        if let next = state.plan?.storeOwner, next != owner, state.isWanted(next),
            state.record(of: next).phase != .running
        {
            return .storeLost(owner: owner, ended: nil)
        }
        guard owner != record.name else { return nil }
        let store = state.record(of: owner)
        switch store.phase {
        case .idle:
            // The record of why the store ended is lost, and the store will be launched again.
            guard state.isWanted(owner) else { return nil }
            return .storeLost(owner: owner, ended: nil)
        case .running:
            guard store.generation != launchedWith else { return nil }
            return .storeLost(owner: owner, ended: nil)
        case .ended, .failed:
            guard store.generation != launchedWith || state.isWanted(owner) else { return nil }
            // The message about the store's own end gives the reason.
            return .storeLost(owner: owner, ended: store.generation)
        }
    }

    /// Why a generation must end because a partner restarts. If other decode groups serve meanwhile, the last of several
    /// prefill groups stays until a new one serves, or until it reaches its limit.
    private func dueEnd(of record: GroupRecord) -> EndReason? {
        guard record.phase == .running, let reason = record.pairing.dueEnd else { return nil }
        guard case .decodeRankLimit(let limit, _) = reason, record.pairing.decodeRanks <= limit
        else { return reason }
        let serving = state.groups.filter(\.hasServed)
        let prefills = serving.filter { $0.name.role == .prefill }
        let isLast =
            prefills.last?.name == record.name && prefills.allSatisfy { $0.pairing.dueEnd != nil }
        let hasOthers = state.plan?.groups.contains {
            $0.role == .prefill && $0.name != record.name && state.isWanted($0.name)
        }
        return isLast && hasOthers == true && serving.contains { $0.name.role == .decode }
            ? nil : reason
    }

    /// Why a generation must end before all its ranks have started: a node no longer has the software that the gate
    /// found. This is no failure. The next examination tells what has changed.
    private func changedSoftware(_ record: GroupRecord) -> EndReason? {
        guard record.phase == .running, let group = record.launched else { return nil }
        for (index, node) in group.nodes.enumerated()
        where reports[node]?[record.shard(NodeRank(index))]?.reason == .softwareChanged {
            return .softwareChanged(on: node)
        }
        return nil
    }

    // MARK: - Launches

    /// What must happen before a launch, in this order: the nodes must be free, and the
    /// groups that it uses must run.
    func prerequisites(of group: Assignment?, _ record: GroupRecord) -> [GroupWait] {
        [
            unreportedHolder(record),
            storePrerequisite(of: group), group?.role == .router ? routerPrerequisite : nil,
        ].compactMap { $0 }
    }

    /// Why the launch waits for the report of a node. A node may still run an older generation until it reports that it
    /// knows the end of that generation. The wait for a silent node is limited, unless the node held a rank of the last
    /// generation.
    private func unreportedHolder(_ record: GroupRecord) -> GroupWait? {
        for node in view.presentContacts {
            let held = record.launched?.rank(of: node) != nil
            if let report = reports[node] {
                let ended = view.agreed.endings[record.name] ?? .zero
                if held, report.applied < ended { return .staleReport(node) }
            } else {
                let since = max(
                    cluster.reportTimes.since, view.nodes.memberships[node]?.since ?? .zero)
                if held || now < since + timing.planGrace {
                    return .firstReport(node)
                }
            }
        }
        return nil
    }

    /// The router waits until one group of every role serves. Before that it could only answer with errors.
    private var routerPrerequisite: GroupWait? {
        let workers = state.plan?.wanted.filter { $0.role.isEngine } ?? []
        for role in Role.allCases {
            let ofRole = workers.filter { $0.role == role }
            let serves = ofRole.contains { conditions[$0.name]?.condition == .ready }
            if !ofRole.isEmpty && !serves { return .role(role) }
        }
        return nil
    }

    /// Why a group that shares a transfer store cannot be launched yet. The store must run first. A new store may start
    /// only after every group that used the old store has ended. A store in its own process must already serve.
    /// Otherwise rank 0 of the prefill group on the same node, which also tries to open a store, may take the port
    /// first.
    private func storePrerequisite(of group: Assignment?) -> GroupWait? {
        guard let group, let owner = group.storeOwner, state.sharesStore else { return nil }
        guard owner == group.name else {
            let store = state.record(of: owner)
            let isThere = owner != Role.store.group(0) || store.servesSince != nil
            if store.phase == .running, store.launched?.store == group.store, isThere { return nil }
            return .store(owner: owner, isStopped: !state.isWanted(owner))
        }
        for sharer in state.sharers(ofStoreIn: owner) {
            let record = state.record(of: sharer)
            let isRunning = record.phase == .running && record.storeGeneration != nil
            if isRunning || !cluster.leftovers(of: sharer, record).isEmpty {
                return .storeSharer(sharer)
            }
        }
        return nil
    }

    /// How long a prefill group must be gone before its next generation starts. Nil if no running decode group can have
    /// known it. A decode group that was launched with a newer store did not know it.
    func silence(before group: Assignment?, _ record: GroupRecord) -> Duration? {
        guard let group, group.role == .prefill, record.generation > .none, let plan = state.plan,
            plan.groups.contains(where: {
                let decode = state.record(of: $0.name)
                return $0.role == .decode && decode.phase == .running
                    && decode.storeGeneration == record.storeGeneration
                    && decode.pairing.dueEnd == nil
            })
        else { return nil }
        return state.deployment?.profile.decodeHeartbeatTimeout
    }
}
