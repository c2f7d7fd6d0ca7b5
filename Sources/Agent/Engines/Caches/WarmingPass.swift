// One pass over the weights: it measures how much of them is in the page cache, and reads the rest if they fit. It runs
// in a process of its own, so a file server that hangs blocks nothing else, and a signal ends it at once.

import Base
import CSystem
import EventLoop
import Glibc
import Host
public import Supervision

/// The program `warm-weights`. All calls block.
public struct WarmingPass {
    /// The unit that is measured and read.
    private static let pieceBytes = 64 << 20
    private static let pageBytes = sysconf(Int32(_SC_PAGESIZE))

    private var files: [(path: String, bytes: Int)] = []

    /// Makes this process yield to all others, and end with its parent. `report` gets the state from time to time.
    public static func run(in directory: String, report: (CachedWeights) -> Void) {
        do throws(UVError) {
            guard csystem_set_parent_death_signal(SIGKILL) == 0, csystem_become_idle() == 0 else {
                throw UVError(errno: errno, operation: "take idle priority")
            }
            guard let room = pageCacheRoom(reading: { try? Files.text($0) }) else {
                throw UVError(errno: ENODATA, operation: "read", subject: "/proc/meminfo")
            }
            try WarmingPass(directory).warm(roomBytes: room, report: report)
        } catch {
            report(CachedWeights(error: error.description))
        }
    }

    /// A model may come in several formats. SGLang then reads only the safetensors.
    init(_ directory: String) throws(UVError) {
        for entry in try Files.list(directory) where !entry.name.hasPrefix(".") {
            let path = "\(directory)/\(entry.name)"
            if let status = FileStatus(path), status.isRegular {
                files.append((path, status.bytes))
            }
        }
        let tensors = files.filter { $0.path.hasSuffix(".safetensors") }
        if !tensors.isEmpty { files = tensors }
    }

    func warm(roomBytes: Int, report: (CachedWeights) -> Void) throws(UVError) {
        var state = CachedWeights(
            totalBytes: files.map(\.bytes).reduce(0, +), cachedBytes: try measure(), roomBytes: roomBytes)
        report(state)
        guard state.fits, state.cachedBytes != state.totalBytes else { return }
        var buffer = [UInt8](repeating: 0, count: 1 << 20)
        var due = Loop.now
        try forEachPiece { file, piece throws(UVError) in
            let cached = try Self.cachedBytes(of: file, in: piece) ?? 0
            guard cached < piece.count else { return }
            for offset in stride(from: piece.lowerBound, to: piece.upperBound, by: buffer.count) {
                try systemCall("read", file.path) {
                    pread(file.descriptor, &buffer, 1 << 20, offset)
                }
            }
            state.cachedBytes = state.cachedBytes.map { $0 + piece.count - cached }
            guard due <= Loop.now else { return }
            due = Loop.now + .seconds(1)
            report(state)
        }
        // The kernel reads ahead, and it may have evicted pages.
        state.cachedBytes = try measure()
        report(state)
    }

    private func measure() throws(UVError) -> Int? {
        var sum: Int? = 0
        try forEachPiece { file, piece throws(UVError) in
            guard let before = sum else { return }
            sum = try Self.cachedBytes(of: file, in: piece).map { before + $0 }
        }
        return sum
    }

    private func forEachPiece(_ body: (OpenFile, Range<Int>) throws(UVError) -> Void) throws(UVError) {
        for (path, bytes) in files {
            let file = try OpenFile(path, .read)
            for start in stride(from: 0, to: bytes, by: Self.pieceBytes) {
                try body(file, start..<min(bytes, start + Self.pieceBytes))
            }
        }
    }

    /// Nil if the kernel hides it. It then calls every page cached, even one that the file does not have.
    private static func cachedBytes(of file: OpenFile, in piece: Range<Int>) throws(UVError) -> Int? {
        guard try cachedPages(of: file, in: (1 << 42)..<(1 << 42) + 1) == 0 else { return nil }
        return min(piece.count, try cachedPages(of: file, in: piece) * pageBytes)
    }

    private static func cachedPages(of file: OpenFile, in piece: Range<Int>) throws(UVError) -> Int {
        try systemCall("look for the cached pages of", file.path) {
            csystem_cached_pages(file.descriptor, piece.lowerBound, piece.count)
        }
    }
}
