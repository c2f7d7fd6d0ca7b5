// Dependencies between groups. The transfer store is in the memory of its owner, rank 0 of the first prefill group.
// When the owner ends, everything that the prefill and decode groups wrote there is lost. The groups that shared the
// store may fail to connect to a new one: memfabric 1.0 reconnects, but SGLang does not promise it. Therefore they
// restart together with the store.
//
// A decode group forgets a prefill group only after heartbeats have failed. If the prefill group returned sooner at the
// same address, the decode group would take it for the old one.

import Base
import ClusterState
import Planning
import Profiles
import Supervision

extension Controller {
    /// Why a running generation must end because its transfer store has ended. If the operator stopped the owner, the
    /// groups that share the store keep running, because connected groups keep each other's addresses.
    func lostStore(of record: GroupRecord) -> EndReason? {
        guard record.phase == .running, let launchedWith = record.storeGeneration,
            let owner = state.plan?.storeOwner, owner != record.name
        else { return nil }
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

    /// Why a group that shares a transfer store cannot be launched yet. The store must run first. A new store may start
    /// only after every group that used the old store has ended. A store in its own process must already serve.
    /// Otherwise rank 0 of the prefill group on the same node, which also tries to open a store, may take the port
    /// first.
    func storePrerequisite(of group: PlannedGroup?) -> GroupWait? {
        guard let group, let owner = group.storeOwner else { return nil }
        guard owner == group.name else {
            let store = state.record(of: owner)
            let isThere = owner != Role.store.group(0) || store.servesSince != nil
            if store.phase == .running, isThere { return nil }
            return .store(owner: owner, isStopped: !state.isWanted(owner))
        }
        for sharer in state.sharers(ofStoreIn: owner) {
            let record = state.record(of: sharer)
            let isRunning = record.phase == .running && record.storeGeneration != nil
            if isRunning || !leftovers(of: sharer, record).isEmpty {
                return .storeSharer(sharer)
            }
        }
        return nil
    }

    /// How long a prefill group must be gone before its next generation starts. Nil if no running decode group can have
    /// known it. A decode group that was launched with a newer store did not know it.
    func silence(before group: PlannedGroup?, _ record: GroupRecord) -> Duration? {
        guard let group, group.role == .prefill, record.generation > .none, let plan = state.plan,
            plan.groups.contains(where: {
                let decode = state.record(of: $0.name)
                return $0.role == .decode && decode.phase == .running
                    && decode.storeGeneration == record.storeGeneration
            })
        else { return nil }
        return decodePatience
    }

    // MARK: - Drained nodes

    /// Why a generation must end because a node is drained by force and no spare can take its rank. Nil while another
    /// plan is under way, because that plan may have a spare.
    func forcedOut(_ record: GroupRecord) -> EndReason? {
        guard isPlanCurrent, record.phase == .running,
            let (node, rank) = state.cordonedRank(of: record.launched, .force),
            state.plan?.group(record.name)?.ranks.contains(where: { isUnfit($0.node) }) != false
        else { return nil }
        return .forcedOut(RankPlace(rank, on: node))
    }
}
