// Checks for messages that no correct Raft node sends. The cause may be a bug, another version or a restored state
// directory on the sender's side. Such a message is dropped and counted. It must never stop or mislead this node. This
// file checks what does not depend on this node's state; the handlers check the rest.

public import Base

/// Why a message was dropped.
public enum RaftRejection: Hashable, Sendable {
    /// The sender uses this node's own name.
    case ownName
    /// A term or an index is too large to be real.
    case implausibleNumber
    /// The message contradicts itself. Entries have gaps, decreasing terms or a later term than the message. A snapshot
    /// has index 0 or a later term. A piece lies outside its snapshot. A candidate's log has a later term.
    case inconsistent
    /// The message contradicts the committed entry at that index.
    case contradictsCommitted(LogIndex)
    /// The sender claims to lead a term that already has another leader.
    case secondLeader(Term, first: NodeID)
    /// The message answers a request that this leader never sent.
    case answersNothing
    /// Only the leader may send this message.
    case notFromLeader
    /// The snapshot is larger than the limit.
    case tooLong(bytes: UInt64)
    /// The application cannot continue from the state in the snapshot.
    case unusableState
}

extension RaftRejection: CustomStringConvertible {
    public var description: String {
        switch self {
        case .ownName: "its sender uses the name of this node"
        case .implausibleNumber: "its term or index is implausibly high"
        case .inconsistent: "it contradicts itself"
        case .contradictsCommitted(let index):
            "it contradicts the committed entry \(index): a state directory was copied or " + "rolled back"
        case .secondLeader(let term, let first):
            "\(first) leads term \(term) already: a state directory was copied or rolled back"
        case .answersNothing: "it answers a message that was never sent"
        case .notFromLeader: "only the leader may send it"
        case .tooLong(let bytes): "its snapshot has \(bytes) bytes, which is above the limit"
        case .unusableState: "its snapshot is invalid, or is of a newer version"
        }
    }
}

extension RaftMessage {
    /// No real cluster counts this far, and adding to a smaller number cannot overflow.
    static let countLimit: UInt64 = 1 << 62
    /// How far a message's term may be ahead. A message that used up the terms would make elections impossible.
    private static let termJumpLimit: UInt64 = 1 << 32

    /// What is wrong with the message for a node in that term; nil if nothing is.
    func validationError(seenIn term: Term) -> RaftRejection? {
        let isCountable = max(largestNumber, self.term.value) < Self.countLimit
        guard isCountable, self.term.value <= term.value + Self.termJumpLimit else {
            return .implausibleNumber
        }
        return isConsistent ? nil : .inconsistent
    }

    /// The largest term, index or size in the content. Only the last entry counts, because entries have no gaps.
    private var largestNumber: UInt64 {
        switch kind {
        case .preVoteRequest(let index, let term), .voteRequest(let index, let term, _):
            max(index.value, term.value)
        case .append(let index, let term, let entries, let commit, let round):
            max(max(index, commit, entries.last?.index ?? .zero).value, term.value, round.value)
        case .appendReply(_, let matched, let round): max(matched.value, round.value)
        case .installSnapshot(let snapshot): max(snapshot.index.value, snapshot.term.value)
        case .snapshotPiece(let piece):
            max(piece.index.value, piece.term.value, piece.stateByteCount, piece.offset)
        case .snapshotReply(let index): index.value
        case .snapshotPieceReply(let index, let received): max(index.value, received)
        case .preVoteReply, .voteReply, .timeoutNow: 0
        }
    }

    private var isConsistent: Bool {
        switch kind {
        // A candidate's term is newer than every term in its log.
        case .preVoteRequest(_, let lastTerm), .voteRequest(_, let lastTerm, _): lastTerm < term
        case .append(let previous, let previousTerm, let entries, _, _):
            isRun(entries, after: previous, of: previousTerm)
        case .installSnapshot(let snapshot): snapshot.index > .zero && snapshot.term <= term
        case .snapshotPiece(let piece):
            piece.index > .zero && piece.term <= term
                && piece.offset + UInt64(piece.bytes.count) <= piece.stateByteCount
        case .preVoteReply, .voteReply, .appendReply, .snapshotReply, .snapshotPieceReply, .timeoutNow:
            true
        }
    }

    /// Whether the entries follow `previous` without gaps, with terms that never decrease and are not beyond the
    /// message's.
    private func isRun(_ entries: [LogEntry], after previous: LogIndex, of previousTerm: Term) -> Bool {
        var last = (index: previous, term: previousTerm)
        for entry in entries {
            guard entry.index == last.index.next, entry.term >= last.term else { return false }
            last = (entry.index, entry.term)
        }
        return last.term <= term
    }
}
