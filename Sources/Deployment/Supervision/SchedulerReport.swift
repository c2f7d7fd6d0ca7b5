// The state of a shard's schedulers. If a scheduler is killed, SGLang's main process continues and `/health` still
// returns 200. SGLang's own watchdog checks only direct children of rank 0. It misses schedulers behind a DP controller
// and all schedulers of rank 1 and above. So the agent checks them itself.

import Base
public import Diagnosis

/// The schedulers of one shard, as the agent on its node observes them.
public struct SchedulerReport: Hashable, Sendable {
    /// The expected number: one for each die of the shard on this node.
    public let expected: Int
    public let running: Int
    /// The schedulers that ran and ended.
    public let ended: [SchedulerID]
    /// When the first of them ended. Nil if nobody observed it.
    public let endedAt: EndTime?
    public let blocked: BlockedProcesses?

    public init(
        expected: Int, running: Int, ended: [SchedulerID], endedAt: EndTime?, blocked: BlockedProcesses? = nil
    ) {
        self.expected = expected
        self.running = running
        self.ended = ended
        self.endedAt = endedAt
        self.blocked = blocked
    }
}

/// One scheduler of a shard.
public struct SchedulerID: Codable, Hashable, Sendable {
    /// The ranks in the title of its process, such as `PP1 TP3`. Its process ID if the title has none.
    public let name: String
    public let die: Int?

    public init(_ name: String, die: Int? = nil) {
        self.name = name
        self.die = die
    }
}

/// Processes of a shard that exist but have been blocked for some seconds. This is harmless while no other process
/// waits for them. If rank 0 does not answer, they are the reason.
public struct BlockedProcesses: Codable, Hashable, Sendable {
    public struct Process: Codable, Hashable, Sendable {
        public let processID: Int32
        /// Nil for the main process.
        public let scheduler: SchedulerID?

        public init(_ processID: Int32, scheduler: SchedulerID? = nil) {
            self.processID = processID
            self.scheduler = scheduler
        }
    }

    /// Never empty.
    public let processes: [Process]
    /// True if a signal or a debugger stopped them. False if they hang in the kernel.
    public let areStopped: Bool

    /// Nil if there are none. If some are stopped, only those count, because the others wait for them.
    public init?(stopped: [Process] = [], inKernel: [Process] = []) {
        areStopped = !stopped.isEmpty
        processes = areStopped ? stopped : inKernel
        if processes.isEmpty { return nil }
    }

    public init(from decoder: any Decoder) throws {
        let fields = try decoder.container(keyedBy: CodingKeys.self)
        processes = try fields.decode([Process].self, forKey: .processes)
        areStopped = try fields.decode(Bool.self, forKey: .areStopped)
        if processes.isEmpty { throw JSONMismatch("at_least_one_process") }
    }

    public var failureKind: FailureKind { areStopped ? .stopped : .inKernel }
}
