// Changes of the participants (thesis 4). One voter changes at a time, and the next change waits until the previous one
// is committed. The leader uses the new participants as soon as it has appended them, so the change itself needs a
// majority of the new voters. A leader that removes itself leads until the change is committed and then steps down.
//
// If disks are recorded, a voter that leaves is put on probation first. The leader also checks that the remaining
// voters still have their disks. If one of them has just lost its disk unnoticed, too few voters would be intact, and
// the cluster could never commit again.

public import Base

/// A voter that is about to leave and is on probation for that reason. Its disk is not trusted again for a while.
struct LeavingVoter: Sendable {
    /// The caller must ask for the second step, the removal, within this time.
    static let timeout = Duration.seconds(10)

    let node: NodeID
    let until: Instant
}

/// A change of the voters that waits until the remaining voters have answered a round.
struct ProposedChange: Sendable {
    let change: ParticipantsChange
    let proposal: ProposalID
    let round: ReadRound
    let until: Instant
}

extension Raft {
    /// Appends the new participants if this node leads and the change is safe. Returns nil if it must ask the voters
    /// first.
    mutating func change(_ change: ParticipantsChange, _ proposal: ProposalID, at now: Instant) -> RaftAction? {
        switch participantsAfter(change, at: now) {
        case .failure(let refusal): return .refused(proposal, refusal)
        case .success(let new) where new.disks == nil || new.countsLike(participants):
            return append(.participants(new), proposal, at: now)
        case .success:
            beginRound(at: now)
            proposedChange = ProposedChange(
                change: change, proposal: proposal, round: reads.round,
                until: now + configuration.electionTimeout.lowerBound)
            settleChange(at: now)
            return nil
        }
    }

    /// Appends the waiting change once enough voters have answered. Refuses it if they do not answer in time.
    mutating func settleChange(at now: Instant) {
        guard let proposed = proposedChange else { return }
        proposedChange = nil
        switch participantsAfter(proposed.change, confirmedIn: proposed.round, at: now) {
        case .success(let new):
            if let node = voterToDistrust(before: proposed.change) {
                leaving = LeavingVoter(node: node, until: now + LeavingVoter.timeout)
            }
            notify(append(.participants(new), proposed.proposal, at: now))
        case .failure(.noMajorityAfterwards) where now < proposed.until:
            proposedChange = proposed
        case .failure(let refusal): notify(.refused(proposed.proposal, refusal))
        }
    }

    /// The voter that the change removes, if its promises still count.
    ///
    /// Such a change takes two steps, and the caller asks again after the first. Without the first step, the voters
    /// that are intact before the change and those that are intact after it might share no voter.
    private func voterToDistrust(before change: ParticipantsChange) -> NodeID? {
        switch change {
        case .demote(let node), .remove(let node):
            participants.disks?[node] == nil ? nil : node
        default: nil
        }
    }

    /// Why the change would be refused now; nil if it would be accepted. The state does not change.
    public func refusal(of change: ParticipantsChange, at now: Instant) -> RaftRefusal? {
        if case .failure(let refusal) = participantsAfter(change, at: now) { return refusal }
        return nil
    }

    /// With `round`, only voters that have answered that round count as answering.
    private func participantsAfter(
        _ change: ParticipantsChange, confirmedIn round: ReadRound = .zero, at now: Instant
    ) -> Result<Participants, RaftRefusal> {
        if let refusal = reasonNotToAppend ?? reasonNotToChange { return .failure(refusal) }
        if case .record = change, hasRecordedParticipants { return .failure(.recordedAlready) }
        return participants.after(change).flatMap { new in
            if case .promote(let node) = change, let entries = lag(of: node, at: now) {
                return .failure(.lagging(node, entries: entries))
            }
            let answering = new.voters.count {
                $0 == local || isAnswering($0, since: round, at: now)
            }
            guard new.voters == participants.voters || answering >= new.quorum.size else {
                return .failure(.noMajorityAfterwards(answering: answering, need: new.quorum.size))
            }
            let first = voterToDistrust(before: change).map { participants.after(.distrust([$0])) }
            return (first ?? .success(new)).flatMap {
                countsOn($0, after: change, confirmedIn: round, at: now)
            }
        }
    }

