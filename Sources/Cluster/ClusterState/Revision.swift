// Each change of the deployment is a revision. The file of the first leader seeds revision 1, and an operator makes
// the next one. The leader makes one only for a fallback that the operator has named, for the way back from a fallback
// that fails, and to undo a change. A revision is *proven* when all its roles have served.
// The state keeps the newest revisions, and every revision that a group still runs.

public import Base
import CBOR
public import Planning
import Profiles
public import Supervision

/// One deployment with its origin.
public struct Revision: Hashable, Sendable {
    public enum Author: Codable, Hashable, Sendable {
        /// The configuration file of this node.
        case file(of: NodeID)
        /// An operator. Nil if the order has no name.
        case order(Requester?)
        /// The leader, because this revision did not fit on the usable nodes, or kept failing on them.
        case fallback(of: UInt64)
        /// The leader, because the fallback of this revision did not serve either.
        case retry(of: UInt64)
        /// The cluster, because the first generation of this revision has failed.
        case undo(of: UInt64, InstanceID, EndReason)
    }

    /// 1 for the first deployment.
    public let number: UInt64
    /// By the clock of the leader that proposed it.
    public let time: WallTime
    public let author: Author
    public let deployment: Deployment
    /// How the groups change to it.
    public internal(set) var strategy = Strategy()
    public internal(set) var isProven = false
    /// Its answer to each ``TestQuestion``, which is empty while it is not known. Nil until it has passed a test.
    public internal(set) var rightAnswers: [TestQuestion.Gist]?
}

extension ReplicatedState {
    /// The limits of the history. Every node keeps it in its memory, and a snapshot must fit into one frame.
    public static let historyLimit = 20
    static let historyLimitBytes = 1 << 20

    /// The deployment in force. Nil before the first one.
    public var deployment: Deployment? { revisions.last?.deployment }

    /// The number of the revision in force. 0 before the first one.
    public var revision: UInt64 { revisions.isEmpty ? 0 : revisions[revisions.count - 1].number }

    /// The newest revision that is no fallback, and was not undone. It is the one in force unless a fallback runs.
    public var wantedRevision: Revision? { wanted(upTo: revision) }

    private func wanted(upTo number: UInt64) -> Revision? {
        revisions.last { $0.number <= number && !isFallback($0) && !isUndone($0) }
    }

    /// The revisions that are in force or wanted, now or after the undoing of a change.
    private var neededRevisions: [UInt64] {
        [revision, provenRevision].flatMap { [$0, wanted(upTo: $0)?.number ?? 0] }
    }

    /// The undoing of a change takes back all revisions after the proven one.
    private func isUndone(_ revision: Revision) -> Bool {
        for later in revisions where later.number >= revision.number {
            if case .undo = later.author, later.number > revision.number { return true }
            if later.isProven { return false }
        }
        return false
    }

    /// Whether the revision in force is a fallback.
    public var isFallback: Bool { revisions.last.map(isFallback) == true }

    /// The undoing of a change may return to a fallback.
    private func isFallback(_ revision: Revision) -> Bool {
        switch revision.author {
        case .fallback: true
        case .file, .order, .retry: false
        case .undo:
            revisions.last { $0.number < revision.number && $0.deployment == revision.deployment }
                .map(isFallback) == true
        }
    }

    /// The deployment of a revision. Nil if the state does not keep it.
    public func deployment(ofRevision number: UInt64) -> Deployment? {
        revisions.last { $0.number == number }?.deployment
    }

    /// The answers that the engines of a revision must give. Nil if no revision up to this one has passed a test. A new
    /// revision must give those of the last one. With other weights, it must give only the known ones.
    public func rightAnswers(ofRevision number: UInt64) -> [TestQuestion.Gist]? {
        guard let last = revisions.last(where: { $0.number <= number && $0.rightAnswers != nil }),
            let answers = last.rightAnswers
        else { return nil }
        if last.deployment.modelPath == deployment(ofRevision: number)?.modelPath { return answers }
        return zip(answers, TestQuestion.all).map { $0 == $1.knownAnswer ? $0 : [] }
    }

