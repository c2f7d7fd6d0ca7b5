// Splits the bytes of a log into lines. Progress bars end their lines with a carriage return. Very long lines are cut
// to limit memory use. Bytes that are not valid UTF-8 are accepted.

/// One line of a log and its parsed prefix.
public struct LogLine: Hashable, Sendable {
    /// The whole line with its prefix, at most ``LogLines/limitBytes`` bytes.
    public let text: [UInt8]
    /// Nil if the line has no known prefix.
    public let prefix: LogPrefix?

    public init(_ text: [UInt8]) {
        // PyTorch writes `[rank3]: ` before each line of a traceback, which hides the indentation of the frames.
        let rest = text.dropFirst("[rank".count).drop(while: \.isDigit)
        let hasRank = text.starts(with: "[rank".utf8) && rest.starts(with: "]: ".utf8)
        self.text = hasRank ? Array(rest.dropFirst("]: ".count)) : text
        prefix = LogPrefix(self.text)
    }

    /// Whether the line begins with a space, as continued lines do.
    var isIndented: Bool { text.first == UInt8(ascii: " ") || text.first == 0x09 }

    /// The line for people, without control characters.
    public var readable: String {
        String(decoding: text.filter { $0 >= 0x20 && $0 != 0x7f || $0 == 0x09 }, as: UTF8.self)
    }
}

/// Collects bytes and returns complete lines.
public struct LogLines: Hashable, Sendable {
    /// The largest length of a line. The rest of a longer line is ignored.
    public static let limitBytes = 4096

    private var partial: [UInt8] = []

    public init() {}

    /// Adds bytes and passes every completed line to `body`, except empty lines.
    public mutating func append(_ bytes: [UInt8], _ body: (LogLine) -> Void) {
        var rest = bytes[...]
        while let end = rest.firstIndex(where: { $0 == 0x0a || $0 == 0x0d }) {
            keep(rest[..<end])
            flush(body)
            rest = rest[(end + 1)...]
        }
        keep(rest)
    }

    /// Passes the last line to `body` if its writer ended without a line end.
    public mutating func flush(_ body: (LogLine) -> Void) {
        guard !partial.isEmpty else { return }
        body(LogLine(partial))
        partial.removeAll(keepingCapacity: true)
    }

    private mutating func keep(_ bytes: ArraySlice<UInt8>) {
        partial += bytes.prefix(Self.limitBytes - partial.count)
    }
}
