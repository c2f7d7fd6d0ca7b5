// The messages of the membership protocol. It follows Das, Gupta, Motivala: "SWIM: Scalable Weakly-consistent
// Infection-style Process Group Membership Protocol", DSN 2002. The suspicion rules follow Dadgar, Phillips, Currey:
// "Lifeguard: Local Health Awareness for More Accurate Failure Detection", 2018. Every message carries gossip.

public import Base

/// A number that only the member itself raises, to refute a suspicion. At each start it must be above those of all
/// earlier runs of the member. The wall clock in milliseconds is suitable.
public struct Incarnation: Hashable, Comparable, Sendable, CustomStringConvertible {
    public let value: UInt64

    public init(_ value: UInt64) {
        self.value = value
    }

    public static func < (left: Incarnation, right: Incarnation) -> Bool {
        left.value < right.value
    }
    public var description: String { String(value) }
}

/// What membership believes about a member.
public enum MemberState: String, Codable, Hashable, Sendable, CaseIterable {
    case alive, suspect, dead, left

    /// Whether the member is dead or has left.
    public var isGone: Bool { self == .dead || self == .left }
}

/// Information that a member publishes about itself, independent of any leader. Membership carries the bytes and does
/// not read them. The member raises its incarnation when it changes them, so the newest version wins everywhere.
public struct MemberMetadata: Hashable, Sendable {
    public let bytes: [UInt8]

    /// The size limit in bytes. A message with 32 updates stays small.
    public static let limitBytes = 256
    public static let none = MemberMetadata()

    /// Returns nil if there are more than ``limitBytes``.
    public init?(_ bytes: [UInt8]) {
        guard bytes.count <= Self.limitBytes else { return nil }
        self.bytes = bytes
    }

    private init() { bytes = [] }
}

/// One belief about one member. Gossip consists of these updates.
public struct MemberUpdate: Hashable, Sendable {
    public let node: NodeID
    public let state: MemberState
    public let incarnation: Incarnation
    /// The node that suspects the member or declared its death. For `alive` and `left` it is the member itself.
    public let source: NodeID
    /// The member's metadata at this incarnation.
    public let metadata: MemberMetadata

    public init(
        node: NodeID, state: MemberState, incarnation: Incarnation, source: NodeID, metadata: MemberMetadata = .none
    ) {
        self.node = node
        self.state = state
        self.incarnation = incarnation
        self.source = source
        self.metadata = metadata
    }
}

/// The number of a probe. It tells a late reply from a current one.
public struct ProbeSequence: Hashable, Sendable {
    public let value: UInt64

    public init(_ value: UInt64) {
        self.value = value
    }
}

/// A message of the membership protocol.
public struct SwimMessage: Hashable, Sendable {
    public enum Kind: Hashable, Sendable {
        /// Asks the recipient for an `acknowledge` with the same sequence.
        case ping(ProbeSequence)
        /// Asks the recipient to ping `target`. The reply is `acknowledge`, or `negativeAcknowledge` if the target did
        /// not answer in time.
        case pingRequest(ProbeSequence, target: NodeID)
        /// `subject` is the member that answered: the sender, or the target of a ping request.
        case acknowledge(ProbeSequence, subject: NodeID)
        /// The relay works, but the target did not answer it (Lifeguard).
        case negativeAcknowledge(ProbeSequence)
        /// `updates` has everything that the sender believes. The reply is a `pullReply` with the same content.
        case pushPull
        case pullReply
        /// A message that only carries gossip.
        case gossip
    }

    public let kind: Kind
    public let updates: [MemberUpdate]
    /// The sender's wall clock, in replies. Membership does not read it. It travels here because these replies are
    /// always exchanged.
    public var clock: WallTime?

    public init(_ kind: Kind, updates: [MemberUpdate] = [], clock: WallTime? = nil) {
        self.kind = kind
        self.updates = updates
        self.clock = clock
    }
}
