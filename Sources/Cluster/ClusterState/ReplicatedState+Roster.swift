// Changes of the roster. The leader checks each change against its observations before it proposes the change. This
// file checks only the rules that do not depend on observations.

public import Base

extension ReplicatedState {
    /// The nodes of the leader's configuration file become the nodes of the cluster.
    public mutating func initializeRoster(_ nodes: [ConfiguredNode]) {
        guard !roster.isAgreed else { return }
        roster = Roster(serial: 1, entries: nodes.map { Roster.Entry($0) }, departures: [])
    }

    mutating func apply(_ order: MembersOrder, _ stamp: Stamp) -> OrderRefusal? {
        switch order {
        case .add(let node): addNode(node, hasToken: false, stamp)
        case .remove(let node, _): removeNode(node, stamp)
        case .promote(let node): setVoter(node, mayVote: true, stamp)
        case .demote(let node): setVoter(node, mayVote: false, stamp)
        case .invite(let node, let token): invite(node, token, stamp)
        case .uninvite(let node): uninvite(node, stamp)
        case .revoke(let node): revoke(node, stamp)
        // Raft hands over the leadership.
        case .lead: nil
        }
    }

    private mutating func addNode(_ new: ConfiguredNode, hasToken: Bool, _ stamp: Stamp) -> OrderRefusal? {
        if let refusal = reasonNotToAdmit(new, hasToken: hasToken) { return refusal }
        var entry = Roster.Entry(new)
        // A removed node may come back with another key and the secret. A node with a token does not have the secret.
        if let old = roster.credentials[new.node], old.isRevoked || old.token != nil {
            entry.credential = old
        }
        roster.serial += 1
        roster.entries.append(entry)
        roster.departures.removeAll { $0.node.node == new.node }
        note(stamp, .added(new))
        return nil
    }

    /// Why a node cannot be added; nil if it can.
    public func reasonNotToAdmit(_ new: ConfiguredNode, hasToken: Bool = false) -> OrderRefusal? {
        guard roster.isAgreed else { return .noRoster }
        if roster.nodes.contains(new) { return hasToken ? nil : .redundant }
        if !hasToken, roster.credentials[new.node]?.isRevoked == true { return .revoked(new.node) }
        let member = roster.entry(of: new.node)?.node ?? roster.nodes.first { $0.address == new.address }
        return member.map { .conflict(new: new, member: $0) }
    }

    private mutating func removeNode(_ node: NodeID, _ stamp: Stamp) -> OrderRefusal? {
        guard let entry = roster.entry(of: node) else {
            return roster.knownNode(node) == nil ? notInRoster(node) : .redundant
        }
        guard roster.entries.count > 1 else { return .lastNode(node) }
        roster.serial += 1
        depart(entry.node)
        note(stamp, .removed(node))
        return nil
    }

    private mutating func setVoter(_ node: NodeID, mayVote: Bool, _ stamp: Stamp) -> OrderRefusal? {
        guard let index = roster.entries.firstIndex(where: { $0.node.node == node }) else {
            return notInRoster(node)
        }
        guard roster.entries[index].mayVote != mayVote else { return .redundant }
        let hasOtherVoter = roster.entries.contains { $0.mayVote && $0.node.node != node }
        guard mayVote || hasOtherVoter else { return .lastVoter(node) }
        roster.serial += 1
        roster.entries[index].mayVote = mayVote
        note(stamp, .voterSet(node, mayVote: mayVote))
        return nil
    }

    // MARK: - Contact

    /// A node leads in a term.
    /// `unasked` are the nodes that could not be asked for their log summary when this leader began the cluster or
    /// continued it without most of its voters.
    public mutating func elected(_ node: NodeID, term: UInt64, unasked: [NodeID] = [], _ stamp: Stamp) {
        guard term > electedTerm else { return }
        electedTerm = term
        restartHistory.leader = node
        if !unasked.isEmpty { self.unasked = unasked.sorted() }
        note(stamp, .elected(node, term: term, unasked: unasked))
    }

    /// The leader has gained or lost contact with these nodes. Nodes whose state does not change are ignored.
    public mutating func notePresence(joined: [NodeID] = [], lost: [NodeID] = [], _ stamp: Stamp) {
        guard !joined.isEmpty || !lost.isEmpty else { return }
        let new = Set(joined).subtracting(present).sorted()
        let gone = Set(present).intersection(lost).sorted()
        present = Set(present + new).subtracting(gone).sorted()
        unasked.removeAll(where: new.contains)
        // The taint of a node that flaps has no end while the node is away. Its time begins when the node is back.
        for node in new + gone where losses(of: node) > 0 {
            taint(node, losses: losses(of: node), at: stamp.time)
        }
        blameRecentFailures(on: gone, at: stamp.time)
        if !gone.isEmpty { note(stamp, .lost(gone)) }
        if !new.isEmpty { note(stamp, .joined(new)) }
    }

