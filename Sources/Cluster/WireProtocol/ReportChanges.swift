// The reports of all nodes, for a node that must answer a status request. The leader numbers the changes, so a later
// request returns only the newer ones.

import ClusterState
public import CBOR
public import Consensus

/// A position in the leader's numbered changes.
public struct ReportMark: Hashable, Sendable {
    /// Every leader starts to count again, so a number is valid only in its term.
    public let term: Term
    public let number: UInt64

    public init(term: Term, number: UInt64) {
        self.term = term
        self.number = number
    }
}

/// The answer to ``WireMessage/reportsWanted(after:)``.
public struct ReportChanges: Hashable, Sendable {
    /// The reader now knows all changes up to this mark. Nil if the sender is not the leader and sends only its own
    /// report.
    public let mark: ReportMark?
    /// Whether these are all reports. Then the reader discards all others.
    public let isWhole: Bool
    /// Sorted by node.
    public let reports: [NodeReport]

    public init(mark: ReportMark?, isWhole: Bool, reports: [NodeReport]) {
        self.mark = mark
        self.isWhole = isWhole
        self.reports = reports
    }
}

extension ReportMark: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(term, number) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(term: fields.next(), number: fields.next())
    }
}

extension ReportChanges: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(mark, isWhole, reports) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(mark: fields.next(), isWhole: fields.next(), reports: fields.next())
    }
}
