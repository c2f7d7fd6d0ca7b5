// Which prefill and decode groups may work together. The limits come from the installed MemFabric (memfabric.yaml), and
// are agreed with the launch.
//
// Before MemFabric 1.1.3, all groups share the transfer store in the memory of its owner. When the owner ends,
// everything that the groups wrote there is lost. They may fail to connect to a new store, so they restart together
// with it.

public import Base
import Planning
public import Profiles
import Supervision

/// The MemFabric of a launch.
public struct TransferRule: Hashable, Sendable {
    public let version: Version
    public let sharesStore: Bool
    /// How many decode ranks a prefill rank can meet in its life. Nil if there is no limit.
    public let decodeRankLimit: Int?
}

extension TransferRule {
    public init(_ version: Version) {
        let known = MemFabric.behaviour(of: version)
        self.init(version: version, sharesStore: known.sharesStore, decodeRankLimit: known.decodeRankLimit)
    }

    var rankLimitReason: EndReason? {
        decodeRankLimit.map { .decodeRankLimit($0, memfabric: version) }
    }
}

/// The part that an instance of a prefill or decode group has in transfers.
public struct Pairing: Hashable, Sendable {
    /// Nil if the version of MemFabric is unknown.
    public var rule: TransferRule?
    /// The groups of the other role that have served at the same time as this instance.
    public var partners: [GroupName] = []
    /// For a prefill group: the ranks of all decode instances that it has met, one for each device.
    public var decodeRanks = 0
    /// For a prefill group: whether it must not meet the decode instance that was launched last.
    public var isAtRankLimit = false
}

extension Instance {
    fileprivate var takesPartInTransfers: Bool { hasLoaded && stage != .withdrawn }
}

extension Deployment {
    /// The ranks that MemFabric counts for a group: one for each device.
    fileprivate func ranks(of group: Assignment) -> Int {
        guard let role = profile.role(group.role) else { return 0 }
        return role.nodes * role.devices.devices(ofGroup: group.index).count
    }
}

extension ReplicatedState {
    /// Whether requests may pass between two instances. A prefill group and a decode group may pair if their settings
    /// were together in one revision.
    public func canPair(_ one: Instance, _ other: Instance) -> Bool {
        guard one.role != other.role, one.role.isEngine, other.role.isEngine else { return true }
        if one.pairing.isAtRankLimit, other.isPending { return false }
        if other.pairing.isAtRankLimit, one.isPending { return false }
        guard one.revision != other.revision, let first = deployment(ofRevision: one.revision),
            let second = deployment(ofRevision: other.revision)
        else { return true }
        return first.canPair(with: second)
    }

    /// Whether a running engine cannot pair with the groups that are launched now.
    func isObsolete(_ instance: Instance) -> Bool {
        guard instance.role.isEngine else { return false }
        if instance.pairing.isAtRankLimit { return true }
        guard instance.revision != revision, let old = deployment(ofRevision: instance.revision), let deployment
        else { return false }
        return !old.canPair(with: deployment)
    }

    /// The serving instances with which an instance transfers.
    private func partners(of instance: Instance) -> [Instance] {
        guard instance.role == .prefill || instance.role == .decode else { return [] }
        let otherRole: Role = instance.role == .prefill ? .decode : .prefill
        return instances.filter { $0.role == otherRole && $0.takesPartInTransfers && canPair(instance, $0) }
    }

    /// An instance was launched. It needs a test if it cannot pair with a group that gets requests.
    mutating func pairLaunched(_ id: InstanceID) {
        guard var new = instance(id) else { return }
        if new.role == .decode {
            markPrefillGroupsAtTheirLimit(for: new)
            if running.contains(where: \.pairing.isAtRankLimit) { new.stage = .loading(needsTest: true) }
        }
        if instances.contains(where: { $0.isAdmitted && !canPair(new, $0) }) {
            new.stage = .loading(needsTest: true)
        }
        update(id) { $0 = new }
    }

    /// An instance has begun to serve, so it meets the serving groups of the other role.
    mutating func pairServes(_ new: Instance) {
        for partner in partners(of: new) {
            recordPartner(partner, of: new)
            recordPartner(new, of: partner)
        }
    }

    private mutating func recordPartner(_ partner: Instance, of instance: Instance) {
        let met = instance.role == .prefill ? ranks(of: partner) : 0
        update(instance.id) {
            $0.pairing.decodeRanks += met
            $0.pairing.partners = ($0.pairing.partners + [partner.name]).uniqued
        }
    }

    // MARK: - The limit of decode ranks

    /// Sets `isAtRankLimit` of the prefill instances that must not meet this decode instance.
    private mutating func markPrefillGroupsAtTheirLimit(for decode: Instance) {
        let loading = decodeRanks { $0.isRunning && !$0.hasLoaded }
        for prefill in partners(of: decode) where rankLimit(of: prefill, meeting: loading) != nil {
            update(prefill.id) { $0.pairing.isAtRankLimit = true }
        }
    }

    /// Why a prefill instance cannot meet so many more decode ranks. Nil if it can. A restart helps only a prefill
    /// group that has met decode ranks which are gone.
    func rankLimit(of prefill: Instance, meeting ranks: Int) -> EndReason? {
        guard let rule = prefill.pairing.rule, let limit = rule.decodeRankLimit else { return nil }
        let met = prefill.pairing.decodeRanks
        let hasMetEndedRanks = met > decodeRanks(where: \.takesPartInTransfers)
        return hasMetEndedRanks && met + ranks > limit ? rule.rankLimitReason : nil
    }

