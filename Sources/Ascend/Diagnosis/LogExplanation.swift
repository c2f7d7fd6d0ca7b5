// Explains logs without a cluster: which finding in them is the cause of a failure, and what else they report.

import Base

/// The result of reading one log, or the logs of several ranks of the same failure.
public struct LogExplanation: Sendable {
    /// The finding that explains the failure best. Nil if these logs report no error.
    public private(set) var first: FailureDiagnosis?
    /// The other findings, without consequences, sorted by log and line.
    public private(set) var others: [RankFinding] = []
    /// The number of lines that only follow from a failure.
    public private(set) var consequences = 0
    /// If there is no finding: the lines that mention an error all the same.
    public private(set) var mentions: [String] = []
    /// If nothing explains a failure: how each log ends.
    public private(set) var endings: [(name: String, ending: LogEnding)] = []

    /// - Parameter logs: the name and the content of each log.
    public init(_ logs: [(name: String, text: [UInt8])]) {
        let logs = logs.map { (name: $0.name, text: Self.withoutCollector($0.text)) }
        let nodes = logs.map { NodeID($0.name) }
        var found: [RankFinding] = []
        var sinceWork: [RankFinding] = []
        var ends: [RankFinding] = []
        var facts: [RankFinding] = []
        func seen(_ finding: LogFinding, on rank: NodeRank) -> RankFinding {
            RankFinding(rank: rank, node: nodes[rank.value], finding: finding, time: finding.time)
        }
        func end(of rank: NodeRank, at time: Int64) -> RankFinding {
            let time = TimeSpan(earliest: time, latest: time)
            return seen(LogFinding(kind: FailureKind.exited.id, line: "", time: time), on: rank)
        }
        for (index, log) in logs.enumerated() {
            let (rank, reading) = (NodeRank(index), Self.read(log.text))
            consequences += reading.recogniser.consequences
            facts.append(seen(LogFinding(.phase, phase: reading.loading.progress?.phase), on: rank))
            let own = reading.recogniser.findings.filter { !reading.isHarmless($0) }.map {
                seen($0, on: rank)
            }
            found += own
            let survival = reading.recogniser.survival
            sinceWork += own.filter { !survival.covers($0.finding) }
            sinceWork.append(seen(LogFinding(phase: nil, survivedUntil: survival.time), on: rank))
            ends.append(end(of: rank, at: reading.end))
        }
        sinceWork = sinceWork.withoutSurvived.filter { $0.role != .noise }
        // An error that the engine has survived explains no crash. Without one, it may explain failed requests.
        let withoutSurvivedCrashes = found.filter { !Self.showsCrash($0) }
        let suspects = sinceWork.contains(where: Self.showsCrash) ? sinceWork : withoutSurvivedCrashes
        // A log without an error may just stop, while its process waits.
        ends.removeAll { end in !suspects.contains { $0.rank == end.rank && $0.role != .hint } }
        let hint = suspects.filter { $0.role == .hint }.max { Self.weight($0) < Self.weight($1) }
        // Engines survive some errors. Those explain a failure only if they are close to the end of the log.
        first = [
            suspects + ends, suspects,
            hint.map { [$0, end(of: $0.rank, at: $0.time.latest)] } ?? [],
        ]
        .compactMap { Diagnoser.diagnose($0 + facts, nodes: nodes) }
        .first { $0.kind != FailureKind.exited.id }
        let told = [first?.line, first?.context.origin] + (first?.context.nearby ?? [])
        others = found.filter { $0.role != .consequence && !told.contains($0.finding.line) }
        if found.isEmpty { mentions = logs.flatMap { Self.mentions(in: $0.text) } }
        if first == nil { endings = logs.map { ($0.name, LogEnding($0.text)) } }
    }

    private static func showsCrash(_ seen: RankFinding) -> Bool {
        seen.role == .unknown || seen.role != .hint && !FailureKind.named(seen.finding.kind).isSeenAlive
    }

