// The changes that a new deployment would make, for `POST /v1/diff`.

public import Base
public import Planning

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