    /// Whether even a new prefill group could not meet both a decode instance and its successor, with all others.
    /// A cluster that already serves above the limit does not have it.
    func exceedsRankLimitWithSuccessor(_ old: Instance) -> Bool {
        guard old.role == .decode, !isObsolete(old), let limit = old.pairing.rule?.decodeRankLimit else { return false }
        guard decodeRanks(where: \.takesPartInTransfers) <= limit else { return false }
        let awaited = (plan?.groups ?? []).filter {
            $0.role == .decode && isWanted($0.name) && current(of: $0.name) == nil && !record(of: $0.name).isGivenUp
        }
        let newRanks = (awaited + [old.assignment]).map(ranksOfNextLaunch).reduce(0, +)
        return decodeRanks { $0.isRunning && $0.stage != .withdrawn } + newRanks > limit
    }

    /// The revision in force may give a group another size than it has.
    func ranksOfNextLaunch(of group: Assignment) -> Int { deployment?.ranks(of: group) ?? 0 }

    private func ranks(of instance: Instance) -> Int {
        deployment(ofRevision: instance.revision)?.ranks(of: instance.assignment) ?? 0
    }

    private func decodeRanks(where isSelected: (Instance) -> Bool) -> Int {
        instances.filter { $0.role == .decode && isSelected($0) }.map(ranks(of:)).reduce(0, +)
    }

    /// Whether a new decode instance loads, or waits for its launch or its nodes.
    private var awaitsDecode: Bool {
        groups.contains { group in
            guard group.name.role == .decode else { return false }
            guard let decode = current(of: group.name) else { return plan?.contains(group.name) ?? true }
            return !decode.takesTraffic
        }
    }

    /// The decode instances that still serve, and must be replaced.
    var outdatedDecodes: [Instance] { workers.filter { $0.role == .decode && ($0.isRetired || change(of: $0) != nil) } }

    /// Whether a decode group with nodes must be replaced, or does not serve.
    var needsNewDecode: Bool {
        let serving = workers.map(\.name)
        let decodes = (plan?.groups ?? []).filter { $0.role == .decode && isWanted($0.name) }
        return !outdatedDecodes.isEmpty || decodes.contains { !serving.contains($0.name) }
    }

    /// The prefill groups can stay if the decode instance that they must not meet was given up.
    mutating func forgetRankLimits() {
        let marked = instances.filter { $0.pairing.isAtRankLimit && $0.takesTraffic }
        guard !marked.isEmpty, !awaitsDecode else { return }
        for prefill in marked { update(prefill.id) { $0.pairing.isAtRankLimit = false } }
    }

    // MARK: - The shared store

    /// Whether the engines need the transfer store. The running groups decide, or else the last launch. If nothing is
    /// known, they do.
    public var sharesStore: Bool {
        let rules = instances.compactMap { $0.isRunning ? $0.pairing.rule : nil }
        guard rules.isEmpty else { return rules.contains(where: \.sharesStore) }
        let launches = instances.filter { $0.assignment.store != nil && $0.role.isEngine }
        let lastLaunch = launches.max { $0.stageSince ?? .never < $1.stageSince ?? .never }
        return lastLaunch?.pairing.rule?.sharesStore ?? true
    }

    /// The groups that use the transfer store of this group, in the plan's order; empty if the group does not own a
    /// shared store.
    public func sharers(ofStoreIn group: GroupName) -> [GroupName] {
        guard let plan, sharesStore else { return [] }
        return plan.groups.filter { $0.needs.contains(group) }.map(\.name)
    }

    /// Why a running instance must end at once because of the store. If the operator stopped the owner, the other
    /// groups keep running, because connected groups keep each other's addresses.
    func lostStore(of instance: Instance) -> EndReason? {
        guard let launchedWith = instance.storeGeneration else { return nil }
        guard let owner = instance.assignment.storeOwner, sharesStore else { return nil }
        // A withdrawn or a stopped instance is about to end for its own reason.
        let isStopped = !instance.isRetired && !isWanted(instance.name)
        guard instance.stage != .withdrawn, !isStopped else { return nil }
        // The store moves to another group, which starts only when no group of the old store is left.
        if let next = plan?.storeOwner, next != owner, isWanted(next), current(of: next) == nil {
            return .storeLost(owner: owner, ended: nil)
        }
        guard owner != instance.name else { return nil }
        let store = self.instance(InstanceID(owner, launchedWith))
        if let store, store.isRunning { return nil }
        let record = record(of: owner)
        let lastEnded: Generation? = record.lastEnd == nil ? nil : record.generation
        let ended = store?.generation ?? lastEnded
        let isReplaced = record.generation != .none && ended != launchedWith
        guard isReplaced || isWanted(owner) else { return nil }
        return .storeLost(owner: owner, ended: ended)
    }

    /// Why a group cannot be launched yet because of the store. The store must run first. A new store may start only
    /// after every group that used the old one has ended.
    func awaitedStore(of group: Assignment) -> GroupWait? {
        guard let owner = group.storeOwner, sharesStore else { return nil }
        guard owner == group.name else {
            if isStoreReady(in: owner, for: group) { return nil }
            return .store(owner: owner, isStopped: !isWanted(owner))
        }
        let sharers = sharers(ofStoreIn: owner)
        let userOfOldStore = running.first { sharers.contains($0.name) && $0.storeGeneration != nil }
        return userOfOldStore.map { .storeSharer($0.name) }
    }

    private func isStoreReady(in owner: GroupName, for group: Assignment) -> Bool {
        guard let store = current(of: owner), store.assignment.store == group.store else { return false }
        // A store in its own process must already serve. Otherwise rank 0 of the prefill group on the same node, which
        // also tries to open a store, may take the port first.
        return store.role != .store || store.hasLoaded
    }
}
