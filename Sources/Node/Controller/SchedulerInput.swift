// Which nodes may get a rank, and why the others may not.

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

    /// The assignments that the next plan keeps if it can.
    var keptPlan: Plan? {
        state.planWithoutNeedlessMoves { absentSince($0) == nil && view.contacts.isMember($0) }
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
        guard ordered != .unusable, isBlocked || absentSince(node) != nil else { return ordered }
        let running = state.groups.filter {
            $0.phase == .running && $0.launched?.rank(of: node) != nil
        }
        let closed = ordered == .eligible ? .ineligible : ordered
        if let since = absentSince(node) {
            let isRecent = now - since < timing.stableView && !state.ranks(of: node).isEmpty
            return isRecent || !running.isEmpty ? closed : .unusable
        }
        // A router starts within seconds, so it does not keep the ranks of other groups on a blocked node.
        guard running.allSatisfy({ $0.launched?.role == .router }) else { return closed }
        return ordered == .eligible && !orphans.isOccupied(node) ? .avoided : .draining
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
        return state.cordon(of: node) != nil ? .cordoned : .noRoom
    }
}
