// The checksums of the files of a model. They are remembered while a file has its inode, its size and its times, so a
// second `weights` reads no file again.

import Ascend
import Base
import EventLoop
import Glibc
import Synchronization

public struct FileChecksum: Codable, Hashable, Sendable {
    public let sha256: String
    /// The blocks of 4 KiB that have only zeros. Of two copies, the one with more of them is the unfinished one.
    public let zeroBlocks: Int

    public init(sha256: String, zeroBlocks: Int) { (self.sha256, self.zeroBlocks) = (sha256, zeroBlocks) }
}

/// Computes a checksum from pieces of any size.
struct ChecksumStream {
    private static let zeros: [UInt8] = Array(repeating: 0, count: 4096)

    private let hash: SHA256Stream = SHA256Stream()
    private(set) var count: Int = 0
    private var zeroBlocks: Int = 0
    private var isBlockZero: Bool = true

    mutating func add(_ bytes: UnsafeRawBufferPointer) {
        hash.add(bytes)
        guard var place: UnsafeRawPointer = bytes.baseAddress else { return }
        let end: Int = count + bytes.count
        while count < end {
            let size: Int = min(end - count, 4096 - count % 4096)
            isBlockZero = isBlockZero && memcmp(place, Self.zeros, size) == 0
            (count, place) = (count + size, place + size)
            guard count % 4096 == 0 else { continue }
            if isBlockZero { zeroBlocks += 1 }
            isBlockZero = true
        }
    }

    func finish() -> FileChecksum { FileChecksum(sha256: hash.finish(), zeroBlocks: zeroBlocks) }
}

final class ChecksumCache: Sendable {
    struct Entry: Codable, Hashable, Sendable {
        let version: String
        var fingerprint: String?
        var isDefective: Bool = false
        var checksum: FileChecksum?
    }

    private let file: String
    private let entries: Mutex<[String: Entry]>
    private let isChanged: Atomic<Bool> = Atomic(false)

    /// A cache that cannot be read only costs time.
    init(file: String) {
        self.file = file
        let stored: NamedValues<Entry>? = try? NamedValues(json: JSONValue(parsing: Files.read(file)))
        entries = Mutex(Dictionary((stored?.elements ?? []).map { ($0.name, $0.value) }) { first, _ in first })
    }

    subscript(name: String, status: FileStatus) -> Entry? {
        entries.withLock { $0[name] }.flatMap { $0.version == status.version ? $0 : nil }
    }

    func remember(_ entry: Entry?, for name: String) {
        entries.withLock { $0[name] = entry }
        isChanged.store(true, ordering: .sequentiallyConsistent)
    }

    /// A full system disk must not stop a copy to another disk.
    func save() throws(UVError) {
        guard isChanged.exchange(false, ordering: .sequentiallyConsistent) else { return }
        try entries.withLock { (entries: inout [String: Entry]) throws(UVError) in
            let all: NamedValues<Entry> = NamedValues(entries.map { ($0.key, $0.value) })
            do throws(UVError) {
                try Files.makeDirectories(parents(of: file).dropLast().last ?? "/", permissions: 0o700)
                try Files.replace(file, with: Array(all.json.compact.utf8), permissions: 0o600)
            } catch {
                guard [-ENOSPC, -EROFS, -EDQUOT].contains(error.code) else { throw error }
            }
        }
    }
}
