// Finds the errors in a log. It collects the lines of each error in an `ErrorRecord`, one for each process that writes,
// and keeps a finding for each record.

import Base

/// Follows one log. Its memory use is limited.
public struct Recogniser: Hashable, Sendable {
    /// The largest number of findings for one log. If there are more, a consequence is removed first, then a finding
    /// that only repeats an earlier one, then one that the engine has survived, then a hint, then the oldest witness
    /// that blames no rank, then the oldest one.
    public static let limit = 12
    private static let hintLimit = 4
    private static let writerLimit = 32
    /// The lines of one error are written within this time, in microseconds.
    private static let recordTime: Int64 = 5_000_000
    /// An error that repeats within this time is only counted, in microseconds.
    private static let repeatTime: Int64 = 60_000_000

    private var stored: [LogFinding] = []
    /// The errors that may get more lines.
    private var open: [ErrorRecord] = []
    private let shape: EngineShape?
    private let speaker: LogSpeaker?
    private var position = 0
    /// The time of the last line with a time.
    private(set) var lastStamp: TimeSpan?
    /// The number of lines that only follow from a failure.
    private(set) var consequences = 0
    /// The number of the line in which the engine was told to stop. Nil again when another launch begins in this log.
    private var stoppedAt: Int?
    /// The last line with a prefix. Indented lines below it belong to it.
    private var last: Head?
    /// The last prefix of torch_npu. It names the process and its device. CANN's lines below it name only the process.
    private var named: LogPrefix?
    /// Settings from the start of the log, such as `mem_fraction_static=0.9`. They select the out-of-memory remedy.
    private var numbers: [LogNumber: String] = [:]
    private var trends = TrendReader()
    private var nativeErrors = NativeErrors()
    private(set) var survival = Survival()

    private struct Head: Hashable, Sendable {
        let prefix: LogPrefix?
        let time: TimeSpan
    }

    public init(shape: EngineShape? = nil, speaker: LogSpeaker? = nil) {
        self.shape = shape
        self.speaker = speaker
    }

    /// The findings so far. The next lines may still add to the last ones.
    public var findings: [LogFinding] {
        var ended = self
        for record in open { ended.store(record) }
        return ended.stored.sorted { $0.position < $1.position }
    }

    /// Reads the next line. ``EngineLogReader/read(_:within:zone:)`` explains the times.
    public mutating func read(_ whole: LogLine, within seen: TimeSpan, zone: Int, phase: LoadingProgress.Phase?) {
        position += 1
        while let old = open.firstIndex(where: {
            open.count > Self.writerLimit || $0.seenUntil.addingClamped(Self.recordTime) < seen.earliest
        }) {
            store(open.remove(at: old))
        }
        let index = open.firstIndex { $0.head.source.writer == whole.writer }
        let source = index.map { open[$0].hasMargin } == true ? whole.withoutMargin : whole
        guard source.text.contains(where: { $0 > 0x20 }) else { return }
        let line = parsed(source, within: seen, zone: zone)
        let sign = line.kind?.role == .noise ? nil : WorkSign(source)
        survival.read(source, sign: sign, at: position, now: seen.latest, zone: zone)
        nativeErrors.read(line, sign: sign, phase: phase)
        followTrends(line, phase: phase)
        let answer = index.map { open[$0].take(line) } ?? .ends
        var previous: ErrorRecord?
        if let index {
            open[index].seenUntil = seen.latest
            if answer == .ends { previous = open.remove(at: index) }
        }
        // A line that announces a traceback is a part of the same error.
        let isAnnounced = line.shape == .traceback && line.prefix == nil && previous?.announces == true
        if let previous, !isAnnounced { store(previous, before: line) }
        guard answer != .takes,
            var record = ErrorRecord(
                line, announcedBy: isAnnounced ? previous?.head : nil, phase: phase, position: position)
        else { return }
        record.seenUntil = seen.latest
        record.nativeErrors = nativeErrors
        if answer == .skips { store(record) } else { open.append(record) }
    }

