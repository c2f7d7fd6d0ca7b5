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
    /// Whether the generation is a successor or has restarted alone, and no test request has checked its pairs yet.
    public var isUnchecked = false
    /// Set if the generation must end because another group restarts, or because it has failed its test.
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
        let running = runningGenerations.compactMap(\.pairing.rule)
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

    /// A generation was launched. If a partner knows an earlier one, this is a lone restart.
    mutating func pairLaunched(_ name: GroupName) {
        var record = record(of: name)
        if name.role == .decode, endPrefillGroupsAtTheirLimit(for: record) {
            record.traffic = .pending
        }
        if runningGenerations.contains(where: { $0.traffic == .admitted && !canPair(record, $0) }) {
            record.traffic = .pending
        }
        record.pairing.isUnchecked = record.traffic == .pending
        if let rule = record.pairing.rule, let role = name.role, isAlone(record) {
            record.pairing.isUnchecked = true
            if restartsJointly(role, with: rule) {
                endServingPairs(.jointRestart(with: name, memfabric: rule.version, failure: nil))
                record.pairing.isUnchecked = record.traffic == .pending
            }
        }
        update(record)
    }

    private func isAlone(_ record: GroupRecord) -> Bool {
        partners(of: record).contains {
            $0.pairing.dueEnd == nil && $0.pairing.partners.contains(record.name)
        }
    }

    /// A generation has begun to serve, so it meets the serving groups of the other role.
    mutating func pairServes(_ name: GroupName) {
        var record = record(of: name)
        for var partner in partners(of: record) {
            if name.role == .prefill {
                record.pairing.decodeRanks += deviceCount(of: partner)
            } else {
                partner.pairing.decodeRanks += deviceCount(of: record)
            }
            record.pairing.partners = (record.pairing.partners + [partner.name]).uniqued
            partner.pairing.partners = (partner.pairing.partners + [name]).uniqued
            update(partner)
        }
        update(record)
    }

    /// A failure counts against MemFabric only if the same launch has worked before. If a predecessor still serves, the other
    /// groups continue, because their restart would interrupt the service.
    mutating func pairsChecked(
        _ command: Command, _ name: GroupName, _ generation: Generation, failure: CanaryFinding?
    ) -> CommandRefusal? {
        var record = record(of: name)
        guard record.generation == generation, record.phase == .running, record.pairing.isUnchecked,
            let launched = record.launched
        else { return .redundant }
        record.pairing.isUnchecked = false
        update(record)
        // Requests that were only refused or late prove nothing against a group that already has users.
        guard let failure, failure.verdict == .unexplained || record.traffic == .pending else {
            return nil
        }
        let isKnown =
            record.traffic == .admitted
            || deployment(ofRevision: provenRevision)?.runsTheSame(launched) == true
            || runningGenerations.contains {
                $0.takesTraffic && $0.name.role == name.role && $0.revision == record.revision
            }
        let rule =
            isKnown && failure.verdict == .unexplained && !partners(of: record).isEmpty
            ? record.pairing.rule : nil
        if let rule, !restartsJointly(launched.role, with: rule) {
            failedLoneRestarts.append(
                FailedLoneRestart(role: launched.role, memfabric: rule.version, time: command.time))
            failedLoneRestarts = failedLoneRestarts.suffix(Self.failedLoneRestartLimit)
        }
        if let rule, servingPredecessor(of: name) == nil {
            endServingPairs(.jointRestart(with: name, memfabric: rule.version, failure: failure))
        } else {
            record.pairing.dueEnd = .canaryFailed(
                RankPlace(.master, on: launched.ranks[0].node), failure)
            update(record)
        }
        return nil
    }

    private static let failedLoneRestartLimit = 8

    /// A group that still loads has met no other group, so it continues.
    private mutating func endServingPairs(_ reason: EndReason) {
        for var record in runningGenerations
        where record.hasServed && [.prefill, .decode].contains(record.name.role) {
            record.pairing.dueEnd = reason
            update(record)
        }
    }

    /// - Returns: whether a prefill group must not meet this decode generation.
    private mutating func endPrefillGroupsAtTheirLimit(for decode: GroupRecord) -> Bool {
        let loading = runningGenerations.filter { $0.name.role == .decode && !$0.hasServed }
        for var prefill in partners(of: decode) where prefill.pairing.dueEnd == nil {
            prefill.pairing.dueEnd = rankLimit(of: prefill, meeting: loading)
            update(prefill)
        }
        return runningGenerations.contains(where: \.isAtRankLimit)
    }

    /// Why a prefill generation cannot meet the ranks of these decode groups in addition. Nil if it can. A restart helps
    /// only a prefill group that has met decode ranks which are gone.
    func rankLimit(of prefill: GroupRecord, meeting decodes: [GroupRecord]) -> EndReason? {
        let serving = runningGenerations.filter {
            $0.name.role == .decode && $0.hasServed && $0.traffic != .withdrawn
        }
        let met = prefill.pairing.decodeRanks
        guard let rule = prefill.pairing.rule, let limit = rule.decodeRankLimit,
            met > serving.map(deviceCount).reduce(0, +),
            met + decodes.map(deviceCount).reduce(0, +) > limit
        else { return nil }
        return .decodeRankLimit(limit, memfabric: rule.version)
    }

    /// The prefill groups can stay if the decode generation that they must not meet was given up.
    mutating func forgetRankLimits() {
        guard groups.contains(where: \.isAtRankLimit), let plan,
            groups.allSatisfy({
                $0.name.role != .decode || $0.takesTraffic
                    || $0.phase != .running && !plan.contains($0.name)
            })
        else { return }
        for (index, record) in groups.enumerated() where record.isAtRankLimit && record.takesTraffic
        {
            groups[index].pairing.dueEnd = nil
        }
    }

    /// The serving generations with which a generation transfers.
    private func partners(of record: GroupRecord) -> [GroupRecord] {
        guard
            let other = record.name.role.flatMap({
                [Role.prefill: Role.decode, .decode: .prefill][$0]
            })
        else { return [] }
        return runningGenerations.filter {
            $0.hasServed && $0.name.role == other && $0.traffic != .withdrawn && canPair(record, $0)
        }
    }

    private func deviceCount(of record: GroupRecord) -> Int {
        guard let group = record.launched,
            let role = deployment(ofRevision: record.revision)?.profile.role(group.role)
        else { return 0 }
        return group.ranks.count * role.devices.devices(ofGroup: group.index).count
    }
}
