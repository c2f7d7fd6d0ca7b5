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
    var holdings: Holdings { holdings(of: state, on: candidates()) }

    func holdings(of state: ReplicatedState, on candidates: [Candidate]) -> Holdings {
        var holdings = state.holdings(on: candidates)
        // A group with a silent host is the first to give up its other nodes.
        for (index, held) in holdings.groups.enumerated()
        where held.activity > .waiting
            && held.nodes.contains(where: {
                $0.map { absentSince($0) != nil && !view.hostAnswers($0) } == true
            })
        {
            holdings.groups[index].activity = .waiting
        }
        orphans.hold(in: &holdings)
        return holdings
    }

    /// The plan that would follow from another state, with the nodes as they are now.
    func plan(in other: ReplicatedState) -> Plan? {
        let nodes = other.occupying(candidates(in: other))
        return other.deployment.map {
            Scheduler.schedule($0, on: nodes, keeping: holdings(of: other, on: nodes))
        }
    }

    /// The nodes as they are now, with the cordons of another state.
    func candidates(in other: ReplicatedState) -> [Candidate] {
        let holders = orphans.engineHolders
        return members.map { member in
            let known = eligibility(of: member.node, ordered: other.eligibility(of: member.node))
            return member.candidate(
                known == .eligible && holders.contains(member.node) ? .ineligible : known)
        }
    }

    /// The nodes of the cluster as input for the scheduler. `assumed` overrides what is known about some of them.
    func candidates(assuming assumed: [NodeID: Candidate.Eligibility] = [:]) -> [Candidate] {
        state.occupying(candidates(in: state)).map { $0.with(assumed[$0.node] ?? $0.eligibility) }
    }

    /// A rank leaves its node by itself only if the node is absent for long or cannot launch anything, and only while
    /// its group does not run.
    func eligibility(of node: NodeID, ordered: Candidate.Eligibility? = nil)
        -> Candidate.Eligibility
    {
        let ordered = ordered ?? state.eligibility(of: node)
        let isBlocked = isUnfit(node) || state.isAvoided(node) || orphans.isOccupied(node)
        guard ordered != .unusable, isBlocked || absentSince(node) != nil else {
            return ordered == .eligible && isRecovering(node) ? .recovering : ordered
        }
        let running = state.runningGenerations.filter { $0.runningRank(on: node) != nil }
        let closed = ordered == .eligible ? .ineligible : ordered
        if let since = absentSince(node) {
            let isRecent = now - since < timing.stableView && !state.ranks(of: node).isEmpty
            // A router that runs on without its agent must not keep an engine from another node.
            let keeps = running.contains { $0.name.role != .router || !holdsEngine(node) }
            return isRecent || keeps ? closed : .unusable
        }
        // A router starts within seconds, so it does not keep the ranks of other groups on a blocked node.
        guard running.allSatisfy({ $0.launched?.role == .router }) else { return closed }
        return ordered == .eligible && !orphans.isOccupied(node) ? .avoided : .draining
    }

    /// A group that no longer fits counts too. Otherwise one plan would take the node from it, and the next would give it back.
    private func holdsEngine(_ node: NodeID) -> Bool {
        guard let plan = state.plan else { return false }
        return plan.names.contains {
            $0.role?.isEngine == true && plan.nodes(of: $0).contains(node)
        }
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
        if let borrower = state.borrower(from: group) { return .lent(to: borrower) }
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
