// Everything that this node knows about one other member: the belief that it gossips, and local observations that it
// does not.

import Base

/// A probe in progress.
struct Probe: Hashable, Sendable {
    let sequence: ProbeSequence
    let startedAt: Instant
    /// When relays are asked; nil once they have been asked.
    var relaysAt: Instant?
    let deadline: Instant
    var relaysAsked = 0
    var refusals = 0
}

/// A ping that this node sends on behalf of another member.
struct Relay: Hashable, Sendable {
    let sequence: ProbeSequence
    let target: Int
    let requester: Int
    let requesterSequence: ProbeSequence
    let deadline: Instant
}

/// One configured member other than this node.
struct Peer: Hashable, Sendable {
    var member: Member
    /// The node that reported this state: the accuser, the node that declared the death, or the member itself.
    var source: NodeID
    /// Whether a stream showed the death. If not, the death was inferred from silence.
    var isDeathSeen = false
    /// This node declared the death while it was isolated, so it may have been wrong. It does not gossip the death, and
    /// accepts the opposite from any node with a majority.
    var isUnconfirmed = false
    var lastHeard: Instant?
    /// When this member last answered a probe, directly or through a relay.
    var lastAnswer: Instant?
    var lastPushPull: Instant?
    var probe: Probe?
    /// The latest probe by this node failed, and the member has not answered since.
    var hasFailed = false
    /// Another node reported the member dead. This node believes it if its own probe fails too.
    var claim: MemberUpdate?
    var suspicion: Suspicion?
    /// When the suspect is probed again.
    var recheckAt: Instant?
    /// When this node first saw that the member's agent is gone.
    var goneAt: Instant?

    /// A member that this node has not contacted yet.
    init(unmet node: NodeID, by local: NodeID, at now: Instant) {
        member = Member(node: node, state: .dead, incarnation: Incarnation(0), since: now)
        source = local
    }

    var node: NodeID { member.node }
    /// Dead, left, or not contacted yet.
    var isGone: Bool { member.state.isGone }
    /// Whether anything is known about the member. Real incarnations are above 0.
    var isKnown: Bool { member.incarnation > Incarnation(0) }
    var needsAttention: Bool {
        probe != nil || suspicion != nil || recheckAt != nil || goneAt != nil
    }
    /// The belief to gossip; nil if there is none.
    var belief: MemberUpdate? {
        guard isKnown, !isUnconfirmed else { return nil }
        return update
    }
    /// The report that the member must hear so that it can refute it.
    var accusation: MemberUpdate? {
        if let claim { return claim }
        return isKnown && member.state != .alive ? update : nil
    }

    private var update: MemberUpdate {
        MemberUpdate(
            node: node, state: member.state, incarnation: member.incarnation,
            source: member.state == .alive ? node : source, metadata: member.metadata)
    }
}
