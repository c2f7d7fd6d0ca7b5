// Raft relies on promises: votes and confirmed log entries. They must be on disk before they are sent. A disk may vote
// for only one candidate per term. A restarted node must know the promises on its disk. Broken promises rarely have
// visible consequences, such as two leaders in a term, so the promises themselves are checked.

import Base
import Consensus
import WireProtocol

struct PromiseWatch {
    private struct Ballot: Hashable {
        let disk: DiskID
        let term: Term
    }

    private var given: [Ballot: NodeID] = [:]

    /// Checks a sent promise.
    /// - Returns: the message if it breaks an invariant, else nil.
    mutating func sent(
        _ message: RaftMessage, to receiver: NodeID, by node: NodeID, on host: SimulatedHost
    ) -> String? {
        guard case .appendReply(_, let copied, _) = message.kind else {
            return voted(message.term, for: receiver, by: node, on: host)
        }
        // A confirmation from an earlier term may have waited for the same flush that removed the entry. It is only
        // late, as in a slow network. The node still had the entry when it made its decisions.
        guard copied > host.disk.lastIndex, message.term >= host.disk.hardState.term else {
            return nil
        }
        return "\(node) confirms entry \(copied), and its disk ends at \(host.disk.lastIndex)"
    }

    private mutating func voted(
        _ term: Term, for candidate: NodeID, by voter: NodeID, on host: SimulatedHost
    ) -> String? {
        let kept = host.disk.hardState
        let isKept = kept.term > term || kept.term == term && kept.votedFor == candidate
        guard isKept else {
            return "\(voter) gives \(candidate) a vote in term \(term) that its disk does not hold"
        }
        let ballot = Ballot(disk: host.diskID, term: term)
        let before = given[ballot]
        given[ballot] = candidate
        guard let before, before != candidate else { return nil }
        return "\(voter) votes for \(before) and for \(candidate) in term \(term)"
    }

    /// Checks a node at its start.
    /// - Returns: the message if an invariant is broken, else nil.
    func began(_ machine: Raft, on host: SimulatedHost) -> String? {
        let kept = host.disk.hardState
        let ballot = Ballot(disk: host.diskID, term: kept.term)
        if let candidate = given[ballot], kept.votedFor != candidate {
            return "the vote of \(machine.local) for \(candidate) in term \(kept.term) is gone from " + "its disk"
        }
        guard machine.term == kept.term, machine.vote == kept.votedFor else {
            return "\(machine.local) starts without the vote that its disk holds"
        }
        return nil
    }

    /// Whether the frame grants a vote.
    static func isVote(_ frame: [UInt8]) -> Bool {
        promise(in: frame)?.kind == .voteReply(granted: true)
    }

    /// The Raft message if it is a vote or a confirmed entry. Nil for any other frame. A quick check excludes most
    /// frames.
    static func promise(in frame: [UInt8]) -> RaftMessage? {
        // The format is [version, 2, [term, [4, true], …]] or [6, true, copied, …].
        guard frame.count <= 64, frame.dropFirst().starts(with: [UInt8(WireMessage.version), 2]),
            zip(frame, frame.dropFirst()).contains(where: { ($0 == 4 || $0 == 6) && $1 == 0xF5 }),
            case .raft(let message)? = try? WireMessage(frame: frame)
        else { return nil }
        return switch message.kind {
        case .voteReply(granted: true), .appendReply(accepted: true, _, _): message
        default: nil
        }
    }
}
