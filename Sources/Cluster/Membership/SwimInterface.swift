// The inputs and actions of the membership machine.

public import Base

/// An input of the membership machine.
public enum SwimInput: Hashable, Sendable {
    /// The deadline has come. Early or repeated ticks do no harm.
    case tick
    /// A message arrived on an authenticated stream from that member.
    case received(SwimMessage, from: NodeID)
    /// A stream to the member is open.
    case streamOpened(NodeID)
    /// The member's agent is gone but its host is up: a stream was reset, or the host refused a connection. No timeout
    /// is needed to know this.
    case agentGone(NodeID)
    /// A stream ended or a connection attempt failed without such evidence, for example by a timeout.
    case streamLost(NodeID)
    /// A leader checks all members by heartbeats, so this node needs fewer probes. A follower gives this input for each
    /// heartbeat that it receives. The leader gives it for each one that it sends, with the members that have not
    /// answered the last one.
    case heartbeat(unanswered: [NodeID])
    /// This node's metadata changed.
    case describe(MemberMetadata)
    /// The new list of other members. What is known about existing members is kept.
    case configure([NodeID])
    /// This node leaves on purpose.
    case leave
}

/// What the membership machine wants done.
public enum SwimAction: Hashable, Sendable {
    case send(SwimMessage, to: NodeID)
    /// The state of a member changed. Emitted once per change and in order.
    case changed(Member, from: MemberState)
    /// This node lost contact with the majority of the configured members, or found it again. A node with peers starts
    /// isolated and does not report that.
    case isolated(Bool)
    /// This node was stopped or overloaded, and its step came late by this duration. It declares nobody dead before it
    /// has probed again. Emitted once until `inTime`.
    case late(by: Duration)
    case inTime
}

/// What this node believes about one member.
public struct Member: Hashable, Sendable {
    public let node: NodeID
    public var state: MemberState
    public var incarnation: Incarnation
    /// When the member took this state, by this node's clock.
    public var since: Instant
    /// The member's latest metadata; `none` before this node hears of the member.
    public var metadata: MemberMetadata

    public init(
        node: NodeID, state: MemberState, incarnation: Incarnation, since: Instant, metadata: MemberMetadata = .none
    ) {
        self.node = node
        self.state = state
        self.incarnation = incarnation
        self.since = since
        self.metadata = metadata
    }
}
