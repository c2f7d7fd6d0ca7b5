// Log replication (§5.3) and commitment (§5.4.2). A heartbeat is an append without entries after the last entry that
// was sent. A follower that missed an entry refuses it. So a lost append is noticed within one heartbeat and needs no
// timer of its own.

import Base

// MARK: - The leader

extension Raft {
    /// When this leader must step down if it hears from no other node; nil if it is the only voter.
    var quorumDeadline: Instant? {
        let quorum = quorum
        guard quorum.voters.count != 1 || !quorum.contains(local) else { return nil }
        let heardAt = quorum.reached(
            { voter in
                voter == local ? Instant(nanoseconds: .max) : progress[voter]?.heardAt ?? .zero
            }, intact: { mayBeIntact($0) }, otherwise: .zero)
        return heardAt + configuration.electionTimeout.lowerBound
    }

    /// Steps down if no majority answers (thesis 6.2). Otherwise sends the heartbeats that are due.
    mutating func leaderTick(at now: Instant) {
        if let quorumDeadline, now >= quorumDeadline {
            becomeFollower(in: term, of: nil, at: now)
            return
        }
        // This cluster has only just begun, and a reachable node has the log of an older one.
        if participants.cluster == nil, logRank == .behind {
            becomeFollower(in: term, of: nil, at: now)
            return
        }
        giveUpTransfer(at: now)
        giveUpReads(at: now)
        settleChange(at: now)
        guard now >= heartbeatDue else { return }
        heartbeatDue = now + configuration.heartbeatInterval
        dropRemovedPeers(at: now)
        settleDisks(at: now)
        for peer in peers {
            progress[peer]?.heartbeat()
            sendHeartbeat(to: peer, at: now)
        }
    }

    mutating func propose(_ command: [UInt8], _ proposal: ProposalID, at now: Instant) -> RaftAction {
        let limit = configuration.commandBytesLimit
        if let refusal = reasonNotToAppend { return .refused(proposal, refusal) }
        guard command.count <= limit else {
            return .refused(proposal, .tooLong(bytes: command.count, limit: limit))
        }
        return append(.command(command), proposal, at: now)
    }

    /// Why this node may not append now; nil on a leader that may.
    var reasonNotToAppend: RaftRefusal? {
        guard role == .leader else { return .notLeader(leader) }
        if let transfer { return .transferring(to: transfer.target) }
        let uncommitted = log.lastIndex.value - commitIndex.value
        return uncommitted < configuration.uncommittedEntriesLimit ? nil : .tooMuchUncommitted
    }

    mutating func append(_ payload: LogEntry.Payload, _ proposal: ProposalID, at now: Instant) -> RaftAction {
        appendAsLeader(payload, at: now)
        for peer in peers { sendEntries(to: peer, at: now) }
        return .proposed(proposal, log.lastIndex, term)
    }

    /// Appends to the leader's own log. The leader's disk must acknowledge the entry like a follower's.
    mutating func appendAsLeader(_ payload: LogEntry.Payload, at now: Instant) {
        let entry = LogEntry(index: log.lastIndex.next, term: term, payload: payload)
        let before = participants
        log.append([entry])
        if case .participants = payload { participantsChanged(from: before, at: now) }
        unwritten.entries.append(entry)
        send(.appendReply(accepted: true, matched: entry.index), to: local)
    }

    mutating func appendAnswered(
        accepted: Bool, matched: LogIndex, round: ReadRound, by sender: NodeID, at now: Instant
    ) {
        guard role == .leader else { return }
        guard matched <= log.lastIndex, round <= reads.round else {
            reject(.answersNothing, from: sender)
            return
        }
        progress[sender]?.received(round, at: now)
        if accepted {
            progress[sender]?.accepted(matched)
            if commitIndex < log.lastIndex { advanceCommitIndex(at: now) }
        } else {
            compare(refusedAt: matched, of: sender, at: now)
            progress[sender]?.refused(hint: matched)
        }
        // If the removal of this leader was committed, this node leads no longer.
        guard role == .leader else { return }
        if sender != local { sendEntries(to: sender, at: now) }
        settleReads(at: now)
        settleChange(at: now)
        sendTimeoutNow()
    }

