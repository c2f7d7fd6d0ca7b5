// How updates spread. Every message carries some (SWIM §4.1). While updates are pending, additional gossip rounds
// spread them faster than probes would. Suspicions, deaths and refutations go to many members at once. Now and then two
// members exchange everything (push-pull) to repair losses. Every message to a suspected member begins with the
// suspicion, so that the member can refute it (Lifeguard's buddy system).

import Base

extension Swim {
    var localUpdate: MemberUpdate {
        MemberUpdate(
            node: local.node, state: local.state, incarnation: local.incarnation,
            source: local.node, metadata: local.metadata)
    }

    /// Queues the current belief about a peer for gossip.
    mutating func queueUpdate(_ position: Int) {
        guard let belief = peers[position].belief else { return }
        queue.enqueue(belief)
    }

    // MARK: Receiving

    /// Applies the updates first, as they may change the reply.
    mutating func receive(_ message: SwimMessage, from node: NodeID) {
        guard let sender = positions[node] else { return }
        guard !hasLeft else { return answerAfterLeaving(message.kind, from: sender) }
        peers[sender].lastHeard = now
        let channel = channel(of: message)
        for update in message.updates.prefix(updateLimit(of: message.kind)) {
            apply(update, from: node, by: channel)
        }
        switch message.kind {
        case .ping(let sequence):
            send(.acknowledge(sequence, subject: local.node), to: sender)
        case .pingRequest(let sequence, let target):
            relay(sequence, target: target, for: sender)
        case .acknowledge(let sequence, let subject):
            acknowledged(sequence, subject: subject)
        case .negativeAcknowledge(let sequence): refused(sequence)
        case .pushPull: send(.pullReply, to: sender)
        case .pullReply, .gossip: break
        }
        startPushPull(sender)
    }

    /// A member that has left still answers pings, so that no node declares it dead. It does nothing else.
    private mutating func answerAfterLeaving(_ kind: SwimMessage.Kind, from sender: Int) {
        guard case .ping(let sequence) = kind else { return }
        send(.acknowledge(sequence, subject: local.node), to: sender)
    }

    /// A member that was believed gone has sent a message. Exchange everything, as both sides may have missed updates.
    private mutating func startPushPull(_ position: Int) {
        let peer = peers[position]
        guard peer.isGone, peer.member.state != .left else { return }
        if let last = peer.lastPushPull, now - last < configuration.probeInterval { return }
        meet(position)
    }

    private func channel(of message: SwimMessage) -> UpdateChannel {
        guard message.kind == .pushPull || message.kind == .pullReply else { return .gossip }
        let heard = message.updates.count { $0.state == .alive || $0.state == .suspect }
        return .pushPull(hasMajority: heard >= memberCount / 2 + 1)
    }

    private func updateLimit(of kind: SwimMessage.Kind) -> Int {
        switch kind {
        case .pushPull, .pullReply: memberCount + 1
        default: configuration.updatesPerMessage
        }
    }

    // MARK: Sending

    /// Sends a message with its updates, in this order: a report about the recipient that it must refute; this node's
    /// own state, if the recipient may not know it; the belief about the member `subject`; pending gossip.
    mutating func send(_ kind: SwimMessage.Kind, to recipient: Int, about subject: Int? = nil) {
        var updates: [MemberUpdate] = []
        if let accusation = peers[recipient].accusation { updates.append(accusation) }
        switch kind {
        case .pushPull, .pullReply:
            updates.append(localUpdate)
            updates += everything(exceptAbout: updates.count > 1 ? recipient : nil)
        default:
            if case .acknowledge = kind {
                updates.append(localUpdate)
            } else if peers[recipient].isGone {
                updates.append(localUpdate)
            }
            if let subject, let belief = peers[subject].accusation ?? peers[subject].belief {
                updates.append(belief)
            }
            updates += queue.take(
                configuration.updatesPerMessage - updates.count,
                retransmitLimit: configuration.retransmitLimit(memberCount: memberCount))
        }
        actions.append(.send(SwimMessage(kind, updates: updates), to: peers[recipient].node))
    }

    private func everything(exceptAbout excluded: Int?) -> [MemberUpdate] {
        peers.indices.filter { $0 != excluded }.compactMap { peers[$0].belief }
    }

    mutating func sendPushPull(to position: Int) {
        peers[position].lastPushPull = now
        lastPushPull = now
        send(.pushPull, to: position)
    }

    /// Exchanges the full state with a member. In a large cluster, it only pings the member if the last exchange with
    /// any member was a moment ago. The reason is that a starting node contacts all members at once.
    mutating func meet(_ position: Int) {
        guard isLarge, let last = lastPushPull, now - last < configuration.probeInterval
        else { return sendPushPull(to: position) }
        peers[position].lastPushPull = now
        send(.ping(nextSequence()), to: position)
    }

    // MARK: Rounds

    /// Sends pending updates to some live members. If there are none, the queue is cleared.
    mutating func gossipRound(fanOut: Int) {
        nextGossip = now + configuration.gossipInterval
        let listeners = sample(fanOut) { !$0.isGone }
        if listeners.isEmpty { queue.removeAll() }
        for position in listeners where !queue.isEmpty {
            send(.gossip, to: position)
        }
    }

    /// Sends urgent updates at the end of a step. They do not wait for the next round.
    mutating func sendUrgentUpdates() {
        guard hasUrgentUpdates else { return }
        hasUrgentUpdates = false
        guard !queue.isEmpty else { return }
        gossipRound(fanOut: configuration.urgentFanOut)
    }

    mutating func pushPullRound() {
        nextPushPull = now + configuration.pushPullInterval(memberCount: memberCount)
        for position in sample(1, where: { !$0.isGone }) {
            sendPushPull(to: position)
        }
    }
}
