// A pipe, and a reader for it. The engine writes into a pipe and not into a socket pair, which libuv would make for a
// child. A program that opens /dev/stderr again fails on a socket. Standard output and standard error share one pipe,
// so their order is kept.

import CSystem
public import EventLoop
import Glibc

/// Both ends of a new pipe. They are closed in every child that does not receive them explicitly.
public struct PipeEnds {
    public let reading: Int32
    public let writing: Int32

    public init() throws(UVError) {
        var ends: [Int32] = [-1, -1]
        guard csystem_pipe(&ends) == 0 else {
            throw UVError(errno: errno, operation: "make a pipe")
        }
        reading = ends[0]
        writing = ends[1]
    }
}

/// Reads a descriptor to its end. The descriptor is closed at the end, or when this object is dropped.
public final class DescriptorReader {
    private let descriptor: Int32
    private var watcher: PollWatcher?
    private let onBytes: ([UInt8]) -> Void
    private let onEnd: () -> Void
    private var buffer = [UInt8](repeating: 0, count: 64 * 1024)

    public init(
        _ loop: Loop, descriptor: Int32, onBytes: @escaping ([UInt8]) -> Void = { _ in },
        onEnd: @escaping () -> Void = {}
    ) throws(UVError) {
        self.descriptor = descriptor
        self.onBytes = onBytes
        self.onEnd = onEnd
        _ = fcntl(descriptor, F_SETFL, O_NONBLOCK)
        let watcher = try PollWatcher(loop, descriptor: descriptor)
        self.watcher = watcher
        try watcher.start(.readable) { [weak self] _ in _ = self?.readOnce() }
    }

    deinit {
        watcher = nil
        close(descriptor)
    }

    /// Reads everything that is available now.
    func drain() {
        while readOnce() {}
    }

    /// Reads once. Returns whether more may be available at once.
    private func readOnce() -> Bool {
        guard watcher != nil else { return false }
        let count = read(descriptor, &buffer, buffer.count)
        if count > 0 {
            onBytes(Array(buffer[..<count]))
            return true
        }
        guard count == 0 || (errno != EAGAIN && errno != EINTR) else { return false }
        watcher = nil
        onEnd()
        return false
    }
}
