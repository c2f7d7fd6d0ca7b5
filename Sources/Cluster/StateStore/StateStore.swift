// What Raft replicates: a table of rows, as in etcd. The leader decides and commits the resulting rows. A replica only
// stores them, and does not need to understand them. So all replicas stay equal, even if their programs have different
// rules. This target imports nothing that could decide.

import Base
public import CBOR

/// One entry of the log: rows that change together.
public struct Transaction: Hashable, Sendable {
    /// The version of the store from which the leader has decided.
    public let basedOn: UInt64
    public let writes: [Write]

    public init(basedOn: UInt64, writes: [Write]) {
        (self.basedOn, self.writes) = (basedOn, writes)
    }
}

/// The new content of one row.
public struct Write: Hashable, Sendable {
    public let key: String
    /// Nil deletes the row.
    public let value: [UInt8]?

    public init(_ key: String, _ value: [UInt8]?) {
        (self.key, self.value) = (key, value)
    }
}

/// The rows of a replica.
public struct StateStore: Hashable, Sendable {
    /// The number of transactions that have taken effect.
    public private(set) var version: UInt64 = 0
    public private(set) var rows: [String: [UInt8]] = [:]
    /// The sum of the hashes of all rows, so that a write costs only the hashes of its own row.
    private var checksum: UInt64 = 0

    public init() {}

    /// Equal stores have equal digests. It finds accidents, and is no protection against an attacker.
    public var digest: UInt64 { checksum &+ version }

    /// All rows, sorted by key.
    public var contents: [Write] { rows.keys.sorted().map { Write($0, rows[$0]) } }

    /// Stores the writes, if the transaction is based on the current version.
    /// - Returns: whether it has taken effect.
    @discardableResult
    public mutating func apply(_ transaction: Transaction) -> Bool {
        guard transaction.basedOn == version, version < Int64.max else { return false }
        version += 1
        for write in transaction.writes { store(write) }
        return true
    }

    private mutating func store(_ write: Write) {
        func hash(_ value: [UInt8]?) -> UInt64 { value.map { (write.key.utf8 + $0).fnv1a } ?? 0 }
        checksum = checksum &- hash(rows[write.key]) &+ hash(write.value)
        rows[write.key] = write.value
    }
}

// MARK: - Encoding

extension Transaction: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(basedOn, writes) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(basedOn: fields.next(), writes: fields.next())
    }
}

extension Write: CBORRecord {
    public func write(to output: inout CBORWriter) {
        output.record(key, value.map(ByteString.init))
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(fields.next(), (fields.next() as ByteString?)?.bytes)
    }
}

/// The content of a snapshot.
extension StateStore: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(version, contents) }

    public init(fields: inout CBORReader) throws(CBORError) {
        version = try fields.next()
        for write in try fields.next() as [Write] { store(write) }
    }
}
