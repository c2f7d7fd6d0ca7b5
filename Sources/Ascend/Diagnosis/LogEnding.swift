// How a log ends. If a log has no error, this is all that it tells about a hang or a loop.

import Base

public struct LogEnding: Sendable {
    /// Nil if the log shows no phase.
    public private(set) var phase: LoadingProgress.Phase?
    /// SGLang's names of the processes that have not come as far in the load as others.
    public private(set) var behind: [String] = []
    /// The last lines that differ in their words, and how often the log has each. Routine lines are left out.
    public private(set) var lines: [(text: String, count: Int)] = []

    private static let lineLimit = 3
    private static let routine = PatternSet(
        ["Prefill batch", "Decode batch", "\" 200 OK", "server_args="].map { ($0, true) })

    init(_ text: [UInt8]) {
        let always = TimeSpan(earliest: 0, latest: .max / 2)
        var (splitter, whole) = (LogLines(), LoadingReader())
        var processes: [String: LoadingReader] = [:]
        var last: [LogLine] = []
        func read(_ line: LogLine) {
            let wasReady = whole.progress?.phase == .ready
            whole.read(line, within: always, zone: 0)
            if !wasReady, let prefix = line.prefix, prefix.tensorRank != nil {
                processes[prefix.speaker, default: LoadingReader()].read(line, within: always, zone: 0)
            }
            // What an engine has logged before it was ready says nothing about its service.
            if !wasReady, whole.progress?.phase == .ready { return last = [] }
            if Self.routine.first(in: line.text) == nil { last.append(line) }
        }
        splitter.append(text, read)
        splitter.flush(read)
        phase = whole.progress?.phase
        if phase != .ready { behind = Self.behind(processes) }
        lines = Self.counted(last.suffix(1000).map(\.readable))
    }

    /// Only the first rank logs the phases after the weights.
    private static func behind(_ processes: [String: LoadingReader]) -> [String] {
        let phases = processes.compactMapValues { $0.progress.map { min($0.phase, .memory) } }
        guard let furthest = phases.values.max() else { return [] }
        return phases.filter { $0.value < furthest }.keys.sorted()
    }

    private static func counted(_ texts: [String]) -> [(text: String, count: Int)] {
        let groups = Dictionary(grouping: texts.indices) { texts[$0].wording }.values
        return groups.compactMap { group in group.last.map { (index: $0, count: group.count) } }
            .sorted { $0.index < $1.index }.suffix(lineLimit)
            .map { (texts[$0.index].shortened(to: 300), $0.count) }
    }
}
