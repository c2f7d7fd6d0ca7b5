// The log in memory (§7): a snapshot, which replaces all entries up to its index, and the entries after it. Some
// entries before the snapshot stay for followers that are slightly behind. All indexes are those of the whole log. The
// log also knows the participants at each index, so truncation restores the earlier ones.

import Base

/// The snapshot and the entries around it.
struct RaftLog: Sendable {
    private(set) var snapshot: Snapshot?
    /// The index and term just before the first entry in memory. It is never beyond the snapshot.
    private var base: (index: LogIndex, term: Term)
    private var entries: [LogEntry] = []
    /// The indexes of the entries that hold participants, in order.
    private var participantsIndexes: [LogIndex] = []

    init(snapshot: Snapshot?, entries: [LogEntry]) {
        self.snapshot = snapshot
        base = (snapshot?.index ?? .zero, snapshot?.term ?? .zero)
        append(entries)
    }

    /// The last index that the snapshot covers; 0 without a snapshot.
    var snapshotIndex: LogIndex { snapshot?.index ?? .zero }
    var lastIndex: LogIndex { LogIndex(base.index.value + UInt64(entries.count)) }
    var lastTerm: Term { entries.last?.term ?? base.term }

    /// The term of the entry at that index; nil if the log has no such entry or has compacted it. Index 0 has term 0.
    func term(at index: LogIndex) -> Term? {
        if index == base.index { return base.term }
        return offset(of: index).map { entries[$0].term }
    }

    /// The entries of a range. All of them must be in memory.
    func entries(in range: ClosedRange<LogIndex>) -> ArraySlice<LogEntry> {
        guard let first = offset(of: range.lowerBound), let last = offset(of: range.upperBound) else {
            fatalError("log entries \(range) wanted, \(base.index.next)...\(lastIndex) are there")
        }
        return entries[first...last]
    }

    /// The entries from an index on, up to the byte limit, but at least one if there is one.
    func entries(from index: LogIndex, bytesLimit: Int) -> [LogEntry] {
        guard let first = offset(of: index) else { return [] }
        var bytes = 0
        var end = first
        while end < entries.count {
            bytes += entries[end].payload.byteCount
            if bytes > bytesLimit && end > first { break }
            end += 1
        }
        return Array(entries[first..<end])
    }

    // MARK: - Participants

    /// The newest participants in the log, committed or not, with their index; nil if there are none.
    var participants: (index: LogIndex, participants: Participants)? {
        participants(upTo: lastIndex)
    }

    /// The newest participants up to an index.
    func participants(upTo index: LogIndex) -> (index: LogIndex, participants: Participants)? {
        if let place = participantsIndexes.last(where: { $0 <= index }),
            let offset = offset(of: place),
            case .participants(let participants) = entries[offset].payload
        {
            return (place, participants)
        }
        return snapshot?.participants.map { (snapshotIndex, $0) }
    }

    // MARK: - Changes

    /// Appends entries. They must follow the last one without a gap, and their terms must not decrease.
    mutating func append(_ new: some Sequence<LogEntry>) {
        for entry in new {
            invariant(
                entry.index == lastIndex.next && entry.term >= lastTerm,
                "entry \(entry.index) of term \(entry.term) cannot follow entry \(lastIndex) of " + "term \(lastTerm)")
            entries.append(entry)
            if case .participants = entry.payload { participantsIndexes.append(entry.index) }
        }
    }

    /// Removes every entry from that index on.
    mutating func truncate(from index: LogIndex) {
        guard let first = offset(of: index) else { return }
        entries.removeSubrange(first...)
        participantsIndexes.removeAll { $0 >= index }
    }

    /// Replaces the entries up to an index by the application's state. The last `tailLimit` of them stay in memory.
    mutating func compact(upTo index: LogIndex, state: [UInt8], keeping tailLimit: Int) -> Snapshot {
        guard let last = offset(of: index) else {
            fatalError(
                "a snapshot of \(index) lies outside of the log's entries " + "\(base.index.next)...\(lastIndex)")
        }
        let snapshot = Snapshot(
            index: index, term: entries[last].term, state: state, participants: participants(upTo: index)?.participants)
        let dropped = max(0, last + 1 - tailLimit)
        if dropped > 0 {
            base = (entries[dropped - 1].index, entries[dropped - 1].term)
            entries.removeFirst(dropped)
        }
        participantsIndexes.removeAll { $0 <= index }
        self.snapshot = snapshot
        return snapshot
    }

    private func offset(of index: LogIndex) -> Int? {
        guard index > base.index, index <= lastIndex else { return nil }
        return Int(index.value - base.index.value) - 1
    }
}

extension LogEntry.Payload {
    /// The size that counts against the byte limit of an append.
    fileprivate var byteCount: Int {
        switch self {
        case .leadership: 0
        case .command(let bytes): bytes.count
        case .participants(let participants):
            participants.all.reduce(0) { $0 + $1.name.utf8.count }
        }
    }
}
