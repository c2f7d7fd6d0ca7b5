// Log compaction (§7). The application hands over its state, which then replaces the log up to its index. A follower
// that needs compacted entries gets the state instead. A small state fits into one message. A large one goes in pieces,
// each sent after the reply to the previous one. A follower keeps the pieces in memory only, so it begins again after a
// crash.

import Base

/// The pieces of a snapshot that have arrived so far.
struct IncomingSnapshot: Sendable {
    let first: SnapshotPiece
    let sender: NodeID
    private(set) var state: [UInt8] = []

    init(first: SnapshotPiece, from sender: NodeID) {
        self.first = first
        self.sender = sender
    }

    /// Whether the piece belongs to the same snapshot from the same leader. Another leader may have encoded the same
    /// state differently.
    func isContinued(by piece: SnapshotPiece, from sender: NodeID) -> Bool {
        (sender, piece.index, piece.term) == (self.sender, first.index, first.term)
            && (piece.stateByteCount, piece.participants) == (first.stateByteCount, first.participants)
    }

    mutating func append(_ piece: SnapshotPiece) {
        if piece.offset == UInt64(state.count) { state += piece.bytes }
    }

    /// The snapshot, once all pieces have arrived.
    var whole: Snapshot? {
        guard UInt64(state.count) == first.stateByteCount else { return nil }
        return Snapshot(index: first.index, term: first.term, state: state, participants: first.participants)
    }
}

// MARK: - Compaction and the leader

extension Raft {
    /// Replaces the log up to the index by the application's state. The entries must be committed. Does nothing if they
    /// are compacted already.
    mutating func compact(upTo index: LogIndex, state: [UInt8]) {
        invariant(
            index <= commitIndex,
            "the application compacts up to \(index), which it cannot have applied; " + stateForFailure)
        guard index > log.snapshotIndex else { return }
        let snapshot = log.compact(upTo: index, state: state, keeping: configuration.tailEntriesLimit)
        unwritten.snapshot = snapshot
    }

    /// Sends the snapshot, or the piece of it that begins at `offset`.
    mutating func sendSnapshot(to peer: NodeID, from offset: UInt64 = 0, at now: Instant) {
        guard let snapshot = log.snapshot else {
            fatalError("\(peer) needs entries that neither log nor snapshot has; \(stateForFailure)")
        }
        let limit = configuration.snapshotPieceBytesLimit
        guard snapshot.state.count > limit else {
            send(.installSnapshot(snapshot), to: peer)
            progress[peer]?.sentSnapshot(snapshot.index, from: 0, at: now)
            return
        }
        let piece = SnapshotPiece(
            index: snapshot.index, term: snapshot.term, participants: snapshot.participants,
            stateByteCount: UInt64(snapshot.state.count), offset: offset,
            bytes: Array(snapshot.state.dropFirst(Int(offset)).prefix(limit)))
        send(.snapshotPiece(piece), to: peer)
        progress[peer]?.sentSnapshot(snapshot.index, from: offset, at: now)
    }

    /// Sends the unanswered piece or snapshot again. If a newer snapshot exists, sends that one from its beginning.
    mutating func sendSnapshotAgain(to peer: NodeID, at now: Instant) {
        guard case .snapshot(let index, let offset, _) = progress[peer]?.mode else { return }
        sendSnapshot(to: peer, from: index == log.snapshotIndex ? offset : 0, at: now)
    }

    mutating func snapshotPieceAnswered(_ index: LogIndex, _ received: UInt64, by peer: NodeID, at now: Instant) {
        guard role == .leader else { return }
        guard index <= log.snapshotIndex else {
            reject(.answersNothing, from: peer)
            return
        }
        progress[peer]?.heardAt = now
        guard case .snapshot(index, let offset, _) = progress[peer]?.mode else { return }
        guard index == log.snapshotIndex, let total = log.snapshot?.state.count else {
            sendSnapshot(to: peer, at: now)
            return
        }
        guard received < UInt64(total) else {
            reject(.answersNothing, from: peer)
            return
        }
        // If `received` equals `offset`, the reply is a repeated one, and the piece that it asks for is on its way
        // already.
        if received != offset { sendSnapshot(to: peer, from: received, at: now) }
    }
}

// MARK: - The follower

extension Raft {
    /// Stores a piece. Installs the snapshot when it is complete.
    mutating func takePiece(_ piece: SnapshotPiece, from leader: NodeID) {
        guard piece.stateByteCount <= UInt64(configuration.snapshotBytesLimit) else {
            reject(.tooLong(bytes: piece.stateByteCount), from: leader)
            return
        }
        if piece.index <= commitIndex {
            incoming = nil
            send(.snapshotReply(matched: commitIndex), to: leader)
            return
        }
        var incoming = IncomingSnapshot(first: piece, from: leader)
        if let begun = self.incoming, begun.isContinued(by: piece, from: leader) {
            incoming = begun
        }
        // Clear the property first: with two owners, each append would copy the whole array.
        self.incoming = nil
        incoming.append(piece)
        if let snapshot = incoming.whole {
            installFromLeader(snapshot, from: leader)
        } else {
            self.incoming = incoming
            let received = UInt64(incoming.state.count)
            send(.snapshotPieceReply(index: piece.index, receivedByteCount: received), to: leader)
        }
    }

    /// Installs the leader's snapshot, unless this log already reaches as far.
    mutating func installFromLeader(_ snapshot: Snapshot, from leader: NodeID) {
        let known = log.term(at: snapshot.index)
        let isContradiction =
            snapshot.index <= commitIndex
            ? known ?? snapshot.term != snapshot.term
            : snapshot.term < log.term(at: commitIndex) ?? .zero
        guard !isContradiction else {
            reject(.contradictsCommitted(min(snapshot.index, commitIndex)), from: leader)
            return
        }
        if known == snapshot.term {
            commitIndex = max(commitIndex, snapshot.index)
        } else if snapshot.index > commitIndex {
            guard isUsable(snapshot.state) else { return reject(.unusableState, from: leader) }
            log = RaftLog(snapshot: snapshot, entries: [])
            commitIndex = snapshot.index
            restoreApplication(from: snapshot)
            unwritten.snapshot = snapshot
            unwritten.truncateFrom = snapshot.index.next
        }
        send(.snapshotReply(matched: commitIndex), to: leader)
    }
}
