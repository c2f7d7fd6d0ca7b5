// A position in a rotated log, without an open file. The file is identified by its inode, which a rotation does not
// change, and by the bytes that were read last. A new file may get the inode number of a deleted one.

import EventLoop
import Glibc

/// Reads new content of a shard's log. The calls block.
struct LogCursor: Hashable, Sendable {
    /// The largest part of an existing log that is read, in bytes.
    static let backlogBytes = 8 << 20
    private static let pieceBytes = 256 << 10
    private static let comparedBytes = 256

    private let directory: String
    private var inode: UInt64?
    private var offset = 0
    /// The bytes just before `offset`.
    private var lastBytes: [UInt8] = []

    /// - Parameter directory: the directory of the log files. They may appear later.
    init(directory: String) {
        self.directory = directory
    }

    private struct File {
        let opened: OpenFile
        let inode: UInt64
        let length: Int
    }

    /// Passes on everything that was appended since the last call.
    mutating func readOn(_ body: ([UInt8]) -> Void) throws(UVError) {
        var files: [File] = []
        var isFound = false
        while !isFound, let file = try file(files.count) {
            files.append(file)
            isFound = try hasPosition(in: file)
        }
        guard !files.isEmpty else { return }
        if inode == nil {
            begin(&files)
        } else if !isFound {
            // The file that was being read is gone, so all remaining files are newer.
            inode = nil
        }
        for file in files.reversed() {
            if file.inode != inode { (inode, offset, lastBytes) = (file.inode, 0, []) }
            try read(file, body)
        }
    }

    private func hasPosition(in file: File) throws(UVError) -> Bool {
        guard file.inode == inode else { return false }
        return try file.opened.read(at: offset - lastBytes.count, count: lastBytes.count) == lastBytes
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
        while offset < file.length {
            let bytes = try file.opened.read(at: offset, count: min(Self.pieceBytes, file.length - offset))
            guard !bytes.isEmpty else { return }
            offset += bytes.count
            lastBytes = (lastBytes + bytes.suffix(Self.comparedBytes)).suffix(Self.comparedBytes)
            body(bytes)
        }
    }

    /// nil if the file does not exist.
    private func file(_ index: Int) throws(UVError) -> File? {
        let path = EngineLog.file(index, in: directory)
        let opened: OpenFile
        do { opened = try OpenFile(path, .read) } catch {
            guard error.code == -ENOENT else { throw error }
            return nil
        }
        var status = stat()
        guard fstat(opened.descriptor, &status) == 0 else {
            throw UVError(errno: errno, operation: "look at", subject: path)
        }
        return File(opened: opened, inode: UInt64(status.st_ino), length: Int(status.st_size))
    }
}
