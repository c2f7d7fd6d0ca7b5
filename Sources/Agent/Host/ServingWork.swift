// Tells whether something works in an engine that gives no token: a process computes, a file grows, or a scheduler
// collects data. `LoadWork` cannot tell that, because an engine that hangs still reads requests and reuses memory.

import Base
import Glibc

/// Compares repeated observations of the processes of a shard that has served.
public struct ServingWork: Sendable {
    /// What one process has done since its start.
    struct Process: Sendable {
        /// Its processor time. Zero for a process that spins also when it hangs.
        var seconds = 0.0
        /// The pages that it has read from a storage or written to one. Pipes and sockets do not count.
        var filePages = 0.0
        /// The resident memory of a scheduler. An HTTP server grows also by requests that hang.
        var memoryBytes = 0.0
        var isCompiler = false

        fileprivate func combined(with other: Process, _ combine: (Double, Double) -> Double) -> Process {
            Process(
                seconds: combine(seconds, other.seconds), filePages: combine(filePages, other.filePages),
                memoryBytes: combine(memoryBytes, other.memoryBytes))
        }
    }

    /// One look at the processes.
    public struct Observation: Sendable {
        var processes: [ProcessIdentity: Process]
        /// The part of a core that the host can give to a process now.
        var coreShare = 1.0
    }

    private static let spinning = [ProcessWork.scheduler, "sglang::data_pa"]
    /// A process computes if it takes this share of the part of a core that it leaves free when idle.
    private static let busyShare = 0.5
    /// The kernel counts whole pages. Logs and the files of the metrics grow by fewer in a second.
    private static let pageRate = 1.0
    private static let memoryRate = 2_000_000.0
    /// A stall is noticed within fewer looks. So a compiler that causes one is never taken for an idle process.
    private static let idleLooks = 12

    private var known: [ProcessIdentity: Process]?
    /// The lowest rates of each process while the engine was idle.
    private var idle: [ProcessIdentity: (rates: Process, looks: Int)] = [:]
    private var hadFileWork = false

    public init() {}

    /// Whether a process has done more than when idle, in the `time` since the last observation.
    /// `isIdle`: the engine has no users, and nothing speaks against it.
    public mutating func saw(_ observation: Observation, after time: Duration, isIdle: Bool) -> Bool {
        defer { known = observation.processes }
        guard let known else { return false }
        idle = idle.filter { observation.processes[$0.key] != nil }
        var hasWork = false
        var hasFileWork = false
        for (identity, process) in observation.processes {
            let rates = process.combined(with: known[identity] ?? Process()) { max($0 - $1, 0) / time.inSeconds }
            let seen = idle[identity] ?? (rates, 0)
            if isIdle { idle[identity] = (rates.combined(with: seen.rates, min), seen.looks + 1) }
            let usual = seen.looks >= Self.idleLooks ? seen.rates : Process()
            let busy = usual.seconds + Self.busyShare * max(1 - usual.seconds, Self.busyShare) * observation.coreShare
            let compiles = process.isCompiler && rates.seconds > usual.seconds * 2
            hasWork = hasWork || rates.seconds >= busy || compiles || rates.memoryBytes >= Self.memoryRate
            hasFileWork = hasFileWork || rates.filePages >= usual.filePages * 2 + Self.pageRate
        }
        // A mapped file seems to be written once after each flush, so one observation is not enough.
        defer { hadFileWork = hasFileWork }
        return hasWork || hasFileWork && hadFileWork
    }

    /// Looks at a process and its descendants. This reads /proc, so it may block.
    public static func observe(_ root: Int32) -> Observation {
        let tree = ProcessTable().tree(of: root)
        let load = ProcFile.rows("/proc/loadavg").first?.first.flatMap { Double($0) } ?? 0
        let cores = Double(sysconf(Int32(_SC_NPROCESSORS_ONLN)))
        let pageBytes = Double(sysconf(Int32(_SC_PAGESIZE)))
        var observation = Observation(processes: [:], coreShare: cores / max(cores, load))
        for entry in tree {
            var process = Process(isCompiler: ProcessWork.isCompiler(entry.name))
            // A child of a scheduler has the same name, and does not spin.
            let isChild = tree.contains { $0.processID == entry.parent && $0.name == entry.name }
            if spinning.contains(entry.name), !isChild {
                process.memoryBytes = Double(entry.residentPages) * pageBytes
            } else {
                process.seconds = Double(entry.ticksUsed) / Double(sysconf(Int32(_SC_CLK_TCK)))
            }
            process.filePages =
                ProcFile.rows("/proc/\(entry.processID)/io")
                .filter { $0.first == "read_bytes:" || $0.first == "write_bytes:" }
                .compactMap { $0.last.flatMap { Double($0) } }.reduce(0, +) / pageBytes
            observation.processes[entry.identity] = process
        }
        return observation
    }
}
