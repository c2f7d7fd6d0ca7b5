// How evidence changes what this node believes. A node trusts its own observations more than reports from others. A
// reset stream and an answered probe are facts. If another node reports a death, this node probes the member before it
// believes the report. Only the member itself can raise its incarnation, and thereby refute (SWIM §4.2).

import Base

/// How an update arrived. This decides how far it is trusted.
enum UpdateChannel: Hashable, Sendable {
    case gossip
    /// The update came in a full exchange. `hasMajority`: the sender hears from a majority of the cluster.
    case pushPull(hasMajority: Bool)
}

extension Swim {
    // MARK: Evidence of streams

    mutating func streamOpened(_ node: NodeID) {
        guard !hasLeft, let position = positions[node] else { return }
        peers[position].goneAt = nil
        // The earlier ping could not be sent without a stream, so send another one.
        if peers[position].probe != nil { startProbe(position, isUrgent: true) }
        refreshAttention(position)
        meet(position)
    }

    /// The member's host reported that the agent is gone. A restarting agent looks the same, so the member gets a
    /// moment to come back. A second, later report ends the wait.
    mutating func agentGone(_ node: NodeID) {
        guard !hasLeft, let position = positions[node], !peers[position].isGone else { return }
        if let goneAt = peers[position].goneAt {
            guard now - goneAt >= configuration.goneSameEvent else { return }
            return die(position, by: local.node, isSeen: true)
        }
        peers[position].goneAt = now
        startProbe(position, isUrgent: true)
    }

    /// A lost stream is only a hint. It starts a probe.
    mutating func streamLost(_ node: NodeID) {
        guard !hasLeft, let position = positions[node], !peers[position].isGone, peers[position].probe == nil
        else { return }
        startProbe(position, isUrgent: true)
    }

    // MARK: Reports from other members

    /// No member reaches this incarnation by itself. At or above it, only a member's own messages count. So no other
    /// node can make a claim that is too high to refute.
    private static let indirectLimit = Incarnation(1 << 62)

    mutating func apply(_ update: MemberUpdate, from sender: NodeID, by channel: UpdateChannel) {
        let isIndirect = update.node != sender
        if isIndirect, update.incarnation >= Self.indirectLimit { return }
        if update.node == local.node { return refute(update) }
        guard let position = positions[update.node] else { return }
        let peer = peers[position]
        let isNewer =
            update.incarnation > peer.member.incarnation
            || !isIndirect && peer.member.incarnation >= Self.indirectLimit
        guard isNewer || update.incarnation == peer.member.incarnation else { return }
        // Only the member raises its incarnation. So metadata with a newer incarnation is the member's latest, even if
        // this node does not believe the reported state yet.
        if isNewer { peers[position].member.metadata = update.metadata }
        switch update.state {
        case .alive:
            let overridesDeath = peer.isUnconfirmed && channel == .pushPull(hasMajority: true)
            if isNewer || overridesDeath {
                revive(position, incarnation: update.incarnation)
            }
        case .suspect:
            // Ignore this node's own suspicion when gossip returns it. The node may have withdrawn it since.
            guard isNewer || !peer.isGone, update.source != local.node else { return }
            suspect(position, incarnation: update.incarnation, by: update.source)
        case .dead: handleReportedDeath(update, of: position, by: channel)
        // A member that leaves says so itself when it is probed.
        case .left where isIndirect && !peer.isGone && verifiesGossip(about: peer):
            if peer.probe == nil { startProbe(position, isUrgent: true) }
        case .left:
            guard peer.member.state != .left else { return }
            settle(position)
            change(position, to: .left, update.incarnation, by: update.node)
            queueUpdate(position)
        }
    }

    /// Another node reports that a member is dead. This node believes it if its own observations agree. Otherwise it
    /// probes the member first, as the reporter may be the isolated one.
    private mutating func handleReportedDeath(_ update: MemberUpdate, of position: Int, by channel: UpdateChannel) {
        let peer = peers[position]
        if peer.isGone {
            peers[position].member.incarnation = update.incarnation
            peers[position].isUnconfirmed = false
        } else if peer.hasFailed || peer.goneAt != nil {
            die(position, by: update.source, incarnation: update.incarnation)
        } else if verifiesGossip(about: peer) {
            guard peer.claim == nil else { return }
            peers[position].claim = update
            startProbe(position, isUrgent: true)
        } else if channel == .gossip {
            die(position, by: update.source, incarnation: update.incarnation)
        } else {
            // A full exchange may contain old reports, so the member gets time to refute.
            suspect(position, incarnation: update.incarnation, by: update.source)
        }
    }

    private func verifiesGossip(about peer: Peer) -> Bool {
        if memberCount <= configuration.everyoneChecksLimit { return true }
        return peer.lastHeard.map { now - $0 <= configuration.freshness } ?? false
    }

