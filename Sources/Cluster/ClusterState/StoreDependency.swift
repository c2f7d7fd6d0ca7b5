// Before MemFabric 1.1.3, all groups share the transfer store in the memory of its owner. When the owner ends, everything that
// the groups wrote there is lost. They may fail to connect to a new store, so they restart together with it.

import Base
public import Planning
import Profiles
public import Supervision

extension ReplicatedState {
    /// Why a running generation must end at once because of another group.
    public func lostDependency(of record: GroupRecord) -> EndReason? {
        guard record.phase == .running else { return nil }
        let isStopped = record.retirement == nil && !isWanted(record.name)
        return (isStopped ? nil : lostStore(of: record))
            ?? (record.isAtRankLimit ? nil : record.pairing.dueEnd)
    }

    /// If the operator stopped the owner, the groups that share the store keep running, because connected groups keep each
    /// other's addresses.
    private func lostStore(of record: GroupRecord) -> EndReason? {
        guard let launchedWith = record.storeGeneration, let owner = record.launched?.storeOwner,
            sharesStore,
            record.traffic != .withdrawn
        else { return nil }
        // The store moves to another group, which starts only when no group of the old store is left.
        if let next = plan?.storeOwner, next != owner, isWanted(next),
            self.record(of: next).phase != .running
        {
            return .storeLost(owner: owner, ended: nil)
        }
        guard owner != record.name else { return nil }
        let store = self.record(of: GenerationID(owner, launchedWith)) ?? self.record(of: owner)
        switch store.phase {
        case .idle:
            // The record of why the store ended is lost, and the store will be launched again.
            return isWanted(owner) ? .storeLost(owner: owner, ended: nil) : nil
        case .running:
            return store.generation == launchedWith ? nil : .storeLost(owner: owner, ended: nil)
        case .ended, .failed:
            guard store.generation != launchedWith || isWanted(owner) else { return nil }
            // The message about the store's own end gives the reason.
            return .storeLost(owner: owner, ended: store.generation)
        }
    }

    /// Why a group cannot be launched yet because of the store. The store must run first. A new store may start only after
    /// every group that used the old one has ended. A store in its own process must already serve. Otherwise rank 0 of the
    /// prefill group on the same node, which also tries to open a store, may take the port first.
    public func awaitedStore(of group: Assignment) -> GroupWait? {
        guard let owner = group.storeOwner, sharesStore else { return nil }
        guard owner == group.name else {
            let store = record(of: owner)
            let isThere = owner != Role.store.group(0) || store.servesSince != nil
            if store.phase == .running, store.launched?.store == group.store, isThere { return nil }
            return .store(owner: owner, isStopped: !isWanted(owner))
        }
        let sharers = sharers(ofStoreIn: owner)
        return runningGenerations.first { sharers.contains($0.name) && $0.storeGeneration != nil }
            .map { .storeSharer($0.name) }
    }
}
