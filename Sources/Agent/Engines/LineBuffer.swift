// Splits a byte stream into lines. The length of a line is limited, so that an endless line cannot fill the memory.

/// Collects bytes and returns complete lines.
public struct LineBuffer {
    /// A longer line is returned in pieces of this size, in bytes.
    let limitBytes: Int
    private var partial: [UInt8] = []

    public init(limitBytes: Int = .max) {
        self.limitBytes = limitBytes
    }

    /// The last line, if the stream has ended without a line end.
    public var rest: String? { partial.isEmpty ? nil : String(decoding: partial, as: UTF8.self) }

    /// The lines that these bytes complete, without line ends. Invalid UTF-8 becomes U+FFFD.
    public mutating func append(_ bytes: some Sequence<UInt8>) -> [String] {
        var lines: [String] = []
        partial += bytes
        while let end = partial.firstIndex(of: UInt8(ascii: "\n")) {
            lines.append(String(decoding: partial[..<end], as: UTF8.self))
            partial.removeSubrange(...end)
        }
        while partial.count > limitBytes {
            lines.append(String(decoding: partial[..<limitBytes], as: UTF8.self))
            partial.removeSubrange(..<limitBytes)
        }
        return lines
    }
}