    /// Whether test requests have shown that they suit the launch of an instance. A fallback of the same weights counts too,
    /// because no operator watches its first start.
    public func isTestable(_ instance: Instance) -> Bool {
        let own = deployment(ofRevision: instance.revision)
        return revisions.reversed().contains {
            $0.rightAnswers != nil
                && ($0.number == instance.revision || $0.deployment.runsTheSame(instance.assignment)
                    || isOwnRevision && $0.deployment.modelPath == own?.modelPath)
        }
    }

    /// The newest revision that has served with all its roles. 0 if there is none.
    public var provenRevision: UInt64 { revisions.last(where: \.isProven)?.number ?? 0 }

    /// The deployments that run, are wanted, or would return in a rollback.
    public var liveDeployments: [Deployment] {
        let before = revisions.last { $0.isProven && $0.number < revision }
        let numbers = running.map(\.revision) + neededRevisions + [before?.number ?? 0]
        return revisions.filter { numbers.contains($0.number) }.map(\.deployment).uniqued
    }

    /// What an order may ask for on a node with this allowance.
    public func orders(within allowance: Allowance) -> Allowance {
        let current = [
            deployment, wantedRevision?.deployment, deployment(ofRevision: provenRevision),
        ]
        return allowance.forOrders(current: current.compactMap { $0 }, rollbacks: liveDeployments)
    }

    /// The strategy of the revision in force.
    var strategy: Strategy { revisions.last?.strategy ?? Strategy() }

    /// Whether the leader has made the revision in force to restore the service.
    var isOwnRevision: Bool {
        if case .retry = revisions.last?.author { true } else { isFallback }
    }

    /// Whether the launch of a group under the revision in force has ever served, or is the cluster's own choice.
    func hasServed(_ group: GroupName) -> Bool {
        if provenRevision == revision || isOwnRevision { return true }
        if instances.contains(where: {
            $0.takesTraffic && $0.revision == revision && $0.role == group.role
        }) {
            return true
        }
        guard let planned = plan?.group(group) else { return provenRevision > 0 }
        return revisions.contains { $0.isProven && $0.deployment.runsTheSame(planned) }
    }

    /// Whether the revision in force launches a group differently than the proven one.
    func isChanged(_ group: Assignment) -> Bool {
        provenRevision != revision
            && deployment(ofRevision: provenRevision).map { !$0.runsTheSame(group) } ?? false
    }

    /// The newest revision that is neither a fallback nor the way back from one. These keep what it has changed.
    private var lastChange: Revision? {
        revisions.last {
            switch $0.author {
            case .fallback, .retry: false
            case .file, .order, .undo: true
            }
        }
    }

    /// Whether a group of a fallback, or of the way back from one, has a launch from that change which has never served.
    private func keeps(_ change: Revision, in group: Assignment) -> Bool {
        guard let proven = deployment(ofRevision: provenRevision) else { return false }
        let fallbacks = proven.fallbacks.indices.compactMap(proven.fallingBack)
        // Only failed engines lead to the fallback again, so a router that cannot start must do that by itself.
        return !fallbacks.contains { $0.runsTheSame(group) }
            && (change.number > provenRevision
                || group.role == .router
                    && !revisions.contains { $0.isProven && $0.deployment == change.deployment })
    }

    /// Whether the change is undone if this group cannot start. It is if the change has altered the launch of the group, and
    /// no group of its role gets requests with the new one.
    func dependsOnUnprovenChange(_ group: Assignment) -> Bool {
        guard isChanged(group), let change = lastChange, case .order = change.author,
            !change.strategy.isAtOnce, change.number == revision || keeps(change, in: group)
        else { return false }
        return !current.contains {
            $0.takesTraffic && $0.revision == revision && $0.role == group.role
        }
    }

    // MARK: - New revisions

