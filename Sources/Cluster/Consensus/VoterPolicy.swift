// Which nodes should vote. More voters make commits slower but not safer, so most nodes of a large cluster are
// learners. If a voter is gone for good, a healthy learner replaces it. The policy returns one change. The leader
// proposes it and asks again once it is committed.

public import Base

/// Finds the next change towards the best set of voters.
public struct VoterPolicy: Hashable, Sendable {
    /// The largest number of voters.
    public var voterLimit: Int

    public init(voterLimit: Int = 5) {
        invariant(voterLimit > 0, "somebody must vote")
        self.voterLimit = voterLimit
    }

    /// The next change; nil if none is needed.
    ///
    /// - `configured`: the nodes that may vote, in the operator's order of preference.
    /// - `learning`: the nodes that may only learn.
    /// - `leaving`: the nodes that will leave soon. They lose their votes but still receive the log.
    /// - `healthy`: the nodes that have been present for some time. Leave out unstable nodes, as a node in this set may
    ///   take the place of a voter that is gone.
    ///
    /// A leader gives up its own vote last.
    public func nextChange(
        of participants: Participants, configured: [NodeID], learning: [NodeID] = [],
        leaving: Set<NodeID> = [], healthy: Set<NodeID>, leader: NodeID
    ) -> ParticipantsChange? {
        let kept = leaving.union(configured).union(learning)
        let known = Set(participants.all)
        if let newcomer = (configured + learning).first(where: { !known.contains($0) }) {
            return .addLearner(newcomer)
        }
        let wanted = wantedVoters(among: configured, healthy: healthy, voting: participants.quorum)
        let promoted = wanted.first { participants.learners.contains($0) }
        let dropped = participants.voters.filter { !wanted.contains($0) }
            .min { dropOrder($0, healthy, leader) < dropOrder($1, healthy, leader) }
        if let dropped, participants.voters.count > 1, promoted == nil || participants.voters.count >= voterLimit {
            return kept.contains(dropped) ? .demote(dropped) : .remove(dropped)
        }
        if let promoted { return .promote(promoted) }
        return participants.learners.first { !kept.contains($0) }.map { .remove($0) }
    }

    /// The voters to have, in this order: present voters, present learners, absent voters. Within each group, the
    /// operator's order holds.
    private func wantedVoters(among configured: [NodeID], healthy: Set<NodeID>, voting quorum: Quorum) -> [NodeID] {
        let present = configured.filter(healthy.contains)
        let absent = configured.filter { !healthy.contains($0) && quorum.contains($0) }
        let ranked = present.filter(quorum.contains) + present.filter { !quorum.contains($0) } + absent
        // Four voters with an absent one survive no further loss. The other three survive one.
        return Array(ranked.prefix(ranked.count == 4 && present.count == 3 ? min(3, voterLimit) : voterLimit))
    }

    /// Absent voters go first and the leader goes last. Others go by name.
    private func dropOrder(_ node: NodeID, _ healthy: Set<NodeID>, _ leader: NodeID) -> (Int, NodeID) {
        if node == leader { return (2, node) }
        return (healthy.contains(node) ? 1 : 0, node)
    }
}
