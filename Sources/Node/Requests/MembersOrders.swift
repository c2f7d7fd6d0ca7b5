// Operator orders that change the nodes of the cluster. The leader accepts an order only if it is safe.

import Base
import ClusterState
import Consensus
import Membership
import WireProtocol
import YAML

extension NodeMachine {
    /// Executes an order if this node leads and the order is safe.
    mutating func order(_ order: MembersOrder, for origin: Requests.Origin) {
        if let (refusal, text) = objection(to: order) {
            let advice = refusal == .notFound ? Advice.nodes : nil
            tell(origin, .refused(refusal, text, advice: advice))
            return
        }
        switch order {
        case .add(let node): propose(Command(.admit(node), at: wall), for: origin)
        case .remove(let node, _): propose(Command(.dismiss(node), at: wall), for: origin)
        case .promote(let node):
            propose(Command(.seat(node, mayVote: true), at: wall), for: origin)
        case .demote(let node):
            propose(Command(.seat(node, mayVote: false), at: wall), for: origin)
        case .lead(let node) where node == configuration.local:
            tell(origin, .accepted("\(node) leads already; nothing changes"))
        case .lead(let node):
            let proposal = requests.newProposal(for: origin)
            driveConsensus(.transferLeadership(to: node, proposal))
        }
    }

    private typealias Objection = (refusal: Refusal, text: String)

    /// Why an order is refused. An order for a state that already holds is not refused. The log then changes nothing,
    /// and the answer says so.
    private func objection(to order: MembersOrder) -> Objection? {
        guard consensus.role == .leader else {
            return (.unavailable, "this node is no longer the leader: ask again")
        }
        guard controller?.knowsWhatIsAgreed == true, state.roster.isAgreed else {
            let silent = configuration.nodes.map(\.node).filter {
                $0 != configuration.local && directory.nodes.memberships[$0]?.state.isGone != false
            }
            let names = silent.map(\.name).joined(separator: ", ")
            return (
                .unavailable,
                "the nodes of the cluster are not agreed on yet"
                    + (names.isEmpty ? ": try again in a moment" : "; it waits for \(names)")
            )
        }
        switch order {
        case .add(let node):
            if state.repetition(of: .admit(node)) != nil { return nil }
            return state.reasonNotToAdmit(node).map { (.unsafe, $0) }
        case .remove(let node, let isForced):
            if state.repetition(of: .dismiss(node)) != nil { return nil }
            return unknownNode(node) ?? objection(toRemoving: node, isForced: isForced)
        case .promote(let node): return unknownNode(node) ?? objection(toPromoting: node)
        case .demote(let node): return unknownNode(node) ?? objection(toDemoting: node)
        case .lead(let node): return unknownNode(node) ?? objection(toLeading: node)
        }
    }

    private func unknownNode(_ node: NodeID) -> Objection? {
        guard !state.roster.contains(node) else { return nil }
        let known = state.roster.nodes.map(\.node.name)
        return (.notFound, unknown("node", node.name, known: known))
    }

    private func objection(toRemoving node: NodeID, isForced: Bool) -> Objection? {
        if state.roster.entries.count == 1 {
            return (.unsafe, "\(node) is the last node of the cluster")
        }
        if let objection = objection(toVotesWithout: node) { return objection }
        guard !isForced, let (group, rank) = state.runningGroup(on: node) else { return nil }
        return (
            .unsafe,
            "\(node) holds rank \(rank) of \(group), which runs: stop that first (glm-agent stop "
                + "\(group)), or use --force: its generation ends, and the next is launched with "
                + "another node, if there is one"
        )
    }

    private func objection(toDemoting node: NodeID) -> Objection? {
        guard state.roster.entry(of: node)?.mayVote == true else { return nil }
        return objection(toVotesWithout: node)
    }

    /// Checks that enough voters answer now without this node. Pending changes of the voters must finish first.
    private func objection(toVotesWithout node: NodeID) -> Objection? {
        let isOthers = state.roster.entries.contains { $0.mayVote && $0.node.node != node }
        guard isOthers else {
            return (
                .unsafe,
                "no other node may vote: promote one first (glm-agent members promote NODE)"
            )
        }
        guard consensus.quorum.contains(node) else { return nil }
        switch consensus.refusal(of: .demote(node), at: now) {
        case nil: return nil
        case .noMajorityAfterwards(let answering, let need):
            return (
                .unsafe,
                "without \(node), \(answering) of the voters answer and \(need) are needed, so nothing "
                    + "could be agreed on any more: bring nodes back first, or remove one that is gone"
            )
        case .lastVoter?:
            return (
                .unsafe,
                "\(node) is the only voter yet: wait until another votes, as "
                    + "`glm-agent members` shows"
            )
        case let refusal?: return (.unavailable, "\(refusal)")
        }
    }

    private func objection(toPromoting node: NodeID) -> Objection? {
        let mayVote = state.roster.entry(of: node)?.mayVote == true
        guard mayVote, !consensus.quorum.contains(node) else { return nil }
        // The node is allowed to vote, but does not. The answer that it already may vote would not help.
        let limit = NodeConfiguration.voterLimit
        guard consensus.quorum.voters.count >= limit else { return nil }
        let voters = consensus.quorum.voters.map(\.name).joined(separator: ", ")
        return (
            .unsafe,
            "\(limit) nodes vote already (\(voters)), and more would not be safer: for \(node) to "
                + "vote, demote another voter (glm-agent members demote NODE)"
        )
    }

    private func objection(toLeading node: NodeID) -> Objection? {
        if node == configuration.local { return nil }
        guard consensus.quorum.contains(node) else {
            return (
                .unsafe,
                "\(node) does not vote, and only a voter can lead; the voters are "
                    + consensus.quorum.voters.map(\.name).joined(separator: ", ")
            )
        }
        guard view.absentSince(node) == nil else {
            return (.unsafe, "the agent of \(node) is not there: it cannot lead")
        }
        return nil
    }
}
