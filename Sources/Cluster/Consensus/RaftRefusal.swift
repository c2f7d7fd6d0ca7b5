// The reasons why a node refuses a request.

public import Base

/// Why a request was refused or given up. The request had no effect.
public enum RaftRefusal: Error, Codable, Hashable, Sendable {
    /// Only the leader can do this. Its name is given if it is known.
    case notLeader(NodeID?)
    /// Too many entries or reads wait for a majority. Try again later.
    case tooMuchUncommitted
    /// The command does not fit into a message.
    case tooLong(bytes: Int, limit: Int)
    /// Leadership is being handed over. Try again in a moment.
    case transferring(to: NodeID)

    // Changes of the participants.

    /// The leader has not committed an entry of its own term yet, so an earlier change may still come into force
    /// (thesis 4.1, as corrected in 2015). Try again in a moment.
    case newLeader
    /// The change at that index is not committed yet, and only one change is allowed at a time.
    case changeUnderWay(LogIndex)
    case takesPartAlready(NodeID)
    case takesNoPart(NodeID)
    case noLearner(NodeID)
    case noVoter(NodeID)
    /// The log has participants already.
    case recordedAlready
    case lastVoter(NodeID)
    /// The learner lacks that many entries, or has not answered lately. As a voter it would delay commits.
    case lagging(NodeID, entries: UInt64)
    /// Fewer than a majority of the new voters answer, so the change could never be committed.
    case noMajorityAfterwards(answering: Int, need: Int)
    /// Another disk of that voter still counts.
    case alreadyTrusted(NodeID)

    // Transfers and reads.

    /// This node leads already, or there is no other voter.
    case nobodyToTransferTo
    /// The node did not catch up or did not win within an election timeout. This node continues to lead.
    case transferTimedOut(NodeID)
    /// No majority confirmed within an election timeout that this node still leads.
    case unconfirmed
}

extension RaftRefusal: CustomStringConvertible {
    public var description: String {
        switch self {
        case .notLeader(let leader?): "this node does not lead; \(leader) does: ask there"
        case .notLeader(nil): "no leader is known: ask again once a majority is in contact"
        case .tooMuchUncommitted: "too many requests wait for a majority: try again later"
        case .tooLong(let bytes, let limit):
            "the command has \(bytes) bytes, and at most \(limit) fit into a message"
        case .transferring(let node):
            "leadership is being handed over to \(node): try again in a moment"
        case .newLeader: "the leader has only just been elected: try again in a moment"
        case .changeUnderWay(let index):
            "the change at log index \(index) is not committed yet, and only one may be pending: "
                + "try again in a moment"
        case .takesPartAlready(let node): "\(node) is already a voter or learner"
        case .takesNoPart(let node): "\(node) is neither a voter nor a learner"
        case .noLearner(let node): "\(node) is not a learner; add it as one first"
        case .noVoter(let node): "\(node) is not a voter"
        case .recordedAlready: "the participants are in the log already"
        case .lastVoter(let node):
            "\(node) is the last voter; promote another node first"
        case .lagging(let node, let entries):
            "\(node) lacks \(entries) log entries or does not answer; promote it once it has " + "caught up"
        case .noMajorityAfterwards(let answering, let need):
            "only \(answering) of the new voters answer, and \(need) are needed: "
                + "bring nodes back first, or promote learners that answer"
        case .alreadyTrusted(let node): "another disk of \(node) still counts"
        case .nobodyToTransferTo: "there is no other voter to hand leadership to"
        case .transferTimedOut(let node):
            "\(node) did not take over within an election timeout; this node remains the leader"
        case .unconfirmed:
            "no majority confirmed in time that this node still leads: ask again"
        }
    }
}
