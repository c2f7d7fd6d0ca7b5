// Who may send which message. The transport proves which node sent a frame. These rules decide whether that node may
// say what the frame says. Protocols/security.md explains what they prevent, and what they cannot prevent.

import Base
import ClusterState
import Consensus
import WireProtocol

/// Judges the messages of other nodes.
struct SenderRules: Sendable {
    enum Decision: Equatable, Sendable {
        case accept
        /// The message may be right, but nothing confirms it yet.
        case hold
        /// A removed or accused node sends such messages until it knows of its removal.
        case ignore
        case drop(Violation)
    }

    /// Something that no correct node sends.
    enum Violation: Equatable, Sendable {

        case notMember, reportsForAnother
        /// It claims to lead, but no voter follows it.
        case notElected
        case raft(RaftRejection)
    }

    /// A message that waits for its confirmation.
    struct Held: Sendable {
        let message: WireMessage
        let sender: NodeID
        let since: Instant
    }

    /// After this time without a leader, a node believes any of its contacts. Otherwise it could not follow a leader
    /// that is the only node it reaches, or one that joined during its absence. An election takes less time.
    static let timeout = Duration.seconds(3)
    private static let heldLimit = 16

    private let startedAt: Instant
    /// When this node last had a leader. Nil if it has had none since its start.
    var hadLeaderAt: Instant?
    private(set) var held: [Held] = []

    init(at now: Instant) {
        startedAt = now
    }

    func decision(
        on message: WireMessage, from sender: NodeID, _ consensus: Raft, _ directory: Directory, at now: Instant
    ) -> Decision {
        let isRemoved = !directory.nodes.contacts.contains(sender)
        // A node that has just parted this node from its leader must gain nothing from that.
        var believesAnybody: Bool {
            isLongWithoutLeader(at: now)
                && !directory.askedRevocations.contains {
                    $0.asker == sender && now < $0.until + Self.timeout
                }
        }
        switch message {
        // The accusation may be false, so a leader still counts the answers of that node.
        case .raft(let raft) where directory.distrusts(sender):
            return consensus.role == .leader && raft.term == consensus.term ? .accept : .ignore
        // A node that replays the log may apply an old removal of its leader before the entry that added it again.
        case .raft
        where isRemoved && sender == consensus.leader && directory.view.agreed.term < consensus.term:
            return .accept
        case .raft where isRemoved, .roster where isRemoved, .logSummary where isRemoved:
            return isLongWithoutLeader(at: now) ? .accept : .ignore
        case .raft(let raft) where raft.isTransfer:
            return isSuccessor(sender, consensus, directory.logSurvey) ? .accept : .hold
        case .raft(let raft) where raft.kind.isFromLeader && sender != consensus.leader:
            let isHarmless = raft.term < consensus.term || consensus.participants.cluster == nil
            return isHarmless || isElected(sender, in: raft.term, consensus, directory.logSurvey)
                || believesAnybody ? .accept : .hold
        case .roster(let update) where update.serial > directory.state.roster.serial:
            return sender == consensus.leader || hadLeaderAt == nil || believesAnybody ? .accept : .hold
        case .report(let report): return speaks(sender, of: report.node)
        case .findings(let findings): return speaks(sender, of: findings.node)
        case .inventory(let inventory): return speaks(sender, of: inventory.node)
        case .revoke where !directory.nodes.contacts.isMember(sender):
            return .drop(.notMember)
        default: return .accept
        }
    }

    private func speaks(_ sender: NodeID, of node: NodeID) -> Decision {
        sender == node ? .accept : .drop(.reportsForAnother)
    }

    /// Whether there is independent evidence that the node leads: this node voted for it, or another voter follows it.
    /// The only voter needs no evidence.
    private func isElected(_ node: NodeID, in term: Term, _ consensus: Raft, _ logSurvey: LogSurvey) -> Bool {
        let voters = consensus.quorum.voters
        return consensus.term == term && consensus.vote == node || voters == [node]
            || voters.contains { $0 != node && logSurvey.reported[$0]?.leader == node }
    }

    /// Whether the leader has handed over to that node. A leader that has done so reports that it no longer leads.
    private func isSuccessor(_ node: NodeID, _ consensus: Raft, _ logSurvey: LogSurvey) -> Bool {
        guard let leader = consensus.leader, leader != node else { return true }
        return leader == consensus.local ? consensus.successor == node : logSurvey.reported[leader]?.leader != leader
    }

    private func isLongWithoutLeader(at now: Instant) -> Bool {
        now - (hadLeaderAt ?? startedAt) >= Self.timeout
    }

    // MARK: - Messages that wait

    /// Keeps each sender's newest Raft message and newest other message. A replacement keeps the time of the first one.
    mutating func hold(_ message: WireMessage, from sender: NodeID, at now: Instant) {
        let place = held.firstIndex { $0.sender == sender && $0.message.isRaft == message.isRaft }
        let since = place.map { held.remove(at: $0).since } ?? now
        held = held.suffix(Self.heldLimit - 1) + [Held(message: message, sender: sender, since: since)]
    }

    /// Removes and returns the messages that are confirmed now, and those that timed out while another node leads.
    mutating func release(
        _ consensus: Raft, _ directory: Directory, at now: Instant
    ) -> (confirmed: [Held], refuted: [Held]) {
        var (confirmed, refuted, waiting): ([Held], [Held], [Held]) = ([], [], [])
        for item in held {
            switch decision(on: item.message, from: item.sender, consensus, directory, at: now) {
            case .accept: confirmed.append(item)
            case .hold where consensus.leader != nil && now - item.since >= Self.timeout:
                refuted.append(item)
            case .hold: waiting.append(item)
            case .ignore, .drop: break
            }
        }
        held = waiting
        return (confirmed, refuted)
    }
}

extension WireMessage {
    var isRaft: Bool { if case .raft = self { true } else { false } }
}

extension RaftMessage {
    fileprivate var isTransfer: Bool {
        if case .voteRequest(_, _, isTransfer: true) = kind { true } else { false }
    }
}
