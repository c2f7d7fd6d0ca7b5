// The reading and writing of `weights` on a node. ssh carries the bytes of the files as they are, one after the other,
// as `cat` would print them. Both ends know the names and the sizes from the operator's machine. All calls block.

import Ascend
import Base
import CSystem
import EventLoop
import Glibc
import Synchronization

/// A file from an offset to its end. `file` is its place in the list of the source.
public struct FilePiece: Codable, Hashable, Sendable {
    public let file: Int
    public let offset: Int

    public init(file: Int, offset: Int) { (self.file, self.offset) = (file, offset) }
}

/// What the threads of one job have done.
public final class TransferProgress: Sendable {
    private let counts: Mutex<(bytes: Int, steps: Int)> = Mutex((0, 0))

    public init() {}

    /// `bytes` count towards the goal of the job. `steps` grows with any work.
    public var current: (bytes: Int, steps: Int) { counts.withLock { $0 } }

    public func add(bytes: Int) { counts.withLock { $0 = ($0.bytes + bytes, $0.steps + 1) } }
}

/// The other node has stopped sending. Another one may still have the bytes.
public struct StreamBreak: Error {}

extension WeightsDirectory {
    private static let bufferBytes: Int = 256 << 10
    /// One sync of a whole shard would look like a stall on a slow disk.
    private static let syncBytes: Int = 256 << 20

    /// Writes the remembered checksums to the disk.
    public func saveChecksums() throws { try cache.save() }

    /// - Throws: an error if the file is no longer that of the survey.
    public func checksum(of file: WeightsSurvey.File, isFresh: Bool, _ progress: TransferProgress) throws
        -> FileChecksum
    {
        func unchanged() throws -> FileStatus {
            if let status = FileStatus("\(path)/\(file.name)"), status.version == file.version { return status }
            throw PlainError("\(file.name) has changed meanwhile; let the program that writes it end")
        }
        var entry: ChecksumCache.Entry = try cache[file.name, unchanged()] ?? .init(version: file.version)
        if let known: FileChecksum = entry.checksum, !isFresh {
            progress.add(bytes: file.bytes)
            return known
        }
        var stream: ChecksumStream = ChecksumStream()
        let opened: OpenFile = try OpenFile("\(path)/\(file.name)", .read)
        try withExtendedLifetime(opened) {
            try Self.pass(opened.descriptor, opened.path, upTo: file.bytes, &stream) { progress.add(bytes: $0.count) }
        }
        _ = try unchanged()
        let checksum: FileChecksum = stream.finish()
        entry.checksum = checksum
        cache.remember(entry, for: file.name)
        return checksum
    }

    /// Reads until the stream has `end` bytes, or the input ends.
    private static func pass(
        _ input: Int32, _ subject: String, upTo end: Int, _ stream: inout ChecksumStream,
        to sink: (UnsafeRawBufferPointer) throws -> Void
    ) throws {
        let buffer: UnsafeMutableRawBufferPointer = .allocate(byteCount: bufferBytes, alignment: 4096)
        defer { buffer.deallocate() }
        while stream.count < end {
            let wanted: Int = min(bufferBytes, end - stream.count)
            let count: Int = try systemCall("read", subject) { read(input, buffer.baseAddress, wanted) }
            guard count > 0 else { return }
            let bytes: UnsafeRawBufferPointer = UnsafeRawBufferPointer(rebasing: buffer[..<count])
            try sink(bytes)
            stream.add(bytes)
        }
    }

    // MARK: - Receiving

    /// Afterwards exactly the needed files are in the hidden directory, so `send` knows which ones still grow.
    public func prepare(for needed: [WeightsSurvey.File], restarting wrong: [String], like source: DirectoryAccess)
        throws
    {
        try source.makeDirectories(path)
        // Another user must not lead root to other files.
        if ProcFile.target(of: partial) != nil { try Files.remove(partial) }
        try Files.makeDirectories(partial, permissions: 0o700)
        try FileAccess(mode: 0o700, user: String(geteuid()), group: String(getegid())).apply(to: partial)
        let sizes: [String: Int] = Dictionary(needed.map { ($0.name, $0.bytes) }) { first, _ in first }
        for (name, status) in try regularFiles(in: partial) {
            let isLink: Bool = ProcFile.target(of: "\(partial)/\(name)") != nil
            if isLink || wrong.contains(name) || status.bytes > sizes[name] ?? -1 {
                try Files.remove("\(partial)/\(name)")
            }
        }
        for file in needed {
            for parent in parents(of: file.name).dropLast() {
                try Files.makeDirectories("\(partial)/\(parent)", permissions: 0o700)
            }
            _ = try OpenFile("\(partial)/\(file.name)", .append, permissions: 0o600)
        }
    }

    public func arrivedBytes(of file: WeightsSurvey.File) -> Int { FileStatus("\(partial)/\(file.name)")?.bytes ?? 0 }

