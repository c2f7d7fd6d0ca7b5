// The participants of the Raft log (thesis 4). Voters vote, and their copies count for commits. Learners only receive
// the log. Participants are a log entry like any other, but a node uses them as soon as they are in its log, committed
// or not. If that entry is truncated, the previous participants are in force again.
//
// Participants change by one voter at a time. Any majority before such a change shares a voter with any majority after
// it, so two leaders can never be elected in the same term.

public import Base

/// The voters and learners of a cluster.
public struct Participants: Hashable, Sendable {
    public let quorum: Quorum
    /// Sorted by name. Learners do not vote.
    public let learners: [NodeID]
    /// Voters and learners, sorted by name.
    public let all: [NodeID]
    /// The disk of each voter whose promises count in full. A voter without a disk is on probation. Nil if disks were
    /// never recorded: then every voter counts.
    public let disks: [NodeID: DiskID]?
    /// The number of the cluster; nil until the disks are recorded.
    public let cluster: ClusterNumber?

    /// Returns nil if there is no voter, as nothing could ever be committed, not even new participants. Duplicate names
    /// count once. A node that is both voter and learner is a voter. Disks of other nodes are dropped.
    public init?(
        voters: [NodeID], learners: [NodeID] = [], disks: [NodeID: DiskID]? = nil, cluster: ClusterNumber? = nil
    ) {
        guard !voters.isEmpty else { return nil }
        self.init(quorum: Quorum(voters: voters), learners: learners, disks: disks, cluster: cluster)
    }

    private init(quorum: Quorum, learners: [NodeID], disks: [NodeID: DiskID]?, cluster: ClusterNumber?) {
        self.cluster = cluster
        self.quorum = quorum
        self.learners = Set(learners).subtracting(quorum.voters).sorted()
        all = (quorum.voters + self.learners).sorted()
        self.disks = disks?.filter { quorum.contains($0.key) }
    }

    /// Whether a promise that the node keeps on that disk counts.
    func isIntact(_ node: NodeID, _ disk: DiskID?) -> Bool {
        guard let disks else { return true }
        return disk != nil && disks[node] == disk
    }

    /// Whether both have the same voters with the same disks.
    func countsLike(_ other: Participants) -> Bool {
        quorum == other.quorum && disks == other.disks
    }

    /// The participants of a node that waits to join a cluster: none.
    static let none = Participants(quorum: Quorum(voters: []), learners: [], disks: nil, cluster: nil)

    /// Sorted by name.
    public var voters: [NodeID] { quorum.voters }

    public func contains(_ node: NodeID) -> Bool { all.contains(node) }
}

extension Participants: CustomStringConvertible {
    public var description: String {
        let voters = "voters " + voters.map(\.name).joined(separator: ", ")
        guard !learners.isEmpty else { return voters }
        return "\(voters); learners " + learners.map(\.name).joined(separator: ", ")
    }
}

/// One change of the participants.
public enum ParticipantsChange: Hashable, Sendable {
    /// Write the participants in force into the log. From then on the log defines them, not the configuration file.
    case record
    case addLearner(NodeID)
    /// Make a learner a voter.
    case promote(NodeID)
    /// Make a voter a learner.
    case demote(NodeID)
    case remove(NodeID)
    /// Put these voters on probation: they have lost their votes and log entries.
    case distrust(Set<NodeID>)
    /// Count the promises of these voters again if they are stored on these disks.
    case trust([NodeID: DiskID])
    /// Record the voters' disks and the cluster's number for the first time. From then on the voters belong to this
    /// cluster.
    case form([NodeID: DiskID], ClusterNumber?)
}

extension Participants {
    /// The participants after a change, or the reason why the change is impossible.
    func after(_ change: ParticipantsChange) -> Result<Participants, RaftRefusal> {
        switch change {
        case .record: return .success(self)
        case .addLearner(let node):
            guard !contains(node) else { return .failure(.takesPartAlready(node)) }
            return .success(with(learners: learners + [node]))
        case .promote(let node):
            guard learners.contains(node) else { return .failure(.noLearner(node)) }
            return .success(with(voters: voters + [node]))
        case .demote(let node):
            guard quorum.contains(node) else { return .failure(.noVoter(node)) }
            return without(node, learners: learners + [node])
        case .remove(let node):
            guard contains(node) else { return .failure(.takesNoPart(node)) }
            return without(node, learners: learners.filter { $0 != node })
        case .distrust(let nodes):
            let left = disks?.filter { !nodes.contains($0.key) }
            return .success(with(disks: left))
        case .trust(let new):
            // A new disk counts only after the old one was removed by an earlier change.
            if let node = new.keys.sorted().first(where: { disks?[$0] != nil }) {
                return .failure(.alreadyTrusted(node))
            }
            let all = (disks ?? [:]).merging(new) { old, _ in old }
            return .success(with(disks: all))
        case .form(let disks, let number):
            return .success(Participants(quorum: quorum, learners: learners, disks: disks, cluster: number))
        }
    }

    /// The same participants with some parts replaced.
    func with(
        voters: [NodeID]? = nil, learners: [NodeID]? = nil, disks: [NodeID: DiskID]? = nil,
        cluster: ClusterNumber? = nil
    ) -> Participants {
        Participants(
            quorum: voters.map(Quorum.init) ?? quorum, learners: learners ?? self.learners,
            disks: disks ?? self.disks, cluster: cluster ?? self.cluster)
    }

    private func without(_ node: NodeID, learners: [NodeID]) -> Result<Participants, RaftRefusal> {
        let rest = voters.filter { $0 != node }
        guard !rest.isEmpty else { return .failure(.lastVoter(node)) }
        return .success(with(voters: rest, learners: learners))
    }
}
