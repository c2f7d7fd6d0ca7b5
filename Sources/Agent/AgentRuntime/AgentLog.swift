// The agent's log: one line per event on standard error, where the service manager stores it. Each line begins with the
// time and the level, so that sort(1) can merge the logs of several nodes.

import Base
import ClusterState
import ControlAPI
import EventLoop
import Glibc
import Node
import Synchronization

/// Writes log lines.
struct AgentLog {
    /// The agent cannot read its standard error again, and other nodes ask for these lines.
    static let recent = Mutex(RecentLines())

    func callAsFunction(_ level: LogLevel, _ text: String) {
        let padded = level.rawValue + String(repeating: " ", count: 7 - level.rawValue.count)
        // Orders, other nodes and engines choose parts of the text. It must not control a terminal or forge a line.
        let lines = text.split(separator: "\n", omittingEmptySubsequences: false).map(\.printable)
        var line = Array("\(Loop.wallTime) \(padded) \(lines.joined(separator: "\n    "))\n".utf8)
        Self.recent.withLock { $0.append(line) }
        // A log that cannot be written must not end the agent.
        while !line.isEmpty {
            let count = write(STDERR_FILENO, line, line.count)
            if count < 0, errno == EINTR { continue }
            guard count > 0 else { return }
            line.removeFirst(count)
        }
    }
}

/// The end of a log, in memory.
struct RecentLines {
    static let limitBytes = 24 << 10

    private var bytes: [UInt8] = []
    /// The offset of the first byte that is kept.
    private var start: UInt64 = 0

    /// Drops the oldest lines if the limit requires it.
    mutating func append(_ lines: [UInt8]) {
        bytes += lines
        guard bytes.count > Self.limitBytes, let end = bytes.suffix(Self.limitBytes).firstIndex(of: UInt8(ascii: "\n"))
        else { return }
        bytes.removeSubrange(...end)
        start += UInt64(end + 1)
    }

    /// The last lines, or the text from an offset on. An offset beyond the end is one of an earlier run of the agent.
    func piece(lastLines: Int, from offset: UInt64?) -> (text: String, next: UInt64) {
        let next = start + UInt64(bytes.count)
        let skipped = offset.map { (start...next).contains($0) ? Int($0 - start) : 0 } ?? 0
        let lines = String(decoding: bytes[skipped...], as: UTF8.self).split(separator: "\n")
        return (lines.suffix(offset == nil ? lastLines : .max).map { "\($0)\n" }.joined(), next)
    }
}

extension EventDocument {
    /// The event as a line of the agent's log. If the event is older than a few seconds, the line includes its time.
    func logLine(at now: WallTime) -> String {
        let subject = group.map { "\($0)\(generation.map { ".g\($0)" } ?? ""): " } ?? ""
        let isOld = now - time > .seconds(5)
        let tail = logTail.isEmpty ? "" : "; its log ends: " + logTail.joined(separator: " | ")
        return "\(kind.rawValue): \(subject)\(fullText)\(tail)" + (isOld ? " (at \(time))" : "")
    }
}
