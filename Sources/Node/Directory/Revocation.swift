// The first half of a revocation. The node that must go may be the leader, or may prevent elections. So the operator's
// node shuts it out, and asks all others to elect a leader without it. That leader writes the revocation into the log.
//
// The node that asks may be the one that was taken over, and nobody can tell. So its word closes no stream, counts only
// for a short turn, and then has to wait. The operator's node gets a turn whatever the other one sends.

import Base
import ClusterState
import Consensus
import WireProtocol

/// How long the word of another node counts against what this node knows from its log.
enum Turn {
    /// Enough for an election and a commit, or to connect and to get the log.
    static let duration = Duration.seconds(10)
    /// The cooldown before the next turn.
    static let cooldown = Duration.seconds(50)
}

/// A revocation that is not in the log yet.
struct PendingRevocation: Equatable, Sendable {
    /// How long the operator's node shuts the node out. It may have to wait for the turn of that node.
    static let duration = Turn.duration * 2

    let node: NodeID
    let asker: NodeID
    let until: Instant
}

extension Directory {
    /// The node that must not lead or vote now. The operator of this node comes before all other nodes.
    var accused: NodeID? { (ownRevocation ?? askedRevocations.first { now < $0.until })?.node }

    /// Whether the node is accused or revoked. A revoked node with a token may be back with another key.
    func distrusts(_ node: NodeID) -> Bool {
        node == accused || nodes.contacts.credentials[node].map { $0.isRevoked && $0.token == nil } == true
    }

    mutating func revoke(_ node: NodeID, by asker: NodeID) {
        guard node != local, node != asker, nodes.contacts.contains(node) else { return }
        guard asker != local else { return shutOut(node) }
        guard ownRoster.contains(asker),
            !askedRevocations.contains(where: {
                $0.asker == asker || $0.node == node && now < $0.until
            })
        else { return }
        let until = max(now, askedRevocations.last?.until ?? now) + Turn.duration
        askedRevocations.append(PendingRevocation(node: node, asker: asker, until: until))
        log(
            .warning,
            "\(asker) revokes \(node): this node does not follow or elect \(node) for " + Turn.duration.wholeSeconds)
    }

    private mutating func shutOut(_ node: NodeID) {
        if ownRevocation?.node != node {
            log(.warning, "an operator revokes \(node): this node refuses it")
        }
        ownRevocation = PendingRevocation(node: node, asker: local, until: now + PendingRevocation.duration)
        send(.revoke(node), to: otherNames.filter { $0 != node })
    }

    /// Once the roster has the revocation, only the roster counts.
    mutating func forgetOldRevocations() {
        guard ownRevocation != nil || !askedRevocations.isEmpty else { return }
        let revoked = state.roster.credentials.filter(\.value.isRevoked)
        if let own = ownRevocation, own.until <= now || revoked[own.node] != nil {
            ownRevocation = nil
        }
        askedRevocations.removeAll { [now] in
            $0.until + Turn.cooldown <= now || revoked[$0.node] != nil || revoked[$0.asker] != nil
        }
    }
}

extension NodeView {
    /// Why the revocation of a node cannot be agreed now. Nil if it can.
    func refusal(toRevoke node: NodeID) -> Refusal? {
        guard node != configuration.local else { return .revokesItself }
        let quorum = participants.quorum
        let others = quorum.voters.filter { $0 != node }
        let missing = others.filter { !isLive($0) && $0 != configuration.local }
        let answering = others.count - missing.count
        if answering >= quorum.size { return node == leader?.node ? .revokesLeader : nil }
        // Only a cluster that has too few other voters needs `recover`.
        if others.count >= quorum.size, let voter = missing.first {
            return .silent(voter, .unreachable)
        }
        return .votesNeeded(of: node, answering: answering, need: quorum.size, isRevocation: true)
    }
}
