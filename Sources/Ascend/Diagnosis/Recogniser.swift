// Finds the lines of a log that report a problem. Most errors of an engine are Python tracebacks. The first line of a
// traceback has the time and the rank, and its last line has the error. So the first line is stored until the last one
// is read. Often the traceback only says that something failed, and CANN names the reason in the lines after it.

import Base

/// Follows one log. Its memory use is limited.
public struct Recogniser: Hashable, Sendable {
    /// The largest number of findings for one log. If there are more, a consequence is removed first, then a finding
    /// that only repeats an earlier one, then the oldest witness that blames no rank, then the oldest finding.
    public static let limit = 12

    public private(set) var findings: [LogFinding] = []
    private let shape: EngineShape?
    private let speaker: LogSpeaker?
    /// The first line of the traceback that is being read.
    private var head: Head?
    /// The time of the last line with a time.
    private(set) var lastStamp: TimeSpan?
    /// The number of lines that only follow from a failure.
    private(set) var consequences = 0
    /// The last line with a prefix. Indented lines below it belong to it.
    private var last: Head?
    /// The last prefix of torch_npu. It names the process and its device. CANN's lines below it name only the process.
    private var named: LogPrefix?
    /// Settings from the start of the log, such as `mem_fraction_static=0.9`. They select the out-of-memory remedy.
    private var numbers: [LogNumber: String] = [:]

    private struct Head: Hashable, Sendable {
        let prefix: LogPrefix?
        let time: TimeSpan
    }

    public init(shape: EngineShape? = nil, speaker: LogSpeaker? = nil) {
        self.shape = shape
        self.speaker = speaker
    }

    /// Reads the next line. ``EngineLogReader/read(_:within:zone:)`` explains the times.
    public mutating func read(_ line: LogLine, within seen: TimeSpan, zone: Int) {
        let time = time(of: line, within: seen, zone: zone)
        noteSpeaker(of: line, time)
        switch Self.marks.first(in: line.text)?.value {
        case .traceback:
            head = Head(prefix: line.prefix ?? head?.prefix, time: time)
            return
        case .number(let number, let name):
            // The first value counts, because a draft model is loaded after the weights have filled the die.
            numbers[number] =
                numbers[number] ?? number.value(in: line.readable).map { "\(name)\($0)" }
        case nil: break
        }
        guard let head else {
            if let kind = FaultTable.standard.kind(of: line.text) {
                let record = line.isIndented ? last : nil
                note(kind, line, record?.prefix ?? speaker(of: line), record?.time ?? time)
            }
            return
        }
        // The stack frames of a traceback are indented. The line with the error is not.
        guard !line.isIndented else { return }
        self.head = nil
        let kind = FaultTable.standard.kind(of: line.text)
        let isError = line.prefix == nil
        guard isError || kind != nil else { return }
        note(
            kind ?? .exception, line, isError ? head.prefix : speaker(of: line),
            isError ? head.time : time)
    }

    private enum Mark {
        case traceback
        case number(LogNumber, name: String)
    }

    private static let marks = PatternSet<Mark>([
        ("Traceback (most recent call last):", .traceback),
        (LogNumber.fractionName, .number(.memoryFraction, name: LogNumber.fractionName)),
        (LogNumber.freeName, .number(.freeAtStart, name: LogNumber.freeName)),
    ])

    // MARK: - The process that wrote a line

    private mutating func noteSpeaker(of line: LogLine, _ time: TimeSpan) {
        guard let prefix = line.prefix else {
            if !line.isIndented { last = nil }
            return
        }
        if prefix.process != nil, prefix.device != nil { named = prefix }
        last = Head(prefix: speaker(of: line), time: time)
    }

    private func speaker(of line: LogLine) -> LogPrefix? {
        guard let prefix = line.prefix, let process = prefix.process, prefix.device == nil,
            let named, named.process == process
        else { return line.prefix }
        return named
    }

    // MARK: - Time

    /// The time of a line. Its time stamp is used only if it is plausible. Otherwise a log in another time zone, or a
    /// host whose clock was changed, could place an error before its cause.
    private mutating func time(
        of line: LogLine, within seen: TimeSpan, zone: Int
    ) -> TimeSpan {
        guard let stamp = line.prefix?.time else {
            let since = lastStamp.map { max($0.earliest, seen.earliest) } ?? seen.earliest
            return TimeSpan(earliest: min(since, seen.latest), latest: seen.latest)
        }
        let shift = stamp.isUTC ? 0 : Int64(zone) * 1_000_000
        let start = stamp.microseconds - shift
        let slack: Int64 = 600_000_000
        guard start <= seen.latest.addingClamped(5_000_000),
            start >= seen.earliest.addingClamped(-slack)
        else { return seen }
        let span = TimeSpan(earliest: start, latest: start + stamp.resolution - 1)
        lastStamp = span
        return span
    }

