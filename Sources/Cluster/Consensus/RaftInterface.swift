// The inputs and actions of the consensus machine. The machine emits `persist` for what must be on disk and gets
// `persisted` back. It holds back every message that depends on the write, so a caller cannot get the order wrong.

public import Base

/// An input of the consensus machine.
public enum RaftInput: Hashable, Sendable {
    /// The deadline has come. Early or repeated ticks do no harm.
    case tick
    case received(RaftMessage, from: NodeID)
    /// All writes up to this token are on disk.
    case persisted(PersistToken)
    /// Append this command if this node leads. The answer is `proposed` or `refused`.
    case propose([UInt8], ProposalID)
    /// Change the participants if this node leads. The answer is the same as for a proposal. It may take up to an
    /// election timeout if the voters must be asked first.
    case change(ParticipantsChange, ProposalID)
    /// Record the voters' disks now, if this node leads and they are not recorded. Something is about to be committed
    /// that a node with an older log must not undo.
    case form
    /// Hand leadership over to that voter; nil means the voter with the longest log. The answer is `transferred` or
    /// `refused`.
    case transferLeadership(to: NodeID?, ProposalID)
    /// Confirm that this node leads and that its applied state is current (a linearizable read). The answer is
    /// `readable` or `unreadable`.
    case read(ReadID)
    /// The application's state at that index, for log compaction.
    case compact(upTo: LogIndex, state: [UInt8])
    /// Membership believes that this node is gone. If it is the leader, the next election begins soon and not after a
    /// whole timeout. A wrong suspicion on a few nodes deposes nobody, as nodes that still hear from the leader refuse
    /// to vote.
    case leaderSuspected(NodeID)
}

/// What the consensus machine wants done.
public enum RaftAction: Hashable, Sendable {
    case send(RaftMessage, to: NodeID)
    case persist(PersistRequest)
    /// Apply this committed entry. Each index comes once and in order.
    case commit(LogEntry)
    /// Replace the application's state by this snapshot.
    case restore(Snapshot)
    /// The proposal was appended at this index and term. It is committed if the committed entry at that index has the
    /// same term. If that entry has another term, the proposal is lost.
    case proposed(ProposalID, LogIndex, Term)
    /// The proposal, change or transfer was refused or given up. It had no effect.
    case refused(ProposalID, RaftRefusal)
    /// The successor was told to campaign and has raised the term. This node no longer leads.
    case transferred(ProposalID)
    /// The read may be answered from the state after all commits so far.
    case readable(ReadID)
    case unreadable(ReadID, RaftRefusal)
    /// A message from that node was invalid and was dropped.
    case rejected(RaftRejection, from: NodeID)
    /// This node leads although too few voters are intact. These voters have lost their log or are unreachable.
    case resumed(without: [NodeID])
    /// This leader has found out something about the disk of a voter.
    case disk(NodeID, DiskUpdate)
    /// The role, the term or the known leader has changed.
    case roleChanged(RaftRole, Term, leader: NodeID?)
}

/// The role of a node in the current term.
public enum RaftRole: String, Hashable, Sendable {
    case follower, preCandidate, candidate, leader
}

/// The number of a write. It increases within one run of a node.
public struct PersistToken: Hashable, Comparable, Sendable {
    public let value: UInt64

    public init(_ value: UInt64) {
        self.value = value
    }

    public static func < (left: PersistToken, right: PersistToken) -> Bool {
        left.value < right.value
    }
}

/// Identifies a proposal. The caller chooses it.
public struct ProposalID: Hashable, Sendable {
    public let value: UInt64

    public init(_ value: UInt64) {
        self.value = value
    }
}

/// Identifies a read. The caller chooses it.
public struct ReadID: Hashable, Sendable {
    public let value: UInt64

    public init(_ value: UInt64) {
        self.value = value
    }
}

/// One write. The order is: snapshot, truncation, entries, hard state, then one flush.
public struct PersistRequest: Hashable, Sendable {
    public let token: PersistToken
    /// The snapshot to store. Log entries up to its index may be dropped afterwards.
    public let snapshot: Snapshot?
    /// Remove every entry from this index on before the new entries are appended.
    public let truncateFrom: LogIndex?
    public let entries: [LogEntry]
    public let hardState: HardState?

    public init(
        token: PersistToken, snapshot: Snapshot? = nil, truncateFrom: LogIndex? = nil,
        entries: [LogEntry] = [], hardState: HardState? = nil
    ) {
        self.token = token
        self.snapshot = snapshot
        self.truncateFrom = truncateFrom
        self.entries = entries
        self.hardState = hardState
    }
}

/// What a node finds on its disk when it starts.
public struct DurableState: Hashable, Sendable {
    public var hardState: HardState
    public var snapshot: Snapshot?
    /// Entries without gaps. The first one follows the snapshot, or has index 1.
    public var entries: [LogEntry]

    public init(hardState: HardState, snapshot: Snapshot?, entries: [LogEntry]) {
        self.hardState = hardState
        self.snapshot = snapshot
        self.entries = entries
    }

    public static let empty = DurableState(hardState: .initial, snapshot: nil, entries: [])
}
