// The state of a shard's schedulers. If a scheduler is killed, SGLang's main process continues and `/health` still
// returns 200. SGLang's own watchdog checks only direct children of rank 0. It misses schedulers behind a DP controller
// and all schedulers of rank 1 and above. So the agent checks them itself.

public import Diagnosis

/// The schedulers of one shard, as the agent on its node observes them.
public struct SchedulerReport: Hashable, Sendable {
    /// The expected number: one for each die of the shard on this node.
    public let expected: Int
    public let running: Int
    /// The schedulers that ran and ended, for people: `TP19 (die 3)`.
    public let ended: [String]
    /// When the first of them ended. Nil if nobody observed it.
    public let endedAt: EndTime?
    /// Schedulers, and the main process, that have been blocked for some seconds.
    public let still: [StillProcess]

    public init(
        expected: Int, running: Int, ended: [String], endedAt: EndTime?, still: [StillProcess] = []
    ) {
        self.expected = expected
        self.running = running
        self.ended = ended
        self.endedAt = endedAt
        self.still = still
    }

    /// How many ended schedulers to name.
    private static let namedLimit = 3

    /// The loss as a text that follows "rank 1 on node-2": `has lost scheduler TP19 (die 3); 15 of 16 run`.
    var loss: String {
        let names = ended.prefix(Self.namedLimit).joined(separator: ", ")
        let more = ended.count > Self.namedLimit ? " and \(ended.count - Self.namedLimit) more" : ""
        return "has lost scheduler\(ended.count > 1 ? "s" : "") \(names)\(more); "
            + "\(running) of \(expected) run"
    }
}

/// A process of a shard that exists but is blocked. This is harmless while no other process waits for it. If rank 0
/// does not answer, it is the reason.
public struct StillProcess: Hashable, Sendable {
    /// For people: `scheduler TP19 (die 3)`, `the main process`.
    public let name: String
    public let processID: Int32
    /// True if a signal or a debugger stopped the process. False if it hangs in the kernel.
    public let isStopped: Bool

    public init(name: String, processID: Int32, isStopped: Bool) {
        self.name = name
        self.processID = processID
        self.isStopped = isStopped
    }
}

extension [StillProcess] {
    private static let namedLimit = 3

    /// The finding about these processes. Nil if there are none. If some are stopped, only those are named, because the
    /// others wait for them.
    public var finding: (kind: FailureKind, line: String)? {
        let stopped = filter(\.isStopped)
        let worst = stopped.isEmpty ? self : stopped
        guard !worst.isEmpty else { return nil }
        let names = worst.prefix(Self.namedLimit).map { "\($0.name) (process \($0.processID))" }
        let more = worst.count > names.count ? " and \(worst.count - names.count) more" : ""
        let verb = worst.count > 1 ? "are" : "is"
        let state =
            stopped.isEmpty ? "\(verb) stuck in the kernel (state D)" : "\(verb) stopped (state T)"
        return (
            stopped.isEmpty ? .inKernel : .stopped,
            names.joined(separator: ", ") + more + " " + state
        )
    }
}
