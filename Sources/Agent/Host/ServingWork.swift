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
        /// The bytes that it has read from a storage or written to one. Pipes and sockets do not count.
        var fileBytes = 0.0
        /// The resident memory of a scheduler. An HTTP server grows also by requests that hang.
        var memoryBytes = 0.0
        var isCompiler = false
    }

    /// One look at the processes.
    public struct Observation: Sendable {
        var processes: [ProcessIdentity: Process]
        /// The part of a core that the host can give to a process now.
        var coreShare = 1.0
    }

    private static let spinning = [ProcessWork.scheduler, "sglang::data_pa"]
    /// The readings of the metrics take less of a core than this.
    private static let busyShare = 0.5
    /// In bytes per second. Logs and the files of the metrics grow more slowly.
    private static let fileRate = 4096.0
    private static let memoryRate = 2_000_000.0

    private var known: [ProcessIdentity: Process]?
    private var hadFileWork = false

    public init() {}

    /// Whether a process has worked in the `time` since the last observation.
    public mutating func saw(_ observation: Observation, after time: Duration) -> Bool {
        defer { known = observation.processes }
        guard let known else { return false }
        func rate(of value: (Process) -> Double) -> Double {
            let rises = observation.processes.map { value($1) - value(known[$0] ?? Process()) }
            return (rises.max() ?? 0) / time.inSeconds
        }
        // A mapped file seems to be written once after each flush, so one observation is not enough.
        let hasFileWork = rate(of: \.fileBytes) >= Self.fileRate
        defer { hadFileWork = hasFileWork }
        let computes = rate(of: \.seconds) >= Self.busyShare * observation.coreShare
        let compiles = rate { $0.isCompiler ? $0.seconds : 0 } > 0
        return computes || compiles || hasFileWork && hadFileWork || rate(of: \.memoryBytes) >= Self.memoryRate
    }

    /// Looks at a process and its descendants. This reads /proc, so it may block.
    public static func observe(_ root: Int32) -> Observation {
        let tree = ProcessTable().tree(of: root)
        let load = ProcFile.rows("/proc/loadavg").first?.first.flatMap { Double($0) } ?? 0
        let cores = Double(sysconf(Int32(_SC_NPROCESSORS_ONLN)))
        var observation = Observation(processes: [:], coreShare: cores / max(cores, load))
        for entry in tree {
            var process = Process(isCompiler: ProcessWork.isCompiler(entry.name))
            // A child of a scheduler has the same name, and does not spin.
            let isChild = tree.contains { $0.processID == entry.parent && $0.name == entry.name }
            if spinning.contains(entry.name), !isChild {
                process.memoryBytes = Double(entry.residentPages) * Double(sysconf(Int32(_SC_PAGESIZE)))
            } else {
                process.seconds = Double(entry.ticksUsed) / Double(sysconf(Int32(_SC_CLK_TCK)))
            }
            process.fileBytes = ProcFile.rows("/proc/\(entry.processID)/io")
                .filter { $0.first == "read_bytes:" || $0.first == "write_bytes:" }
                .compactMap { $0.last.flatMap { Double($0) } }.reduce(0, +)
            observation.processes[entry.identity] = process
        }
        return observation
    }
}
