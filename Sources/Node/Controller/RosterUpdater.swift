// The leader changes the participants of the Raft log. The roster is what the operator wants, and the participants
// follow it one step at a time. A new node is first a learner, and may vote once it has the log. A removed node first
// loses its vote. It leaves once it has ended its shards and knows that it was removed.

import Base
import ClusterState
import Consensus
import Membership
import Planning
import Supervision
import WireProtocol

/// Records the leader, the present nodes and their keys, and changes the participants.
struct RosterUpdater: Sendable {
    /// The delay after a refused change. A node whose log is behind needs time to catch up.
    private static let retryDelay = Duration.seconds(1)

    /// The nodes whose stored state could not be checked when this leader began the cluster, or when it continued
    /// although most voters had lost their state.
    var unasked: [NodeID] = []
    /// When to compare the participants with the roster again even if nothing happened.
    private(set) var nextDeadline: Instant?

    /// Raft refused a change of the participants.
    mutating func changeRefused(at now: Instant) { nextDeadline = now + Self.retryDelay }

    /// Records that this node leads, which nodes are there, and their keys.
    func recordMembers(_ cluster: ClusterKnowledge, in next: inout ReplicatedState) {
        let stamp = cluster.stamp
        let known = Set(next.present)
        next.elected(cluster.local, term: cluster.term.value, unasked: unasked, stamp)
        let joined = cluster.view.contacts.names.filter { !known.contains($0) && cluster.absentSince($0) == nil }
        let lost = next.present.filter { cluster.absentSince($0) != nil }
        next.notePresence(joined: joined, lost: lost, stamp)
        if !next.roster.isAgreed, mayInitializeRoster(cluster) {
            next.initializeRoster(cluster.configuration.nodes)
        }
        recordKeys(cluster, in: &next, stamp)
    }

    /// The first roster comes from the configuration file. It waits for absent nodes only until `planGraceEnd`.
    private func mayInitializeRoster(_ cluster: ClusterKnowledge) -> Bool {
        let areAllPresent = cluster.configuration.nodes.allSatisfy { cluster.absentSince($0.node) == nil }
        return areAllPresent || cluster.now >= cluster.planGraceEnd
    }

    private func recordKeys(_ cluster: ClusterKnowledge, in next: inout ReplicatedState, _ stamp: Stamp) {
        guard !cluster.view.nodes.keys.isEmpty else { return }
        let keyed = next.roster.entries.compactMap { entry -> KeyedNode? in
            guard let key = cluster.view.nodes.keys[entry.node.node], entry.credential.awaits(key) else { return nil }
            return KeyedNode(entry.node.node, key: key)
        }
        if !keyed.isEmpty { next.identify(keyed, stamp) }
    }

    mutating func step(_ cluster: ClusterKnowledge, steps: inout StepQueue) {
        guard !steps.inFlight.contains(.participants) else { return }
        if let due = nextDeadline {
            guard due <= cluster.now else { return }
            nextDeadline = nil
        }
        guard cluster.state.roster.isAgreed else { return }
        guard cluster.view.hasRecordedParticipants else {
            steps.change(.record)
            return
        }
        guard cluster.view.participants == cluster.view.agreedParticipants else { return }
        if let step = VoterChanges(cluster: cluster).next { steps.change(step) }
    }
}

/// Compares the participants with the roster.
private struct VoterChanges: ClusterReader {
    let cluster: ClusterKnowledge

    var next: ParticipantsChange? {
        let entries = state.roster.entries
        let healthyNodes = Set(state.roster.nodes.map(\.node).filter(isHealthy))
        return VoterPolicy(voterLimit: NodeConfiguration.voterLimit).nextChange(
            of: view.participants,
            configured: entries.filter(\.mayVote).map(\.node.node),
            learning: entries.filter { !$0.mayVote }.map(\.node.node),
            leaving: Set(leaving.filter { !mayGo($0) }), healthy: healthyNodes,
            leader: local)
    }

    /// Whether a node may have a vote. A voter loses its vote after an absence of `voterGrace`. A new voter must have
    /// been present for `voterTrial`.
    private func isHealthy(_ node: NodeID) -> Bool {
        if node == local { return true }
        let hasVote = view.participants.quorum.contains(node)
        if let goneSince = absentSince(node) {
            return hasVote && now - goneSince < configuration.voterGrace
        }
        if hasVote { return true }
        let presentSince = view.nodes.memberships[node]?.since ?? now
        return presentSince + configuration.voterTrial <= now
    }

    /// The removed nodes that still participate in the log.
    private var leaving: [NodeID] {
        let members = Set(state.roster.entries.map(\.node.node))
        return view.participants.all.filter { !members.contains($0) }
    }

    /// Whether a removed node may leave the log. No running group may need it. If it is present, it must also have
    /// ended its shards and know that it was removed.
    private func mayGo(_ node: NodeID) -> Bool {
        guard !view.participants.quorum.contains(node), state.runningGroup(on: node) == nil else {
            return false
        }
        guard node != local, absentSince(node) == nil else { return true }
        guard let report = reports[node], report.applied >= view.agreed.rosterChangedAt else {
            return false
        }
        return report.shards.allSatisfy { $0.state.isOver }
    }
}

extension ReplicatedState {
    /// The running group in which the node holds a rank.
    func runningGroup(on node: NodeID) -> (group: GroupName, rank: NodeRank)? {
        for instance in running {
            if let rank = instance.rank(on: node) { return (instance.name, rank) }
        }
        return nil
    }
}
