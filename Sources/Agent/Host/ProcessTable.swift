// The processes of this host, as read from /proc. The table may be outdated at once. So identify a process by its
// identity before you act on it.

import Base
import EventLoop
import Glibc

/// One process, from `/proc/pid/stat`.
public struct ProcessEntry: Hashable, Sendable {
    public let identity: ProcessIdentity
    public let parent: Int32
    /// The pid of its session leader.
    public let session: Int32
    /// The kernel's letter: `R` running, `S` sleeping, `D` waiting in the kernel, `T` stopped, `Z` ended.
    public let state: String
    /// The number of threads; 1 if the whole process has ended.
    public let threadCount: Int
    /// The CPU time used, in clock ticks.
    public let ticksUsed: UInt64
    /// The page faults that the memory has served, and those that have waited for the storage.
    let minorFaults: UInt64
    let majorFaults: UInt64
    let residentPages: UInt64
    /// The short name that the kernel shows.
    public let name: String

    public var processID: Int32 { identity.processID }

    /// The process has ended, but its parent has not reaped it yet.
    public var hasEnded: Bool { state == "Z" || state == "X" }

    /// The process has ended and holds no resources any more. If only the first thread has ended and another hangs in
    /// the kernel, the process still holds everything, although the kernel shows it as ended.
    public var isOver: Bool { hasEnded && threadCount <= 1 }

    /// The longest name in /proc/PID/stat. Only kernel threads have more than 15 bytes.
    private static let nameLimitBytes = 64

    /// nil if there is no such process.
    public init?(processID: Int32) {
        // The name is in parentheses and may contain any characters, including parentheses.
        guard let text = ProcFile.bytes("/proc/\(processID)/stat"),
            let open = text.firstIndex(of: UInt8(ascii: "(")),
            let close = text.prefix(open + Self.nameLimitBytes + 2).lastIndex(of: UInt8(ascii: ")"))
        else { return nil }
        // `fields[0]` is the state, which is field 3 in the manual.
        let fields = text[text.index(after: close)...].fields(separatedBy: UInt8(ascii: " "))
        guard fields.count > 19, let parent = Int32(fields[1]), let session = Int32(fields[3]),
            let startTicks = UInt64(fields[19]), let user = UInt64(fields[11]),
            let system = UInt64(fields[12]), let threads = Int(fields[17])
        else { return nil }
        identity = ProcessIdentity(processID: processID, startTicks: startTicks, boot: ProcessIdentity.currentBoot)
        self.parent = parent
        self.session = session
        state = fields[0]
        threadCount = threads
        ticksUsed = user &+ system
        (minorFaults, majorFaults) = (UInt64(fields[7]) ?? 0, UInt64(fields[9]) ?? 0)
        residentPages = fields.dropFirst(21).first.flatMap { UInt64($0) } ?? 0
        name = String(decoding: text[open + 1..<close], as: UTF8.self)
    }

    /// The initial environment, as `NAME=VALUE`. Empty if the program has overwritten it with a title (setproctitle).
    public var environment: [String] {
        words(in: "environ").filter { strchr($0, Int32(UInt8(ascii: "="))) != nil }
    }

    /// The pids of its children; nil if the kernel does not provide them. The list may miss a child that starts or ends
    /// during the read.
    public var children: [Int32]? {
        let tasks = (try? Files.list("/proc/\(processID)/task")) ?? []
        let lists = tasks.compactMap {
            ProcFile.text("/proc/\(processID)/task/\($0.name)/children")
        }
        return lists.isEmpty ? nil : lists.flatMap { $0.split(separator: " ") }.compactMap { Int32($0) }
    }

    /// The first word of the command line. For a program that has set its own title, this is the whole title.
    public var title: String {
        let bytes = ProcFile.bytes("/proc/\(processID)/cmdline") ?? []
        return String(decoding: bytes.prefix { $0 != 0 }, as: UTF8.self)
    }

    /// The words of its command line; empty if the process has ended.
    public var arguments: [String] { words(in: "cmdline") }

    private func words(in file: String) -> [String] {
        (ProcFile.bytes("/proc/\(processID)/\(file)") ?? [])[...].fields(separatedBy: 0)
    }

    /// The command line as printable text without secrets, shortened to fit into a message.
    public var commandLine: String {
        let words = arguments.masked
        let line = words.isEmpty ? "[\(name)]" : words.joined(separator: " ")
        return line.printable.shortened(to: 120)
    }
}

/// All processes at one moment, without the threads of the kernel.
public struct ProcessTable: Sendable {
    /// Sorted by pid.
    public let entries: [ProcessEntry]

    /// Reads the current processes.
    public init() {
        entries = Self.processIDs().compactMap { ProcessEntry(processID: $0) }
    }

    /// The process and its descendants.
    func tree(of root: Int32) -> [ProcessEntry] {
        entries.filter { $0.processID == root } + descendants(of: root)
    }

    /// All descendants of the process, parents first.
    public func descendants(of processID: Int32) -> [ProcessEntry] {
        let children = Dictionary(grouping: entries, by: \.parent)
        var found: [ProcessEntry] = []
        var parents = [processID]
        // Processes may change while the table is read, so it may contain a cycle. Each process is visited once.
        var seen: Set<Int32> = [processID]
        while !parents.isEmpty {
            let next = parents.flatMap { children[$0] ?? [] }.filter {
                seen.insert($0.processID).inserted
            }
            found += next
            parents = next.map(\.processID)
        }
        return found
    }

    static func processIDs() -> [Int32] {
        processIDs(among: ((try? Files.list("/proc")) ?? []).map(\.name), in: "/proc")
    }

    /// The sorted pids among the entries of that directory. Kernel threads are left out, because a host with hundreds
    /// of processors has thousands of them. In a container, pid 2 is an ordinary process.
    static func processIDs(among names: [String], in directory: String) -> [Int32] {
        let isKernel = ProcFile.text("\(directory)/2/stat")?.hasPrefix("2 (kthreadd) ") == true
        let threads = isKernel ? ProcFile.bytes("\(directory)/2/task/2/children") ?? [] : []
        let skipped = Set(threads[...].fields(separatedBy: UInt8(ascii: " ")))
        return names.filter { !skipped.contains($0) }.compactMap { Int32($0) }.sorted()
    }
}
