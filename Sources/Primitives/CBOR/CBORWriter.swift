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
public struct CBORWriter {
    var bytes: [UInt8] = []

    init() {
        // Most messages are shorter than this.
        bytes.reserveCapacity(128)
    }

    /// Writes a record, or a choice if the first field is its number.
    public mutating func record<each Field: CBORCodable>(_ fields: repeat each Field) {
        var count = 0
        for _ in repeat (each Field).self { count += 1 }
        head(.array(count: count))
        repeat (each fields).write(to: &self)
    }

    @usableFromInline mutating func head(_ head: CBORHead) {
        // A head has at most nine bytes.
        withUnsafeTemporaryAllocation(of: UInt8.self, capacity: 9) { buffer in
            let (start, size) = (buffer.baseAddress, buffer.count)
            let length: Int =
                switch head {
                case .unsigned(let value): cbor_encode_uint(value, start, size)
                case .negative(let value): cbor_encode_negint(value, start, size)
                case .bytes(let count): cbor_encode_bytestring_start(count, start, size)
                case .text(let count): cbor_encode_string_start(count, start, size)
                case .array(let count): cbor_encode_array_start(count, start, size)
                case .bool(let value): cbor_encode_bool(value, start, size)
                case .null: cbor_encode_null(start, size)
                }
            for index in 0..<length { bytes.append(buffer[index]) }
        }
    }
}
