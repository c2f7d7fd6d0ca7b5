// Frames: the length in four bytes, big-endian, then the payload. TLS has authenticated every byte. So a wrong length
// comes from a bug or a newer protocol, but it still must not make this side allocate that much memory.

/// A frame whose length is above the limit.
struct OversizedFrame: Error, Hashable {
    let claimedBytes: Int
    let limitBytes: Int
}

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
    /// - Throws: ``OversizedFrame`` as soon as the header has arrived.
    mutating func next() throws(OversizedFrame) -> [UInt8]? {
        let rest = buffer[consumed...]
        guard rest.count >= Frame.headerBytes else { return nil }
        let length: Int = rest.prefix(Frame.headerBytes).reduce(0) { $0 << 8 | Int($1) }
        guard length <= limitBytes else {
            throw OversizedFrame(claimedBytes: length, limitBytes: limitBytes)
        }
        let payload = rest.dropFirst(Frame.headerBytes).prefix(length)
        guard payload.count == length else { return nil }
        consumed += Frame.headerBytes + length
        return Array(payload)
    }
}
