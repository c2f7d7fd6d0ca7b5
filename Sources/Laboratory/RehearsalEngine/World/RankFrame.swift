// The binary protocol between the ranks of a world. A frame has a header of twelve bytes and a payload. All numbers are
// big-endian. Control messages are JSON. Tensors have a compact binary format.
//
//     0      4      5       8        12
//     +------+------+-------+--------+---------
//     | GLMR | kind | 0 0 0 | length | tag, payload …
//
// The length counts all bytes after it, including the four bytes of the tag.

import Base

/// One message between two ranks.
struct RankFrame: Hashable, Sendable {
    enum Kind: UInt8 {
        /// A JSON document for connecting ranks or reporting progress.
        case control = 1
        /// Tokens for the node that owns them. The answer is `outputs`.
        case layer
        /// Tokens for the experts of a node. The answer is `outputs`.
        case experts
        /// The results for the `layer` or `experts` frame with the same tag.
        case outputs
    }

    /// The largest payload. It is far above the real sizes: 64 tokens with eight experts each need less than 64 KiB.
    static let payloadLimit = 1 << 20
    private static let magic: [UInt8] = Array("GLMR".utf8)
    private static let headerCount = 12
    /// A token in a payload has eleven numbers of four bytes: device, layer, expert and the eight lanes of its value.
    private static let tokenBytes = 44

    let kind: Kind
    /// Connects an answer with its request. 0 if there is no request.
    let tag: UInt32
    let payload: [UInt8]

    var bytes: [UInt8] {
        let header = Self.magic + [kind.rawValue, 0, 0, 0]
        return header + bigEndian([UInt32(payload.count + 4), tag]) + payload
    }

    /// Removes all complete frames from the front of the buffer. An incomplete frame stays.
    /// - Returns: the frames, or nil if the bytes do not follow this protocol.
    static func take(from buffer: inout [UInt8]) -> [RankFrame]? {
        var frames: [RankFrame] = []
        while buffer.count >= headerCount {
            let length = buffer.number(at: 8)
            guard buffer.starts(with: magic), let kind = Kind(rawValue: buffer[4]), (4...payloadLimit).contains(length)
            else { return nil }
            guard buffer.count >= headerCount + length else { break }
            let payload = Array(buffer[headerCount...].prefix(length).dropFirst(4))
            frames.append(RankFrame(kind: kind, tag: UInt32(buffer.number(at: 12)), payload: payload))
            buffer.removeFirst(headerCount + length)
        }
        return frames
    }
}

/// The content of a control frame.
struct RankMessage: Codable, Hashable {
    enum Kind: String, Codable {
        case hello, refused, peers, meshed, go, loaded, shutdown, register, store, metrics
    }

    let type: Kind
    /// The sizes in `hello`, the reason in `refused`, the ID in `store`, the page in `metrics`.
    var text = ""
    var nodeRank = 0
    /// The address of the sender in `hello`, those of all ranks in `peers`.
    var addresses: [Endpoint] = []
}

extension RankFrame {
    init(_ message: RankMessage) {
        self.init(kind: .control, tag: 0, payload: Array(message.json.compact.utf8))
    }

    init(_ kind: Kind, tag: UInt32, _ work: [DeviceWork]) {
        let numbers = work.flatMap { token -> [UInt32] in
            let lanes = token.value.indices.map { UInt32(bitPattern: token.value[$0]) }
            return [token.device, token.layer, token.expert].map { UInt32($0) } + lanes
        }
        self.init(kind: kind, tag: tag, payload: bigEndian(numbers))
    }

    var message: RankMessage? {
        kind == .control ? try? RankMessage(json: JSONValue(parsing: payload)) : nil
    }

    /// Nil if the payload is no list of tokens.
    var work: [DeviceWork]? {
        guard payload.count.isMultiple(of: Self.tokenBytes) else { return nil }
        let work = stride(from: 0, to: payload.count, by: Self.tokenBytes).map { start in
            let numbers = stride(from: start, to: start + Self.tokenBytes, by: 4).map(payload.number)
            let value = Activation(numbers[3...].map { Int32(truncatingIfNeeded: $0) })
            return DeviceWork(device: numbers[0], layer: numbers[1], expert: numbers[2], value: value)
        }
        let isValid = work.allSatisfy {
            $0.layer < ToyModel.layerCount && $0.expert < ToyModel.expertCount
        }
        return isValid ? work : nil
    }
}

private func bigEndian(_ numbers: [UInt32]) -> [UInt8] {
    numbers.map { $0.bigEndian }.withUnsafeBytes { Array($0) }
}

extension [UInt8] {
    fileprivate func number(at offset: Int) -> Int {
        withUnsafeBytes { Int($0.loadUnaligned(fromByteOffset: offset, as: UInt32.self).bigEndian) }
    }
}
