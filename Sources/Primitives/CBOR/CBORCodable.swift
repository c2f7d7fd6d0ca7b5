// Converts values to CBOR (RFC 8949) and back. A record is an array of its fields. A choice is an array that begins
// with its number. A reader ignores the elements after the last one that it knows, so a newer version can add fields.

/// A value that is one CBOR item.
public protocol CBORCodable {
    /// Writes exactly one item.
    func write(to output: inout CBORWriter)
    /// Reads exactly one item.
    init(item: inout CBORReader) throws(CBORError)
}

extension CBORCodable {
    public var encoded: [UInt8] {
        var output = CBORWriter()
        write(to: &output)
        return output.bytes
    }

    /// - Throws: ``CBORError`` if the bytes are not exactly one valid value of this type.
    public init(decoding bytes: [UInt8]) throws(CBORError) {
        var input = CBORReader(bytes)
        try self.init(item: &input)
        guard input.bytesLeft == 0 else { throw .trailingBytes(count: input.bytesLeft) }
    }
}

/// A record or a choice.
public protocol CBORRecord: CBORCodable {
    /// Reads the elements of the array in order, each with ``CBORReader/next()``.
    init(fields: inout CBORReader) throws(CBORError)
}

extension CBORRecord {
    @inlinable public init(item: inout CBORReader) throws(CBORError) {
        let outer = try item.enterArray()
        try self.init(fields: &item)
        try item.leaveArray(to: outer)
    }
}

/// A value that is encoded as one other value, such as an identifier.
public protocol CBORWrapper: CBORCodable {
    associatedtype Wrapped: CBORCodable
    var wrapped: Wrapped { get }
    /// Nil if the wrapped value is not valid for this type.
    init?(wrapped: Wrapped)
}

extension CBORWrapper {
    @inlinable public func write(to output: inout CBORWriter) { wrapped.write(to: &output) }

    @inlinable public init(item: inout CBORReader) throws(CBORError) {
        guard let value = Self(wrapped: try Wrapped(item: &item)) else {
            throw item.invalid(Self.self)
        }
        self = value
    }
}

extension CBORWrapper where Self: RawRepresentable {
    @inlinable public var wrapped: RawValue { rawValue }
    @inlinable public init?(wrapped: RawValue) { self.init(rawValue: wrapped) }
}

// MARK: - Numbers

/// A number that uses all 64 bits, such as a hash or a random identifier.
public struct Bits: CBORCodable {
    public let value: UInt64

    public init(_ value: UInt64) { self.value = value }
    public func write(to output: inout CBORWriter) { output.head(.unsigned(value)) }

    public init(item: inout CBORReader) throws(CBORError) {
        guard case .unsigned(let value) = try item.head() else {
            throw item.mismatch("an unsigned")
        }
        self.value = value
    }
}

/// A counter, at most 2^63 - 1. This limit keeps another node from making the next increment overflow.
extension UInt64: CBORCodable {
    public func write(to output: inout CBORWriter) { output.head(.unsigned(self)) }

    public init(item: inout CBORReader) throws(CBORError) {
        self = try Bits(item: &item).value
        guard self <= Int64.max else { throw item.mismatch("a counter") }
    }
}

/// A count or an index. A negative number is written as 0. Reading limits it to 2^53, so adding to it is safe.
extension Int: CBORWrapper {
    public var wrapped: UInt64 { UInt64(clamping: self) }
    public init?(wrapped: UInt64) { self.init(Swift.min(wrapped, 1 << 53)) }
}

extension UInt16: CBORWrapper {
    public var wrapped: UInt64 { UInt64(self) }
    public init?(wrapped: UInt64) { self.init(exactly: wrapped) }
}

extension Int64: CBORCodable {
    public func write(to output: inout CBORWriter) {
        output.head(self < 0 ? .negative(UInt64(-1 - self)) : .unsigned(UInt64(self)))
    }

    public init(item: inout CBORReader) throws(CBORError) {
        switch try item.head() {
        case .unsigned(let number) where number <= Int64.max: self = Int64(number)
        case .negative(let number) where number <= Int64.max: self = -1 - Int64(number)
        default: throw item.mismatch("a signed integer")
        }
    }
}

extension Int32: CBORWrapper {
    public var wrapped: Int64 { Int64(self) }
    public init?(wrapped: Int64) { self.init(exactly: wrapped) }
}

// MARK: - Other basic types

extension Bool: CBORCodable {
    public func write(to output: inout CBORWriter) { output.head(.bool(self)) }

    public init(item: inout CBORReader) throws(CBORError) {
        guard case .bool(let value) = try item.head() else { throw item.mismatch("a boolean") }
        self = value
    }
}

extension String: CBORCodable {
    public func write(to output: inout CBORWriter) {
        var text = self
        text.withUTF8 { content in
            output.head(.text(count: content.count))
            output.append(content)
        }
    }

    public init(item: inout CBORReader) throws(CBORError) {
        guard case .text(let count) = try item.head() else { throw item.mismatch("a text") }
        self = try item.text(count)
    }
}

/// Bytes that are encoded as one string, not as a list of numbers.
public struct ByteString: CBORCodable {
    public let bytes: [UInt8]

    public init(_ bytes: [UInt8]) { self.bytes = bytes }

    public func write(to output: inout CBORWriter) {
        output.head(.bytes(count: bytes.count))
        bytes.withUnsafeBufferPointer { output.append($0) }
    }

    public init(item: inout CBORReader) throws(CBORError) {
        guard case .bytes(let count) = try item.head() else { throw item.mismatch("a byte string") }
        bytes = item.content(count)
    }
}

extension Optional: CBORCodable where Wrapped: CBORCodable {
    @inlinable public func write(to output: inout CBORWriter) {
        if let self { self.write(to: &output) } else { output.head(.null) }
    }

    @inlinable public init(item: inout CBORReader) throws(CBORError) {
        self = item.skipNull() ? .none : .some(try Wrapped(item: &item))
    }
}

extension Array: CBORCodable, CBORRecord where Element: CBORCodable {
    @inlinable public func write(to output: inout CBORWriter) {
        output.head(.array(count: count))
        for element in self { element.write(to: &output) }
    }

    @inlinable public init(fields: inout CBORReader) throws(CBORError) {
        self.init()
        // The count comes from untrusted input, so it must not decide how much is allocated.
        if !fields.isAtEnd { reserveCapacity(Swift.min(fields.elementsLeft, 32)) }
        while !fields.isAtEnd { append(try fields.next()) }
    }
}