    /// Commits the entries that a majority has stored, if the last of them is of this term. Older entries commit with
    /// it. A leader that is no longer a voter steps down once that is committed (thesis 4.2.2).
    private mutating func advanceCommitIndex(at now: Instant) {
        let index = reached(otherwise: .zero) { progress[$0]?.match ?? .zero }
        guard index > commitIndex, log.term(at: index) == term else { return }
        commitIndex = index
        // Followers act on committed entries. Tell them now and not with the next heartbeat.
        for peer in peers {
            if case .replicate = progress[peer]?.mode { sendHeartbeat(to: peer, at: now) }
        }
        if let newest = log.participants, newest.index <= commitIndex, !newest.participants.quorum.contains(local) {
            transferAndStepDown(at: now)
        }
    }

    /// Sends the entries that the node lacks, up to the limit of unanswered appends.
    mutating func sendEntries(to peer: NodeID, at now: Instant) {
        while let node = progress[peer],
            node.next <= log.lastIndex,
            node.mayAppend(inFlightLimit: configuration.appendsInFlightLimit)
        {
            sendAppend(to: peer, after: node.next.previous, bytesLimit: configuration.appendBytesLimit, at: now)
        }
    }

    /// Sends the entries that the node lacks, or an empty append.
    mutating func sendHeartbeat(to peer: NodeID, at now: Instant) {
        guard let before = progress[peer] else { return }
        if case .snapshot(_, _, let sentAt) = before.mode {
            if now - sentAt >= configuration.electionTimeout.lowerBound {
                sendSnapshotAgain(to: peer, at: now)
            } else {
                sendAppend(to: peer, after: log.snapshotIndex, bytesLimit: nil, at: now)
            }
            return
        }
        sendEntries(to: peer, at: now)
        if progress[peer] == before {
            sendAppend(to: peer, after: before.next.previous, bytesLimit: nil, at: now)
        }
    }

    /// Sends the entries after `previous`, up to the byte limit. Without a limit it sends no entries. If the log no
    /// longer has the entry at `previous`, it sends a snapshot.
    private mutating func sendAppend(to peer: NodeID, after previous: LogIndex, bytesLimit: Int?, at now: Instant) {
        guard let previousTerm = log.term(at: previous) else {
            sendSnapshot(to: peer, at: now)
            return
        }
        let entries = bytesLimit.map { log.entries(from: previous.next, bytesLimit: $0) } ?? []
        send(
            .append(
                previousIndex: previous, previousTerm: previousTerm, entries: entries,
                commit: commitIndex, round: reads.round),
            to: peer)
        progress[peer]?.sent(upTo: entries.last?.index)
    }
}

// MARK: - The follower

extension Raft {
    /// Makes the log equal to the leader's from `previous` on, or replies where the leader should try next.
    mutating func appendFromLeader(
        after previous: LogIndex, of previousTerm: Term, _ entries: [LogEntry], commit: LogIndex,
        round: ReadRound, from leader: NodeID
    ) {
        guard previous >= log.snapshotIndex else {
            // Entries committed here agree with the log of every later leader (§5.4.3).
            answer(true, commitIndex, round, leader)
            return
        }
        guard log.term(at: previous) == previousTerm else {
            if previous <= commitIndex {
                reject(.contradictsCommitted(previous), from: leader)
            } else {
                answer(false, conflictHint(below: previous), round, leader)
            }
            return
        }
        let known = entries.prefix { log.term(at: $0.index) == $0.term }
        let new = entries.dropFirst(known.count)
        if let first = new.first, first.index <= commitIndex {
            reject(.contradictsCommitted(first.index), from: leader)
            return
        }
        store(new)
        let matched = entries.last?.index ?? previous
        commitIndex = max(commitIndex, min(commit, matched))
        answer(true, matched, round, leader)
    }

    private mutating func answer(_ accepted: Bool, _ matched: LogIndex, _ round: ReadRound, _ leader: NodeID) {
        send(.appendReply(accepted: accepted, matched: matched, round: round), to: leader)
    }

    /// Appends the entries that this log lacks, and replaces entries that conflict with them.
    private mutating func store(_ entries: ArraySlice<LogEntry>) {
        guard let first = entries.first else { return }
        if first.index <= log.lastIndex {
            invariant(first.index > commitIndex, "committed entry \(first.index) is overwritten; \(stateForFailure)")
            log.truncate(from: first.index)
            unwritten.truncateFrom = first.index
        }
        log.append(entries)
        unwritten.entries += entries
    }

    /// The index at which the leader should try next after the logs differed at `previous`. It lies before all entries
    /// of the conflicting term (§5.3), or at the end of a shorter log. Committed entries always agree.
    private func conflictHint(below previous: LogIndex) -> LogIndex {
        guard let conflicting = log.term(at: previous) else { return log.lastIndex }
        var index = previous
        while index > commitIndex, log.term(at: index) == conflicting {
            index = index.previous
        }
        return index
    }
}
