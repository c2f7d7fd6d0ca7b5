// What a node reports about its loads: the phases of its last starts, and the weights in its page cache. It is only for
// people, and it is not replicated.

public import Base
public import Diagnosis

/// The loads of one node.
public struct LoadReport: Hashable, Sendable {
    /// Oldest first.
    public var starts: [StartRecord]
    /// Nil unless the node is a spare that has looked at the weights.
    public var weights: CachedWeights?

    public init(starts: [StartRecord] = [], weights: CachedWeights? = nil) {
        self.starts = starts
        self.weights = weights
    }
}

/// One start of an engine on one node.
public struct StartRecord: Codable, Hashable, Sendable {
    public enum Outcome: String, Codable, Sendable {
        case served, failed
        /// An order, or the restart of another group, ended the start.
        case stopped
    }

    /// The end of a start, by the clock of the leader.
    public struct End: Codable, Hashable, Sendable {
        public let outcome: Outcome
        public let time: WallTime

        public init(_ outcome: Outcome, at time: WallTime) {
            self.outcome = outcome
            self.time = time
        }
    }

    public let shard: ShardID
    public let launchedAt: WallTime
    /// The phases that the log has shown, in their order.
    public var phases: [PhaseStart]
    /// Nil while the group loads.
    public var end: End?

    public init(_ shard: ShardID, launchedAt: WallTime, phases: [PhaseStart] = [], end: End? = nil) {
        self.shard = shard
        self.launchedAt = launchedAt
        self.phases = phases
        self.end = end
    }
}

/// How much of the weights a spare has in its page cache.
public struct CachedWeights: Codable, Hashable, Sendable {
    public var totalBytes: Int
    /// Nil if the kernel does not tell it. It tells only a user who owns a file or may write it.
    public var cachedBytes: Int?
    /// The memory that the weights may take.
    public var roomBytes: Int
    /// Why the weights cannot be read.
    public var error: String?

    public init(totalBytes: Int = 0, cachedBytes: Int? = nil, roomBytes: Int = 0, error: String? = nil) {
        self.totalBytes = totalBytes
        self.cachedBytes = cachedBytes
        self.roomBytes = roomBytes
        self.error = error
    }

    /// If the weights do not fit, reading their end would only evict their beginning.
    public var fits: Bool { totalBytes <= roomBytes }
}
