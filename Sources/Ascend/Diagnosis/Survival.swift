// An error that the engine has survived is not the cause of a later crash. An engine has survived an error if it became
// ready afterwards, or if it still ran a batch some seconds later. A status 200 proves nothing, because the HTTP server
// of an engine that hangs still begins streams.

/// What a log line shows about the work of the engine.
enum WorkSign: Sendable {
    case ready, batch, dying

    private static let marks = PatternSet<WorkSign>([
        ("fired up and ready", .ready), ("Prefill batch", .batch), ("Decode batch", .batch),
        ("Scheduler hit an exception", .dying),
    ])

    init?(_ line: LogLine) {
        guard !line.isIndented, let found = Self.marks.first(in: line.text) else { return nil }
        self = found.value
    }
}

/// Follows one log, and finds the point up to which the engine has survived all errors.
struct Survival: Hashable, Sendable {
    /// After a fatal error, other processes may still log batches for this time, in microseconds.
    private static let margin: Int64 = 10_000_000

    /// The point as a time, in microseconds. It applies to the logs of CANN and of other ranks.
    private(set) var time: Int64?
    /// The point as a line number. It applies to this log, in which many lines have no time.
    private var position = 0
    /// The last line of each second within `margin`.
    private var recent: [Int64: Int] = [:]
    /// The last line that is older than `margin`.
    private var settled = 0
    private var isDying = false

    /// Whether the engine has survived a finding of this log.
    func covers(_ finding: LogFinding) -> Bool { finding.position <= position }

    /// Whether the line begins a report of CANN about an error that the engine has survived.
    func covers(report line: LogLine, zone: Int) -> Bool {
        guard let time, line.prefix?.process != nil, let stamp = line.prefix?.time else {
            return false
        }
        return stamp.utc(zone: zone) < time
    }

    mutating func read(_ line: LogLine, sign: WorkSign?, at number: Int, now: Int64, zone: Int) {
        // A report of CANN has the time of its error, and not the time at which it was logged.
        let stamp = line.prefix?.process == nil ? line.stamp?.utc(zone: zone) : nil
        if let stamp { advance(to: stamp, at: number) }
        let plausible = stamp.flatMap { $0 <= now ? $0 : nil }
        switch sign {
        case .ready:
            isDying = false
            position = number
            time = plausible
        case .batch where !isDying:
            position = max(position, settled)
            time = [time, plausible.map { $0 - Self.margin }].compactMap { $0 }.max()
        case .dying: isDying = true
        case .batch, nil: break
        }
    }

    private mutating func advance(to stamp: Int64, at number: Int) {
        // If the clock was set back, new errors must not count as survived.
        time = time.map { min($0, stamp) }
        let second = stamp - stamp % 1_000_000
        for (earlier, line) in recent where abs(second - earlier) >= Self.margin {
            if earlier < second { settled = max(settled, line) }
            recent[earlier] = nil
        }
        recent[second] = number
    }
}

extension [RankFinding] {
    /// Removes the errors after which any rank has still worked. An exception stays, because only its own log can show
    /// that it was handled.
    var withoutSurvived: [RankFinding] {
        let facts = filter {
            $0.finding.kind == FailureKind.Fact.phase.rawValue && $0.finding.time.latest > 0
        }
        guard let limit = facts.map(\.time.earliest).max() else { return self }
        let hasEnded = contains(where: \.isEnd)
        return filter { seen in
            let isLoggedError = seen.finding.position > 0 && !seen.isEnd
            let isRaised = !seen.finding.context.frames.isEmpty
            let explainsRequests = !hasEnded && FailureKind.named(seen.finding.kind).isSeenAlive
            guard isLoggedError, !isRaised, !explainsRequests else { return true }
            return seen.time.latest >= limit
        }
    }
}
