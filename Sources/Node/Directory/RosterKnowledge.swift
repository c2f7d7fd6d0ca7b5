// Nodes send one another the roster. A node that was absent learns the changes from any other node. Otherwise it might
// not know the node that leads now.
//
// These messages decide nothing. They may be forged, so they only add contacts, and never close a stream. A node that
// learns of its removal declares no other node dead, and ends the shards that are over. Only the log makes a node a
// member or removes its vote.

import Base
import ClusterState
import Consensus
import Membership
import WireProtocol

/// The knowledge of a node about the roster, besides the applied log.
struct RosterKnowledge: Equatable, Sendable {
    struct Received: Equatable, Sendable {
        let roster: RosterUpdate
        let sender: NodeID
    }

    /// The addresses and keys that a received roster has for the nodes that this node did not reach.
    struct Trial: Equatable, Sendable {
        let roster: RosterUpdate
        let until: Instant
    }

    /// The roster on disk at the start, committed or not. Nil once this node has caught up.
    var onDisk: Roster?
    /// The newest roster received from another node, if it is newer than the applied one.
    var update: Received?
    /// The last trial. It stays for the cooldown after it.
    var trial: Trial?
    /// The newest received roster that does not contain this node.
    var removal: Received?
    /// The last generation of each group that is over, according to other nodes.
    var fences: [GroupName: Generation] = [:]
    /// When each removed node was last told of its removal, because it still sent SWIM messages.
    var removalSentAt: [NodeID: Instant] = [:]
}

extension Directory {
    /// The data from which the contacts are computed.
    struct Sources: Equatable, Sendable {
        let serial: UInt64
        let serialOnDisk: UInt64?
        let participants: Participants
        let agreedParticipants: Participants
        let update: RosterUpdate?
        let trial: RosterUpdate?
        /// The term in which this node leads. Nil if another node leads.
        let leads: Term?
        let shutOut: NodeID?
    }

    /// The newest roster in this node's own log.
    var ownRoster: Roster {
        guard let onDisk = nodes.roster.onDisk, onDisk.serial > state.roster.serial else {
            return state.roster
        }
        return onDisk
    }

    /// Computes the contacts again if their sources have changed.
    mutating func refreshContacts() {
        if view.agreed.isCaughtUp { nodes.roster.onDisk = nil }
        forgetOldRevocations()
        forgetOldUpdates()
        let update = nodes.roster.update.flatMap { isSuspect($0.sender) ? nil : $0.roster }
        let trial = advanceTrial(of: update)
        let current = Sources(
            serial: state.roster.serial, serialOnDisk: nodes.roster.onDisk?.serial,
            participants: view.participants, agreedParticipants: view.agreedParticipants,
            update: update, trial: trial,
            leads: view.leader.flatMap { $0.node == local ? $0.term : nil },
            shutOut: ownRevocation?.node)
        guard current != sources else { return }
        let isFirst = sources == nil
        if current.serial != sources?.serial { nodesDifference = compareNodes() }
        sources = current
        let before = nodes.contacts
        nodes.contacts = Contacts(
            file: configuration.nodes, roster: ownRoster, update: current.update,
            participants: [current.participants, current.agreedParticipants])
        if let trial { nodes.contacts.prefer(trial) }
        if let node = current.shutOut {
            nodes.contacts.credentials[node] = Credential(isRevoked: true)
        }
        if nodes.contacts != before || isFirst {
            otherNames = others.map(\.node)
            drive(.configure(otherNames))
            actions.append(.connect(to: others, accepting: departed))
        }
        guard state.roster.isAgreed else { return }
        // Only participants receive the log, so the leader sends the roster to all nodes.
        guard current.leads == nil else { return broadcastRoster() }
        // An added node accepts no stream from a leader that its file does not name, until it has the roster.
        for node in otherNames where !before.contains(node) { sendRoster(to: node) }
    }

    /// The leader may have got another address or key during the absence of this node. So a node without a leader tries
    /// those of a newer roster for one turn. In its cooldown, the true nodes connect if that roster was forged.
    /// - Returns: the addresses and keys that count now.
    private mutating func advanceTrial(of update: RosterUpdate?) -> RosterUpdate? {
        if let trial = nodes.roster.trial, trial.until + Turn.cooldown <= now {
            nodes.roster.trial = nil
        }
        guard let update, update.serial > ownRoster.serial else { return nil }
        if nodes.roster.trial == nil, view.leader == nil {
            let reached = Set(logSurvey.reported.keys).union([local])
            var roster = RosterUpdate(
                serial: update.serial, nodes: update.nodes.filter { !reached.contains($0.node) }, fences: [])
            roster.credentials = update.credentials.filter {
                !reached.contains($0.key) && !$0.value.isRevoked
            }
            nodes.roster.trial = .init(roster: roster, until: now + Turn.duration)
        }
        return nodes.roster.trial.flatMap { now < $0.until ? $0.roster : nil }
    }

    /// The nodes that this node connects to and accepts streams from.
    var others: [ConfiguredNode] { nodes.contacts.everyone.filter { $0.node != local } }

    /// The removed nodes. This node still accepts their streams, to tell them that they were removed.
    var departed: [ConfiguredNode] { nodes.contacts.departed.filter { $0.node != local } }

    // MARK: - Sending the roster

    private mutating func broadcastRoster() {
        send(.roster(rosterUpdate(forMembers: true)), to: otherNames)
        send(.roster(rosterUpdate(forMembers: false)), to: departed.map(\.node))
    }

