// Each change of the deployment is a revision. The file of the first leader seeds revision 1, and an operator makes
// the next one. The leader makes one only for a fallback that the operator has named. The state keeps the newest revisions, and every revision that a group still runs.

public import Base
import CBOR
public import Planning
public import Supervision
import Profiles

/// One deployment with its origin.
public struct Revision: Hashable, Sendable {
    public enum Author: Hashable, Sendable {
        /// The configuration file of this node.
        case file(of: NodeID)
        /// An operator. Nil if the order has no name.
        case order(Requester?)
        /// The leader, because this revision did not fit on the usable nodes.
        case fallback(of: UInt64)
        /// The cluster, because the first generation of this revision has failed.
        case undo(of: UInt64, GenerationID, EndReason)
    }

    /// 1 for the first deployment.
    public let number: UInt64
    /// By the clock of the leader that proposed it.
    public let time: WallTime
    public let author: Author
    public let deployment: Deployment
}

extension ReplicatedState {
    /// The limits of the history. Every node keeps it in its memory, and a snapshot must fit into one frame.
    public static let historyLimit = 20
    static let historyLimitBytes = 1 << 20

    /// The deployment in force. Nil before the first one.
    public var deployment: Deployment? { revisions.last?.deployment }

    /// The number of the revision in force. 0 before the first one.
    public var revision: UInt64 { revisions.isEmpty ? 0 : revisions[revisions.count - 1].number }

    /// The newest revision that is no fallback. It is the one in force unless a fallback runs.
    public var wantedRevision: Revision? { revisions.last { !isFallback($0) } }

    /// Whether the revision in force is a fallback.
    public var isFallback: Bool { revisions.last.map(isFallback) == true }

    /// The undoing of a change may return to a fallback.
    private func isFallback(_ revision: Revision) -> Bool {
        switch revision.author {
        case .fallback: true
        case .file, .order: false
        case .undo:
            revisions.last { $0.number < revision.number && $0.deployment == revision.deployment }
                .map(isFallback) == true
        }
    }

    /// The deployment of a revision. Nil if the state does not keep it.
    public func deployment(ofRevision number: UInt64) -> Deployment? {
        revisions.last { $0.number == number }?.deployment
    }

    /// Whether a deployment differs from the one in force in its policy at most.
    func launchesAsBefore(_ new: Deployment) -> Bool {
        var old = deployment
        old?.policy = new.policy
        return old == new
    }

    mutating func seed(_ command: Command, _ first: Deployment, from node: NodeID)
        -> CommandRefusal?
    {
        guard revisions.isEmpty else { return .redundant }
        add(first, by: .file(of: node), command)
        return nil
    }

    mutating func apply(_ command: Command, _ new: Deployment, _ strategy: Strategy)
        -> CommandRefusal?
    {
        if strategy.isAtOnce { cutRequests { _ in true } }
        guard new != deployment else {
            // An operator who does not want to wait may change the remaining groups with another strategy.
            guard strategy != self.strategy, provenRevision != revision || strategy.isAtOnce else {
                return .redundant
            }
            self.strategy = strategy
            if strategy.isAtOnce { note(command, .rolloutAtOnce(profile: new.profile.name)) }
            return nil
        }
        if !launchesAsBefore(new) || strategy.isAtOnce { self.strategy = strategy }

        add(new, by: .order(command.askedBy), command)
        reviveFailed()
        forgetStops(outside: new)
        trimHistory()
        return nil
    }

    /// Nothing serves, so all groups change at once.
    mutating func fallBack(_ command: Command, from number: UInt64, to index: Int)
        -> CommandRefusal?
    {
        guard number == revision, let new = deployment?.fallingBack(to: index),
            let wanted = wantedRevision
        else { return .redundant }
        strategy = .atOnce
        add(new, by: .fallback(of: wanted.number), command)
        reviveFailed()
        forgetStops(outside: new)
        trimHistory()
        return nil
    }

    mutating func add(_ new: Deployment, by author: Revision.Author, _ command: Command) {
        revisions.append(
            Revision(number: revision + 1, time: command.time, author: author, deployment: new))
        if case .undo(let failed, let id, let reason) = author {
            return note(command, .undone(revision: failed, returnsTo: provenRevision, id, reason))
        }
        if case .fallback(let wanted) = author {
            return note(
                command, .fellBack(revision: revision, profile: new.profile.name, wanted: wanted))
        }
        note(
            command,
            .deployed(revision: revision, profile: new.profile.name, atOnce: strategy.isAtOnce))
    }

    /// A group that is added again later is a new group, so the operator's stop ends with the old one.
    private mutating func forgetStops(outside new: Deployment) {
        let names = Role.allCases.flatMap { (0..<new.profile.groups(of: $0)).map($0.group) }
        for index in groups.indices where !names.contains(groups[index].name) {
            groups[index].isStoppedByOperator = false
        }
    }

    private mutating func trimHistory() {
        let inUse = Set(
            runningGenerations.map(\.revision) + [
                revision, provenRevision, wantedRevision?.number ?? 0,
            ])
        var bytes = 0
        let newest = revisions.suffix(Self.historyLimit).reversed().prefix {
            bytes += $0.encoded.count
            return bytes <= Self.historyLimitBytes
        }
        let kept = inUse.union(newest.map(\.number))
        revisions.removeAll { !kept.contains($0.number) }
    }
}