    /// Returns the participants if enough of their voters answer and are intact.
    ///
    /// A promotion requires one voter more than the minimum, if that many are intact. The new voter's disk counts only
    /// after the commit. If another disk were lost before the commit, the cluster could never commit the change.
    private func countsOn(
        _ new: Participants, after change: ParticipantsChange, confirmedIn round: ReadRound, at now: Instant
    ) -> Result<Participants, RaftRefusal> {
        guard let disks = new.disks else { return .success(new) }
        let intact = new.voters.filter { disks[$0] != nil && mayBeIntact($0) }
        let answering = intact.count { node in
            node == local || isAnswering(node, since: round, at: now) && isIntact(node)
        }
        var need = new.quorum.intactSize
        if case .promote = change, intact.count > need { need += 1 }
        return answering >= need ? .success(new) : .failure(.noMajorityAfterwards(answering: answering, need: need))
    }

    /// Why no change is possible now. Only one change may be uncommitted. A new leader must first commit an entry of
    /// its own term. Before that, an uncommitted change of an earlier leader may come back, and the majorities of the
    /// two changes need not overlap.
    var reasonNotToChange: RaftRefusal? {
        if let newest = log.participants, newest.index > commitIndex {
            return .changeUnderWay(newest.index)
        }
        if proposedChange != nil { return .changeUnderWay(log.lastIndex.next) }
        return hasCommittedInTerm ? nil : .newLeader
    }

    /// Whether this leader has committed an entry of its own term (§5.4.2, §8).
    var hasCommittedInTerm: Bool { log.term(at: commitIndex) == term }

    /// Whether the node was heard from within the shortest election timeout and has answered that round.
    func isAnswering(_ node: NodeID, since round: ReadRound = .zero, at now: Instant) -> Bool {
        guard let known = progress[node] else { return false }
        return now - known.heardAt < configuration.electionTimeout.lowerBound && known.round >= round
    }

    /// How many entries a node lacks if it is too far behind to vote; nil if it is close enough.
    private func lag(of node: NodeID, at now: Instant) -> UInt64? {
        let entries = log.lastIndex.value - (progress[node]?.match ?? .zero).value
        let follows = isAnswering(node, at: now) && entries <= configuration.promotionLagLimit
        return follows ? nil : entries
    }

    // MARK: - The leader's view

    /// Begins to track the progress of a node. The leader first tries to send it the entries from `index` on.
    mutating func meet(_ node: NodeID, from index: LogIndex, at now: Instant) {
        progress[node] = Progress(next: index, heardAt: now)
    }

    /// Starts to send the log to new nodes. Removed nodes still get the log up to the entry that removes them, so that
    /// they learn of it and ask for no more votes.
    mutating func participantsChanged(from before: Participants, at now: Instant) {
        let index = log.lastIndex
        for node in before.all where node != local && !participants.contains(node) {
            departing[node] = index
        }
        for node in participants.all where node != local && !before.contains(node) {
            departing[node] = nil
            meet(node, from: index, at: now)
        }
    }

    /// Stops sending to removed nodes once they have stored the entry that removes them, or have been silent for long.
    mutating func dropRemovedPeers(at now: Instant) {
        for (node, index) in departing where index <= commitIndex {
            guard let known = progress[node] else { continue }
            let isSilent = now - known.heardAt >= configuration.electionTimeout.upperBound
            if known.match >= index || isSilent {
                departing[node] = nil
                progress[node] = nil
            }
        }
    }

    /// Steps down and tells the voter with the longest log to campaign at once.
    mutating func transferAndStepDown(at now: Instant) {
        if let successor = furthestVoter { send(.timeoutNow, to: successor) }
        becomeFollower(in: term, of: nil, at: now)
    }
}
