// A summary of a node's Raft log. Nodes exchange it while they look for a leader. Raft alone cannot tell a majority
// that has lost its disks from a cluster that has just begun. So nodes compare their logs first. The node with the
// longest log continues its cluster. A new cluster begins only if no node has the log of one.

public import Base

/// A summary of a node's log.
public struct LogSummary: Hashable, Sendable {
    /// The cluster that the log belongs to; nil if the log has no cluster number.
    public let cluster: ClusterNumber?
    public let lastTerm: Term
    public let lastIndex: LogIndex
    public let disk: DiskID?
    /// The number of voters according to the log.
    public let voterCount: Int
    /// The leader that the node follows, or the node itself if it leads; nil if it knows no leader.
    public let leader: NodeID?

    public init(
        cluster: ClusterNumber?, lastTerm: Term, lastIndex: LogIndex, disk: DiskID?, voterCount: Int, leader: NodeID?
    ) {
        self.cluster = cluster
        self.lastTerm = lastTerm
        self.lastIndex = lastIndex
        self.disk = disk
        self.voterCount = voterCount
        self.leader = leader
    }

    /// Whether this log is newer than the other by Raft's order (§5.4.1). A log without a cluster is the shortest.
    func isLonger(than other: LogSummary) -> Bool {
        guard cluster != nil else { return false }
        return other.cluster == nil || (lastTerm, lastIndex) > (other.lastTerm, other.lastIndex)
    }
}

extension LogSummary {
    /// How long this node keeps its log when it meets another cluster with the same name. After that time it sets its
    /// Raft state aside and joins the other cluster. Nil if this node's cluster continues.
    ///
    /// A cluster with a leader wins over one without. If both have a leader, the one with more voters wins, then the
    /// one with the longer log. If neither has a leader, the longer log wins. A node that may still find a leader of
    /// its own cluster waits longer.
    public func timeout(beside other: LogSummary) -> Duration? {
        guard let cluster, let theirs = other.cluster, cluster != theirs else { return nil }
        switch (leader, other.leader) {
        case (nil, nil): return other.isLonger(than: self) ? LogSurvey.longTimeout : nil
        case (nil, _?):
            return other.voterCount >= voterCount ? LogSurvey.timeout : LogSurvey.longTimeout
        case (_?, nil): return nil
        case (let own?, let their?):
            let isLarger = (other.voterCount, other.lastIndex, theirs) > (voterCount, lastIndex, cluster)
            return own != their && isLarger ? LogSurvey.timeout : nil
        }
    }
}

/// How a node's log compares with the logs of the nodes that it reaches.
public enum LogRank: Hashable, Sendable {
    /// The node still waits for nodes that may have a longer log, or enough voters are intact for Raft's own rules.
    case undecided
    /// Another node has a longer log or has a leader.
    case behind
    /// No reachable node has a longer log, and the wait for all others is over.
    case longest
}

extension Raft {
    /// This node's own log summary.
    public var logSummary: LogSummary {
        LogSummary(
            cluster: participants.cluster, lastTerm: log.lastTerm, lastIndex: log.lastIndex,
            disk: stamp?.disk, voterCount: quorum.voters.count, leader: leader)
    }

    /// Whether this node may begin a cluster or vote for a node that begins one.
    var mayBegin: Bool { logRank == nil || logRank == .longest }

    /// Whether this node accepts the message.
    ///
    /// A node that has the log of a cluster ignores requests from other clusters, with two exceptions: the leader that
    /// it already follows, and a candidate that it has voted for and that continues the cluster under a new number.
    /// Replies are always accepted, as only a node that accepted the request sends one.
    func concerns(_ message: RaftMessage, from sender: NodeID) -> Bool {
        guard logRank != nil, let own = participants.cluster, message.kind.isRequest else {
            return true
        }
        if message.cluster == own { return true }
        guard message.term == term else { return false }
        // The other cluster may by chance be in the same term, and this node may have voted for the same node there.
        // Only a continued cluster skips this many terms.
        let resumes = term.value >= log.lastTerm.value + DurableState.skippedTerms
        return leader == sender || vote == sender && resumes
    }
}

extension RaftMessage.Kind {
    /// Whether only a leader sends this message.
    public var isFromLeader: Bool {
        switch self {
        case .append, .installSnapshot, .snapshotPiece, .timeoutNow: true
        default: false
        }
    }

    /// Whether only a candidate or a leader sends this message.
    var isRequest: Bool {
        switch self {
        case .preVoteRequest, .voteRequest: true
        default: isFromLeader
        }
    }
}
