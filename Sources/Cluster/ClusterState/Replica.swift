// The tables of the state as rows of the store. A replica stores every row, and reads those that it understands. A row
// that it cannot read is missing from its state, but not from its store. So it stays equal to the others, and passes
// the row on. Protocols/wire.cddl lists the keys.

import Base
public import CBOR
import Planning
public import StateStore
import Supervision

/// The store of a node, and the state that it contains.
public struct Replica: Sendable {
    public private(set) var store = StateStore()
    public private(set) var state = ReplicatedState()
    /// The rows that this program cannot use, by key.
    public private(set) var unusable: [String: ValidationError] = [:]
    /// The keys of the usable rows of each table, sorted. They are in the same order as the rows in the state.
    private var keys: [[String]] = Table.all.map { _ in [] }

    public init() {}

    public init(_ store: StateStore) {
        self.store = store
        for write in store.contents { read(write) }
    }

    /// The roster in a store. The other rows are not decoded, because a long history takes time.
    public static func roster(in store: StateStore) -> Roster {
        var replica = Replica()
        for write in store.contents where ["roster", "member/", "departure/"].contains(where: write.key.hasPrefix) {
            replica.read(write)
        }
        return replica.state.roster
    }

    /// - Returns: whether the transaction has taken effect.
    @discardableResult
    public mutating func apply(_ transaction: Transaction) -> Bool {
        guard store.apply(transaction) else { return false }
        for write in transaction.writes { read(write) }
        return true
    }

    /// The unusable rows on which decisions depend, sorted. The others are only history.
    public var gaps: [String] {
        let historyTables = ["event/", "restart/", "tally/", "file-change/"]
        return unusable.keys.filter { key in !historyTables.contains(where: key.hasPrefix) }.sorted()
    }

    /// The transaction that makes `next` the state. It deletes the ``gaps``, because `next` was decided without them.
    public func transaction(to next: ReplicatedState) -> Transaction {
        let deletions = gaps.map { Write($0, nil) }
        let changes = Table.all.flatMap { $0.writes(state, next) }
        return Transaction(basedOn: store.version, writes: deletions + changes)
    }

    private mutating func read(_ write: Write) {
        let name = write.key.prefix { $0 != "/" }
        // A later version may have more tables.
        guard let table = Table.all.firstIndex(where: { $0.name == name }) else { return }
        // The search begins at the end, because most new rows come last.
        var index = keys[table].count
        while index > 0, keys[table][index - 1] >= write.key { index -= 1 }
        if index < keys[table].count, keys[table][index] == write.key {
            keys[table].remove(at: index)
            Table.all[table].remove(&state, index)
        }
        unusable[write.key] = nil
        guard let bytes = write.value else { return }
        if let error = Table.all[table].insert(&state, index, write.key, bytes) {
            unusable[write.key] = error
        } else {
            keys[table].insert(write.key, at: index)
        }
    }
}

/// The content of a snapshot.
extension ReplicatedState: CBORWrapper {
    public var wrapped: StateStore {
        var store = StateStore()
        store.apply(Replica().transaction(to: self))
        return store
    }

    public init(wrapped: StateStore) { self = Replica(wrapped).state }
}

/// One part of the state, and the keys of its rows.
private struct Table: Sendable {
    let name: String
    /// The rows that differ between two states.
    let writes: @Sendable (_ old: ReplicatedState, _ new: ReplicatedState) -> [Write]
    let insert: @Sendable (inout ReplicatedState, Int, String, [UInt8]) -> ValidationError?
    let remove: @Sendable (inout ReplicatedState, Int) -> Void

