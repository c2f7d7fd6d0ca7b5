// Explains logs without a cluster: which finding in them is the cause of a failure, and what else they report.

import Base

/// The result of reading one log, or the logs of several ranks of the same failure.
public struct LogExplanation: Sendable {
    /// The finding that explains the failure best. Nil if no line of these logs matches a known fault.
    public private(set) var first: FailureDiagnosis?
    /// The other findings, without consequences, sorted by log and line.
    public private(set) var others: [RankFinding] = []
    /// The number of lines that only follow from a failure.
    public private(set) var consequences = 0

    /// - Parameter logs: the name and the content of each log.
    public init(_ logs: [(name: String, text: [UInt8])]) {
        let nodes = logs.map { NodeID($0.name) }
        var found: [RankFinding] = []
        var ends: [RankFinding] = []
        for (index, log) in logs.enumerated() {
            let (recogniser, end) = Self.read(log.text)
            consequences += recogniser.consequences
            func seen(_ finding: LogFinding) -> RankFinding {
                RankFinding(
                    rank: NodeRank(index), node: nodes[index], finding: finding,
                    time: finding.time)
            }
            found += recogniser.findings.map(seen)
            let last = TimeSpan(earliest: end, latest: end)
            ends.append(seen(LogFinding(kind: FailureKind.ended.id, line: "", time: last)))
        }
        // Engines survive some errors. Those explain a failure only if they are close to the end of the log.
        let atEnd = Diagnoser.diagnose(found + ends, nodes: nodes)
        let isExplained = atEnd.map { $0.kind != FailureKind.ended.id } ?? false
        first = isExplained ? atEnd : Diagnoser.diagnose(found, nodes: nodes)
        others = found.filter {
            $0.role != .consequence && $0.finding.line != first?.line
        }
    }

    /// Reads a log twice. The first pass finds the last time stamp, which is the upper limit for lines without one. If
    /// the log has no time stamp at all, line numbers are used as times.
    private static func read(_ text: [UInt8]) -> (Recogniser, end: Int64) {
        let always = TimeSpan(earliest: 0, latest: .max / 2)
        let end = read(text) { _ in always }.recogniser.lastStamp?.latest
        let (recogniser, count) = read(text) { number in
            end.map { TimeSpan(earliest: 0, latest: $0) }
                ?? TimeSpan(earliest: number, latest: number)
        }
        return (recogniser, end ?? count)
    }

    private static func read(
        _ text: [UInt8], _ time: (_ number: Int64) -> TimeSpan
    ) -> (recogniser: Recogniser, count: Int64) {
        var lines = LogLines()
        var recogniser = Recogniser()
        var count: Int64 = 0
        func read(_ line: LogLine) {
            count += 1
            recogniser.read(line, within: time(count), zone: 0)
        }
        lines.append(text, read)
        lines.flush(read)
        return (recogniser, count)
    }
}