    /// A trend is a finding only while it lasts.
    private mutating func followTrends(_ line: ErrorRecord.Line, phase: LoadingProgress.Phase?) {
        let (lasting, ended) = trends.read(line.source, at: line.time.latest)
        guard !lasting.isEmpty || !ended.isEmpty else { return }
        let rank = worldRank(line.prefix)
        stored.removeAll { ended.contains($0.kind) && $0.worldRank == rank }
        for kind in lasting {
            store(
                LogFinding(
                    kind: kind, line: line.text, time: line.time, worldRank: rank,
                    die: rank.flatMap { shape?.die(of: $0) }, context: LogContext(phase: phase),
                    position: position))
        }
    }

    private mutating func parsed(_ line: LogLine, within seen: TimeSpan, zone: Int) -> ErrorRecord.Line {
        let time = time(of: line, within: seen, zone: zone)
        noteSpeaker(of: line, time)
        if let (number, name) = Self.settings.first(in: line.text)?.value {
            // The first value counts, because a draft model is loaded after the weights have filled the die.
            numbers[number] = numbers[number] ?? number.value(in: line.readable).map { "\(name)\($0)" }
        }
        let kind = FaultTable.standard.kind(of: line.text) ?? (line.hasErrorLevel ? .errorLine : nil)
        if kind?.role == .consequence { consequences += 1 }
        if kind?.id == "stop-signal" { stoppedAt = stoppedAt ?? position }
        if kind?.id == "echo" { stoppedAt = nil }
        let above = line.isIndented ? last : nil
        return ErrorRecord.Line(
            source: line, shape: LineShape(line), kind: kind,
            prefix: above?.prefix ?? speaker(of: line), time: above?.time ?? time,
            isSurvived: survival.covers(report: line, zone: zone))
    }

