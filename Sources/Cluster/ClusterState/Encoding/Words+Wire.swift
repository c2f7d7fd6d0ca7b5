// The encoding of names, numbers and times that all messages share.

public import Base
public import CBOR

/// A counter or an index with a type of its own.
public protocol WireNumber: CBORCodable {
    associatedtype Value: CBORCodable
    var value: Value { get }
    init(_ value: Value)
}

extension WireNumber {
    public func write(to output: inout CBORWriter) { value.write(to: &output) }
    public init(item: inout CBORReader) throws(CBORError) { self.init(try Value(item: &item)) }
}

extension Epoch: WireNumber {}
extension Generation: WireNumber {}
extension NodeRank: WireNumber {}

extension NodeID: CBORWrapper {
    public var wrapped: String { name }
    public init(wrapped: String) { self.init(wrapped) }
}

extension GroupName: CBORWrapper {
    public var wrapped: String { name }
    public init(wrapped: String) { self.init(wrapped) }
}

extension ClusterNumber: CBORWrapper {
    public var wrapped: Bits { Bits(value) }
    public init(wrapped: Bits) { self.init(wrapped.value) }
}

extension LogTime: CBORWrapper {
    public var wrapped: WallTime { stored }
    public init(wrapped: WallTime) { self.init(stored: wrapped) }
}

extension WallTime: CBORWrapper {
    public var wrapped: Int64 { millisecondsSinceEpoch }
    public init(wrapped: Int64) { self.init(millisecondsSinceEpoch: wrapped) }
}

/// Whole milliseconds, never negative.
extension Duration: CBORWrapper {
    public var wrapped: Int { Int(nanoseconds / 1_000_000) }
    public init(wrapped: Int) { self = .milliseconds(wrapped) }
}

extension Endpoint: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(host, port) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(host: fields.next(), port: fields.next())
    }
}

extension ShardID: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(group, generation, rank) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(group: fields.next(), generation: fields.next(), rank: fields.next())
    }
}

extension Role: CBORWrapper {}

extension CBORReader {
    /// The first 256 elements of a list. No correct node sends more.
    public mutating func nextShortened<Element: CBORCodable>() throws(CBORError) -> [Element] {
        Array((try next() as [Element]).prefix(256))
    }

    /// A text of at most `limit` code points. No correct node sends a longer one.
    public mutating func text(limit: Int = 20_000) throws(CBORError) -> String {
        (try next() as String).shortened(to: limit)
    }
}
