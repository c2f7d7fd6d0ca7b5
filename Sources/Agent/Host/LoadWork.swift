// Tells a load that works from one that hangs. A loader may copy tensors for an hour without a log line, but it cannot
// do so without reading or touching memory. CPU time proves nothing, because a rank that waits in a collective may
// spin.

import Base

/// What one process has done since its start.
public struct ProcessWork: Hashable, Sendable {
    /// An estimate of the data that it has read or touched for the first time.
    let bytes: Double
    /// The CPU time of a compiler, in clock ticks. Zero for other programs.
    let compilerTicks: UInt64

    /// The beginnings of the names of the compilers that CANN, Triton and torch start.
    private static let compilers = [
        "bisheng", "ccec", "hivmc", "op_compiler", "opc", "cc1", "clang", "lto1", "ld.",
    ]
    private static let pageBytes = 4096.0
    /// A major fault waits for the storage, which reads ahead. Some network file systems show no other sign of `mmap`.
    private static let majorFaultBytes = 131_072.0
    /// The schedulers read the weights. Other processes read the files of all metrics for each scrape, even in a hang.
    static let scheduler = "sglang::schedul"
    private static let otherReadWeight = 1.0 / 32

    init(name: String, ticks: UInt64, readBytes: UInt64, minorFaults: UInt64, majorFaults: UInt64) {
        bytes =
            Double(readBytes) * (name == Self.scheduler ? 1 : Self.otherReadWeight) + Double(
                minorFaults) * Self.pageBytes
            + Double(majorFaults) * Self.majorFaultBytes
        compilerTicks = Self.isCompiler(name) ? ticks : 0
    }

    static func isCompiler(_ name: String) -> Bool { compilers.contains(where: name.hasPrefix) }

    /// `rchar` counts `read` on every file system. `read_bytes` also counts what the storage delivers for `mmap`.
    private init(_ process: ProcessEntry) {
        let read = ProcFile.rows("/proc/\(process.processID)/io")
            .filter { $0.first == "rchar:" || $0.first == "read_bytes:" }
            .compactMap { $0.last.flatMap { UInt64($0) } }
        self.init(
            name: process.name, ticks: process.ticksUsed, readBytes: read.max() ?? 0,
            minorFaults: process.minorFaults, majorFaults: process.majorFaults)
    }

    /// The work of a process and of its descendants. This reads /proc, so it may block.
    public static func ofTree(_ root: Int32) -> [ProcessIdentity: ProcessWork] {
        let tree = ProcessTable().tree(of: root)
        return Dictionary(tree.map { ($0.identity, ProcessWork($0)) }) { first, _ in first }
    }
}

/// Compares repeated observations of the processes of one shard.
public struct LoadWork: Sendable {
    /// A process that hangs still answers probes and sends heartbeats. So this rate, in bytes per second, does not
    /// count. Each process is judged alone, because a node has dozens of them.
    private static let trickle = 131_072.0
    /// So many bytes above the trickle are progress.
    private static let step = 8_388_608.0

    private var known: [ProcessIdentity: (work: ProcessWork, surplus: Double)] = [:]

    public init() {}

    /// Whether a process has made progress in the `time` since the last observation.
    public mutating func saw(_ processes: [ProcessIdentity: ProcessWork], after time: Duration) -> Bool {
        let before = known
        known = [:]
        var hasMoved = false
        for (identity, work) in processes {
            let last = before[identity]
            let added = work.bytes - (last?.work.bytes ?? 0) - Self.trickle * (time / .seconds(1))
            let surplus = max((last?.surplus ?? 0) + added, 0)
            let moves = surplus >= Self.step || work.compilerTicks > last?.work.compilerTicks ?? 0
            known[identity] = (work, moves ? 0 : surplus)
            hasMoved = hasMoved || moves
        }
        return hasMoved
    }
}