    /// Refutes a report about this node: it announces itself alive at an incarnation above the reported one. An `alive`
    /// report with a higher incarnation is answered too. It comes from an earlier run whose clock was ahead.
    private mutating func refute(_ update: MemberUpdate) {
        let isOutdated =
            update.state == .alive
            ? update.incarnation <= local.incarnation : update.incarnation < local.incarnation
        // At the highest possible incarnation, refutation is impossible.
        guard !isOutdated, update.incarnation.value < .max else { return }
        local.incarnation = Incarnation(update.incarnation.value + 1)
        if update.state == .suspect { health.worsen(at: now) }
        queue.enqueue(localUpdate)
        hasUrgentUpdates = true
        probeAfterAccusation()
    }

    // MARK: Transitions

    mutating func suspect(_ position: Int, incarnation: Incarnation, by accuser: NodeID) {
        let isOwn = accuser == local.node
        var isNew = true
        if peers[position].member.state == .suspect {
            peers[position].member.incarnation = incarnation
            isNew = peers[position].suspicion?.accuse(by: accuser) ?? false
        } else {
            peers[position].isUnconfirmed = false
            peers[position].suspicion = Suspicion(startedAt: now, accuser: accuser)
            change(position, to: .suspect, incarnation, by: accuser)
        }
        if peers[position].recheckAt == nil, isOwn || verifiesGossip(about: peers[position]) {
            let delay = isOwn ? configuration.suspectRecheckInterval : .zero
            peers[position].recheckAt = now + delay
        }
        refreshAttention(position)
        guard isNew else { return }
        peers[position].source = accuser
        queueUpdate(position)
        if isOwn { hasUrgentUpdates = true }
    }

    /// The member is alive at this incarnation. This is gossiped only if the incarnation is higher than before.
    mutating func revive(_ position: Int, incarnation: Incarnation) {
        // In a large cluster nobody gossips about a member that starts, because it contacts every node itself.
        let isNew = incarnation > peers[position].member.incarnation && (peers[position].isKnown || !isLarge)
        let node = peers[position].node
        settle(position)
        change(position, to: .alive, incarnation, by: node)
        if isNew { queueUpdate(position) } else { queue.forget(node) }
    }

    /// Declares the member dead. `isSeen`: a stream showed the death. Otherwise the death is inferred from silence,
    /// which proves nothing on an isolated node.
    mutating func die(_ position: Int, by source: NodeID, incarnation: Incarnation? = nil, isSeen: Bool = false) {
        peers[position].isDeathSeen = isSeen
        let incarnation = incarnation ?? peers[position].member.incarnation
        settle(position)
        change(position, to: .dead, incarnation, by: source)
        if isIsolated, !isSeen {
            peers[position].isUnconfirmed = true
            queue.forget(peers[position].node)
        } else {
            queueUpdate(position)
            hasUrgentUpdates = true
        }
    }

    /// Cancels every probe, timer and suspicion of the peer.
    private mutating func settle(_ position: Int) {
        peers[position].probe = nil
        peers[position].claim = nil
        peers[position].suspicion = nil
        peers[position].recheckAt = nil
        peers[position].goneAt = nil
        peers[position].hasFailed = false
        peers[position].isUnconfirmed = false
        refreshAttention(position)
    }

    private mutating func change(
        _ position: Int, to state: MemberState, _ incarnation: Incarnation, by source: NodeID
    ) {
        let old = peers[position].member.state
        let wasGone = peers[position].isGone
        peers[position].member.incarnation = incarnation
        peers[position].source = source
        guard state != old else { return }
        peers[position].member.state = state
        peers[position].member.since = now
        alertUntil = now + configuration.alertPeriod
        actions.append(.changed(peers[position].member, from: old))
        if state == .alive, wasGone { hasUrgentUpdates = true }
        guard wasGone != peers[position].isGone else { return }
        liveCount += wasGone ? 1 : -1
        updateIsolation()
    }

    /// This node has just lost the majority. It may itself be the isolated one, so it distrusts all deaths that it
    /// inferred from silence.
    mutating func markDeathsUnconfirmed() {
        for position in peers.indices where peers[position].member.state == .dead {
            guard !peers[position].isDeathSeen else { continue }
            peers[position].isUnconfirmed = true
            queue.forget(peers[position].node)
        }
    }

    /// Changes this node's metadata and raises its incarnation, as a refutation does. Normal gossip carries the update.
    mutating func describe(_ metadata: MemberMetadata) {
        guard !hasLeft, metadata != local.metadata, local.incarnation.value < .max else { return }
        local.metadata = metadata
        local.incarnation = Incarnation(local.incarnation.value + 1)
        queue.enqueue(localUpdate)
    }

    mutating func leave() {
        guard !hasLeft else { return }
        local.state = .left
        local.since = now
        actions.append(.changed(local, from: .alive))
        for position in peers.indices {
            settle(position)
        }
        relays.removeAll()
        queue.removeAll()
        queue.enqueue(localUpdate)
        hasUrgentUpdates = true
    }
}
