// Operator orders that change the nodes of the cluster. The leader accepts an order only if it is safe.

import Base
import ClusterState
import Consensus
import Membership
import WireProtocol

extension Controller {
    /// Why an order is refused. An order for a state that already holds is not refused. The log then changes nothing,
    /// and the answer says so.
    func refusal(of order: MembersOrder, _ consensus: Raft) -> PeerAnswer? {
        guard knowsWhatIsAgreed, state.roster.isAgreed else {
            let silent = configuration.nodes.map(\.node).filter { $0 != local && !view.isLive($0) }
            let more = silent.isEmpty ? ": try again in a moment" : "; it waits for \(silent.names)"
            return .refused(.unavailable, "the nodes of the cluster are not agreed on yet\(more)")
        }
        let known = state.roster.nodes
        switch order {
        case .add(let node) where hasNoRoom(for: node),
            .invite(let node, _) where hasNoRoom(for: node):
            return .refused(
                .unsafe,
                "the roster is full: it has \(Self.rosterLimit) nodes, including removed ones",
                advice: "give the node the name of a removed node")
        case .add(let node):
            if state.repetition(of: .admit(node)) != nil { return nil }
            return state.reasonNotToAdmit(node).map { .refused(.unsafe, $0) }
        case .invite(let node, _):
            return state.reasonNotToAdmit(node, hasToken: true).map { .refused(.unsafe, $0) }
        case .revoke(let node):
            guard state.roster.knownNode(node) == nil else { return nil }
            return unknown(node, among: known)
        case .remove(let node, let isForced):
            if state.repetition(of: .dismiss(node)) != nil { return nil }
            if let refusal = unknown(node, among: known) { return refusal }
            guard known.count > 1 else {
                return .refused(.unsafe, "\(node) is the last node of the cluster")
            }
            return objection(toVotesWithout: node, consensus)
                ?? (isForced ? nil : objection(toRemoving: node))
        case .demote(let node) where state.roster.entry(of: node)?.mayVote == true:
            return objection(toVotesWithout: node, consensus)
        case .demote(let node): return unknown(node, among: known)
        case .promote(let node): return unknown(node, among: known) ?? objection(toPromoting: node)
        case .lead(let node): return unknown(node, among: known) ?? objection(toLeading: node)
        }
    }

    /// Every node keeps the roster in its memory. Revoked nodes stay in it.
    private static let rosterLimit = 10_000

    private func hasNoRoom(for node: ConfiguredNode) -> Bool {
        state.roster.knownNode(node.node) == nil
            && state.roster.entries.count + state.roster.departures.count >= Self.rosterLimit
    }

    private var voters: [NodeID] { view.participants.voters }

    private func objection(toRemoving node: NodeID) -> PeerAnswer? {
        guard let (group, rank) = state.runningGroup(on: node) else { return nil }
        return .refused(
            .unsafe,
            "\(node) holds rank \(rank) of \(group), which runs: stop that first (glm-agent stop "
                + "\(group)), or use --force: its generation ends, and the next is launched with "
                + "another node, if there is one")
    }

    /// Checks that enough voters answer now without this node. Pending changes of the voters must finish first.
    private func objection(toVotesWithout node: NodeID, _ consensus: Raft) -> PeerAnswer? {
        let isOthers = state.roster.entries.contains { $0.mayVote && $0.node.node != node }
        guard isOthers else {
            return .refused(
                .unsafe,
                "no other node may vote: promote one first (glm-agent members promote NODE)")
        }
        guard voters.contains(node) else { return nil }
        switch consensus.refusal(of: .demote(node), at: now) {
        case nil: return nil
        case .noMajorityAfterwards(let answering, let need):
            return .refused(
                .unsafe,
                "without \(node), \(answering) of the voters answer and \(need) are needed, so nothing "
                    + "could be agreed on any more: bring nodes back first, or remove one that is gone"
            )
        case .lastVoter?:
            return .refused(
                .unsafe,
                "\(node) is still the only voter: wait until `glm-agent members` shows a second voter"
            )
        case let refusal?: return .refused(.unavailable, "\(refusal)")
        }
    }

    private func objection(toPromoting node: NodeID) -> PeerAnswer? {
        let mayVote = state.roster.entry(of: node)?.mayVote == true
        guard mayVote, !voters.contains(node) else { return nil }
        // The node may vote, but is not a voter. The answer "may vote already" would not help the operator.
        let limit = NodeConfiguration.voterLimit
        guard voters.count >= limit else { return nil }
        return .refused(
            .unsafe,
            "\(limit) nodes vote already (\(voters.names)), and more would not be safer: for \(node) to "
                + "vote, demote another voter (glm-agent members demote NODE)")
    }

    private func objection(toLeading node: NodeID) -> PeerAnswer? {
        if node == configuration.local { return nil }
        guard voters.contains(node) else {
            return .refused(
                .unsafe,
                "\(node) does not vote, and only a voter can lead; the voters are \(voters.names)")
        }
        guard view.absentSince(node) == nil else {
            return .refused(.unsafe, "the agent of \(node) is not there: it cannot lead")
        }
        return nil
    }
}
