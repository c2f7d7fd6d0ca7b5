// A summary of what a node remembers of its cluster. Nodes exchange it while they look for a leader. Raft alone cannot
// tell a majority that has lost its disks from a cluster that has just begun. So nodes compare their memories first.
// The node with the longest memory continues its cluster. A new cluster begins only if no node remembers one.

public import Base

/// A summary of a node's log.
public struct Memory: Hashable, Sendable {
    /// The cluster that the log belongs to; nil if the node remembers none.
    public let cluster: ClusterNumber?
    public let lastTerm: Term
    public let lastIndex: LogIndex
    public let disk: DiskID?
    /// The number of voters according to the log.
    public let voterCount: Int
    /// The leader that the node follows, or the node itself if it leads; nil if it knows no leader.
    public let leader: NodeID?

    public init(
        cluster: ClusterNumber?, lastTerm: Term, lastIndex: LogIndex, disk: DiskID?,
        voterCount: Int, leader: NodeID?
    ) {
        self.cluster = cluster
        self.lastTerm = lastTerm
        self.lastIndex = lastIndex
        self.disk = disk
        self.voterCount = voterCount
        self.leader = leader
    }

    /// Whether this log is newer than the other by Raft's order (§5.4.1). Any memory is longer than none.
    func isLonger(than other: Memory) -> Bool {
        guard cluster != nil else { return false }
        return other.cluster == nil
            || (lastTerm, lastIndex) > (other.lastTerm, other.lastIndex)
    }
}

extension Memory {
    /// How long this node keeps its memory when it meets another cluster with the same name. After that time it sets
    /// its memory aside and joins the other cluster. Nil if this node's cluster continues.
    ///
    /// A cluster with a leader wins over one without. If both have a leader, the one with more voters wins, then the
    /// one with the longer log. If neither has a leader, the longer log wins. A node that may still find a leader of
    /// its own cluster waits longer.
    public func patience(beside other: Memory) -> Duration? {
        guard let cluster, let theirs = other.cluster, cluster != theirs else { return nil }
        switch (leader, other.leader) {
        case (nil, nil): return other.isLonger(than: self) ? MemorySurvey.longPatience : nil
        case (nil, _?):
            return other.voterCount >= voterCount
                ? MemorySurvey.patience : MemorySurvey.longPatience
        case (_?, nil): return nil
        case (let own?, let their?):
            let isLarger =
                (other.voterCount, other.lastIndex, theirs) > (voterCount, lastIndex, cluster)
            return own != their && isLarger ? MemorySurvey.patience : nil
        }
    }
}

/// How a node's memory compares with the memories of the nodes that it reaches.
public enum MemoryRank: Hashable, Sendable {
    /// The node still waits for nodes that may remember more, or enough voters remember for Raft's own rules.
    case undecided
    /// Another node remembers more or has a leader.
    case behind
    /// No reachable node remembers more, and the wait for all others is over.
    case longest
}

extension Raft {
    /// This node's own memory.
    public var memory: Memory {
        Memory(
            cluster: participants.cluster, lastTerm: log.lastTerm, lastIndex: log.lastIndex,
            disk: stamp?.disk, voterCount: quorum.voters.count, leader: leader)
    }

    /// Whether this node may begin a cluster or vote for a node that begins one.
    var mayBegin: Bool { memoryRank == nil || memoryRank == .longest }

    /// Whether this node accepts the message.
    ///
    /// A node that remembers a cluster ignores requests from other clusters, with two exceptions: the leader that it
    /// already follows, and a candidate that it has voted for and that continues the cluster under a new number.
    /// Replies are always accepted, as only a node that accepted the request sends one.
    func concerns(_ message: RaftMessage, from sender: NodeID) -> Bool {
        guard memoryRank != nil, let own = participants.cluster, message.kind.isRequest else {
            return true
        }
        if message.cluster == own { return true }
        guard message.term == term else { return false }
        // The other cluster may by chance be in the same term, and this node may have voted for the same node there.
        // Only a continued cluster skips this many terms.
        let goesOn = term.value >= log.lastTerm.value + DurableState.skippedTerms
        return leader == sender || vote == sender && goesOn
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
