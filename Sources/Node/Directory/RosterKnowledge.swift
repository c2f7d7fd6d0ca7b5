// Nodes send one another the roster. A node that was absent learns the changes from any other node. Otherwise it might
// not know the node that leads now.
//
// These messages decide nothing. They only tell a node which nodes to connect to. A node that learns of its removal
// declares no other node dead, and ends the shards that are over. Only the log makes a node a member or removes its
// vote.

import Base
import ClusterState
import Consensus
import Membership
import WireProtocol

/// The knowledge of a node about the roster, besides the applied log.
struct RosterKnowledge: Equatable, Sendable {
    struct Received: Equatable, Sendable {
        let roster: RosterNews
        let sender: NodeID
    }

    /// The roster on disk at the start, committed or not. Nil once this node has caught up.
    var onDisk: Roster?
    /// The newest roster received from another node, if it is newer than the applied one.
    var news: Received?
    /// The newest received roster that does not contain this node.
    var dismissal: Received?
    /// The last generation of each group that is over, according to other nodes.
    var fences: [GroupName: Generation] = [:]
    /// When each removed node was last told of its removal, because it still sent SWIM messages.
    var remindedAt: [NodeID: Instant] = [:]
}

extension Directory {
    /// The data from which the contacts are computed.
    struct Sources: Equatable, Sendable {
        let serial: UInt64
        let serialOnDisk: UInt64?
        let participants: Participants
        let agreedParticipants: Participants
        let news: RosterNews?
        /// The term in which this node leads. Nil if another node leads.
        let leads: Term?
        let shutOut: Set<NodeID>
    }

    /// The newest roster in this node's own log.
    private var ownRoster: Roster {
        guard let onDisk = nodes.roster.onDisk, onDisk.serial > state.roster.serial else {
            return state.roster
        }
        return onDisk
    }

    /// Computes the contacts again if their sources have changed.
    mutating func refreshContacts() {
        if view.agreed.isCaughtUp { nodes.roster.onDisk = nil }
        forgetOldNews()
        forgetOldShutOuts()
        let current = Sources(
            serial: state.roster.serial, serialOnDisk: nodes.roster.onDisk?.serial,
            participants: view.participants, agreedParticipants: view.agreedParticipants,
            news: nodes.roster.news?.roster,
            leads: view.leader.flatMap { $0.node == local ? $0.term : nil },
            shutOut: Set(shutOuts.values.map(\.node)))
        guard current != sources else { return }
        let isFirst = sources == nil
        if current.serial != sources?.serial { nodesDifference = compareNodes() }
        sources = current
        let before = nodes.contacts
        nodes.contacts = Contacts(
            file: configuration.nodes, roster: ownRoster, news: current.news,
            participants: [current.participants, current.agreedParticipants])
        for node in current.shutOut {
            nodes.contacts.credentials[node] = Credential(isRevoked: true)
        }
        if nodes.contacts != before || isFirst {
            otherNames = others.map(\.node)
            drive(.configure(otherNames))
            actions.append(.connect(to: others, accepting: departed))
        }
        guard state.roster.isAgreed else { return }
        // Only participants receive the log, so the leader sends the roster to all nodes.
        guard current.leads == nil else { return tellRosterToAll() }
        // An added node accepts no stream from a leader that its file does not name, until it has the roster.
        for node in otherNames where !before.contains(node) { tellRoster(to: node) }
    }

    /// The nodes that this node connects to and accepts streams from.
    var others: [ConfiguredNode] { nodes.contacts.everyone.filter { $0.node != local } }

    /// The removed nodes. This node still accepts their streams, to tell them that they were removed.
    var departed: [ConfiguredNode] { nodes.contacts.departed.filter { $0.node != local } }

    // MARK: - Sending the roster

    private mutating func tellRosterToAll() {
        send(.roster(rosterNews(forMembers: true)), to: otherNames)
        send(.roster(rosterNews(forMembers: false)), to: departed.map(\.node))
    }

    mutating func tellRoster(to node: NodeID) {
        guard state.roster.isAgreed else { return }
        send(.roster(rosterNews(forMembers: nodes.contacts.contains(node))), to: [node])
    }

