// Which prefill and decode groups have met, and what follows when one of them restarts. The rules depend on the installed
// MemFabric. They come with the launch, so that agents of all versions apply the same ones.

public import Base
import Planning
public import Profiles
public import Supervision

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
        self.init(
            version: version, sharesStore: known.sharesStore, decodeRankLimit: known.decodeRankLimit
        )
    }
}

/// The part that a generation of a prefill or decode group has in transfers.
public struct Pairing: Hashable, Sendable {
    /// Nil if the version of MemFabric is unknown.
    public var rule: TransferRule?
    /// The groups of the other role that have served at the same time as this generation.
    public var partners: [GroupName] = []
    /// For a prefill group: the ranks of all decode generations that it has met, one for each device.
    public var decodeRanks = 0
    /// Whether the group has restarted alone, and no test request has checked its pairs yet.
    public var isUnchecked = false
    /// Set if the generation must end because another group restarts.
    public var dueEnd: EndReason?
}

/// A group of this role has restarted alone with this MemFabric, and its pairs did not work then.
public struct FailedLoneRestart: Hashable, Sendable {
    public let role: Role
    public let memfabric: Version
    public let time: WallTime
}

extension ReplicatedState {
    /// Whether the engines need the transfer store. The running groups decide, or else the last launch. If nothing is
    /// known, they do.
    public var sharesStore: Bool {
        let running = groups.filter { $0.phase == .running }.compactMap(\.pairing.rule)
        guard running.isEmpty else { return running.contains(where: \.sharesStore) }
        let launches = groups.filter {
            $0.launched?.store != nil && $0.launched?.role.isEngine == true
        }
        let never = WallTime(millisecondsSinceEpoch: .min)
        return launches.max { $0.launchedAt ?? never < $1.launchedAt ?? never }?.pairing.rule?
            .sharesStore ?? true
    }

    /// Whether all groups restart when a group of this role does.
    public func restartsJointly(_ role: Role, with rule: TransferRule?) -> Bool {
        failedLoneRestarts.contains { $0.role == role && $0.memfabric == rule?.version }
    }

    /// A generation was launched. If a partner knows the previous one, this is a lone restart.
    mutating func pairLaunched(_ name: GroupName) {
        guard let index = index(of: name), let role = name.role,
            let rule = groups[index].pairing.rule
        else { return }
        if role == .decode { endPrefillGroupsAtTheirLimit() }
        let isAlone = partners(of: role).contains {
            groups[$0].pairing.dueEnd == nil && groups[$0].pairing.partners.contains(name)
        }
        guard isAlone else { return }
        if restartsJointly(role, with: rule) {
            endServingPairs(.jointRestart(with: name, memfabric: rule.version, failure: nil))
        } else {
            groups[index].pairing.isUnchecked = true
        }
    }

    /// A generation has begun to serve, so it meets the serving groups of the other role.
    mutating func pairServes(_ name: GroupName) {
        guard let index = index(of: name), let role = name.role else { return }
        for partner in partners(of: role) {
            let (prefill, decode) = role == .prefill ? (index, partner) : (partner, index)
            groups[prefill].pairing.decodeRanks += deviceCount(of: groups[decode])
            for (own, other) in [(index, partner), (partner, index)] {
                groups[own].pairing.partners =
                    (groups[own].pairing.partners + [groups[other].name]).uniqued
            }
        }
    }

    mutating func pairsChecked(
        _ command: Command, _ name: GroupName, _ generation: Generation, failure: CanaryFinding?
    ) -> CommandRefusal? {
        guard let index = index(of: name), groups[index].generation == generation,
            groups[index].phase == .running,
            groups[index].pairing.isUnchecked, let role = name.role,
            let rule = groups[index].pairing.rule
        else { return .redundant }
        groups[index].pairing.isUnchecked = false
        guard let failure else { return nil }
        if !restartsJointly(role, with: rule) {
            failedLoneRestarts.append(
                FailedLoneRestart(role: role, memfabric: rule.version, time: command.time))
            failedLoneRestarts = failedLoneRestarts.suffix(Self.failedLoneRestartLimit)
        }
        endServingPairs(.jointRestart(with: name, memfabric: rule.version, failure: failure))
        return nil
    }

    private static let failedLoneRestartLimit = 8

    /// A group that still loads has met no other group, so it continues.
    private mutating func endServingPairs(_ reason: EndReason) {
        for index in partners(of: .prefill) + partners(of: .decode) {
            groups[index].pairing.dueEnd = reason
        }
    }

    /// A restart helps only a prefill group that has met decode ranks which are gone.
    private mutating func endPrefillGroupsAtTheirLimit() {
        let running = groups.filter { $0.phase == .running && $0.launched?.role == .decode }
        let serving = running.filter(\.hasServed).map(deviceCount).reduce(0, +)
        let loading = running.map(deviceCount).reduce(0, +) - serving
        for index in partners(of: .decode) {
            let pairing = groups[index].pairing
            guard let rule = pairing.rule, let limit = rule.decodeRankLimit, pairing.dueEnd == nil,
                pairing.decodeRanks > serving, pairing.decodeRanks + loading > limit
            else { continue }
            groups[index].pairing.dueEnd = .decodeRankLimit(limit, memfabric: rule.version)
        }
    }

    /// The indices of the serving groups with which a group of this role transfers.
    private func partners(of role: Role) -> [Int] {
        guard let other = [Role.prefill: Role.decode, .decode: .prefill][role] else { return [] }
        return groups.indices.filter { groups[$0].hasServed && groups[$0].launched?.role == other }
    }

    private func index(of name: GroupName) -> Int? { groups.firstIndex { $0.name == name } }

    private func deviceCount(of record: GroupRecord) -> Int {
        guard let group = record.launched,
            let role = deployment(ofRevision: record.revision)?.profile.role(group.role)
        else { return 0 }
        return group.ranks.count * role.devices.devices(ofGroup: group.index).count
    }
}