    static let all: [Table] = [
        row("wanted", \.isWanted),
        row("plan", \.plan) { $0?.validationError },
        row("maintenance", \.maintenance),
        row("pause", \.pause),
        row("fallback", \.fallback) { counterError(UInt64(truncatingIfNeeded: $0.failedReturns)) },
        row("clock", \.clock),
        list("wait", \.waits, key: { $0.key }),
        list("bad-time", \.badTimes, key: { $0.key }),
        row("failed-percent", \.userFailures),
        row("holder", \.addressHolder),
        row("term", \.electedTerm),
        row("leader", \.restartHistory.leader),
        row("present", \.present),
        row("unasked", \.unasked),
        row("service", \.service),
        row("sequence", \.nextSequence) { counterError($0) },
        row("roster", \.roster.serial) { counterError($0) },
        list("member", \.roster.entries, check: { $0.node.validationError }),
        list("departure", \.roster.departures, check: { $0.node.validationError }),
        list("addresses", \.addresses, key: { $0.node.name }),
        list("revision", \.revisions, key: { $0.number.key }, check: { counterError($0.number) }),
        row("file", \.file),
        list("file-change", \.fileChanges, key: { $0.number.key }, check: { counterError($0.number) }),
        list("group", \.groups, key: { $0.name.name }, check: { $0.validationError }),
        list("instance", \.instances, key: { "\($0.name) \($0.generation.value.key)" }, check: { $0.validationError }),
        list("taint", \.taints, key: { $0.key }),
        list("event", \.events, key: { $0.sequence.key }),
        list("restart", \.restartHistory.records, key: { $0.number.key }),
        list("tally", \.restartHistory.tallies, key: { $0.group.name }),
    ]

    /// A single value. Without its row, it is that of the first state.
    private static func row<Value: CBORCodable & Equatable & Sendable>(
        _ name: String, _ path: any WritableKeyPath<ReplicatedState, Value> & Sendable,
        check: @escaping @Sendable (Value) -> ValidationError? = { _ in nil }
    ) -> Table {
        Table(name: name) { old, new in
            old[keyPath: path] == new[keyPath: path] ? [] : [Write(name, new[keyPath: path].encoded)]
        } insert: { state, _, key, bytes in
            guard key == name else { return .wrongKey }
            guard let value = try? Value(decoding: bytes) as Value? else { return .unreadable }
            if let error = check(value) { return error }
            state[keyPath: path] = value
            return nil
        } remove: { state, _ in
            state[keyPath: path] = ReplicatedState()[keyPath: path]
        }
    }

    /// A list that is sorted by the keys of its rows. Without `key`, a row has its position as the key.
    private static func list<Row: CBORCodable & Equatable & Sendable>(
        _ name: String, _ path: any WritableKeyPath<ReplicatedState, [Row]> & Sendable,
        key: (@Sendable (Row) -> String)? = nil,
        check: @escaping @Sendable (Row) -> ValidationError? = { _ in nil }
    ) -> Table {
        Table(name: name) { oldState, newState in
            let old = oldState[keyPath: path]
            let new = newState[keyPath: path]
            guard old != new else { return [] }
            func rowKey(_ index: Int, in rows: [Row]) -> String {
                "\(name)/\(key?(rows[index]) ?? UInt64(index).key)"
            }
            // The old rows that no new row matches are deleted.
            var unmatched = Dictionary(old.indices.map { (rowKey($0, in: old), $0) }) { $1 }
            let changed = new.indices.compactMap { index -> Write? in
                let key = rowKey(index, in: new)
                if let oldIndex = unmatched.removeValue(forKey: key), old[oldIndex] == new[index] { return nil }
                return Write(key, new[index].encoded)
            }
            return unmatched.keys.sorted().map { Write($0, nil) } + changed
        } insert: { state, index, storedKey, bytes in
            guard let row = try? Row(decoding: bytes) else { return .unreadable }
            if let key, storedKey != "\(name)/\(key(row))" { return .wrongKey }
            if let error = check(row) { return error }
            state[keyPath: path].insert(row, at: index)
            return nil
        } remove: { state, index in
            state[keyPath: path].remove(at: index)
        }
    }
}

extension UInt64 {
    /// The number after a letter for its length: `a9`, `b10`. Such keys sort like their numbers.
    fileprivate var key: String {
        let digits = String(self)
        return "\(Unicode.Scalar(UInt8(ascii: "a") - 1 + UInt8(digits.utf8.count)))\(digits)"
    }
}
