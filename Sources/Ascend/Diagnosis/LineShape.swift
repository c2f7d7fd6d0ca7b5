// The part that a line has in the report of an error, whatever the error is. Python, its fault handler, the C++ runtime
// and the dynamic linker each have a fixed form.

enum LineShape: Hashable, Sendable {
    /// `Traceback (most recent call last):`
    case traceback
    /// A line between two exceptions of a chain or of a group.
    case link
    case frame(StackFrame)
    /// `KeyError: 'x'`. `isCertain` is false if the name is that of an exception only below frames.
    case exception(isCertain: Bool)
    /// The C++ runtime or the dynamic linker ends the process.
    case abort
    /// `Fatal Python error:`. The stacks of all threads follow, the innermost frame first.
    case dump
    case thread(isCurrent: Bool)
    /// py-spy lists the frames of a main thread below this line, the innermost first.
    case sample
    /// The line begins another entry of the log, although it has no known prefix.
    case entry
    case text

    private static let marks = PatternSet<LineShape>(texts)
    static let texts: [(text: String, shape: LineShape)] = [
        ("Traceback (most recent call last):", .traceback),
        ("During handling of the above exception", .link),
        ("The above exception was the direct cause", .link), ("+-+-------", .link),
        ("+----------------", .link), ("Fatal Python error: ", .dump),
        ("terminate called ", .abort), ("error while loading shared libraries", .abort),
        ("symbol lookup error", .abort), ("' not found (required by ", .abort),
        ("Thread … ): \"MainThread\"", .sample),
        ("Current thread 0x", .thread(isCurrent: true)), ("Thread 0x", .thread(isCurrent: false)),
        ("it/s]", .entry), ("s/it]", .entry), ("Warning: ", .entry),
    ]

    init(_ line: LogLine) {
        let body = line.body
        if line.isIndented, let frame = StackFrame(body) {
            self = .frame(frame)
        } else if let name = Self.exceptionName(body) {
            let isCertain: Bool = Self.isCertainException(name)
            self = isCertain ? .exception(isCertain: true) : Self.mark(body) ?? .exception(isCertain: false)
        } else {
            self = Self.mark(body) ?? (Self.beginsEntry(body) ? .entry : .text)
        }
    }

    static func isCertainException(_ name: String) -> Bool {
        let endings: [String] = ["Error", "Exception", "Interrupt", "SystemExit", "ExceptionGroup"]
        return name != "Error" && endings.contains { name.hasSuffix($0) }
    }

    private static func mark(_ body: [UInt8]) -> LineShape? { marks.first(in: body)?.value }

    /// A name such as `KeyError` or `socket.timeout` that is the whole line, or stands before a colon.
    private static func exceptionName(_ body: [UInt8]) -> String? {
        let dot = UInt8(ascii: ".")
        let name = body.prefix { $0.isLetter || $0.isDigit || $0 == dot || $0 == UInt8(ascii: "_") }
        guard name.count == body.count || body[name.count] == UInt8(ascii: ":"),
            name.last?.isLetter == true, name.contains(where: { $0.isLetter && !$0.isUppercase }),
            name.contains(where: { $0.isUppercase || $0 == dot })
        else { return nil }
        return String(decoding: name, as: UTF8.self)
    }

    /// Whether the line begins with a date or a level, as the lines of most loggers do.
    private static func beginsEntry(_ body: [UInt8]) -> Bool {
        var cursor = Cursor(body)
        let levels: [StaticString] = ["INFO", "WARN", "DEBUG", "ERROR", "[W", "[I"]
        return levels.contains { cursor.take($0) } || LocalTime(&cursor) != nil
    }
}
