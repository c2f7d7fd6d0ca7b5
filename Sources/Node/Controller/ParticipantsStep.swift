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

extension Controller {
    mutating func reconcileParticipants() {
        guard !underway.contains(.participants) else { return }
        if let due = participantsDue {
            guard due <= now else { return }
            participantsDue = nil
        }
        guard state.roster.isAgreed else { return enrol() }
        guard view.hasRecordedParticipants else { return change(.record) }
        guard view.participants == view.agreedParticipants else { return }
        let entries = state.roster.entries
        let step = VoterPolicy(voterLimit: NodeConfiguration.voterLimit).nextChange(
            of: view.participants,
            configured: entries.filter(\.mayVote).map(\.node.node),
            learning: entries.filter { !$0.mayVote }.map(\.node.node),
            leaving: Set(leaving.filter { !mayGo($0) }), healthy: healthyNodes,
            leader: local)
        if let step { change(step) }
    }

    // MARK: - The first roster

    /// Proposes the first roster from the configuration files. The wait for absent nodes is limited.
    private mutating func enrol() {
        let others = configuration.nodes.map(\.node).filter { $0 != local }
        let isComplete = others.allSatisfy { absentSince($0) == nil }
        guard isComplete || now >= reportTimes.since + timing.planGrace else {
            participantsDue = now + configuration.reportInterval
            return
        }
        propose(.enrol(configuration.nodes), about: .roster)
    }

    /// Records the keys of the nodes that have joined.
    mutating func reconcileKeys() {
        guard !view.nodes.keys.isEmpty else { return }
        let joined = state.roster.entries.compactMap { entry -> KeyedNode? in
            guard let key = view.nodes.keys[entry.node.node], entry.credential.awaits(key) else {
                return nil
            }
            return KeyedNode(entry.node.node, key: key)
        }
        if !joined.isEmpty { propose(.identify(joined), about: .keys) }
    }

    // MARK: - Voters and removed nodes

    /// The nodes that may have a vote. A voter loses its vote after an absence of `voterGrace`. A new voter must have
    /// been present for `voterTrial`.
    private var healthyNodes: Set<NodeID> {
        Set(
            state.roster.nodes.map(\.node).filter { node in
                if node == local { return true }
                guard let gone = absentSince(node) else {
                    let since = view.nodes.memberships[node]?.since ?? now
                    return view.participants.quorum.contains(node)
                        || since + configuration.voterTrial <= now
                }
                return view.participants.quorum.contains(node)
                    && now - gone < configuration.voterGrace
            })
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

    /// Why a generation must end: one of its nodes is revoked. Its engine may still answer, but must get no requests.
    func revokedRank(_ record: GroupRecord) -> EndReason? {
        guard record.phase == .running else { return nil }
        for departure in state.roster.departures where departure.credential.isRevoked {
            let node = departure.node.node
            guard let rank = record.launched?.rank(of: node) else { continue }
            return .revoked(RankPlace(rank, on: node))
        }
        return nil
    }
}

extension ReplicatedState {
    /// The running group in which the node holds a rank.
    func runningGroup(on node: NodeID) -> (group: GroupName, rank: NodeRank)? {
        for record in groups where record.phase == .running {
            if let rank = record.launched?.rank(of: node) { return (record.name, rank) }
        }
        return nil
    }
}
