// One server. Its disk may lose data that was not flushed. Its engine processes survive the end of the agent but not of
// the host. The engines are simulated: they load, connect to the other ranks of their generation and serve. If another
// rank ends, they end too or hang.

import Ascend
import Base
import ClusterState
import Consensus
import Doctor
import Node
import Planning
import Supervision
import WireProtocol

struct SimulatedHost {
    /// One engine process on this host.
    struct Engine {
        let processID: Int32
        /// The group, as the agent knew it at the launch.
        let group: Assignment?
        let cluster: ClusterNumber?
        let startedAt, loadedAt: Instant
        /// Whether the agent was informed that the engine runs.
        var isStarted = false
        /// For a router: the URLs of its workers. The URL is also the worker's ID.
        var workers: [String] = []
        /// For a router: whether it was started for prefill and decode groups.
        var isDisaggregated = false
        /// For rank 0: the process whose transfer store the group uses.
        var store: ShardID?
        /// For rank 0: the generations with which the group has exchanged a cache. For a decode group, with the number
        /// of its ranks.
        var partners: [ShardID: Int] = [:]
        /// Whether the process runs but answers nothing. Only SIGKILL ends it.
        var isWedged = false
        /// Whether a new router has paired it before the leader knew that both serve.
        var hasUncountedPartner = false
        /// Whether it needs all the time that it gets for its end.
        var hasLongRequest = false
        /// Whether it was ordered to end.
        var isStopping = false
    }

    /// The deployment in the agent's configuration file. The agent reads it at its start.
    var file: Deployment
    /// The data on the disk. A write is either complete or missing.
    var disk = DurableState.empty
    /// The ID of the disk. A replaced disk has another ID.
    var diskID = DiskID(0)
    /// Writes that have not been flushed yet, the oldest first.
    var unflushed: [PersistRequest] = []
    /// The log as it was written, including compacted entries. So the invariants can check an applied entry even if the
    /// node compacts its log in the same step.
    private var wholeLog: [LogIndex: LogEntry] = [:]
    var flushTime = Self.quickFlush
    var engines: [ShardID: Engine] = [:]
    /// Shards that ended here and that the agent has not deleted yet. Their directories on the disk prevent a second
    /// start.
    var ended: [ShardID] = []
    /// Changes the facts that an examination of this host finds.
    var defect: (@Sendable (inout NodeInventory) -> Void)?
    /// The directories of weights that this host lacks. It has all others.
    var missingWeights: Set<String> = []
    /// Nil unless a test lets scripts run here. A driver that frees its dies late must not look like them.
    var scripts: ScriptWatch?
    /// Whether the node runs an agent. A node outside the original cluster does so only after it joins.
    var isInService = true
    /// Whether its file says that it joins an existing cluster.
    var joins = false
    /// The nodes in its file.
    var listed: [ConfiguredNode]
    /// The settings in its file that the leader uses.
    var settings: [FileSetting] = []
    /// The nodes to which its agent connects, and those whose connections it accepts, by index.
    var dialled: Set<Int> = []
    var admitted: Set<Int> = []
    /// What its Python says is installed. All published profiles support this version of SGLang.
    var sglang = Fact.known("0.5.18")
    var router = Fact.known(["python3", "-m", "sglang_router.launch_router"])
    /// Counts the starts of the agent. Frames and timers for an earlier start are ignored.
    var runID: UInt64 = 0
    var isAgentUp = false
    var isHostUp = true
    /// When each shard ended that a crash of the host has taken. The agent reads this from the files of its shim.
    var crashTimes: [ShardID: EndTime] = [:]
    /// How each of the other shards ended. Its shim has written that down.
    var exitStatuses: [ShardID: ExitStatus] = [:]
    /// Until this time, the agent is stopped by a signal or gets no CPU time.
    var pausedUntil = Instant.zero
    /// Whether the agent crashes at its next write. The write may be missing, partial or complete.
    var crashesAtWrite = false
    /// Whether the data on the disk is damaged. Then the agent does not start.
    var isDiskDamaged = false
    /// Whether the disk is full. Then the agent ends at its next write and cannot start.
    var isDiskFull = false
    /// Whether its agent uses another protocol version. It cannot exchange frames with the others.
    var speaksOtherVersion = false
    /// The number of consecutive ticks after which the next tick was due at once.
    var overdueTicks = 0
    /// The error of its clock.
    var clockOffset = Duration.zero
    /// Inputs that arrived while the agent was paused.
    var unread: [NodeInput] = []

    static let quickFlush: ClosedRange<Duration> = .microseconds(200)...(.milliseconds(20))
    static let slowFlush: ClosedRange<Duration> = .milliseconds(100)...(.milliseconds(1500))
    /// The delay after which the kernel writes data without a flush.
    static let backgroundFlush: ClosedRange<Duration> = .seconds(3)...(.seconds(10))

    init(file: Deployment, listed: [ConfiguredNode]) {
        self.file = file
        self.listed = listed
    }

    /// The running shard of the group with the lowest generation.
    func oldestShard(of group: GroupName) -> ShardID? {
        engines.keys.filter { $0.group == group }.min()
    }

    mutating func write(_ request: PersistRequest) {
        unflushed.append(request)
        if let first = request.truncateFrom {
            // A snapshot from the leader replaces the whole log.
            wholeLog = request.snapshot == nil ? wholeLog.filter { $0.key < first } : [:]
        }
        for entry in request.entries { wholeLog[entry.index] = entry }
    }

    /// Restores the log from the disk for a new start of the agent.
    mutating func rereadDisk() {
        wholeLog = wholeLog.filter { $0.key <= disk.lastIndex }
        for entry in disk.entries { wholeLog[entry.index] = entry }
    }

    /// The entry that was written at that index, even if it has been compacted.
    func entry(at index: LogIndex) -> LogEntry? { wholeLog[index] }

    mutating func flush(upTo token: PersistToken) {
        while let first = unflushed.first, first.token <= token {
            disk.apply(first)
            unflushed.removeFirst()
        }
    }

    /// Simulates a crash. Any number of the oldest unflushed writes may still be on the disk.
    mutating func loseUnflushed(using generator: inout SeededGenerator) {
        let kept = Int.random(in: 0...unflushed.count, using: &generator)
        for request in unflushed.prefix(kept) { disk.apply(request) }
        unflushed = []
        rereadDisk()
    }
}
