// Frames: the length in four bytes, big-endian, then the payload. TLS has authenticated every byte. So a wrong length
// comes from a bug or a newer protocol, but it still must not make this side allocate that much memory.

import Base

enum Frame {
    static let headerBytes = 4

    static func encode(_ payload: [UInt8]) -> [UInt8] {
        withUnsafeBytes(of: UInt32(payload.count).bigEndian) { Array($0) } + payload
    }
}

/// Splits a byte stream into frames.
struct FrameDecoder {
    /// The longest payload that is accepted.
    var limitBytes: Int
    private var buffer: [UInt8] = []
    private var consumed = 0

    init(limitBytes: Int) {
        self.limitBytes = limitBytes
    }

    mutating func append(_ bytes: [UInt8]) {
        if consumed > 0 {
            buffer.removeFirst(consumed)
            consumed = 0
        }
        buffer += bytes
    }

    /// The payload of the next complete frame; nil if it is not complete yet.
    /// - Throws: an error as soon as a header announces more bytes than the limit.
    mutating func next() throws(PlainError) -> [UInt8]? {
        let rest = buffer[consumed...]
        guard rest.count >= Frame.headerBytes else { return nil }
        let length: Int = rest.prefix(Frame.headerBytes).reduce(0) { $0 << 8 | Int($1) }
        guard length <= limitBytes else {
            throw PlainError("a frame of \(length) bytes, over \(limitBytes)")
        }
        let payload = rest.dropFirst(Frame.headerBytes).prefix(length)
        guard payload.count == length else { return nil }
        consumed += Frame.headerBytes + length
        return Array(payload)
    }
}
