// Reads CBOR. libcbor decodes the head of each item. This file limits what another node can make us do: it checks
// depth, sizes and counts before it allocates memory.

import CLibcbor

/// Why some bytes are not a valid message.
public enum CBORError: Error, Hashable, Sendable, CustomStringConvertible {
    /// The bytes are malformed or incomplete, or have a type that the protocol does not use.
    case malformed(offset: Int)
    case tooDeep(offset: Int)
    case trailingBytes(count: Int)
    /// The item is well-formed but has the wrong type or value for its position.
    case unexpected(expected: String, found: String)

    public var description: String {
        switch self {
        case .malformed(let offset): "malformed or unknown CBOR at byte \(offset)"
        case .tooDeep(let offset): "nested too deeply at byte \(offset)"
        case .trailingBytes(let count): "\(count) bytes after the end of the item"
        case .unexpected(let expected, let found): "expected \(expected), found \(found)"
        }
    }
}

/// Reads items in order and checks their types.
public struct CBORReader {
    /// The deepest nesting of arrays that is accepted.
    public static let depthLimit = 24
    private static let null: UInt8 = 0xF6

    private let input: [UInt8]
    private var offset = 0
    /// The offset of the last head that was read.
    private var start = 0
    private var depth = 0
    /// The number of unread elements of the innermost array.
    @usableFromInline var elementsLeft = 0

    init(_ input: [UInt8]) { self.input = input }

    var bytesLeft: Int { input.count - offset }

    // MARK: - Fields

    /// Whether all elements have been read. A field that a later version adds is missing in older records.
    @inlinable public var isAtEnd: Bool { elementsLeft == 0 }

    /// The next element, as the type that the caller needs.
    @inlinable public mutating func next<Value: CBORCodable>() throws(CBORError) -> Value {
        guard !isAtEnd else { throw missing(Value.self) }
        elementsLeft -= 1
        return try Value(item: &self)
    }

    /// The number with which a choice begins.
    public mutating func choice() throws(CBORError) -> Int { try next() }
    public mutating func bits() throws(CBORError) -> UInt64 { (try next() as Bits).value }
    public mutating func bytes() throws(CBORError) -> [UInt8] { (try next() as ByteString).bytes }

    // MARK: - Errors

    /// The error if the last item is not a value or a choice of this type.
    public func invalid(_ type: Any.Type) -> CBORError { mismatch("a valid \(type)") }

    func mismatch(_ expected: String) -> CBORError {
        var again = self
        again.offset = start
        let found = (try? CBORValue(item: &again))?.brief ?? "a malformed item"
        return .unexpected(expected: "\(expected) at byte \(start)", found: found)
    }

    @usableFromInline func missing(_ type: Any.Type) -> CBORError {
        .unexpected(expected: "\(type) at byte \(offset)", found: "the end of the array")
    }

    // MARK: - Items

    /// Reads a head. It also skips the content of a string.
    mutating func head() throws(CBORError) -> CBORHead {
        start = offset
        // Most heads are small numbers or begin short arrays. They have one byte and need no call of libcbor.
        if bytesLeft > 0, input[start] & 0x7F < 24 {
            offset += 1
            let first = input[start]
            if first < 24 { return .unsigned(UInt64(first)) }
            let count = Int(first & 0x7F)
            guard count <= bytesLeft else { throw .malformed(offset: start) }
            return .array(count: count)
        }
        let head = input.withUnsafeBufferPointer { [offset] buffer in
            glm_cbor_next(buffer.baseAddress?.advanced(by: offset), buffer.count - offset)
        }
        guard head.consumed > 0, head.consumed <= bytesLeft else { throw .malformed(offset: start) }
        offset += head.consumed
        switch UInt32(head.kind) {
        case GLM_CBOR_UNSIGNED.rawValue: return .unsigned(head.value)
        case GLM_CBOR_NEGATIVE.rawValue: return .negative(head.value)
        case GLM_CBOR_BYTES.rawValue: return .bytes(count: Int(head.value))
        case GLM_CBOR_TEXT.rawValue: return .text(count: Int(head.value))
        // Every element needs at least one byte, so a larger count is certainly wrong.
        case GLM_CBOR_ARRAY.rawValue where head.value <= bytesLeft:
            return .array(count: Int(head.value))
        case GLM_CBOR_BOOL.rawValue: return .bool(head.value != 0)
        case GLM_CBOR_NULL.rawValue: return .null
        default: throw .malformed(offset: start)
        }
    }

    /// Makes the last head the next one again.
    mutating func unreadHead() { offset = start }

    /// The content of the byte string whose head was read last.
    func content(_ count: Int) -> [UInt8] { Array(input[offset - count..<offset]) }

    /// The content of the text whose head was read last.
    func text(_ count: Int) throws(CBORError) -> String {
        let text = input.withUnsafeBufferPointer { buffer -> String? in
            let content = UnsafeBufferPointer(rebasing: buffer[offset - count..<offset])
            // ASCII is always valid, and this initializer is the faster one.
            return content.allSatisfy { $0 < 0x80 }
                ? String(decoding: content, as: UTF8.self)
                : String(validating: content, as: UTF8.self)
        }
        guard let text else { throw .malformed(offset: start) }
        return text
    }

    /// Reads the next item only if it is null.
    @usableFromInline mutating func skipNull() -> Bool {
        guard bytesLeft > 0, input[offset] == Self.null else { return false }
        offset += 1
        return true
    }

    /// - Returns: the number of unread elements of the outer array.
    @usableFromInline mutating func enterArray() throws(CBORError) -> Int {
        guard case .array(let count) = try head() else { throw mismatch("an array") }
        guard depth < Self.depthLimit else { throw .tooDeep(offset: start) }
        depth += 1
        defer { elementsLeft = count }
        return elementsLeft
    }

    /// Skips the elements that this version does not know. They must be well-formed too.
    @usableFromInline mutating func leaveArray(to outer: Int) throws(CBORError) {
        while !isAtEnd { _ = try next() as CBORValue }
        depth -= 1
        elementsLeft = outer
    }
}
