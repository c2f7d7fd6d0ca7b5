// The space on the disk of the state directory. Other programs may fill it, and a repair must still be able to launch.

import Base
public import EventLoop
import Glibc

/// All calls block.
public struct StateDisk: Sendable {
    /// What a file system has left.
    public struct Space: Hashable, Sendable {
        let freeBytes, totalBytes: Int
        /// Nil if the number of files has no limit.
        let freeFiles: Int?

        /// Below this, the space is low: a twentieth of the disk, and at most 2 GiB.
        public var wantedBytes: Int { min(totalBytes / 20, 2 << 30) }
        public var lacksFiles: Bool { freeFiles ?? .max < 100 }
        public var isLow: Bool { freeBytes < wantedBytes || lacksFiles }
    }

    /// Each launch on a full disk gets one part of the reserve for its records.
    private static let partBytes = 256 << 10
    private static let reserveBytes = 4 * partBytes

    private let directory: String
    private var reserveFile: String { "\(directory)/reserve" }

    public init(stateDirectory: String) { directory = stateDirectory }

    private func space() throws(UVError) -> Space {
        var status = statvfs()
        try systemCall("look at", directory) { statvfs(directory, &status) }
        return Space(
            freeBytes: Int(clamping: status.f_bavail &* status.f_frsize),
            totalBytes: Int(clamping: status.f_blocks &* status.f_frsize),
            freeFiles: status.f_files == 0 ? nil : Int(clamping: status.f_favail))
    }

    /// Deletes old logs while the space is low, and restores the reserve.
    /// - Returns: the space before, and the deleted files.
    public func maintain() throws(UVError) -> (space: Space, deleted: [String]) {
        let before = try space()
        if before.freeBytes > 2 * Self.reserveBytes, !before.lacksFiles, reservedBytes < Self.reserveBytes {
            try OpenFile(reserveFile, .replace, permissions: 0o600).write(Array(repeating: 0, count: Self.reserveBytes))
        }
        guard before.isLow else { return (before, []) }
        var deleted: [String] = []
        for path in try oldLogs() {
            guard try space().isLow else { break }
            try Files.remove(path)
            deleted.append(path)
        }
        return (before, deleted)
    }

    private var reservedBytes: Int { (try? OpenFile(reserveFile, .read).length()) ?? 0 }

    func prepareLaunch() throws(UVError) {
        guard reservedBytes > 0, try space().freeBytes < Self.partBytes else { return }
        try OpenFile(reserveFile, .append).truncate(toBytes: max(reservedBytes - Self.partBytes, 0))
    }

    /// The rotated files, and the logs of earlier generations. The oldest comes first.
    func oldLogs() throws(UVError) -> [String] {
        let shards = ShardDirectory.all(in: directory)
        var paths: [String] = []
        for entry in try Files.list(shards) {
            let shard = ShardDirectory(path: "\(shards)/\(entry.name)")
            let files = (0...).lazy.map { EngineLog.file($0, in: shard.logDirectory) }.prefix(while: Files.exists)
            paths += Array(files).dropFirst(Files.exists(shard.launchFile) ? 1 : 0).reversed()
        }
        let dated = paths.map { (path: $0, time: Files.modificationTime(of: $0)?.millisecondsSinceEpoch ?? 0) }
        return dated.sorted { $0.time < $1.time }.map(\.path)
    }
}
