// Writes CBOR. The output follows the core deterministic encoding (RFC 8949 §4.2.1), so equal values have equal bytes.

import CLibcbor

/// The beginning of an item: its type, and its value or length.
@usableFromInline enum CBORHead {
    case unsigned(UInt64)
    /// The value -1 - n.
    case negative(UInt64)
    case bytes(count: Int)
    case text(count: Int)
    case array(count: Int)
    case bool(Bool)
    case null
}

/// Appends items to bytes.
public struct CBORWriter: ~Copyable {
    /// Most messages fit into the first buffer.
    private var buffer = UnsafeMutableBufferPointer<UInt8>.allocate(capacity: 512)
    private var length = 0

    deinit { buffer.deallocate() }

    var bytes: [UInt8] { Array(UnsafeBufferPointer(rebasing: buffer[..<length])) }

    /// Writes a record, or a choice if the first field is its number.
    public mutating func record<each Field: CBORCodable>(_ fields: repeat each Field) {
        var count = 0
        for _ in repeat (each Field).self { count += 1 }
        head(.array(count: count))
        repeat (each fields).write(to: &self)
    }

    @usableFromInline mutating func head(_ head: CBORHead) {
        // A head has at most nine bytes.
        let size = 9
        let start = room(for: size).baseAddress
        let written: Int =
            switch head {
            case .unsigned(let value): cbor_encode_uint(value, start, size)
            case .negative(let value): cbor_encode_negint(value, start, size)
            case .bytes(let count): cbor_encode_bytestring_start(count, start, size)
            case .text(let count): cbor_encode_string_start(count, start, size)
            case .array(let count): cbor_encode_array_start(count, start, size)
            case .bool(let value): cbor_encode_bool(value, start, size)
            case .null: cbor_encode_null(start, size)
            }
        length += written
    }

    /// Appends the content of a string.
    mutating func append(_ content: UnsafeBufferPointer<UInt8>) {
        let written = room(for: content.count).initialize(fromContentsOf: content)
        length += written
    }

    /// The unused part of the buffer. It has at least `count` bytes.
    private mutating func room(for count: Int) -> UnsafeMutableBufferPointer<UInt8> {
        if buffer.count - length < count {
            let larger = UnsafeMutableBufferPointer<UInt8>.allocate(capacity: 2 * length + count)
            _ = larger.initialize(fromContentsOf: buffer[..<length])
            buffer.deallocate()
            buffer = larger
        }
        return UnsafeMutableBufferPointer(rebasing: buffer[length...])
    }
}