    /// Takes away what Docker or the journal has added to the lines, if the first lines show that.
    private static func withoutCollector(_ text: [UInt8]) -> [UInt8] {
        let margin = #/\d{4}-\d\d-\d\dT[\d:]+\.\d{9}Z |[A-Z][a-z]{2} [ \d]\d [\d:]{8} \S+ \S+\[\d+\]: /#
        func inner(_ line: ArraySlice<UInt8>) -> [UInt8]? {
            if line.first == UInt8(ascii: "{") {
                return (try? JSONValue(parsing: line))?["log"]?.stringValue.map { Array($0.utf8) }
            }
            let start = String(decoding: line.prefix(200), as: UTF8.self)
            return start.prefixMatch(of: margin).map { Array(line.dropFirst($0.output.utf8.count)) }
        }
        let lines = text.split(separator: 0x0a)
        guard lines.prefix(2).contains(where: { inner($0) != nil }) else { return text }
        return lines.flatMap { (inner($0) ?? Array($0)) + [0x0a] }
    }

    /// One line can show several trends. The table has the most telling one first.
    private static func weight(_ hint: RankFinding) -> (Int, Int, Int, Int) {
        let kind = FailureKind.named(hint.finding.kind)
        return (kind.detail, kind.isSeenAlive ? 1 : 0, hint.finding.position, -kind.place)
    }

    private static func mentions(in text: [UInt8]) -> [String] {
        let words = PatternSet(["error", "fail", "fatal", "exception"].map { ($0, true) })
        return text.split { $0 == 0x0a || $0 == 0x0d }.filter { line in
            words.first(in: line.map { $0.isUppercase ? $0 + 32 : $0 }) != nil
                && FaultTable.standard.kind(of: LogLine(Array(line)).text)?.role != .noise
        }.map { LogLine(Array($0)).readable.shortened(to: 300) }
    }

    private static let work = PatternSet(
        ["fired up and ready", "Prefill batch", "Decode batch", "\"POST … \" 200 OK"].map {
            ($0, true)
        })

    private struct Reading {
        var recogniser = Recogniser()
        var loading = LoadingReader()
        /// The time at which the log ends.
        var end: Int64 = 0
        /// The numbers of the first and the last line that show the engine at work.
        var works: ClosedRange<Int>?

        /// Whether an error is not even worth a mention, because it is a mild one and the engine went on to work. While
        /// it serves, only an unknown line that does not repeat is harmless.
        func isHarmless(_ finding: LogFinding) -> Bool {
            guard let works, finding.position < works.upperBound else { return false }
            let kind = FailureKind.named(finding.kind)
            guard finding.position < works.lowerBound else {
                return kind.detail < 2 && finding.count < 3
            }
            return [.hint, .consequence].contains(kind.role)
                || kind.role == .cause && kind.isSurvivable && !kind.isSeenAlive
        }
    }

    /// Reads a log twice. The first pass finds the last time stamp, which is the upper limit for lines without one. If
    /// the log has no time stamp at all, line numbers are used as times.
    private static func read(_ text: [UInt8]) -> Reading {
        let always = TimeSpan(earliest: 0, latest: .max / 2)
        let end = read(text) { _ in always }.recogniser.lastStamp?.latest
        var reading = read(text) { number in
            end.map { TimeSpan(earliest: 0, latest: $0) } ?? TimeSpan(earliest: number, latest: number)
        }
        reading.end = end ?? reading.end
        return reading
    }

    private static func read(_ text: [UInt8], _ time: (_ number: Int64) -> TimeSpan) -> Reading {
        var lines = LogLines()
        var reading = Reading()
        func read(_ line: LogLine) {
            reading.end += 1
            if work.first(in: line.text) != nil {
                reading.works = (reading.works?.lowerBound ?? Int(reading.end))...Int(reading.end)
            }
            reading.loading.read(line, within: time(reading.end), zone: 0)
            reading.recogniser.read(line, within: time(reading.end), zone: 0, phase: reading.loading.progress?.phase)
        }
        lines.append(text, read)
        lines.flush(read)
        return reading
    }
}
