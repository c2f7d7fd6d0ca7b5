// What the host knows about the failure of a shard, and no log says. It never touches a network file system, because
// one that hangs would stop the reading of all logs.

import Diagnosis
import EventLoop
import Glibc

struct HostFacts: Sendable {
    private let root: String
    private let modelPath: String?
    /// Directories that engines write to.
    private let directories: [String]
    /// The kernel's count of kills for lack of memory. Nil until it was read while the engine ran.
    private var kills: Int?
    /// When that count rose last, in microseconds.
    private var killedAt: Int64?

    /// A kill explains a failure within this time, in microseconds.
    private static let killWindow: Int64 = 120_000_000
    private static let littleSpaceBytes: UInt = 32 << 20
    private static let networkTypes = [
        "nfs", "cifs", "smb", "ceph", "lustre", "gpfs", "beegfs", "fuse.", "dpc",
    ]

    /// `root` is the directory above `proc`.
    init(modelPath: String?, directories: [String], isRunning: Bool, root: String = "") {
        (self.root, self.modelPath, self.directories) = (root, modelPath, directories)
        kills = isRunning ? killCount : nil
    }

    /// Call this at every poll, so that the time of a kill is known.
    mutating func countKills(at now: Int64) {
        guard let before = kills, let count = killCount else { return }
        if count > before { killedAt = now }
        kills = count
    }

    func findings(at now: Int64, hasRebooted: Bool) -> [LogFinding] {
        let hasKilled = killedAt.map { now - $0 < Self.killWindow } ?? false
        let killed =
            hasKilled
            ? "The kernel has killed a process for lack of memory in the two minutes before."
            : "The kernel has not killed any process for lack of memory at that time."
        let full = directories.filter { networkMount(of: $0) == nil }.compactMap(Self.lackOfSpace)
        let facts: [(FailureKind.Fact, String?)] = [
            (.kills, kills == nil ? nil : killed),
            (.boot, hasRebooted ? "The host has restarted since the launch." : nil),
            (.space, full.isEmpty ? nil : full.joined(separator: " ")),
            (.mount, modelPath.flatMap(networkMount).map { "The weights are on \($0)." }),
        ]
        return facts.compactMap { fact, line in
            line.map { LogFinding(fact, line: $0, count: fact == .kills && !hasKilled ? 0 : 1) }
        }
    }

    /// The rows of a file in /proc. Without the file, the fact is left out.
    private func rows(_ name: String) -> [[Substring]] {
        let text = (try? Files.text("\(root)/proc/\(name)", limitBytes: 4 << 20)) ?? ""
        return text.split(separator: "\n").map { $0.split(separator: " ") }
    }

    private var killCount: Int? {
        rows("vmstat").first { $0.first == "oom_kill" }?.last.flatMap { Int($0) }
    }

    private func networkMount(of path: String) -> String? {
        let above = rows("self/mounts").filter {
            $0.count > 2 && ($0[1] == "/" || "\(path)/".hasPrefix("\($0[1])/"))
        }
        // A later mount at the same place hides the earlier one.
        guard let mount = above.reversed().max(by: { $0[1].count < $1[1].count }),
            Self.networkTypes.contains(where: { mount[2].hasPrefix($0) })
        else { return nil }
        return "the network file system \(mount[1]) (\(mount[2]))"
    }

    private static func lackOfSpace(_ directory: String) -> String? {
        var status = statvfs()
        guard statvfs(directory, &status) == 0, status.f_blocks > 0 else { return nil }
        if status.f_files > 0, status.f_favail == 0 { return "\(directory) has no inodes left." }
        let free = status.f_bavail * status.f_frsize
        return free < littleSpaceBytes ? "\(directory) has \(free >> 20) MiB left." : nil
    }
}
