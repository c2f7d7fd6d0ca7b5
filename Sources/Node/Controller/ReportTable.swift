// The reports of all nodes, as the leader has them. Every node reports only to the leader. Another node requests the
// reports when a person asks it for a status. The leader numbers the changes and keeps no list of readers: a reader
// sends the number of the last change that it knows.

import Base
import Consensus
import WireProtocol

/// The newest report of each node, as the leader has them.
struct ReportTable: Sendable {
    private let term: Term
    private(set) var all: [NodeID: NodeReport] = [:]
    private var changedAt: [NodeID: UInt64] = [:]
    private var lastChange: UInt64 = 0
    /// The number of the last change that removed a report. A reader with an older mark gets all remaining reports.
    private var removedAt: UInt64 = 0

    init(term: Term) {
        self.term = term
    }

    subscript(node: NodeID) -> NodeReport? {
        get { all[node] }
        set {
            guard all[node] != newValue else { return }
            lastChange += 1
            all[node] = newValue
            if newValue == nil {
                changedAt[node] = nil
                removedAt = lastChange
            } else {
                changedAt[node] = lastChange
            }
            invariant(changedAt.count == all.count, "\(all.count) reports have \(changedAt.count) change numbers")
        }
    }

    /// The changes for a reader that knows the reports up to `mark`. Nil stands for a reader that knows none.
    func changes(after mark: ReportMark?) -> ReportChanges {
        let newest = ReportMark(term: term, number: lastChange)
        guard let mark, mark.term == term, mark.number >= removedAt else {
            return ReportChanges(mark: newest, isWhole: true, reports: all.keys.sorted().compactMap { all[$0] })
        }
        let changed = changedAt.filter { $0.value > mark.number }.map(\.key)
        return ReportChanges(mark: newest, isWhole: false, reports: changed.sorted().compactMap { all[$0] })
    }
}
