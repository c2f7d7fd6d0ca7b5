// How a write changes the state on disk. The real store and the simulated disks share this definition.

import Base

extension DurableState {
    /// Applies a write of the Raft machine. Stops the process if the write would leave a gap in the log.
    public mutating func apply(_ request: PersistRequest) {
        let before = lastIndex
        invariant(applyIfFitting(request), "write \(request.token.value) leaves a gap after entry \(before)")
    }

    /// Applies a write in this order: snapshot, truncation, entries, hard state.
    /// - Returns: false if the entries would leave a gap. The state must not be used then.
    public mutating func applyIfFitting(_ request: PersistRequest) -> Bool {
        if let new = request.snapshot {
            entries.removeAll { $0.index <= new.index }
            snapshot = new
        }
        if let first = request.truncateFrom {
            entries.removeAll { $0.index >= first }
        }
        for entry in request.entries {
            guard entry.index == lastIndex.next else { return false }
            entries.append(entry)
        }
        if let hardState = request.hardState {
            self.hardState = hardState
        }
        return true
    }

    /// The index of the last entry, or of the snapshot if no entry follows it.
    public var lastIndex: LogIndex {
        entries.last?.index ?? snapshot?.index ?? .zero
    }
}