    /// The roster that this node has applied. Removed nodes also get the last generation of each group that is over.
    private func rosterNews(forMembers isForMembers: Bool) -> RosterNews {
        var fences: [RosterNews.Fence] = []
        if !isForMembers {
            fences = state.groups.map { record in
                let isRunning = record.phase == .running && record.generation > .none
                return RosterNews.Fence(
                    group: record.name,
                    generation: Generation(record.generation.value - (isRunning ? 1 : 0)))
            }
        }
        var news = RosterNews(
            serial: state.roster.serial, nodes: nodes.contacts.everyone, fences: fences)
        news.credentials = state.roster.credentials.mapValues {
            Credential(key: $0.key, isRevoked: $0.isRevoked)
        }
        return news
    }

    /// A removed node that still sends SWIM messages does not know of its removal yet.
    mutating func remind(_ node: NodeID) {
        guard nodes.contacts.departed.contains(where: { $0.node == node }),
            nodes.roster.remindedAt[node].map({ now - $0 >= .seconds(1) }) ?? true
        else { return }
        nodes.roster.remindedAt[node] = now
        tellRoster(to: node)
    }

    // MARK: - Receiving a roster

    mutating func heard(_ news: RosterNews, from sender: NodeID) {
        guard news.serial > 0, news.serial >= state.roster.serial else { return }
        if news.nodes.contains(where: { $0.node == local }) {
            heardOfMembers(news, from: sender)
        } else if !state.roster.contains(local) || news.serial > state.roster.serial {
            heardOfDismissal(news, from: sender)
        }
    }

    private mutating func heardOfMembers(_ news: RosterNews, from sender: NodeID) {
        if let dismissal = nodes.roster.dismissal, news.serial > dismissal.roster.serial {
            nodes.roster.dismissal = nil
        }
        guard news.serial > max(state.roster.serial, nodes.roster.news?.roster.serial ?? 0) else {
            return
        }
        nodes.roster.news = .init(roster: news, sender: sender)
    }

    private mutating func heardOfDismissal(_ news: RosterNews, from sender: NodeID) {
        guard news.serial >= nodes.roster.dismissal?.roster.serial ?? 0 else { return }
        if nodes.roster.dismissal == nil {
            let text =
                hasTakenPart
                ? "\(sender) reports that this node was removed from the cluster. This node starts no "
                    + "shards, and stops those of ended generations"
                : "this node has reached \(sender), and waits to be added to the cluster"
            log(.warning, text)
        }
        nodes.roster.dismissal = .init(roster: news, sender: sender)
        for fence in news.fences {
            nodes.roster.fences[fence.group] = max(
                nodes.roster.fences[fence.group] ?? .none, fence.generation)
        }
    }

    /// Whether a roster from that node no longer counts. It may be forged, with a serial that the log never reaches.
    private func isOverruled(_ sender: NodeID) -> Bool {
        let followsAnother = view.leader.map { $0.node != sender && $0.term == view.agreed.term }
        return followsAnother == true || shutOuts.values.contains { $0.node == sender }
    }

    /// Discards received rosters once the log has the same or a newer one.
    private mutating func forgetOldNews() {
        if let news = nodes.roster.news,
            news.roster.serial <= state.roster.serial || isOverruled(news.sender)
        {
            nodes.roster.news = nil
        }
        if let dismissal = nodes.roster.dismissal, dismissal.roster.serial > state.roster.serial,
            isOverruled(dismissal.sender)
        {
            (nodes.roster.dismissal, nodes.roster.fences) = (nil, [:])
        }
        if let dismissal = nodes.roster.dismissal, state.roster.serial > dismissal.roster.serial,
            state.roster.contains(local)
        {
            nodes.roster.dismissal = nil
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
            nodes.isDismissed
            || view.agreed.isCaughtUp && state.roster.isAgreed && !state.roster.contains(local)
        guard isRemoved || configuration.joins && view.participants.all.isEmpty else { return nil }
        return OutsideCluster(
            local, address: configuration.nodes.first { $0.node == local }?.address,
            wasRemoved: isRemoved && hasTakenPart)
    }
}