    // MARK: - Stored findings

    private mutating func note(
        _ kind: FailureKind, _ line: LogLine, _ prefix: LogPrefix?, _ time: TimeSpan
    ) {
        guard kind.role != .noise else { return }
        // HCCL reports one failure in about a dozen lines. The first line and the lines that blame a rank are enough.
        if kind.role == .consequence { consequences += 1 }
        let accused = accused(by: line.text)
        let worldRank = worldRank(prefix)
        let isKnown = findings.contains {
            $0.kind == kind.id && $0.worldRank == worldRank && ($0.accused != nil || accused == nil)
                && time.earliest.subtractingClamped($0.time.earliest) < 60_000_000
        }
        guard !isKnown else { return }
        var text = line.readable
        let start = text.shortened(to: LogFinding.lineLimit - 80)
        let missing = kind.variants.map(\.number).uniqued.filter { $0.value(in: start) == nil }
        let context = missing.compactMap { numbers[$0] }.joined(separator: ", ")
        if !context.isEmpty { text = "\(start) (\(context))" }
        findings.append(
            LogFinding(
                kind: kind.id, line: text, time: time, worldRank: worldRank,
                die: prefix?.device ?? speaker?.die
                    ?? worldRank.flatMap { rank in shape.map { $0.die(of: rank) } },
                accused: accused))
        if findings.count > Self.limit { makeRoom() }
    }

    /// Removes the least useful finding. For example, sixteen ranks may report a failed link, and only one of them
    /// names the other end.
    private mutating func makeRoom() {
        let earlier = findings.dropLast()
        let least =
            earlier.firstIndex { $0.role == .consequence }
            ?? earlier.indices.last { isRepetition($0) }
            ?? earlier.firstIndex { $0.role == .witness && $0.accused == nil }
        findings.remove(at: least ?? 0)
    }

    /// Whether another rank reported the same less than a minute earlier.
    private func isRepetition(_ index: Int) -> Bool {
        let one = findings[index]
        return one.accused == nil
            && findings[..<index].contains {
                $0.kind == one.kind
                    && one.time.earliest.subtractingClamped($0.time.earliest) < 60_000_000
            }
    }

    private func worldRank(_ prefix: LogPrefix?) -> Int? {
        if let rank = prefix?.worldRank { return rank }
        let tensor = prefix?.tensorRank ?? speaker?.tensorRank
        guard let shape, let tensor else { return nil }
        let pipeline = prefix?.tensorRank == nil ? speaker?.pipelineRank : prefix?.pipelineRank
        return shape.worldRank(tensor: tensor, pipeline: pipeline ?? 0)
    }

    // MARK: - Blamed ranks

    private func accused(by text: [UInt8]) -> Accused? {
        var cursor = Cursor(text)
        if cursor.seek("Failed to connect agent[") {
            var ranks: [Int] = []
            while ranks.count < Accused.rankLimit, let rank = cursor.number() {
                ranks.append(rank)
                if !cursor.take(",") { break }
            }
            return ranks.isEmpty ? nil : accused(ranks)
        }
        if cursor.seek("Cluster Exception Location[IP/ID]:[") {
            let address = cursor.text { $0 == UInt8(ascii: "/") || $0 == UInt8(ascii: "]") }
            let die = cursor.take("/") ? cursor.number() : nil
            guard (1...64).contains(address.count) else { return nil }
            return Accused(
                worldRanks: [], nodeRank: nil, address: String(decoding: address, as: UTF8.self),
                die: die)
        }
        // A row of HCCL's table of links: | 10.1.2.3(5) | 16666 | 10.1.2.4(0) | 0 | server | time out | …
        if cursor.seek("| time out |") {
            var row = Cursor(text)
            guard row.seek("| "), row.seek("("), let rank = row.number(), row.take(")") else {
                return nil
            }
            return accused([rank])
        }
        return nil
    }

    private func accused(_ ranks: [Int]) -> Accused {
        Accused(
            worldRanks: ranks, nodeRank: shape.map { (ranks.first ?? 0) / $0.diesPerNode },
            die: shape.map { $0.die(of: ranks.first ?? 0) })
    }
}
