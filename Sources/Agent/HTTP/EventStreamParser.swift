// Parses server-sent events, in which SGLang streams its tokens (WHATWG HTML, "Server-sent events"). Lines end with CR,
// LF or both. The `data` fields up to an empty line form one event. Bytes arrive in arbitrary pieces, so incomplete
// lines are kept. Names, ids and retry times of events are ignored.

public import Base

/// Splits a stream into the data of its events.
public struct EventStreamParser: Hashable, Sendable {
    private let limitBytes: Int
    /// The current incomplete line.
    private var line: [UInt8] = []
    /// The data of the current incomplete event; nil if it has none yet.
    private var data: [UInt8]?
    /// If a line feed comes next, it belongs to the carriage return before it.
    private var skipsLineFeed = false
    private var isAtStart = true

    /// - Parameter limitBytes: the size limit of an event.
    public init(limitBytes: Int = 16 << 20) {
        self.limitBytes = limitBytes
    }

    /// Parses the next piece.
    /// - Returns: the data of each event that is now complete. Invalid UTF-8 is replaced. An event that is cut off by
    ///   the end of the stream is never returned.
    /// - Throws: an error if an event exceeds the limit. The stream cannot be used any more then.
    public mutating func take(_ bytes: [UInt8]) throws(PlainError) -> [String] {
        var events: [String] = []
        for byte in bytes {
            defer { skipsLineFeed = byte == Self.carriage }
            switch byte {
            case Self.lineFeed where skipsLineFeed: continue
            case Self.lineFeed, Self.carriage: if let event = endLine() { events.append(event) }
            case _ where line.count + (data?.count ?? 0) < limitBytes: line.append(byte)
            default: throw PlainError("an event of more than \(limitBytes) bytes")
            }
        }
        return events
    }

    private static let lineFeed = UInt8(ascii: "\n")
    private static let carriage = UInt8(ascii: "\r")
    private static let byteOrderMark: [UInt8] = [0xEF, 0xBB, 0xBF]

    /// - Returns: the data of the event, if the line is empty and ends one.
    private mutating func endLine() -> String? {
        var ended = line[...]
        line = []
        if isAtStart, ended.starts(with: Self.byteOrderMark) { ended = ended.dropFirst(3) }
        isAtStart = false
        guard !ended.isEmpty else {
            defer { data = nil }
            return data.map { String(decoding: $0, as: UTF8.self) }
        }
        let colon = ended.firstIndex(of: UInt8(ascii: ":")) ?? ended.endIndex
        guard ended[..<colon].elementsEqual("data".utf8) else { return nil }
        var value = ended[colon...].dropFirst()
        if value.first == UInt8(ascii: " ") { value = value.dropFirst() }
        if data == nil { data = [] } else { data?.append(Self.lineFeed) }
        data?.append(contentsOf: value)
        return nil
    }
}
