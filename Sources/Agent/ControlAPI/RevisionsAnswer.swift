// The history of the deployment and of the rest of the file, for `GET /v1/revisions`.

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
        /// Whether the cluster has rolled it back.
        public let hasFailed: Bool?
    }

    /// A change of the API key, or of settings outside the deployment.
    public struct File: Codable, Sendable {
        public let afterRevision: UInt64
        public let time: WallTime
        public let user: String?
        /// Only the names, because a fingerprint would help to guess a key.
        public let added, changed, removed: [String]
        public let hasFailed: Bool
    }

    public let revisions: [Entry]
    /// Oldest first.
    public let files: [File]

    init(_ state: ReplicatedState) {
        files = state.fileChanges.map { change in
            let names = { (isMeant: (SettingChange) -> Bool) in change.settings.filter(isMeant).map(\.setting) }
            return File(
                afterRevision: change.revision, time: change.time, user: change.author?.name,
                added: names { $0.old == nil }, changed: names { $0.old != nil && $0.new != nil },
                removed: names { $0.new == nil }, hasFailed: change.hasFailed)
        }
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
                sameAs: earlier.last { $0.deployment == revision.deployment }?.number,
                hasFailed: state.hasFailed(revision))
        }
    }
}
