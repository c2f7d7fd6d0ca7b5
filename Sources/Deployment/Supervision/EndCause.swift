// The cause of a generation's end. A group always restarts on all its nodes together, so a generation has one cause for
// all its ranks.

public import Base
public import Diagnosis

/// Why a generation ended.
public struct EndCause: Hashable, Sendable {
    public enum Kind: String, Codable, Hashable, Sendable, CaseIterable {
        /// A shard ended by itself or stopped answering.
        case failure
        /// The node of a rank is gone.
        case nodeLost
        /// The plan changed the launch of this group.
        case planChanged
        /// The operator stopped or restarted the group.
        case byOperator
        /// Another group that this group needs has ended: the owner of the transfer store.
        case dependency
    }

    public let kind: Kind
    /// The description for people, with node and rank.
    public let why: String
    /// The rank that failed first and its node, if known.
    public let node: NodeID?
    public let rank: NodeRank?
    /// The last lines in the log of that rank.
    public var logTail: [String]
    /// The diagnosis from the logs of all ranks. Nil if the logs show nothing.
    public var diagnosis: FailureDiagnosis?
    /// For `dependency`: the group whose end caused this end.
    public let owner: GroupName?

    /// The end of a group because another group ended.
    public init(endOf owner: GroupName, why: String) {
        self.init(.dependency, why: why, owner: owner)
    }

    public init(
        _ kind: Kind, why: String, node: NodeID? = nil, rank: NodeRank? = nil,
        logTail: [String] = [], diagnosis: FailureDiagnosis? = nil, owner: GroupName? = nil
    ) {
        self.kind = kind
        self.why = why
        self.node = node
        self.rank = rank
        self.logTail = logTail
        self.owner = owner
        self.diagnosis = diagnosis
    }

    /// Limits for showing a log to an operator.
    private static let quotedLines = 3
    private static let quotedCharacters = 200

    /// The end of the failed rank's log, for people. Empty if there is no log.
    public var quotedLog: [String] {
        logTail.suffix(Self.quotedLines).map { $0.shortened(to: Self.quotedCharacters) }
    }

    /// What happened, and the diagnosis in one line.
    public var summary: String {
        let summary = diagnosis?.summary ?? ""
        return summary.isEmpty ? why : "\(why); first: \(summary)"
    }

    /// Only failures of the engine count for the backoff and the restart budget. If a node is lost, the group waits for
    /// it. An intended end is not a failure.
    public var isFailure: Bool { kind == .failure }

    /// Whether all ranks were healthy when the generation ended. Then rank 0 can still finish its current requests.
    public var leavesEngineSound: Bool {
        switch kind {
        case .failure, .nodeLost: false
        case .planChanged, .byOperator, .dependency: true
        }
    }
}
