// Any CBOR item as a tree. It is used to skip unknown fields and to show an item to people.

import Base

/// A CBOR data item. Only the types that the protocol uses exist.
public enum CBORValue: Hashable, Sendable {
    case unsigned(UInt64)
    /// The value -1 - n, as in the encoding.
    case negative(UInt64)
    case bytes([UInt8])
    case text(String)
    case array([CBORValue])
    case bool(Bool)
    case null
}

extension CBORValue: CBORCodable {
    public func write(to output: inout CBORWriter) {
        switch self {
        case .unsigned(let value): output.head(.unsigned(value))
        case .negative(let value): output.head(.negative(value))
        case .bytes(let bytes): ByteString(bytes).write(to: &output)
        case .text(let text): text.write(to: &output)
        case .array(let elements): elements.write(to: &output)
        case .bool(let value): output.head(.bool(value))
        case .null: output.head(.null)
        }
    }

    public init(item: inout CBORReader) throws(CBORError) {
        switch try item.head() {
        case .unsigned(let value): self = .unsigned(value)
        case .negative(let value): self = .negative(value)
        case .bytes(let count): self = .bytes(item.content(count))
        case .text(let count): self = .text(try item.text(count))
        case .array:
            item.unreadHead()
            self = .array(try [CBORValue](item: &item))
        case .bool(let value): self = .bool(value)
        case .null: self = .null
        }
    }
}

extension CBORValue: CustomStringConvertible {
    /// Diagnostic notation (RFC 8949 §8, with the string syntax of JSON), for error messages and test vectors.
    public var description: String {
        switch self {
        case .unsigned(let value): String(value)
        case .negative(.max): "-18446744073709551616"
        case .negative(let value): "-\(value + 1)"
        case .bytes(let bytes): "h'\(hexadecimal(bytes))'"
        case .text(let text): JSONValue.string(text).compact
        case .array(let elements): "[" + elements.map(\.description).joined(separator: ", ") + "]"
        case .bool(let value): String(value)
        case .null: "null"
        }
    }

    /// The item for an error message. Long items are described by their type and size.
    var brief: String {
        switch self {
        case .array(let elements): "an array of \(elements.count)"
        case .bytes(let bytes): "\(bytes.count) bytes"
        case .text(let text) where text.utf8.count > 60: "a text of \(text.utf8.count) bytes"
        default: description
        }
    }
}