    // MARK: - Keys

    /// These nodes have joined with these keys. It has an effect only for nodes whose key the roster awaits.
    public mutating func identify(_ nodes: [KeyedNode], _ stamp: Stamp) {
        let keys = Dictionary(nodes.map { ($0.node, $0.key) }) { first, _ in first }
        let before = roster.entries
        for (index, entry) in before.enumerated() {
            let node = entry.node.node
            guard let key = keys[node], entry.credential.awaits(key) else { continue }
            var token = entry.credential.token
            token?.isUsed = true
            roster.entries[index].credential = Credential(key: key, token: token)
            guard token != nil else { continue }
            note(stamp, .identified(KeyedNode(node, key: key)))
        }
        if roster.entries != before { roster.serial += 1 }
    }

    private mutating func invite(_ node: ConfiguredNode, _ token: JoinToken, _ stamp: Stamp) -> OrderRefusal? {
        if !roster.nodes.contains(node), let refusal = addNode(node, hasToken: true, stamp) {
            return refusal
        }
        for index in roster.entries.indices where roster.entries[index].node == node {
            roster.entries[index].credential.token = token
        }
        roster.serial += 1
        note(stamp, .invited(node.node, expires: token.expires))
        return nil
    }

    /// The token expires, but stays in the roster. Without a token, the secret of the cluster would admit the node.
    private mutating func uninvite(_ node: NodeID, _ stamp: Stamp) -> OrderRefusal? {
        guard holds(.members(.uninvite(node))) == nil else { return .redundant }
        for index in roster.entries.indices where roster.entries[index].node.node == node {
            roster.entries[index].credential.token?.expire()
        }
        for index in roster.departures.indices where roster.departures[index].node.node == node {
            roster.departures[index].credential.token?.expire()
        }
        roster.serial += 1
        note(stamp, .uninvited(node))
        return nil
    }

    private mutating func revoke(_ node: NodeID, _ stamp: Stamp) -> OrderRefusal? {
        if roster.contains(node), let refusal = removeNode(node, stamp) { return refusal }
        guard let index = roster.departures.firstIndex(where: { $0.node.node == node }) else {
            return notInRoster(node)
        }
        roster.departures[index].credential.isRevoked = true
        roster.departures[index].credential.token = nil
        // The revoked node knows the tokens of all other nodes, so the unused tokens expire now.
        for index in roster.entries.indices { roster.entries[index].credential.token?.expire() }
        roster.serial += 1
        note(stamp, .revoked(node))
        return nil
    }

    // MARK: - Recovery

    /// The number of serials to skip. The lost nodes may have committed some changes that this node does not know.
    private static let skippedChanges: UInt64 = 1 << 20

    /// This node continues alone. All other nodes are removed, as their logs may contradict its own.
    public mutating func recoverAlone(_ own: ConfiguredNode, _ stamp: Stamp) {
        roster.serial += Self.skippedChanges
        for other in roster.nodes where other.node != own.node { depart(other) }
        var entry = Roster.Entry(own)
        entry.credential = roster.credentials[own.node] ?? Credential()
        roster.entries = [entry]
        roster.departures.removeAll { $0.node.node == own.node }
        note(stamp, .recovered(own.node))
    }

    private mutating func depart(_ node: ConfiguredNode) {
        var departure = Roster.Departure(node, serial: roster.serial)
        departure.credential = roster.entry(of: node.node)?.credential ?? Credential()
        roster.entries.removeAll { $0.node.node == node.node }
        roster.departures.removeAll { $0.node.node == node.node }
        roster.departures.append(departure)
        // A revoked node is never forgotten, because its key must stay refused.
        let forgettable = roster.departures.indices.filter { !roster.departures[$0].credential.isRevoked }
        if forgettable.count > Roster.departureLimit, let oldest = forgettable.first {
            roster.departures.remove(at: oldest)
        }
        present.removeAll { $0 == node.node }
        taints.removeAll { $0.node == node.node }
    }

    private func notInRoster(_ node: NodeID) -> OrderRefusal? {
        roster.isAgreed ? .notMember(node) : .noRoster
    }
}
