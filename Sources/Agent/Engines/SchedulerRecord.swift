// The schedulers of a shard. They are found once among the descendants of its shim by their title. After that each one
// is known by its process identity. They are recorded on disk. Without that, a restarted agent would not know of
// schedulers that have ended.

import Base
import Host

/// One scheduler process.
struct SchedulerProcess: Codable, Hashable, Sendable {
    let identity: ProcessIdentity
    /// The ranks in its title, such as `PP1 TP3`; empty if it has none.
    let ranks: String

}

/// All schedulers of a shard that were ever found, in the order of discovery.
struct SchedulerRecord: JSONInlined, Sendable {
    private(set) var schedulers: [SchedulerProcess] = []

    /// SGLang's title. The kernel's short name has its first 15 characters.
    private static let title = "sglang::scheduler"
    private static let shortTitle = String(title.prefix(15))
    /// A limit in case many processes have this title.
    private static let limit = 1024

    /// Adds the schedulers that run below that process now. Children of a scheduler have the same title but do not
    /// count.
    /// - Returns: whether there were new ones.
    mutating func search(below root: Int32) -> Bool {
        let known = Set(schedulers.map(\.identity))
        let before = schedulers.count
        var parents = [root]
        var seen: Set<Int32> = [root]
        var table: ProcessTable?
        while let parent = parents.popLast(), let entry = ProcessEntry(processID: parent) {
            let children = entry.children ?? Self.children(of: parent, in: &table)
            for child in children.sorted() where seen.insert(child).inserted {
                guard let entry = ProcessEntry(processID: child), !entry.hasEnded else { continue }
                guard entry.name == Self.shortTitle, let ranks = Self.ranks(entry.title) else {
                    parents.append(child)
                    continue
                }
                if !known.contains(entry.identity), schedulers.count < Self.limit {
                    schedulers.append(SchedulerProcess(identity: entry.identity, ranks: ranks))
                }
            }
        }
        return schedulers.count > before
    }

    /// Reads all processes if the kernel does not list children.
    private static func children(of parent: Int32, in table: inout ProcessTable?) -> [Int32] {
        let all = table ?? ProcessTable()
        table = all
        return all.entries.filter { $0.parent == parent }.map(\.processID)
    }

    /// `PP1 TP3` for the title `sglang::scheduler_PP1_TP3`; nil for a title of another program.
    static func ranks(_ title: String) -> String? {
        guard title.hasPrefix(Self.title) else { return nil }
        let words = title.dropFirst(Self.title.count).split { $0 == "_" || $0 == " " }
        return words.joined(separator: " ")
    }
}

extension SchedulerRecord {
    /// Reads the recorded schedulers; empty if the file is missing or unreadable.
    init(readFrom directory: ShardDirectory) {
        self = (try? Record.read(directory.schedulerFile)) ?? SchedulerRecord()
    }

}
