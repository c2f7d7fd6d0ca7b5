// An open file. Any thread may use it, but only one at a time. A FileQueue ensures that.

import Glibc

/// An open file. It is closed when the last reference is dropped. All calls block.
public final class OpenFile: Sendable {
    /// How to open it.
    public enum Mode: Sendable {
        case read
        /// Creates the file if it does not exist. Every write goes to the end.
        case append
        /// Like `append`, but the file must exist.
        case appendToExisting
        /// Creates the file, or removes its previous content.
        case replace
    }

    public let path: String
    /// The descriptor. It is closed in every child process.
    public let descriptor: Int32

    public init(_ path: String, _ mode: Mode, permissions: UInt32 = 0o644) throws(UVError) {
        self.path = path
        if mode != .read {
            try DiskGate.pass(.open(path, empties: mode == .replace), "open")
        }
        let flags =
            switch mode {
            case .read: O_RDONLY
            case .append: O_RDWR | O_CREAT | O_APPEND
            case .appendToExisting: O_RDWR | O_APPEND
            case .replace: O_RDWR | O_CREAT | O_TRUNC
            }
        descriptor = try systemCall("open", path) { open(path, flags | O_CLOEXEC, permissions) }
    }

    deinit {
        close(descriptor)
    }

    /// Writes all bytes; at the end of the file if it was opened to append.
    /// - Throws: for example ENOSPC. Some of the bytes may have been written then.
    public func write(_ bytes: [UInt8]) throws(UVError) {
        switch DiskGate.outcome(of: .write(path, bytes)) {
        case .passes: try writeAll(bytes)
        case .fails(let errno):
            throw UVError(errno: errno, operation: "write to", subject: path)
        case .tears(let length, let errno):
            try writeAll(Array(bytes.prefix(length)))
            throw UVError(errno: errno, operation: "write to", subject: path)
        }
    }

    private func writeAll(_ bytes: [UInt8]) throws(UVError) {
        try bytes.withUnsafeBufferPointer { (buffer: UnsafeBufferPointer<UInt8>) throws(UVError) in
            try writeAll(UnsafeRawBufferPointer(buffer))
        }
    }

    /// Writes without a copy, for large amounts.
    public func writeAll(_ bytes: UnsafeRawBufferPointer) throws(UVError) {
        var written = 0
        while written < bytes.count {
            written += try systemCall("write to", path) {
                Glibc.write(descriptor, bytes.baseAddress?.advanced(by: written), bytes.count - written)
            }
        }
    }

    /// Waits until all written data is on disk, together with the file's length. If a sync fails, do not repeat it: the
    /// kernel may have dropped the data, and the next sync would succeed without it.
    public func sync() throws(UVError) {
        try DiskGate.pass(.sync(path), "sync")
        try systemCall("sync", path) { fdatasync(descriptor) }
    }

    /// Appends the bytes and syncs.
    public func append(_ bytes: [UInt8]) throws(UVError) {
        try write(bytes)
        try sync()
    }

    /// Shortens the file to that length and syncs.
    public func truncate(toBytes length: Int) throws(UVError) {
        try DiskGate.pass(.truncate(path, length: length), "truncate")
        try systemCall("truncate", path) { ftruncate(descriptor, off_t(length)) }
        try sync()
    }

    /// Its length in bytes.
    public func length() throws(UVError) -> Int {
        var status = stat()
        try systemCall("look at", path) { fstat(descriptor, &status) }
        return Int(status.st_size)
    }

    /// Reads `count` bytes from `offset` on. Returns fewer only at the end of the file.
    public func read(at offset: Int, count: Int) throws(UVError) -> [UInt8] {
        var bytes = [UInt8](repeating: 0, count: count)
        var filled = 0
        while filled < count {
            let got = try systemCall("read", path) {
                bytes.withUnsafeMutableBytes { buffer in
                    let rest = UnsafeMutableRawBufferPointer(rebasing: buffer[filled...])
                    return pread(descriptor, rest.baseAddress, rest.count, off_t(offset + filled))
                }
            }
            guard got > 0 else { break }
            filled += got
        }
        bytes.removeLast(count - filled)
        return bytes
    }
}
