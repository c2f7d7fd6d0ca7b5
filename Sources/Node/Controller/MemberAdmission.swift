// Operator orders that change the nodes of the cluster. The leader accepts an order only if it is safe.

import Base
import ClusterState
import Consensus
import Membership
import WireProtocol

/// Checks the orders about members.
struct MemberAdmission: ClusterReader {
    let cluster: ClusterKnowledge

    /// Why an order is refused. An order for a state that already holds is not refused. The log then changes nothing,
    /// and the answer says so.
    func refusal(of order: MembersOrder, _ consensus: Raft) -> Refusal? {
        guard cluster.knowsWhatIsAgreed, state.roster.isAgreed else {
            let silent = configuration.nodes.map(\.node).filter { $0 != local && !view.isLive($0) }
            return .forming(waitsFor: silent)
        }
        let known = state.roster.nodes
        switch order {
        case .add(let node) where hasNoRoom(for: node), .invite(let node, _) where hasNoRoom(for: node):
            return .rosterFull(limit: Self.rosterLimit)
        case .add(let node):
            if state.holds(.members(order)) != nil { return nil }
            return state.reasonNotToAdmit(node).map { .state($0) }
        case .invite(let node, _):
            return state.reasonNotToAdmit(node, hasToken: true).map { .state($0) }
        case .revoke(let node), .uninvite(let node):
            guard state.roster.knownNode(node) == nil else { return nil }
            return Refusal(unknown: node, among: known)
        case .remove(let node, let isForced):
            if state.holds(.members(order)) != nil { return nil }
            if let refusal = Refusal(unknown: node, among: known) { return refusal }
            guard known.count > 1 else { return .state(.lastNode(node)) }
            if let refusal = refusal(toVotesWithout: node, consensus) { return refusal }
            return isForced ? nil : refusal(toRemoving: node)
        case .demote(let node) where mayVote(node):
            return refusal(toVotesWithout: node, consensus)
        case .demote(let node): return Refusal(unknown: node, among: known)
        case .promote(let node):
            return Refusal(unknown: node, among: known) ?? refusal(toPromoting: node)
        case .lead(let node):
            return Refusal(unknown: node, among: known) ?? refusal(toLeading: node)
        }
    }

    /// Every node keeps the roster in its memory. Revoked nodes stay in it.
    private static let rosterLimit = 10_000

    private func hasNoRoom(for node: ConfiguredNode) -> Bool {
        guard state.roster.knownNode(node.node) == nil else { return false }
        return state.roster.entries.count + state.roster.departures.count >= Self.rosterLimit
    }

    private func mayVote(_ node: NodeID) -> Bool { state.roster.entry(of: node)?.mayVote == true }

    private var voters: [NodeID] { view.participants.voters }

    private func refusal(toRemoving node: NodeID) -> Refusal? {
        guard let (group, rank) = state.runningGroup(on: node) else { return nil }
        return .holdsRank(node, HeldRank(rank, of: group))
    }

    /// Checks that enough voters answer now without this node. Pending changes of the voters must finish first.
    private func refusal(toVotesWithout node: NodeID, _ consensus: Raft) -> Refusal? {
        let mayAnotherVote = state.roster.entries.contains { $0.mayVote && $0.node.node != node }
        guard mayAnotherVote else { return .state(.lastVoter(node)) }
        guard voters.contains(node) else { return nil }
        switch consensus.refusal(of: .demote(node), at: now) {
        case nil: return nil
        case .noMajorityAfterwards(let answering, let need):
            return .votesNeeded(of: node, answering: answering, need: need, isRevocation: false)
        case .lastVoter?: return .onlyVoter(node)
        case let refusal?: return .raft(refusal)
        }
    }

    private func refusal(toPromoting node: NodeID) -> Refusal? {
        guard mayVote(node), !voters.contains(node) else { return nil }
        // The node may vote, but is not a voter. The answer "may vote already" would not help the operator.
        return voters.count < NodeConfiguration.voterLimit ? nil : .enoughVoters(node, voters: voters)
    }

    private func refusal(toLeading node: NodeID) -> Refusal? {
        if node == configuration.local { return nil }
        guard voters.contains(node) else { return .notVoter(node, voters: voters) }
        return view.absentSince(node) == nil ? nil : .cannotLead(node)
    }
}
