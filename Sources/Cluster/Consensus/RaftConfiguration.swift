// The timeouts and limits of the consensus machine. Their relations matter more than their values: one late heartbeat
// must not start an election.

import Base

/// The timeouts and limits of a consensus machine. They must be the same on every node of a cluster.
public struct RaftConfiguration: Hashable, Sendable {
    /// The interval between a leader's heartbeats.
    public var heartbeatInterval: Duration = .milliseconds(150)
    /// How long a node waits without a leader before it asks for votes; drawn anew each time.
    ///
    /// The lower bound has two more uses. A leader without a majority steps down after this time. A node that has heard
    /// from a leader refuses to vote for this time.
    public var electionTimeout: ClosedRange<Duration> = .seconds(1)...(.seconds(2))
    /// How long a node waits before it asks for votes when membership reports that the leader is gone. The range only
    /// has to spread the nodes over a few round trips.
    public var suspectedLeaderWait: ClosedRange<Duration> = .milliseconds(50)...(.milliseconds(250))
    /// The payload bytes of one append. At least one entry is always sent, however large it is.
    public var appendBytesLimit = 256 * 1024
    /// The number of unanswered appends to one follower.
    public var appendsInFlightLimit = 16
    /// The number of uncommitted entries at which a leader refuses proposals.
    public var uncommittedEntriesLimit: UInt64 = 4096
    /// The size limit of one command in bytes. A longer command would not fit into a frame.
    public var commandBytesLimit = 2 * 1024 * 1024
    /// The bytes of a snapshot's state in one message. A longer state goes in pieces.
    public var snapshotPieceBytesLimit = 1024 * 1024
    /// The size limit of a snapshot's state that a follower accepts, in bytes.
    public var snapshotBytesLimit = 256 * 1024 * 1024
    /// The number of compacted entries that stay in memory. A follower that is slightly behind then needs no snapshot.
    public var tailEntriesLimit = 256
    /// The number of entries that a learner may lack when it becomes a voter.
    public var promotionLagLimit: UInt64 = 64
    /// The number of pending reads. Further reads are refused.
    public var readsLimit = 1024

    /// The defaults. A killed leader is replaced within two to three seconds, or within half a second if membership
    /// notices the kill.
    public static let standard = RaftConfiguration()
}

extension RaftConfiguration {
    public init(heartbeatInterval: Duration) {
        self = .standard
        self.heartbeatInterval = heartbeatInterval
    }

    /// Stops the process if the values contradict each other.
    func validate() {
        invariant(
            heartbeatInterval > .zero && heartbeatInterval * 3 <= electionTimeout.lowerBound,
            "three heartbeats (\(heartbeatInterval) each) must fit into the shortest election "
                + "timeout (\(electionTimeout.lowerBound))")
        invariant(
            appendBytesLimit > 0 && appendsInFlightLimit > 0 && uncommittedEntriesLimit > 0
                && commandBytesLimit > 0 && snapshotPieceBytesLimit > 0 && readsLimit > 0
                && snapshotBytesLimit >= snapshotPieceBytesLimit && tailEntriesLimit >= 0,
            "the limits must be positive, and a piece must not be larger than a snapshot")
    }
}
