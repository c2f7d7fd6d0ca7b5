// Probing: SWIM §3.1 and §4.3, with Lifeguard's nack from relays. Each round probes the next members of a fixed order,
// so the time between two probes of a member is bounded. There are two additions for small clusters. An urgent probe
// goes directly and through relays at the same time. After a failed probe, this node also probes all members that have
// not answered since that probe began.

import Base

extension Swim {
    // MARK: Rounds

    /// Probes the next members in the fixed order and skips those that are gone.
    mutating func probeRound() {
        lastProbeRound = now
        nextProbe = now + configuration.probeInterval
        // The probe round and the recontact round share one tick.
        nextRecontact = now
        var started = 0
        for _ in probeOrder where started < configuration.probesPerInterval {
            let position = probeOrder[probePosition]
            probePosition = (probePosition + 1) % probeOrder.count
            guard !peers[position].isGone, !peers[position].needsAttention else { continue }
            startProbe(position, isUrgent: false)
            started += 1
        }
    }

    /// Postpones the next probe round, and probes the members that have missed a heartbeat. If the heartbeats end, the
    /// round comes one interval after the last one.
    mutating func heartbeat(unanswered: [NodeID]) {
        guard !hasLeft else { return }
        for position in unanswered.compactMap({ positions[$0] })
        where !peers[position].isGone && !peers[position].needsAttention {
            startProbe(position, isUrgent: false)
        }
        guard now >= alertUntil, now < lastProbeRound + configuration.quietProbeInterval else { return }
        nextProbe = now + configuration.probeInterval
    }

    /// Another node suspects this one. If only its outgoing messages are lost, this node still receives heartbeats and
    /// has not noticed anything. So it sends the probes now that it has postponed.
    mutating func probeAfterAccusation() {
        let wasQuiet = now >= alertUntil && nextProbe > lastProbeRound + configuration.probeInterval
        alertUntil = now + configuration.alertPeriod
        guard wasQuiet else { return }
        let members = sample(configuration.alarmFanOut) { !$0.isGone && !$0.needsAttention }
        for position in members { startProbe(position, isUrgent: true) }
    }

    /// Pings some of the gone members, as long as they are configured. The ping carries what this node believes about
    /// them, and the reply carries their refutation. No timer runs for these pings.
    mutating func recontactRound() {
        nextRecontact = now + configuration.probeInterval
        guard liveCount < peers.count else { return }
        var contacted = 0
        for _ in peers.indices where contacted < configuration.recontactFanOut {
            recontactPosition = (recontactPosition + 1) % peers.count
            guard peers[recontactPosition].isGone else { continue }
            send(.ping(nextSequence()), to: recontactPosition)
            contacted += 1
        }
    }

    /// One failure may be one of many. So this node probes all members that have not answered since the failed probe
    /// began, up to `alarmFanOut` probes at once. A received message is not enough: if only this node's outgoing
    /// messages are lost, it still hears from all others.
    private mutating func raiseAlarm(since start: Instant) {
        let underWay = attention.count { peers[$0].probe != nil }
        let silent = sample(max(0, configuration.alarmFanOut - underWay)) { peer in
            !peer.isGone && !peer.needsAttention && peer.lastAnswer.map { $0 < start } ?? true
        }
        for position in silent {
            startProbe(position, isUrgent: false)
        }
    }

    // MARK: One probe

    /// Probes a member. This replaces any probe of it in progress.
    mutating func startProbe(_ position: Int, isUrgent: Bool) {
        let whole = isUrgent ? configuration.urgentTimeout : configuration.probeTimeout
        let direct = isUrgent ? .zero : configuration.directTimeout
        let probe = Probe(
            sequence: nextSequence(), startedAt: now,
            relaysAt: now + health.stretched(direct),
            deadline: now + health.stretched(whole))
        peers[position].probe = probe
        refreshAttention(position)
        send(.ping(probe.sequence), to: position)
        if isUrgent { askRelays(position) }
    }

    mutating func askRelays(_ position: Int) {
        guard let sequence = peers[position].probe?.sequence else { return }
        let target = peers[position].node
        let helpers = sample(configuration.relayCount) {
            $0.member.state == .alive && $0.node != target
        }
        peers[position].probe?.relaysAt = nil
        peers[position].probe?.relaysAsked = helpers.count
        for helper in helpers {
            send(.pingRequest(sequence, target: target), to: helper, about: position)
        }
    }

    /// The member did not answer in time. If another node has reported it dead, this node believes that now. Otherwise
    /// the member becomes a suspect.
    mutating func probeFailed(_ position: Int, _ probe: Probe) {
        peers[position].probe = nil
        peers[position].hasFailed = true
        if let claim = peers[position].claim {
            return die(position, by: claim.source, incarnation: claim.incarnation)
        }
        let incarnation = peers[position].member.incarnation
        suspect(position, incarnation: incarnation, by: local.node)
        raiseAlarm(since: probe.startedAt)
        // The relays sent no nack although other members answer. So replies are late, or this node is slow.
        let othersAnswer = answeredAt.map { $0 >= probe.startedAt } ?? false
        if probe.relaysAsked > 0, probe.refusals == 0, othersAnswer {
            health.worsen(at: now)
        }
    }

    /// A member answered this node's own probe. This is stronger evidence than any report by others.
    private mutating func probeAnswered(_ position: Int) {
        peers[position].lastAnswer = now
        peers[position].probe = nil
        peers[position].hasFailed = false
        peers[position].claim = nil
        peers[position].goneAt = nil
        health.improve()
        if peers[position].member.state == .suspect {
            let incarnation = peers[position].member.incarnation
            revive(position, incarnation: incarnation)
        }
        refreshAttention(position)
    }

    // MARK: Answers

    /// Handles the reply to this node's own probe, or to one that it relays. Replies to finished probes are ignored.
    mutating func acknowledged(_ sequence: ProbeSequence, subject: NodeID) {
        if let index = relays.firstIndex(where: { $0.sequence == sequence }),
            peers[relays[index].target].node == subject
        {
            let relay = relays.remove(at: index)
            let answer = SwimMessage.Kind.acknowledge(relay.requesterSequence, subject: subject)
            return send(answer, to: relay.requester, about: relay.target)
        }
        answeredAt = now
        guard let position = positions[subject], peers[position].probe?.sequence == sequence else { return }
        probeAnswered(position)
    }

    mutating func refused(_ sequence: ProbeSequence) {
        answeredAt = now
        for position in attention.sorted() where peers[position].probe?.sequence == sequence {
            peers[position].probe?.refusals += 1
        }
    }

    // MARK: Relaying

    mutating func relay(_ sequence: ProbeSequence, target: NodeID, for requester: Int) {
        if target == local.node {
            return send(.acknowledge(sequence, subject: target), to: requester)
        }
        guard let position = positions[target], relays.count < configuration.relayLimit else {
            return send(.negativeAcknowledge(sequence), to: requester)
        }
        let relay = Relay(
            sequence: nextSequence(), target: position, requester: requester,
            requesterSequence: sequence, deadline: now + configuration.relayTimeout)
        relays.append(relay)
        send(.ping(relay.sequence), to: position)
    }

    mutating func expireRelays() {
        let expired = relays.filter { now >= $0.deadline }
        guard !expired.isEmpty else { return }
        relays.removeAll { now >= $0.deadline }
        for relay in expired {
            send(.negativeAcknowledge(relay.requesterSequence), to: relay.requester)
        }
    }
}
