// The way from a frame of a peer to a message that this node acts on. Only the first drop of each kind is logged for a
// peer, because a peer of another version would otherwise fill the log.

import Base
import CBOR
import ClusterState
import Consensus
import WireProtocol

/// Decodes frames, applies `SenderRules`, and counts what is dropped.
struct Inbox: Sendable {
    private var senders: SenderRules
    /// The peers that have sent a frame that could not be decoded.
    private var sendersOfBadFrames: Set<NodeID> = []
    /// The number of messages from each peer that no correct node sends.
    private(set) var rejectedMessages: [NodeID: Int] = [:]

    init(at now: Instant) {
        senders = SenderRules(at: now)
    }

    var hasHeldMessages: Bool { !senders.held.isEmpty }

    mutating func noteLeader(at now: Instant) { senders.hadLeaderAt = now }

    /// The message of a frame. Nil if it is dropped, or held until `release`.
    mutating func admit(
        _ frame: [UInt8], from sender: NodeID, _ consensus: Raft, _ directory: Directory, at now: Instant,
        into actions: inout [NodeAction]
    ) -> WireMessage? {
        guard let message = decode(frame, from: sender, into: &actions) else { return nil }
        switch senders.decision(on: message, from: sender, consensus, directory, at: now) {
        case .accept: return message
        case .hold: senders.hold(message, from: sender, at: now)
        case .ignore: break
        case .drop(let violation): reject(from: sender, because: violation, into: &actions)
        }
        return nil
    }

    /// Takes out the held messages that can be judged now.
    mutating func release(
        _ consensus: Raft, _ directory: Directory, at now: Instant
    ) -> (confirmed: [SenderRules.Held], refuted: [SenderRules.Held]) {
        senders.release(consensus, directory, at: now)
    }

    /// Records a message that no correct node sends.
    mutating func reject(
        from sender: NodeID, because violation: SenderRules.Violation, into actions: inout [NodeAction]
    ) {
        if rejectedMessages[sender] == nil {
            let text = "dropped a message from \(sender) (further drops are not logged): \(violation.text)"
            actions.append(.log(.error, text))
        }
        rejectedMessages[sender, default: 0] += 1
    }

    private mutating func decode(
        _ frame: [UInt8], from sender: NodeID, into actions: inout [NodeAction]
    ) -> WireMessage? {
        do {
            return try WireMessage(frame: frame)
        } catch {
            let isFirst = sendersOfBadFrames.insert(sender).inserted
            if isFirst {
                let text = "dropped a frame from \(sender) (further drops are not logged): \(error)"
                actions.append(.log(.warning, text))
            }
            return nil
        }
    }
}