    /// Appends the rest of a file, and hashes it on the way.
    public func receive(_ file: WeightsSurvey.File, from input: Int32, _ progress: TransferProgress) throws
        -> FileChecksum
    {
        let output: OpenFile = try OpenFile("\(partial)/\(file.name)", .appendToExisting)
        let key: String = ".glm-agent-partial/\(file.name)"
        if let status = FileStatus(output.path), status.bytes == file.bytes, let known = cache[key, status]?.checksum {
            return known
        }
        var stream: ChecksumStream = ChecksumStream()
        try Self.pass(output.descriptor, output.path, upTo: file.bytes, &stream) { _ in progress.add(bytes: 0) }
        var unsynced: Int = 0
        try Self.pass(input, "from ssh", upTo: file.bytes, &stream) { bytes in
            try output.writeAll(bytes)
            unsynced += bytes.count
            if unsynced >= Self.syncBytes {
                try output.sync()
                unsynced = 0
            }
            progress.add(bytes: bytes.count)
        }
        guard stream.count == file.bytes else { throw StreamBreak() }
        // After a power cut, the checksum must not stand for bytes that never reached the disk.
        try output.sync()
        let checksum: FileChecksum = stream.finish()
        cache.remember(FileStatus(output.path).map { .init(version: $0.version, checksum: checksum) }, for: key)
        return checksum
    }

    /// Gives the verified files their names, all in one go.
    public func accept(
        _ files: [WeightsSurvey.File], _ checksums: [FileChecksum], like source: DirectoryAccess, mayBeInUse: Bool
    ) throws {
        let replaces: Bool = files.contains { Files.exists("\(path)/\($0.name)") }
        if replaces, !mayBeInUse, isInUse { throw PlainError("an engine has started from \(path) during the copy") }
        for file in files {
            try source.makeDirectories(parents(of: file.name).dropLast().last ?? "", below: path)
            var access: FileAccess = file.access
            access.mode &= source.mask(for: file, below: path)
            try access.apply(to: "\(partial)/\(file.name)")
        }
        for (file, checksum) in zip(files, checksums) {
            try Files.move("\(partial)/\(file.name)", to: "\(path)/\(file.name)")
            // A download must not continue into the new file.
            for control in downloadControlFiles(of: file.name) where Files.exists("\(path)/\(control)") {
                try Files.remove("\(path)/\(control)")
            }
            let entry: ChecksumCache.Entry? = FileStatus("\(path)/\(file.name)").map {
                .init(
                    version: $0.version, fingerprint: file.digest.fingerprint, isDefective: file.isDefective,
                    checksum: checksum)
            }
            cache.remember(entry, for: file.name)
            cache.remember(nil, for: ".glm-agent-partial/\(file.name)")
        }
        try Files.removeTree(partial)
        try Files.syncDirectory(of: partial)
    }
}

/// The files that other nodes may read from this one. Nothing else can be named.
public struct WeightsOffer: Codable, Sendable {
    private let directory: String
    private let files: [WeightsDigest.File]
    /// Whether some of them are still on their way to this node.
    private let isGrowing: Bool

    public init(_ files: [WeightsSurvey.File], in directory: String, isGrowing: Bool) {
        (self.directory, self.files, self.isGrowing) = (directory, files.map(\.digest), isGrowing)
    }

    /// Writes the pieces to a descriptor. It follows a file that grows, as long as `isAllowed`.
    public func send(_ pieces: [FilePiece], to output: Int32, while isAllowed: () -> Bool) throws {
        csystem_widen_pipe(output)
        for piece in pieces {
            guard files.indices.contains(piece.file), piece.offset >= 0 else {
                throw PlainError("there is no such file")
            }
            let wanted: WeightsDigest.File = files[piece.file]
            let growing: OpenFile? =
                isGrowing ? try? OpenFile("\(directory)/.glm-agent-partial/\(wanted.name)", .read) : nil
            let file: OpenFile = try growing ?? OpenFile("\(directory)/\(wanted.name)", .read)
            var offset: off_t = piece.offset
            while offset < wanted.bytes {
                guard isAllowed() else { throw PlainError("the command that allowed this access has ended") }
                let count: Int = min(wanted.bytes - offset, 4 << 20)
                let sent: Int = try systemCall("send", file.path) { sendfile(output, file.descriptor, &offset, count) }
                guard sent == 0 else { continue }
                guard growing != nil else { throw PlainError("\(wanted.name) has become shorter") }
                usleep(10_000)
            }
        }
    }
}

/// A pipe for the output of ssh. The receiver reads it on a thread.
public func makeTransferPipe() throws -> (read: Int32, write: Int32) {
    var ends: [Int32] = [-1, -1]
    try systemCall("make", "a pipe") { csystem_pipe(&ends) }
    csystem_widen_pipe(ends[0])
    return (ends[0], ends[1])
}