    mutating func sendRoster(to node: NodeID) {
        guard state.roster.isAgreed else { return }
        send(.roster(rosterUpdate(forMembers: nodes.contacts.contains(node))), to: [node])
    }

    /// The roster that this node has applied. Removed nodes also get the last generation of each group that is over.
    private func rosterUpdate(forMembers isForMembers: Bool) -> RosterUpdate {
        var fences: [RosterUpdate.Fence] = []
        if !isForMembers {
            fences = state.groups.map { record in
                let running = state.running.filter { $0.name == record.name }.map(\.generation).min()
                return RosterUpdate.Fence(
                    group: record.name, generation: running.map { Generation($0.value - 1) } ?? record.lastGeneration)
            }
        }

        var update = RosterUpdate(serial: state.roster.serial, nodes: nodes.contacts.everyone, fences: fences)
        update.credentials = state.roster.credentials.mapValues {
            Credential(key: $0.key, isRevoked: $0.isRevoked)
        }
        return update
    }

    /// A removed node that still sends SWIM messages does not know of its removal yet.
    mutating func resendRemoval(_ node: NodeID) {
        guard nodes.contacts.departed.contains(where: { $0.node == node }),
            nodes.roster.removalSentAt[node].map({ now - $0 >= .seconds(1) }) ?? true
        else { return }
        nodes.roster.removalSentAt[node] = now
        sendRoster(to: node)
    }

    // MARK: - Receiving a roster

    mutating func received(_ update: RosterUpdate, from sender: NodeID) {
        guard update.serial > 0, update.serial >= state.roster.serial else { return }
        if update.nodes.contains(where: { $0.node == local }) {
            receivedMembers(update, from: sender)
        } else if !state.roster.contains(local) || update.serial > state.roster.serial {
            receivedRemoval(update, from: sender)
        }
    }

    private mutating func receivedMembers(_ update: RosterUpdate, from sender: NodeID) {
        if let removal = nodes.roster.removal, update.serial > removal.roster.serial {
            nodes.roster.removal = nil
        }
        // A node that was revoked during the absence of this node must not keep it from the leader.
        for node in ownRoster.nodes.map(\.node)
        where view.leader == nil && update.serial > ownRoster.serial && update.credentials[node]?.isRevoked == true {
            revoke(node, by: sender)
        }
        guard update.serial > max(state.roster.serial, nodes.roster.update?.roster.serial ?? 0) else {
            return
        }
        nodes.roster.update = .init(roster: update, sender: sender)
    }

    private mutating func receivedRemoval(_ update: RosterUpdate, from sender: NodeID) {
        guard update.serial >= nodes.roster.removal?.roster.serial ?? 0 else { return }
        // A report that does not count would be discarded together with the one that does.
        guard nodes.roster.removal == nil || !isIgnored(sender) else { return }
        if nodes.roster.removal == nil {
            let text =
                hasTakenPart
                ? "\(sender) reports that this node was removed from the cluster. This node starts no "
                    + "shards, and stops those of ended generations"
                : "this node has reached \(sender), and waits to be added to the cluster"
            log(.warning, text)
        }
        nodes.roster.removal = .init(roster: update, sender: sender)
        for fence in update.fences {
            nodes.roster.fences[fence.group] = max(nodes.roster.fences[fence.group] ?? .none, fence.generation)
        }
    }

    /// Whether a roster from that node no longer counts. It may be forged, with a serial that the log never reaches.
    private func isIgnored(_ sender: NodeID) -> Bool {
        followsAnother(than: sender) || isSuspect(sender)
    }

    private func followsAnother(than node: NodeID) -> Bool {
        view.leader.map { $0.node != node && $0.term == view.agreed.term } == true
    }

    /// Whether the node is accused, or may be an invention of the accused node.
    private func isSuspect(_ node: NodeID) -> Bool {
        accused.map { $0 == node || !ownRoster.contains(node) } == true
    }

    /// Discards received rosters once the log has the same or a newer one.
    private mutating func forgetOldUpdates() {
        if let update = nodes.roster.update,
            update.roster.serial <= state.roster.serial || followsAnother(than: update.sender)
        {
            nodes.roster.update = nil
        }
        if let removal = nodes.roster.removal, removal.roster.serial > state.roster.serial, isIgnored(removal.sender) {
            (nodes.roster.removal, nodes.roster.fences) = (nil, [:])
        }
        if let removal = nodes.roster.removal, state.roster.serial > removal.roster.serial, state.roster.contains(local)
        {
            nodes.roster.removal = nil
            log(.info, "this node was taken into the cluster again")
        }
    }

    // MARK: - Nodes outside the cluster

    /// Whether this node ever belonged to the cluster.
    private var hasTakenPart: Bool {
        state.roster.isAgreed || nodes.roster.onDisk?.isAgreed == true || view.agreed.index > .zero
    }

    /// Nil if this node belongs to the cluster.
    var outside: OutsideCluster? {
        let isRemoved =
            nodes.isRemoved
            || view.agreed.isCaughtUp && state.roster.isAgreed && !state.roster.contains(local)
        guard isRemoved || configuration.joins && view.participants.all.isEmpty else { return nil }
        return OutsideCluster(
            local, address: configuration.nodes.first { $0.node == local }?.address,
            wasRemoved: isRemoved && hasTakenPart)
    }
}
