// What must hold for the whole state after each decision. The tests and the simulator check it. An agent does not,
// because a state from another version or from a damaged disk must not end it.

import Base
import Planning
import Profiles
import Supervision

extension ReplicatedState {
    private typealias Claims = KeyValuePairs<String, Bool>

    /// The first claim that does not hold for this state as the successor of `old`. Nil if all hold.
    public func violation(after old: ReplicatedState) -> String? {
        func broken(_ claims: Claims) -> String? { claims.first { !$0.value }?.key }
        for record in groups {
            if let claim = broken(claims(about: record, old)) { return "\(record.name): \(claim)" }
        }
        for instance in instances {
            if let claim = broken(claims(about: instance, old)) { return "\(instance.name): \(claim)" }
        }
        return broken(claims(old))
    }

    private func claims(_ old: ReplicatedState) -> Claims {
        let starts = waits.map(\.since) + taints.map(\.since) + instances.compactMap(\.stageSince)
        let now = runningClock?.time
        return [
            "the clock never goes back": now.map { $0 >= old.runningClock?.time ?? $0 } ?? true,
            "nothing begins in the future": starts.allSatisfy { $0 <= now ?? $0 },
            "revisions and epochs only grow": revision >= old.revision && epoch >= old.epoch,
            "the wanted revision is kept": revisions.isEmpty || wantedRevision != nil,
            "the plan is not ahead of the revision": plan?.revision ?? 0 <= revision,
            "the instances are sorted and distinct": instances.indices.dropFirst().allSatisfy {
                instances[$0 - 1].id < instances[$0].id
            },
            "a fallback that stays plans no return": !fallback.stays || fallback.fitsSince == nil,
        ]
    }

    private func claims(about record: GroupRecord, _ old: ReplicatedState) -> Claims {
        let current = instances.lazy.filter { $0.name == record.name && $0.isCurrent }.map(\.id)
        return [
            "its row is valid": record.validationError == nil,
            "no generation is used twice": record.lastGeneration >= old.record(of: record.name).lastGeneration,
            "its generation was launched": record.generation <= record.lastGeneration,
            "only its generation is current": current.allSatisfy { $0 == record.id && record.hasCurrent },
            "a group that is given up does not run": !record.isGivenUp || !record.hasCurrent,
        ]
    }

    private func claims(about instance: Instance, _ old: ReplicatedState) -> Claims {
        let before = old.instance(instance.id) ?? instance
        return [
            "an ended instance stays ended": before.isRunning || !instance.isRunning,
            "an instance keeps its nodes": before.assignment.ranks == instance.assignment.ranks,
            "its revision is kept": !instance.isRunning || revisions.contains { $0.number == instance.revision },
            "only a loaded instance gets requests": !instance.takesTraffic || instance.hasLoaded,
            "only a retired instance is withdrawn": ![.standby, .withdrawn].contains(instance.stage)
                || instance.isRetired,
        ]
    }
}
