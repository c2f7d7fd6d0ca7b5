// The lines of a log that belong to one error: a chain of Python exceptions with their frames and messages, an abort, a
// dump of the fault handler, or one line with the lines below it. torch_npu appends CANN's report to its message.

import Base

/// Collects the lines of one error. Its memory use is limited.
struct ErrorRecord: Hashable, Sendable {
    struct Line: Hashable, Sendable {
        let source: LogLine
        let shape: LineShape
        let kind: FailureKind?
        let prefix: LogPrefix?
        var time: TimeSpan
        /// Whether the line begins a report of CANN about an error that the engine has survived.
        var isSurvived = false

        var text: String { String(source.readable.drop(while: \.isWhitespace)) }
    }

    /// One exception of a chain.
    struct Part: Hashable, Sendable {
        var lines: [Line] = []
        var stack = Stack()

        var frames: [String] { stack.texts }

        /// CANN keeps an error that nobody has asked for, and prints it with the next exception. Its code is in the
        /// first three lines of its report. Newer errors follow in the same report, without a time of their own.
        fileprivate mutating func removeSurvivedReports() {
            while let start = lines.dropFirst().firstIndex(where: \.isSurvived) {
                let end = lines[(start + 1)...].firstIndex { $0.source.prefix != nil } ?? lines.count
                let old = lines[start..<end].prefix(3).compactMap(\.kind).first {
                    !$0.isGeneral && $0.role != .noise
                }
                var newer: [Line] = lines[(start + 1)..<end].filter { old == nil || $0.kind != old }
                for index in newer.indices { newer[index].time = lines[0].time }
                lines.replaceSubrange(start..<end, with: newer)
            }
        }
    }

    enum Form: Hashable, Sendable { case line, exception, abort, dump }

    /// What the record does with the next line of its writer.
    enum Answer { case takes, skips, ends }

    private enum State: Hashable, Sendable {
        case frames(skipped: Int)
        case message
        /// The next exception of the chain follows.
        case linked
        case stacks(isCurrent: Bool)
        case sampled
    }

    let head: Line
    let form: Form
    /// The kind of the line that announced the traceback.
    let announcement: FailureKind?
    let phase: LoadingProgress.Phase?
    let position: Int
    /// When the last line was read at the latest.
    var seenUntil: Int64 = 0
    /// What native libraries had logged when the record began.
    var nativeErrors = NativeErrors()
    private(set) var parts = [Part()]
    private var state = State.message
    /// Whether the lines have the margin of an exception group.
    private(set) var hasMargin = false

    private static let partLimit = 6
    private static let lineLimit = 32
    /// Lines without a prefix may also come from other processes, so a logged line takes only a few of them.
    private static let plainLimit = 4
    /// A traceback counts as cut off after this many lines of other processes.
    private static let skipLimit = 30

    /// Whether the record is a line that stands above a traceback.
    var announces: Bool { form == .line && head.kind?.announces == true }

    var withoutSurvivedReports: ErrorRecord {
        var record = self
        for index in parts.indices { record.parts[index].removeSurvivedReports() }
        return record
    }

    /// Nil if no error begins with the line.
    init?(_ line: Line, announcedBy above: Line?, phase: LoadingProgress.Phase?, position: Int) {
        (head, self.phase, self.position) = (above ?? line, phase, position)
        announcement = line.shape == .traceback && head.kind != .errorLine ? head.kind : nil
        switch line.shape {
        case .traceback, .frame: (form, state) = (.exception, .frames(skipped: 0))
        case .exception(isCertain: true): form = .exception
        case .abort: form = .abort
        case .dump: (form, state) = (.dump, .stacks(isCurrent: false))
        case .sample: (form, state) = (.line, .sampled)
        case _ where line.kind != nil: form = .line
        default: return nil
        }
        if case .frames = state { _ = take(line) } else { parts[0].lines = [line] }
    }

    mutating func take(_ line: Line) -> Answer {
        if line.shape == .traceback, line.source.readable.contains("+ Exception Group") {
            hasMargin = true
        }
        switch state {
        case .frames(let skipped): return takeInFrames(line, skipped: skipped)
        case .message: return takeInMessage(line)
        case .stacks(let isCurrent): return takeInStacks(line, isCurrent: isCurrent)
        case .sampled:
            guard line.source.isIndented else { return .ends }
            if let frame = StackFrame(sampled: line.text) { last.stack.add(outer: frame) }
            return .takes
        case .linked:
            guard line.source.prefix == nil else { return .ends }
            if line.shape != .link { beginPart() }
            return line.shape == .link ? .takes : take(line)
        }
    }

    private mutating func beginPart() {
        if parts.count == Self.partLimit { parts.remove(at: 1) }
        parts.append(Part())
        state = .frames(skipped: 0)
    }

    private var last: Part {
        get { parts[parts.count - 1] }
        set { parts[parts.count - 1] = newValue }
    }

    private mutating func takeInFrames(_ line: Line, skipped: Int) -> Answer {
        let isPlain = line.source.prefix == nil
        switch line.shape {
        case .frame(let frame): last.stack.add(inner: frame)
        case .exception where isPlain:
            append(line)
            state = .message
        // Processes that write at the same time mix their tracebacks.
        case .traceback where isPlain: break
        case _ where line.source.isIndented: break
        case .traceback, .dump, .abort: return .ends
        default:
            state = .frames(skipped: skipped + 1)
            return skipped < Self.skipLimit ? .skips : .ends
        }
        return .takes
    }

    private mutating func takeInMessage(_ line: Line) -> Answer {
        switch line.shape {
        case .link where form == .exception: state = .linked
        // The message quotes the traceback of another process.
        case .frame where last.lines.last?.text.hasSuffix("call last):") == true:
            beginPart()
            return take(line)
        case .text, .exception(isCertain: false):
            guard continues(line) else { return .ends }
            append(line)
        default: return .ends
        }
        return .takes
    }

    private mutating func takeInStacks(_ line: Line, isCurrent: Bool) -> Answer {
        switch line.shape {
        case .thread(let isCurrent): state = .stacks(isCurrent: isCurrent)
        case .frame(let frame) where isCurrent: last.stack.add(outer: frame)
        case .frame: break
        case .dump: return .skips
        default: return line.source.isIndented ? .takes : .ends
        }
        return .takes
    }

    private func continues(_ line: Line) -> Bool {
        if line.source.isIndented { return true }
        guard form != .line || head.kind?.role == .wrapper else {
            // Only the first line of a message has the prefix of its logger.
            return head.source.prefix != nil && line.source.prefix == nil && line.kind == nil
                && last.lines.count < Self.plainLimit
        }
        guard let prefix = line.source.prefix else { return true }
        let own = last.lines.lazy.compactMap { $0.source.prefix?.process }.first
        return prefix.process != nil && (own == nil || own == prefix.process)
    }

    private mutating func append(_ line: Line) {
        let isDecisive = [.cause, .witness].contains(line.kind?.role)
        guard last.lines.count < Self.lineLimit * (isDecisive ? 2 : 1) else { return }
        var line = line
        if line.source.prefix?.time == nil { line.time = (last.lines.last ?? head).time }
        last.lines.append(line)
    }
}
