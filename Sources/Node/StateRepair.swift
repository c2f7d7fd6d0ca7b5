// All nodes store the same rows, so their stores differ only after a fault of memory, of a disk or of this program. The
// leader's view carries the digest of its store. A node with another digest at the same entry fetches the leader's
// snapshot.

import CBOR
import ClusterState
import Consensus
import StateStore
import WireProtocol

/// Compares this node's store with the leader's, and collects the snapshot that replaces it.
struct StateRepair: Sendable {
    enum Step {
        case ask(offset: Int)
        case restore(StateStore)
    }

    private(set) var differs = false
    /// Raft writes one snapshot for each entry at most. So a repaired store may reach the disk only with the next
    /// entry.
    var isSaved = true
    private var received: [UInt8] = []

    /// A piece must fit into a frame.
    private static let pieceBytes = 1 << 20

    /// The leader's answer to a node that asks for its snapshot.
    static func piece(from offset: Int, of agreed: AppliedLog) -> StatePiece {
        let rest = agreed.replica.store.encoded.dropFirst(offset)
        return StatePiece(
            of: agreed.digest, offset: offset, bytes: Array(rest.prefix(pieceBytes)), isLast: rest.count <= pieceBytes)
    }

    /// Digests can be compared only at the same entry. Each view of the leader begins the transfer anew, in case it is
    /// stuck.
    mutating func compare(_ leader: StateDigest, with own: StateDigest) -> Step? {
        guard (leader.index, leader.term) == (own.index, own.term) else { return nil }
        (differs, received) = (leader != own, [])
        return differs ? .ask(offset: 0) : nil
    }

    mutating func receive(_ piece: StatePiece, own: StateDigest, limitBytes: Int) -> Step? {
        guard differs, (piece.digest.index, piece.digest.term) == (own.index, own.term),
            piece.offset == received.count, piece.offset < limitBytes
        else { return nil }
        received += piece.bytes
        guard piece.isLast else { return .ask(offset: received.count) }
        defer { received = [] }
        guard let store = try? StateStore(decoding: received), store.digest == piece.digest.value else { return nil }
        differs = false
        return .restore(store)
    }
}
