// A revision is *proven* when all its roles have served. If a later revision cannot start, the cluster returns to it.

import Base
public import Planning
import Profiles
import Supervision

extension ReplicatedState {
    /// When everything runs as ordered, the revision is proven, and the strategy of the last order ends.
    mutating func finishRollout() {
        guard strategy != Strategy() || provenRevision != revision, let plan,
            plan.revision == revision, !isHandingOver,
            groups.allSatisfy({ change(of: $0) == nil })
        else { return }
        strategy = Strategy()
        let roles = deployment?.profile.counts.filter { $0.groups > 0 }.map(\.role) ?? []
        if roles.allSatisfy({ role in groups.contains { $0.takesTraffic && $0.name.role == role } }
        ) {
            provenRevision = revision
        }
    }

    /// Whether the change is undone if this group cannot start. It is if the change has altered the launch of the group, and
    /// no group of its role gets requests with the new one.
    public func dependsOnUnprovenChange(_ group: Assignment) -> Bool {
        guard provenRevision != revision, !strategy.isAtOnce, case .order = revisions.last?.author,
            deployment(ofRevision: provenRevision)?.runsTheSame(group) == false
        else { return false }
        return !groups.contains {
            $0.takesTraffic && $0.revision == revision && $0.name.role == group.role
        }
    }

    /// Undoes the change if a generation has failed before it got any traffic.
    mutating func undoIfBroken(_ command: Command, by failed: GroupRecord, _ cause: EndCause) {
        let isUntried =
            failed.name.role == .router ? failed.servesSince == nil : failed.traffic == .pending
        guard cause.isFailure, isUntried, failed.launched.map(dependsOnUnprovenChange) == true
        else { return }
        _ = undo(command, failed.revision, failed.id, cause.reason)
    }

    mutating func undo(
        _ command: Command, _ number: UInt64, _ failed: GenerationID, _ reason: EndReason
    ) -> CommandRefusal? {
        guard number == revision, provenRevision != revision,
            let proven = deployment(ofRevision: provenRevision)
        else { return .redundant }
        add(proven, by: .undo(of: revision, failed, reason), command)
        reviveFailed()
        return nil
    }
}