    /// The first deployment, from the file of that node.
    public mutating func seed(_ first: Deployment, from node: NodeID, _ stamp: Stamp) {
        if revisions.isEmpty { add(first, by: .file(of: node), Strategy(), stamp) }
    }

    mutating func deploy(_ new: Deployment, _ wanted: Strategy, _ stamp: Stamp) -> OrderRefusal? {
        if wanted.isAtOnce { hurry { _ in true } }
        guard new != deployment else {
            // An operator who does not want to wait may change the remaining groups with another strategy.
            guard holds(.apply(new, wanted)) == nil else { return .redundant }
            revisions[revisions.count - 1].strategy = wanted
            if wanted.isAtOnce { note(stamp, .rolloutAtOnce(profile: new.profile.name)) }
            return nil
        }
        // A change of the policy launches nothing, so a rollout that is under way keeps its strategy.
        var old = deployment
        old?.policy = new.policy
        let continues = old == new && provenRevision != revision && !wanted.isAtOnce
        add(new, by: .order(stamp.askedBy), continues ? strategy : wanted, stamp)
        reviveAll()
        return nil
    }

    /// Changes to a fallback, or back from one. Nothing serves, so all groups change at once. The pauses between their starts
    /// go on growing.
    mutating func switchOver(to new: Deployment, by author: Revision.Author, _ stamp: Stamp) {
        hurry { _ in true }
        add(new, by: author, .atOnce, stamp)
        for index in groups.indices {
            (groups[index].series, groups[index].isGivenUp) = (FailureSeries(), false)
        }
    }

    /// Changes to a fallback while the cluster serves, so that the groups finish their requests.
    mutating func fallBack(to index: Int, _ stamp: Stamp) {
        guard let fallback = deployment?.fallingBack(to: index) else { return }
        add(fallback, by: .fallback(of: revision), Strategy(), stamp)
    }

    /// Returns to the proven revision.
    mutating func undo(failed: InstanceID, _ reason: EndReason, _ stamp: Stamp) {
        guard let proven = deployment(ofRevision: provenRevision) else { return }
        add(proven, by: .undo(of: revision, failed, reason), strategy, stamp)
        reviveAll()
    }

    private mutating func add(
        _ new: Deployment, by author: Revision.Author, _ strategy: Strategy, _ stamp: Stamp
    ) {
        let (number, name) = (revision + 1, new.profile.name)
        let event: LedgerEvent.Content =
            switch author {
            case .undo(let failed, let id, let reason):
                .undone(revision: failed, returnsTo: provenRevision, id, reason)
            case .fallback(let wanted): .fellBack(revision: number, profile: name, wanted: wanted)
            case .retry(let wanted): .retried(revision: number, profile: name, wanted: wanted)
            case .file, .order:
                .deployed(revision: number, profile: name, atOnce: strategy.isAtOnce)
            }
        revisions.append(
            Revision(
                number: number, time: stamp.time, author: author, deployment: new,
                strategy: strategy))
        note(stamp, event)
        forgetStops(outside: new)
        trimHistory()
    }

    /// A group that is added again later is a new group, so the operator's stop ends with the old one.
    private mutating func forgetStops(outside new: Deployment) {
        let names = Role.allCases.flatMap { (0..<new.profile.groups(of: $0)).map($0.group) }
        for index in groups.indices where !names.contains(groups[index].name) {
            groups[index].isStoppedByOperator = false
        }
    }

    private mutating func trimHistory() {
        // It shows that a later undoing has returned to a fallback, and how far.
        let fallback = revisions.last {
            if case .fallback = $0.author { $0.isProven } else { false }
        }
        let inUse = Set(running.map(\.revision) + neededRevisions + [fallback?.number ?? 0])
        var bytes = 0
        let newest = revisions.suffix(Self.historyLimit).reversed().prefix {
            bytes += $0.deployment.encoded.count
            return bytes <= Self.historyLimitBytes
        }
        let kept = inUse.union(newest.map(\.number))
        revisions.removeAll { !kept.contains($0.number) }
    }
}
