// Problems without a word of error. SGLang logs the sizes of its queues with its batches, and a state of these numbers
// that lasts shows a fault. faults.yaml has the states.

import Base

/// A state of the numbers of one process. It holds if all its conditions do.
struct Trend: Hashable, Sendable {
    typealias Numbers = [Substring: Double]

    private enum Condition: Hashable, Sendable {
        case neverFalls(Substring)
        case compares(Substring, isAbove: Bool, Bound)
    }

    private enum Bound: Hashable, Sendable {
        case constant(Double)
        case shareOfPeak(Double)
        case number(Substring)
    }

    private var conditions: [Condition] = []

    init?(_ text: String) {
        for part in text.split(separator: " & ") {
            if let match = part.wholeMatch(of: #/(.+) never falls/#) {
                conditions.append(.neverFalls(match.1))
                continue
            }
            guard let match = part.wholeMatch(of: #/(.+) ([<>]) (.+?)( peak)?/#) else { return nil }
            let bound: Bound =
                Double(match.3).map { match.4 == nil ? .constant($0) : .shareOfPeak($0) }
                ?? .number(match.3)
            conditions.append(.compares(match.1, isAbove: match.2 == ">", bound))
        }
    }

    func holds(for now: Numbers, after last: Numbers, peaks: Numbers) -> Bool {
        conditions.allSatisfy { condition in
            switch condition {
            case .neverFalls(let name): return now[name].map { $0 >= last[name] ?? 0 } == true
            case .compares(let name, let isAbove, let bound):
                let limit: Double? =
                    switch bound {
                    case .constant(let value): value
                    case .shareOfPeak(let share): peaks[name].map { $0 * share }
                    case .number(let other): now[other]
                    }
                guard let value = now[name], let limit else { return false }
                return isAbove ? value > limit : value < limit
            }
        }
    }
}

/// Follows the lines about batches in one log. Its memory use is limited.
struct TrendReader: Hashable, Sendable {
    /// A state counts after this many lines and microseconds.
    private static let lasting: (lines: Int, time: Int64) = (3, 60_000_000)
    private static let sourceLimit = 64
    private static let nameLimit = 64
    private static let marks = PatternSet(["] Prefill batch", "] Decode batch"].map { ($0, true) })
    private static let kinds = FailureKind.all.filter(\.isTrend)

    private struct Run: Hashable, Sendable {
        let since: Int64
        var lines = 0
        var hasLasted = false
    }

    /// The lines of one process about one sort of batch.
    private struct Source: Hashable, Sendable {
        var last: Trend.Numbers = [:]
        var peaks: Trend.Numbers = [:]
        var runs: [String: Run] = [:]
    }

    private var sources: [String: Source] = [:]

    /// Returns the IDs of the kinds whose state has lasted until this line, and of those whose state it ends.
    mutating func read(_ line: LogLine, at time: Int64) -> (lasting: [String], ended: [String]) {
        guard let sort = Self.marks.first(in: line.text)?.index else { return ([], []) }
        let name = "\(sort) \(line.prefix?.speaker ?? "")"
        guard sources.count < Self.sourceLimit || sources[name] != nil else { return ([], []) }
        var source = sources[name] ?? Source()
        let now = Self.numbers(in: line.body)
        var (lasting, ended) = ([String](), [String]())
        for kind in Self.kinds {
            let old = source.runs.removeValue(forKey: kind.id)
            guard
                kind.trends.contains(where: {
                    $0.holds(for: now, after: source.last, peaks: source.peaks)
                })
            else {
                if old?.hasLasted == true { ended.append(kind.id) }
                continue
            }
            var run = old ?? Run(since: time)
            run.lines += 1
            if run.lines >= Self.lasting.lines, time.subtractingClamped(run.since) >= Self.lasting.time {
                run.hasLasted = true
                lasting.append(kind.id)
            }
            source.runs[kind.id] = run
        }
        source.last = now
        if source.peaks.count < Self.nameLimit { source.peaks.merge(now, uniquingKeysWith: max) }
        sources[name] = source
        return (lasting, ended)
    }

    /// Reads `#queue-req: 3, npu graph: True, gen throughput (token/s): 9.5`. Names lose their unit and their device.
    private static func numbers(in body: [UInt8]) -> Trend.Numbers {
        var numbers = Trend.Numbers()
        for field in body.split(separator: UInt8(ascii: ",")) {
            guard let colon = field.lastIndex(of: UInt8(ascii: ":")) else { continue }
            let text = String(decoding: field[colon...].dropFirst(2), as: UTF8.self)
            let words = field[..<colon].drop { $0 != UInt8(ascii: "#") }
            let whole = words.isEmpty ? field[..<colon].dropFirst() : words
            let name = String(decoding: whole, as: UTF8.self).split(separator: " (").first ?? ""
            numbers[name.hasSuffix(" graph") ? "graph" : name] = ["False": 0, "True": 1][text] ?? Double(text)
        }
        return numbers
    }
}
