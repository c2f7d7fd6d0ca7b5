// The changes that a new deployment would make, for `POST /v1/diff`, and how the leader finds them.

public import Base
import ClusterState
public import Planning
import Profiles
import WireProtocol

/// The groups of the new plan in its order, followed by the groups that would end.
public struct DeploymentDifference: Codable, Hashable, Sendable {
    public let profile: String
    public let from: String?
    public let groups: [Group]
    /// Groups whose launch stays the same, but which restart together with the owner of their transfer store.
    public let restartWithTheStore: [GroupName]
    public let storeOwner: GroupName?

    public enum Change: String, Codable, Hashable, Sendable {
        case none, starts, restarts, ends
    }

    public struct Group: Codable, Hashable, Sendable {
        public let group: GroupName
        public let change: Change
        /// The generation that would be launched. Nil if none would be.
        public var generation: Generation?
        public var ranks: [Rank] = []

        enum CodingKeys: SparseKey { case group, change, generation, ranks }
    }

    public struct Rank: Codable, Hashable, Sendable {
        public let rank: Int
        public let node: NodeID?
        public let oldNode: NodeID?
        public let difference: LaunchDifference
    }
}

extension Controller {
    /// What a deployment would change, or why this cannot be determined.
    func preview(of new: Deployment) -> PeerAnswer {
        do {
            let difference = try difference(to: new)
            return notAllowed(new).map { .refused($0) } ?? .document(Document(difference))
        } catch {
            return .refused(.noPreview(profile: new.profile.name, error: "\(error)"))
        }
    }

    private func difference(to new: Deployment) throws -> DeploymentDifference {
        let profile = new.profile
        let next = try Planner.plan(
            profile: profile, candidates: candidates(where: isUsable), previous: state.plan,
            epoch: state.epoch.next
        ).get()
        let groups = try next.groups.map { try difference(of: $0, to: new) }
        let restarting = Set(groups.filter { $0.change == .restarts }.map(\.group))
        let ended = (state.plan?.groups ?? []).filter { next.group($0.name) == nil }
        var also: [GroupName] = []
        if let owner = next.storeOwner, restarting.contains(owner) {
            also = next.groups.filter {
                $0.store != nil && $0.name != owner && $0.role != .router
                    && !restarting.contains($0.name)
            }.map(\.name)
        }
        return DeploymentDifference(
            profile: new.profile.name, from: state.deployment?.profile.name,
            groups: groups + ended.map { .init(group: $0.name, change: .ends) },
            restartWithTheStore: also, storeOwner: next.storeOwner)
    }

    private func difference(
        of group: PlannedGroup, to new: Deployment
    ) throws -> DeploymentDifference.Group {
        let record = state.record(of: group.name)
        let running = record.phase == .running ? record.launched : nil
        var launches = view.launches
        var before: [LaunchSpec] = []
        if let running, let old = state.deployment(ofRevision: record.revision) {
            before = try launches.specs(of: running, record.generation, old)
            let same = try launches.specs(of: group, record.generation, new)
            if running == group, before == same, old.engine == new.engine {
                return .init(group: group.name, change: .none)
            }
        }
        // The port where the ranks meet changes with each generation. Use the same generation, so that this does not
        // count as a difference.
        let generation = running == nil ? record.generation.next : record.generation
        let after = try launches.specs(of: group, generation, new)
        let ranks = (0..<max(before.count, after.count)).map { rank in
            let old = rank < before.count ? before[rank] : nil
            let new = rank < after.count ? after[rank] : nil
            return DeploymentDifference.Rank(
                rank: rank, node: new?.node, oldNode: old?.node,
                difference: LaunchDifference(old, new))
        }
        return .init(
            group: group.name, change: running == nil ? .starts : .restarts,
            generation: record.generation.next, ranks: ranks)
    }
}
