// Which nodes may get a rank, and why the others may not.

import Profiles
import Base
import ClusterState
import Planning
import Supervision
import WireProtocol

/// The nodes and the assignments that the scheduler starts from.
struct SchedulerInput: ClusterReader {
    let cluster: ClusterKnowledge
    let unfit: [Unfitness.Key: Unfitness]

    private var orphans: OrphanGenerations { OrphanGenerations(cluster: cluster) }

    /// The nodes that the groups keep in the next plan if they can.
    var holdings: Holdings {
        var holdings = Holdings(
            state.planWithoutNeedlessMoves { absentSince($0) == nil && view.contacts.isMember($0) })
        holdings.isStoreShared = state.sharesStore
        for index in holdings.groups.indices {
            let record = state.record(of: holdings.groups[index].group)
            holdings.groups[index].activity = activity(of: record)
            guard record.phase == .running, holdings.groups[index].isAssigned,
                let launched = record.launched
            else { continue }
            // A rank that was to move stays where it runs if its new node is lost.
            for case (let rank, (let planned?, let node)) in zip(
                holdings.groups[index].nodes, launched.nodes
            ).enumerated()
            where planned != node && !isUsable(planned) && isUsable(node) {
                holdings.groups[index].nodes[rank] = node
            }
        }
        orphans.hold(in: &holdings)
        return holdings
    }

    private func activity(of record: GroupRecord) -> Holding.Activity {
        switch record.phase {
        case _ where !state.isWanted || record.isStoppedByOperator: .stopped
        case .failed: .stopped
        case .running: record.hasServed ? .serving : .loading
        case .idle, .ended: .waiting
        }
    }

    private func isUsable(_ node: NodeID) -> Bool {
        view.contacts.isMember(node) && eligibility(of: node) != .unusable
    }

    /// The nodes of the cluster as input for the scheduler. `assumed` overrides what is known about some of them.
    func candidates(assuming assumed: [NodeID: Candidate.Eligibility] = [:]) -> [Candidate] {
        let holders = orphans.engineHolders
        return members.map { member in
            let known = eligibility(of: member.node)
            let isTaken = known == .eligible && holders.contains(member.node)
            return member.candidate(assumed[member.node] ?? (isTaken ? .ineligible : known))
        }
    }

    /// A rank leaves its node by itself only if the node is absent for long or cannot launch anything, and only while
    /// its group does not run.
    func eligibility(of node: NodeID) -> Candidate.Eligibility {
        let ordered = state.eligibility(of: node)
        let isBlocked = isUnfit(node) || orphans.isOccupied(node)
        guard ordered != .unusable, isBlocked || absentSince(node) != nil else {
            return ordered == .eligible && isRecovering(node) ? .recovering : ordered
        }
        let running = state.groups.filter { $0.runningRank(on: node) != nil }
        let closed = ordered == .eligible ? .ineligible : ordered
        if let since = absentSince(node) {
            let isRecent = now - since < timing.stableView && !state.ranks(of: node).isEmpty
            return isRecent || !running.isEmpty ? closed : .unusable
        }
        // A router starts within seconds, so it does not keep the ranks of other groups on a blocked node.
        guard running.allSatisfy({ $0.launched?.role == .router }) else { return closed }
        return ordered == .eligible && !orphans.isOccupied(node) ? .avoided : .draining
    }

    /// Whether a node has not stayed long enough since a loss. After a single short loss it keeps the ranks that it has.
    private func isRecovering(_ node: NodeID) -> Bool {
        guard let lost = state.recovery(of: node, at: wall), !orphans.engineHolders.contains(node),
            !state.groups.contains(where: {
                $0.name.role?.isEngine == true && $0.runningRank(on: node) != nil
            })
        else { return false }
        return lost.losses > 1
            || !state.ranks(of: node).contains { $0.group.role?.isEngine == true }
    }

    /// How long a node stays unfit after its last examination.
    private static let unfitRetention = Duration.seconds(600)

    /// Whether a node has been unfit for at least as long as an engine may be unresponsive. A driver frees devices
    /// sooner than that.
    func isUnfit(_ node: NodeID) -> Bool {
        unfit.contains { key, unfitness in
            key.node == node && now - unfitness.seenAt < Self.unfitRetention
                && unfitness.seenAt - unfitness.since >= timing.unresponsiveAfter
        }
    }

    // MARK: - Groups without nodes

    /// Why a wanted group has no nodes. Nil if it has them.
    func shortage(of group: GroupName) -> GroupWait? {
        guard let plan = state.plan, let unplaced = plan.unplaced(group) else { return nil }
        let idle = members.map(\.node).filter { node in
            eligibility(of: node) != .eligible
                && !plan.groups.contains { $0.role.isEngine && $0.rank(of: node) != nil }
        }
        return .unplaced(unplaced.reason, idle.map { RejectedSpare($0, reasonAgainst($0)) })
    }

    /// The other nodes without a rank in a plan that could not move the ranks of `node`.
    func rejectedSpares(for node: NodeID, in plan: Plan) -> [RejectedSpare] {
        let holders = Set(plan.names.flatMap(plan.nodes) + [node])
        return view.contacts.names.filter { !holders.contains($0) }.map {
            RejectedSpare($0, reasonAgainst($0))
        }
    }

    private func reasonAgainst(_ node: NodeID) -> RejectedSpare.Reason {
        if absentSince(node) != nil { return .absent }
        if isUnfit(node) { return .unfit }
        if state.cordon(of: node) != nil { return .cordoned }
        return isRecovering(node) ? .recovering : .noRoom
    }
}
