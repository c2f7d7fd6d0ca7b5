// The agent's log: one line per event on standard error, where the service manager stores it. Each line begins with the
// time and the level, so that sort(1) can merge the logs of several nodes.

import Base
import ClusterState
import ControlAPI
import EventLoop
import Glibc
import Node

/// Writes log lines.
struct AgentLog {
    func callAsFunction(_ level: LogLevel, _ text: String) {
        let padded = level.rawValue + String(repeating: " ", count: 7 - level.rawValue.count)
        let lines = text.split(separator: "\n", omittingEmptySubsequences: false)
        var line = Array("\(Loop.wallTime) \(padded) \(lines.joined(separator: "\n    "))\n".utf8)
        // A log that cannot be written must not end the agent.
        while !line.isEmpty {
            let count = write(STDERR_FILENO, line, line.count)
            if count < 0, errno == EINTR { continue }
            guard count > 0 else { return }
            line.removeFirst(count)
        }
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
