// How what runs differs from what is wanted: the input of the scheduler, and the reason why a generation must be replaced.

import Base
public import Planning
import Profiles
public import Supervision

extension ReplicatedState {
    /// Why the running generation of a group must be replaced. Nil if it runs as ordered.
    public func change(of record: GroupRecord) -> EndReason? {
        guard record.phase == .running, let launched = record.launched else { return nil }
        guard plan?.contains(record.name) == true || !isWanted else { return .removed }
        guard isWanted(record.name) else { return .stopped }
        guard let planned = plan?.group(record.name) else {
            let taker = plan?.groups.first {
                $0.role.isEngine && $0.ranks.contains { launched.rank(of: $0.node) != nil }
            }
            return launched.role.isEngine
                ? taker.map { .preempted(by: $0.name) } ?? .planChanged : .planChanged
        }
        if planned != launched, record.revision != revision { return .deploymentChanged }
        // A router has nothing to gain from an end if it has no other node.
        if let (node, rank) = cordonedRank(of: launched, .drain),
            launched.role.isEngine || planned != launched
        {
            return .drained(RankPlace(rank, on: node))
        }
        if planned != launched { return .planChanged }
        if record.isRestartOrdered { return .restarted }
        return record.isAtRankLimit ? record.pairing.dueEnd : nil
    }

    /// Whether requests may pass between two generations. A prefill group and a decode group may pair if their settings
    /// were together in one revision.
    public func canPair(_ one: GroupRecord, _ other: GroupRecord) -> Bool {
        guard let role = one.name.role, let otherRole = other.name.role, role != otherRole,
            role.isEngine, otherRole.isEngine
        else { return true }
        if one.isAtRankLimit && other.traffic == .pending
            || other.isAtRankLimit && one.traffic == .pending
        {
            return false
        }
        guard one.revision != other.revision, let first = deployment(ofRevision: one.revision),
            let second = deployment(ofRevision: other.revision)
        else { return true }
        return first.canPair(with: second)
    }

    /// Whether a running engine cannot pair with the groups that are launched now.
    public func isObsolete(_ record: GroupRecord) -> Bool {
        guard record.phase == .running, record.name.role?.isEngine == true else { return false }
        if record.isAtRankLimit { return true }
        guard record.revision != revision, let old = deployment(ofRevision: record.revision),
            let deployment
        else { return false }
        return !old.canPair(with: deployment)
    }

    // MARK: - The input of the scheduler

    /// The nodes of a predecessor that still serves take no new rank.
    public func occupying(_ candidates: [Candidate]) -> [Candidate] {
        let occupied = occupiedNodes
        guard !occupied.isEmpty else { return candidates }
        return candidates.map { candidate in
            guard occupied.contains(candidate.node),
                candidate.takesNewRanks || candidate.eligibility == .recovering
            else { return candidate }
            return candidate.with(.ineligible)
        }
    }

    /// A removed group counts too, as long as no group that stays in its role serves.
    private var occupiedNodes: Set<NodeID> {
        let serving = groups.filter(\.takesTraffic).compactMap(\.launched).filter(\.role.isEngine)
        let needed = serving.filter { group in
            let count = deployment?.profile.groups(of: group.role) ?? 0
            return count > 0 && group.index >= count
                && !serving.contains { $0.role == group.role && $0.index < count }
        }
        let engines = predecessors.filter(\.takesTraffic).compactMap(\.launched).filter(
            \.role.isEngine)
        return Set((engines + needed).flatMap(\.ranks).map(\.node))
    }

    /// The nodes that the groups keep in the next plan if they can.
    public func holdings(on candidates: [Candidate]) -> Holdings {
        var holdings = Holdings(plan)
        holdings.isStoreShared = sharesStore
        holdings.mayBorrow = strategy.mayBorrow
        holdings.routers.running = routers(groups.filter { $0.phase == .running })
        holdings.routers.retired = routers(predecessors)
        holdings.routers.listening = routers(predecessors.filter(\.takesTraffic))
        holdings.handingOver = predecessors.filter(\.takesTraffic).compactMap(\.name.role).uniqued
        let eligibility = Dictionary(candidates.map { ($0.node, $0.eligibility) }) { first, _ in
            first
        }
        let occupied = occupiedNodes
        // A role without nodes gets free nodes before a rank that only should move.
        let hasAllRoles = (plan?.unplaced ?? []).allSatisfy { missing in
            !missing.role.isEngine || plan?.groups.contains { $0.role == missing.role } == true
        }
        for (index, held) in holdings.groups.enumerated() {
            let record = record(of: held.group)
            holdings.groups[index].activity = activity(of: record)
            if record.phase == .running, let launched = record.launched {
                guard held.isAssigned, launched.role != .store else { continue }
                // A rank stays where it runs, unless it must leave and the plan has a usable node for it.
                for case (let rank, (let planned?, let running)) in zip(
                    held.nodes, launched.ranks.map(\.node)
                ).enumerated() {
                    let (old, new) = (
                        eligibility[running] ?? .unusable, eligibility[planned] ?? .unusable
                    )
                    let leaves =
                        old == .unusable
                        || (old == .draining || old == .avoided) && new != .unusable && hasAllRoles
                    if !leaves { holdings.groups[index].nodes[rank] = running }
                }
            } else if held.group.role?.isEngine == true {
                let isFree = !held.isAssigned || servingPredecessor(of: held.group) != nil
                holdings.groups[index].nodes = held.nodes.map { node in
                    guard let node, cordon(of: node)?.isDraining != true,
                        !isFree || !occupied.contains(node)
                    else { return nil }
                    return node
                }
            }
        }
        return holdings
    }

    private func routers(_ records: [GroupRecord]) -> [Assignment] {
        records.compactMap(\.launched).filter { $0.role == .router }
    }

    private func activity(of record: GroupRecord) -> Holding.Activity {
        switch record.phase {
        case _ where !isWanted || record.isStoppedByOperator: .stopped
        case .failed: .stopped
        case .running where isObsolete(record): .obsolete
        case .running where !record.hasServed: .loading
        case .running:
            record.revision == revision && !isNearRankLimit(record) ? .serving : .outdated
        case .idle, .ended: .waiting
        }
    }

    /// Whether a prefill generation must end if a decode group loads again.
    private func isNearRankLimit(_ record: GroupRecord) -> Bool {
        guard record.pairing.decodeRanks > 0,
            let decode = groups.first(where: { $0.name.role == .decode })
        else { return false }
        return rankLimit(of: record, meeting: [decode]) != nil
    }
}

extension GroupRecord {
    /// Whether this prefill generation must not meet the decode generation that was launched last.
    var isAtRankLimit: Bool { if case .decodeRankLimit = pairing.dueEnd { true } else { false } }
}
