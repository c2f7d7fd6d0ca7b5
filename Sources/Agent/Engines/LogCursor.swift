// A position in a rotated log, without an open file. The file is identified by its inode, which a rotation does not
// change. If nothing was appended, a check costs one `stat`.

import EventLoop
import Glibc

/// Reads new content of a shard's log. The calls block.
struct LogCursor: Hashable, Sendable {
    /// The largest part of an existing log that is read, in bytes.
    static let backlogBytes = 8 << 20
    private static let pieceBytes = 256 << 10

    private let directory: String
    private var inode: UInt64?
    private var offset = 0

    /// - Parameter directory: the directory of the log files. They may appear later.
    init(directory: String) {
        self.directory = directory
    }

    private struct File {
        let index: Int
        let inode: UInt64
        let length: Int
    }

    /// Passes on everything that was appended since the last call.
    mutating func readOn(_ body: ([UInt8]) -> Void) throws(UVError) {
        guard let current = try file(0) else { return }
        if inode == current.inode, offset == current.length { return }
        var files = [current]
        while let older = try file(files.count) { files.append(older) }
        if let inode, let index = files.firstIndex(where: { $0.inode == inode && $0.length >= offset }) {
            files.removeSubrange((index + 1)...)
        } else if inode == nil {
            begin(&files)
        } else {
            // The file that was being read is gone, so all remaining files are newer.
            offset = 0
        }
        for file in files.reversed() {
            if file.inode != inode, inode != nil { offset = 0 }
            inode = file.inode
            try read(file, body)
        }
    }

    /// Skips everything before the last ``backlogBytes``.
    private mutating func begin(_ files: inout [File]) {
        var bytes = 0
        var kept = 0
        while kept < files.count, bytes < Self.backlogBytes {
            bytes += files[kept].length
            kept += 1
        }
        files.removeSubrange(kept...)
        offset = max(0, bytes - Self.backlogBytes)
        inode = files.last?.inode
    }

    private mutating func read(_ file: File, _ body: ([UInt8]) -> Void) throws(UVError) {
        let opened = try OpenFile(EngineLog.file(file.index, in: directory), .read)
        var status = stat()
        // The file was rotated in the meantime. The next call finds it under its new name.
        guard fstat(opened.descriptor, &status) == 0, UInt64(status.st_ino) == file.inode else {
            return
        }
        while true {
            let bytes = try opened.read(at: offset, count: Self.pieceBytes)
            guard !bytes.isEmpty else { return }
            offset += bytes.count
            body(bytes)
        }
    }

    /// nil if the file does not exist.
    private func file(_ index: Int) throws(UVError) -> File? {
        var status = stat()
        let path = EngineLog.file(index, in: directory)
        guard stat(path, &status) == 0 else {
            guard errno != ENOENT else { return nil }
            throw UVError(errno: errno, operation: "look at", subject: path)
        }
        return File(index: index, inode: UInt64(status.st_ino), length: Int(status.st_size))
    }
}
