// Finds the kind of an error and its deciding line among all lines that belong to it.

import Base

extension ErrorRecord {
    struct Conclusion {
        let kind: FailureKind
        let line: String
        let time: TimeSpan
        let context: LogContext
    }

    var lines: [Line] { parts.flatMap(\.lines) }

    /// Nil if the lines report no problem.
    var conclusion: Conclusion? {
        guard announcement?.role != .noise else { return nil }
        let chain = parts.filter { !$0.lines.isEmpty }
        guard let last = chain.last, let first = last.lines.first else {
            guard head.shape == .traceback || announcement != nil else { return nil }
            return Conclusion(
                kind: announcement ?? .cutOff, line: head.text, time: head.time,
                context: LogContext(phase: phase, frames: parts[0].frames))
        }
        guard first.kind?.role != .noise else { return nil }
        let (kind, known) = classify(first)
        let message = last.lines.filter {
            $0 == first || $0 == known || ![.noise, .consequence].contains($0.kind?.role)
        }
        let deciding =
            (kind.role == .wrapper ? Self.reason(in: message) : nil)
            ?? message.first { $0 == known }
            ?? message.first { form == .abort && $0.text.hasPrefix("what():") } ?? first
        var context = LogContext(
            phase: phase, message: message.filter { $0 != deciding }.map(\.text).uniqued,
            frames: last.frames, origin: Self.origin(in: chain.dropLast(), known: known))
        if let error = nativeErrors.origin(of: kind), error != deciding.text {
            context.begin(with: error)
        }
        // CANN's report has the time of the fault itself, which may be long before the exception.
        let time = kind.isSurvivable ? head.time : (known ?? head).time
        return Conclusion(kind: kind, line: deciding.text, time: time, context: context)
    }

    /// The kind, and the line that shows it. Any line may name a cause. Only an exception itself shows that the error
    /// follows from another one.
    private func classify(_ exception: Line) -> (FailureKind, Line?) {
        let known = lines.compactMap { line in line.kind.map { (kind: $0, line: line) } }.filter {
            $0.kind != .errorLine && (form != .line || !$0.kind.needsException)
        }
        func best(_ role: FailureKind.Role) -> (kind: FailureKind, line: Line)? {
            known.filter { $0.kind.role == role }.min { $0.kind.place < $1.kind.place }
        }
        let decisive = best(.cause) ?? best(.witness)
        if let announcement {
            let isHandled = announcement.role == .hint && decisive?.kind.isSurvivable != false
            if isHandled || announcement.role == .unknown && decisive == nil {
                return (announcement, nil)
            }
        }
        let own = known.first { $0.line == exception && $0.kind.role != .wrapper }
        let earlier = known.first { found in
            found.kind.role == .consequence && (form == .abort || parts.contains { $0.lines.first == found.line })
        }
        if let found = decisive ?? own ?? best(.wrapper) ?? earlier {
            return (found.kind, found.line)
        }
        switch form {
        case .line: return (.errorLine, nil)
        case .exception: return (.exception, nil)
        case .abort, .dump: return (.named(form == .abort ? "aborted" : "crashed"), nil)
        }
    }

    /// The line in which CANN says what failed: the first code with a text of its own, or else the line below a code.
    private static func reason(in message: [Line]) -> Line? {
        func isBare(_ line: Line) -> Bool {
            line.text.contains("Inner Error") || line.text.contains("Failed to execute operator")
                || line.text.hasSuffix("argument is invalid.")
        }
        let report = message.drop {
            !ErrorCode.all(in: $0.source.text).contains(where: ErrorCode.hasLetters)
        }
        // A line with a device is the summary of torch_npu.
        return report.first { !isBare($0) && $0.source.prefix?.device == nil } ?? report.first
    }

    /// The earlier exception that shows the kind, or else the first one. A group only contains other exceptions.
    private static func origin(in earlier: ArraySlice<Part>, known: Line?) -> String? {
        let part =
            earlier.first { $0.lines.contains { $0 == known } }
            ?? earlier.first { $0.lines.first?.text.contains("ExceptionGroup") == false }
        guard let part, let line = part.lines.first(where: { $0 == known }) ?? part.lines.first else { return nil }
        let text = line.text.shortened(to: LogFinding.lineLimit - 200)
        return text + (part.frames.first.map { ", at \($0)" } ?? "")
    }
}