    private static let settings = PatternSet<(LogNumber, String)>([
        (LogNumber.fractionName, (.memoryFraction, LogNumber.fractionName)),
        (LogNumber.freeName, (.freeAtStart, LogNumber.freeName)),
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
    private mutating func time(of line: LogLine, within seen: TimeSpan, zone: Int) -> TimeSpan {
        guard let stamp = line.prefix?.time else {
            let since = lastStamp.map { max($0.earliest, seen.earliest) } ?? seen.earliest
            return TimeSpan(earliest: min(since, seen.latest), latest: seen.latest)
        }
        let start = stamp.utc(zone: zone)
        let slack: Int64 = 600_000_000
        guard start <= seen.latest.addingClamped(5_000_000), start >= seen.earliest.addingClamped(-slack)
        else { return seen }
        let span = TimeSpan(earliest: start, latest: start + stamp.resolution - 1)
        // An old report says nothing about the time of the lines after it.
        if !survival.covers(report: line, zone: zone) { lastStamp = span }
        return span
    }

    // MARK: - Stored findings

    /// Keeps the finding of a record. `next` is the line that has ended the record.
    private mutating func store(_ record: ErrorRecord, before next: ErrorRecord.Line? = nil) {
        guard let found = record.withoutSurvivedReports.conclusion else { return }
        let isOfShutdown = stoppedAt.map { record.position > $0 } == true
        if isOfShutdown, found.kind.role == .consequence || found.kind == .errorLine { return }
        let lines = [record.head] + record.lines
        let prefixes = lines.compactMap(\.prefix)
        let worldRank =
            prefixes.lazy.compactMap(\.worldRank).first ?? record.head.source.worldRank
            ?? worldRank(record.head.prefix)
        var time = found.time
        if prefixes.isEmpty, let next, next.source.prefix?.time != nil, next.prefix?.process == nil {
            time = TimeSpan(
                earliest: min(time.earliest, next.time.earliest), latest: min(time.latest, next.time.latest))
        }
        store(
            LogFinding(
                kind: found.kind.id, line: withSettings(found.line, of: found.kind), time: time,
                worldRank: worldRank,
                die: prefixes.lazy.compactMap(\.device).first ?? speaker?.die
                    ?? worldRank.flatMap { rank in shape.map { $0.die(of: rank) } },
                accused: lines.lazy.compactMap { [self] in accused(by: $0.source.text) }.first,
                context: found.context, position: record.position))
    }

    private func withSettings(_ line: String, of kind: FailureKind) -> String {
        let start = line.shortened(to: LogFinding.lineLimit - 80)
        let missing = kind.numbers.filter { $0.value(in: start) == nil }
        let settings = missing.compactMap { numbers[$0] }.joined(separator: ", ")
        return settings.isEmpty ? line : "\(start) (\(settings))"
    }

    private mutating func store(_ new: LogFinding) {
        var new = new
        if let index = stored.lastIndex(where: new.repeats) {
            let old = stored[index]
            // The engine may die of an error that it has survived before.
            let isNewProblem = survival.covers(old) && !survival.covers(new)
            // HCCL reports one failure in about a dozen lines. The first line and the lines that blame a rank are
            // enough.
            if new.time.earliest.subtractingClamped(old.time.earliest) < Self.repeatTime,
                old.accused != nil || new.accused == nil, !isNewProblem
            {
                stored[index].context.add(new, to: old.line)
                return stored[index].count += 1
            }
            new.count = old.count + 1
            if new.role == .hint || isNewProblem { stored.remove(at: index) }
        }
        stored.append(new)
        let hints = stored.indices.filter { stored[$0].role == .hint }
        if hints.count > Self.hintLimit { removeHint(hints.dropLast(), now: new.time) }
        if stored.count > Self.limit { makeRoom() }
    }

    /// Removes an old hint, or else the latest of the rarest. In a burst of errors the first ones tell the most.
    private mutating func removeHint(_ hints: ArraySlice<Int>, now: TimeSpan) {
        let old = hints.first {
            now.earliest.subtractingClamped(stored[$0].time.latest) > 2 * Self.repeatTime
        }
        let rare = hints.reversed().min { stored[$0].count < stored[$1].count }
        if let index = old ?? rare { stored.remove(at: index) }
    }

    /// Removes the least useful finding. For example, sixteen ranks may report a failed link, and only one of them
    /// names the other end.
    private mutating func makeRoom() {
        let earlier = stored.dropLast()
        let useless =
            earlier.firstIndex { $0.role == .consequence }
            ?? earlier.indices.last { isRepetition($0) }
            ?? earlier.firstIndex(where: survival.covers(_:))
        let least =
            useless ?? earlier.firstIndex { $0.role == .hint }
            ?? earlier.firstIndex { $0.role == .witness && $0.accused == nil }
        stored.remove(at: least ?? 0)
    }

    /// Whether another rank reported the same less than a minute earlier.
    private func isRepetition(_ index: Int) -> Bool {
        let one = stored[index]
        return one.accused == nil
            && stored[..<index].contains {
                $0.kind == one.kind && survival.covers($0) == survival.covers(one)
                    && one.time.earliest.subtractingClamped($0.time.earliest) < 60_000_000
            }
    }

    private func worldRank(_ prefix: LogPrefix?) -> Int? {
        if let rank = prefix?.worldRank { return rank }
        let tensor = prefix?.tensorRank ?? speaker?.tensorRank
        guard let tensor else { return nil }
        let pipeline = prefix?.tensorRank == nil ? speaker?.pipelineRank : prefix?.pipelineRank
        guard let shape else { return pipeline == nil && tensor >= 0 ? tensor : nil }
        return shape.worldRank(tensor: tensor, pipeline: pipeline ?? 0)
    }

    // MARK: - Blamed ranks

    private func accused(by text: [UInt8]) -> Accused? {
        var cursor = Cursor(text)
        // Gloo writes: [Rank 0]: Ranks 3, 5 failed to pass monitoredBarrier in 480000 ms
        var barrier = cursor
        let isLate = barrier.seek("failed to pass monitoredBarrier") && cursor.seek("]: Rank")
        if isLate || cursor.seek("Failed to connect agent[") {
            _ = cursor.take("s")
            cursor.skipSpaces()
            var ranks: [Int] = []
            while ranks.count < Accused.rankLimit, let rank = cursor.number() {
                ranks.append(rank)
                if !cursor.take(",") { break }
                cursor.skipSpaces()
            }
            return ranks.isEmpty ? nil : accused(ranks)
        }
        if cursor.seek("Cluster Exception Location[IP/ID]:[") {
            let address = cursor.text { $0 == UInt8(ascii: "/") || $0 == UInt8(ascii: "]") }
            let die = cursor.take("/") ? cursor.number() : nil
            guard (1...64).contains(address.count) else { return nil }
            return Accused(worldRanks: [], nodeRank: nil, address: String(decoding: address, as: UTF8.self), die: die)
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
