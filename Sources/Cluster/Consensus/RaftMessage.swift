// The messages and records of Raft. Sources: Ongaro, Ousterhout: "In Search of an Understandable Consensus Algorithm",
// 2014, and Ongaro's thesis (chapter 9.6 for pre-vote, 6.2 for check-quorum, 4 for membership changes, 3.10 for
// leadership transfer). Entries are opaque bytes.

public import Base

/// A Raft term. At most one leader is elected per term.
public struct Term: Hashable, Comparable, Sendable, CustomStringConvertible {
    public let value: UInt64

    public init(_ value: UInt64) {
        self.value = value
    }

    public static let zero = Term(0)
    public var next: Term { Term(value + 1) }
    public static func < (left: Term, right: Term) -> Bool { left.value < right.value }
    public var description: String { String(value) }
}

/// An index in the replicated log. The first entry has index 1.
public struct LogIndex: Codable, Hashable, Comparable, Sendable, CustomStringConvertible {
    public let value: UInt64

    public init(_ value: UInt64) {
        self.value = value
    }

    public static let zero = LogIndex(0)
    public var next: LogIndex { LogIndex(value + 1) }
    /// The previous index. Must not be called on index 0.
    var previous: LogIndex { LogIndex(value - 1) }
    public static func < (left: LogIndex, right: LogIndex) -> Bool { left.value < right.value }
    public var description: String { String(value) }
}

/// One entry of the replicated log.
public struct LogEntry: Hashable, Sendable {
    public enum Payload: Hashable, Sendable {
        /// The first entry of a new leader. It makes the entries of earlier terms commit too (§5.4.2).
        case leadership
        case command([UInt8])
        /// The new participants. A node uses them as soon as the entry is in its log (thesis 4.1).
        case participants(Participants)
    }

    public let index: LogIndex
    public let term: Term
    public let payload: Payload

    public init(index: LogIndex, term: Term, payload: Payload) {
        self.index = index
        self.term = term
        self.payload = payload
    }
}

/// What must never be lost: the current term and the vote in it.
public struct HardState: Hashable, Sendable {
    public var term: Term
    public var votedFor: NodeID?

    public init(term: Term, votedFor: NodeID?) {
        self.term = term
        self.votedFor = votedFor
    }

    public static let initial = HardState(term: .zero, votedFor: nil)
}

/// The application's state at an index. It replaces the log up to that index.
public struct Snapshot: Hashable, Sendable {
    public let index: LogIndex
    public let term: Term
    public let state: [UInt8]
    /// The participants at that index; nil if the log had none up to there. Then the participants that the node started
    /// with are in force.
    public let participants: Participants?

    public init(index: LogIndex, term: Term, state: [UInt8], participants: Participants? = nil) {
        self.index = index
        self.term = term
        self.state = state
        self.participants = participants
    }
}

/// A part of a snapshot whose state does not fit into one message.
public struct SnapshotPiece: Hashable, Sendable {
    public let index: LogIndex
    public let term: Term
    public let participants: Participants?
    /// The size of the whole state.
    public let stateByteCount: UInt64
    /// The position of `bytes` in the state.
    public let offset: UInt64
    public let bytes: [UInt8]

    public init(
        index: LogIndex, term: Term, participants: Participants?, stateByteCount: UInt64, offset: UInt64, bytes: [UInt8]
    ) {
        self.index = index
        self.term = term
        self.participants = participants
        self.stateByteCount = stateByteCount
        self.offset = offset
        self.bytes = bytes
    }
}

/// The number of a round in which a leader confirms that it still leads (thesis 6.4); 0 before the first round.
public struct ReadRound: Hashable, Comparable, Sendable {
    public let value: UInt64

    public init(_ value: UInt64) {
        self.value = value
    }

    public static let zero = ReadRound(0)
    var next: ReadRound { ReadRound(value + 1) }
    public static func < (left: ReadRound, right: ReadRound) -> Bool { left.value < right.value }
}

/// A message between Raft peers. `term` is the sender's current term. For pre-votes it is the term of the planned
/// campaign.
public struct RaftMessage: Hashable, Sendable {
    public enum Kind: Hashable, Sendable {
        case preVoteRequest(lastIndex: LogIndex, lastTerm: Term)
        case preVoteReply(granted: Bool)
        /// `isTransfer`: the leader itself asked for this campaign. A voter then does not refuse because it hears from
        /// the leader.
        case voteRequest(lastIndex: LogIndex, lastTerm: Term, isTransfer: Bool = false)
        case voteReply(granted: Bool)
        /// `round`: the newest read round that this message belongs to.
        case append(
            previousIndex: LogIndex, previousTerm: Term, entries: [LogEntry], commit: LogIndex,
            round: ReadRound = .zero)
        /// - `matched`: the logs agree up to this index. On refusal it is a hint where to try next.
        /// - `round`: the round of the append.
        case appendReply(accepted: Bool, matched: LogIndex, round: ReadRound = .zero)
        case installSnapshot(Snapshot)
        case snapshotReply(matched: LogIndex)
        /// Each piece is sent after the reply to the previous one.
        case snapshotPiece(SnapshotPiece)
        /// The number of bytes received so far of the snapshot at that index.
        case snapshotPieceReply(index: LogIndex, receivedByteCount: UInt64)
        /// The leader tells its successor to campaign at once (thesis 3.10).
        case timeoutNow
    }

    public let term: Term
    public let kind: Kind
    /// The disk that stores the vote or acknowledgement; nil in other messages.
    public let stamp: DiskStamp?
    /// The cluster that the sender's log belongs to; nil if none.
    public let cluster: ClusterNumber?

    public init(term: Term, _ kind: Kind, stamp: DiskStamp? = nil, cluster: ClusterNumber? = nil) {
        self.term = term
        self.kind = kind
        self.stamp = stamp
        self.cluster = cluster
    }
}
