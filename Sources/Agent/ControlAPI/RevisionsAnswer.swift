// The history of the deployment, for `GET /v1/revisions`.

public import Base
import ClusterState
public import Planning
import Profiles

/// The revisions that the cluster keeps, oldest first. The last one is in force.
public struct RevisionsAnswer: Codable, Sendable {
    public struct Entry: Codable, Sendable {
        public let revision: UInt64
        public let time: WallTime
        /// The user or the token that applied it. Nil if a file seeded it.
        public let user: String?
        /// The node that took the order, or whose file seeded it.
        public let node: NodeID?
        public let profile: String
        /// What differs from the revision before. Nil if the cluster does not have that one.
        public let changes: [SettingChange]?
        /// The newest earlier revision with the same deployment.
        public let sameAs: UInt64?
    }

    public let revisions: [Entry]

    init(_ state: ReplicatedState) {
        revisions = state.revisions.map { revision in
            let (user, node): (String?, NodeID?) =
                switch revision.author {
                case .file(let node): (nil, node)
                case .undo(let failed, _, _):
                    ("the cluster, because revision \(failed) has failed", nil)
                case .fallback(let wanted):
                    ("the leader, as the fallback of revision \(wanted)", nil)
                case .retry(let wanted):
                    ("the leader, to return from the fallback of revision \(wanted)", nil)
                case .order(let requester): (requester?.name ?? "an operator", requester?.node)
                }
            let earlier = state.revisions.filter { $0.number < revision.number }
            let before = earlier.last { $0.number + 1 == revision.number }
            return Entry(
                revision: revision.number, time: revision.time, user: user, node: node,
                profile: revision.deployment.profile.name,
                changes: before.map { revision.deployment.changes(from: $0.deployment) },
                sameAs: earlier.last { $0.deployment == revision.deployment }?.number)
        }
    }
}
