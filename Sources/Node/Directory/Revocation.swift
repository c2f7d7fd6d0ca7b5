// The first half of a revocation. The node that must go may be the leader, or may prevent elections. So the operator's
// node first asks all others directly to shut it out. Then a leader without it writes the revocation into the log.

import Base
import ClusterState
import Consensus
import WireProtocol

/// A node that is refused for a short time, without an entry in the log.
struct PendingRevocation: Equatable, Sendable {
    /// Enough for an election and a commit.
    static let duration = Duration.seconds(20)

    let node: NodeID
    let until: Instant
}

extension Directory {
    /// This node refuses at most one node for each asker, and none for an asker that is revoked itself. So a
    /// compromised node cannot use this to prevent its own revocation.
    mutating func revoke(_ node: NodeID, by asker: NodeID) {
        guard node != local, nodes.contacts.contains(node) else { return }
        pendingRevocations[node] = nil
        if pendingRevocations[asker]?.node != node {
            let time = PendingRevocation.duration.wholeSeconds
            log(
                .warning,
                "\(asker) revokes \(node): it is refused for \(time), until the revocation is agreed"
            )
        }
        pendingRevocations[asker] = PendingRevocation(
            node: node, until: now + PendingRevocation.duration)
        if asker == local { send(.revoke(node), to: otherNames.filter { $0 != node }) }
    }

    /// Once the roster has the revocation, only the roster counts.
    mutating func forgetCommittedRevocations() {
        pendingRevocations = pendingRevocations.filter { [now, view] in
            now < $0.value.until
                && view.agreed.state.roster.credentials[$0.value.node]?.isRevoked != true
        }
    }
}

extension NodeView {
    /// Why the revocation of a node cannot be agreed now. Nil if it can.
    func refusal(toRevoke node: NodeID) -> Refusal? {
        guard node != configuration.local else { return .revokesItself }
        let voters = participants.quorum
        let others = voters.voters.count { $0 != node && (isLive($0) || $0 == configuration.local) }
        guard others < voters.size else {
            return node == leader?.node ? .revokesLeader : nil
        }
        return .votesNeeded(of: node, answering: others, need: voters.size, isRevocation: true)
    }
}
