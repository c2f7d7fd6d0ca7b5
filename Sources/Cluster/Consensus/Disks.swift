// The identity of the disk behind a vote or an acknowledgement. A voter that comes back under its old name with another
// disk has lost its votes and log entries. So each such message names the disk that stores the promise, and the
// participants entry in the log names the disk of each voter whose promises count.

import Base

/// The identity of one state directory. It is drawn at random when the directory is made.
public struct DiskID: Hashable, Comparable, Sendable, CustomStringConvertible {
    public let value: UInt64

    public init(_ value: UInt64) {
        self.value = value
    }

    public static func < (left: DiskID, right: DiskID) -> Bool { left.value < right.value }

    public var description: String { value.hexadecimal }
}

/// The disk on which a node keeps its promises, and the current run of the node.
public struct DiskStamp: Hashable, Sendable {
    public let disk: DiskID
    /// A number drawn at every start. Within one run, a log never becomes shorter than the node has acknowledged.
    public let runID: UInt64

    public init(disk: DiskID, runID: UInt64) {
        self.disk = disk
        self.runID = runID
    }
}

/// What a leader has found out about the disk of a voter.
public enum DiskUpdate: Hashable, Sendable {
    /// The voter has a new disk and has lost its votes and log entries.
    case replaced
    /// The log lacks entries that the voter had acknowledged: an older copy of the state directory was restored.
    case rolledBack
    /// The voter's promises count in full from now on.
    case trusted
}

extension DiskUpdate: CustomStringConvertible {
    public var description: String {
        switch self {
        case .replaced: "has a new state directory. \(Self.probation)"
        case .rolledBack:
            "lacks log entries that it had confirmed: an older copy of its state directory was restored. "
                + Self.probation
        case .trusted: "has caught up with the log. Its vote counts in full"
        }
    }

    private static let probation =
        "It is on probation: its vote does not count in full until it has caught up with the log"
}

extension RaftMessage.Kind {
    /// Whether the message is a vote or an acknowledgement, on which others rely.
    var isPromise: Bool {
        switch self {
        case .preVoteReply, .voteReply, .appendReply, .snapshotReply: true
        case .preVoteRequest, .voteRequest, .append, .installSnapshot, .snapshotPiece, .snapshotPieceReply, .timeoutNow:
            false
        }
    }
}
