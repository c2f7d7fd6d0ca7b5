// Changes of the roster. The leader checks each change against its observations before it proposes the change. This
// file checks only the rules that do not depend on observations.

import Base

extension ReplicatedState {
    /// The nodes of the leader's configuration file become the nodes of the cluster.
    mutating func initializeRoster(_ nodes: [ConfiguredNode]) -> CommandRefusal? {
        guard !roster.isAgreed else { return .redundant }
        guard !nodes.isEmpty, Set(nodes.map(\.node)).count == nodes.count else {
            return .invalidRoster
        }
        roster = Roster(serial: 1, entries: nodes.map { Roster.Entry($0) }, departures: [])
        return nil
    }

    mutating func admit(_ command: Command, _ new: ConfiguredNode, hasToken: Bool = false)
        -> CommandRefusal?
    {
        if let refusal = reasonNotToAdmit(new, hasToken: hasToken) { return refusal }
        var entry = Roster.Entry(new)
        // A removed node may come back with another key and the secret. A node with a token does not have the secret.
        if let old = roster.credentials[new.node], old.isRevoked || old.token != nil {
            entry.credential = old
        }
        roster.serial += 1
        roster.entries.append(entry)
        roster.departures.removeAll { $0.node.node == new.node }
        note(command, .added(new))
        return nil
    }

    /// Why a node cannot be added; nil if it can.
    public func reasonNotToAdmit(_ new: ConfiguredNode, hasToken: Bool = false) -> CommandRefusal? {
        guard roster.isAgreed else { return .noRoster }
        if roster.nodes.contains(new) { return hasToken ? nil : .redundant }
        if !hasToken, roster.credentials[new.node]?.isRevoked == true { return .revoked(new.node) }
        let member =
            roster.entry(of: new.node)?.node ?? roster.nodes.first { $0.address == new.address }
        return member.map { .conflict(new: new, member: $0) }
    }

    mutating func removeNode(_ command: Command, _ node: NodeID) -> CommandRefusal? {
        guard let entry = roster.entry(of: node) else {
            return roster.knownNode(node) == nil ? notInRoster(node) : .redundant
        }
        guard roster.entries.count > 1 else { return .lastNode(node) }
        roster.serial += 1
        depart(entry.node)
        note(command, .removed(node))
        return nil
    }

    mutating func setVoter(_ command: Command, _ node: NodeID, mayVote: Bool) -> CommandRefusal? {
        guard let index = roster.entries.firstIndex(where: { $0.node.node == node }) else {
            return notInRoster(node)
        }
        guard roster.entries[index].mayVote != mayVote else { return .redundant }
        guard mayVote || roster.entries.contains(where: { $0.mayVote && $0.node.node != node })
        else { return .lastVoter(node) }
        roster.serial += 1
        roster.entries[index].mayVote = mayVote
        note(command, .voterSet(node, mayVote: mayVote))
        return nil
    }

    // MARK: - Keys

    mutating func identify(_ command: Command, _ nodes: [KeyedNode]) -> CommandRefusal? {
        let keys = Dictionary(nodes.map { ($0.node, $0.key) }) { first, _ in first }
        let before = roster.entries
        for (index, entry) in before.enumerated() {
            let node = entry.node.node
            guard let key = keys[node], entry.credential.awaits(key) else { continue }
            var token = entry.credential.token
            token?.isUsed = true
            roster.entries[index].credential = Credential(key: key, token: token)
            guard token != nil else { continue }
            note(command, .identified(KeyedNode(node, key: key)))
        }
        guard roster.entries != before else { return .redundant }
        roster.serial += 1
        return nil
    }

    mutating func invite(_ command: Command, _ node: ConfiguredNode, _ token: JoinToken)
        -> CommandRefusal?
    {
        if !roster.nodes.contains(node), let refusal = admit(command, node, hasToken: true) {
            return refusal
        }
        for index in roster.entries.indices where roster.entries[index].node == node {
            roster.entries[index].credential.token = token
        }
        roster.serial += 1
        note(command, .invited(node.node, expires: token.expires))
        return nil
    }

    /// The token expires. Without a token, the secret of the cluster would admit the node.
    mutating func uninvite(_ command: Command, _ node: NodeID) -> CommandRefusal? {
        guard holds(command.action) == nil else { return .redundant }
        for index in roster.entries.indices where roster.entries[index].node.node == node {
            roster.entries[index].credential.token?.expire()
        }
        for index in roster.departures.indices where roster.departures[index].node.node == node {
            roster.departures[index].credential.token?.expire()
        }
        roster.serial += 1
        note(command, .uninvited(node))
        return nil
    }

    mutating func revoke(_ command: Command, _ node: NodeID) -> CommandRefusal? {
        if roster.contains(node), let refusal = removeNode(command, node) { return refusal }
        guard let index = roster.departures.firstIndex(where: { $0.node.node == node }) else {
            return notInRoster(node)
        }
        roster.departures[index].credential.isRevoked = true
        roster.departures[index].credential.token = nil
        // The revoked node knows the tokens of all other nodes, so the unused tokens expire now.
        for index in roster.entries.indices { roster.entries[index].credential.token?.expire() }
        roster.serial += 1
        note(command, .revoked(node))
        return nil
    }

    // MARK: - Recovery

    /// The number of serials to skip. The lost nodes may have committed some changes that this node does not know.
    private static let skippedChanges: UInt64 = 1 << 20

    /// This node continues alone. All other nodes are removed, as their logs may contradict its own.
    mutating func recoverAlone(_ command: Command, _ own: ConfiguredNode) -> CommandRefusal? {
        roster.serial += Self.skippedChanges
        for other in roster.nodes where other.node != own.node { depart(other) }
        var entry = Roster.Entry(own)
        entry.credential = roster.credentials[own.node] ?? Credential()
        roster.entries = [entry]
        roster.departures.removeAll { $0.node.node == own.node }
        note(command, .recovered(own.node))
        return nil
    }

    private mutating func depart(_ node: ConfiguredNode) {
        var departure = Roster.Departure(node, serial: roster.serial)
        departure.credential = roster.entry(of: node.node)?.credential ?? Credential()
        roster.entries.removeAll { $0.node.node == node.node }
        roster.departures.removeAll { $0.node.node == node.node }
        roster.departures.append(departure)
        if roster.departures.count(where: { !$0.credential.isRevoked }) > Roster.departureLimit,
            let oldest = roster.departures.firstIndex(where: { !$0.credential.isRevoked })
        {
            roster.departures.remove(at: oldest)
        }
        present.removeAll { $0 == node.node }
        cordons.removeAll { $0.node == node.node }
        lostNodes.removeAll { $0.node == node.node }
    }

    private func notInRoster(_ node: NodeID) -> CommandRefusal? {
        roster.isAgreed ? .notMember(node) : .noRoster
    }
}
