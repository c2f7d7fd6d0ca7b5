// Leader election (§5.2, §5.4.1). Two additions keep an unstable node from deposing a healthy leader. Pre-vote (thesis
// 9.6): a node first asks whether it could win, and raises its term only if it could. Check-quorum (thesis 6.2): a
// leader that hears from no majority steps down, and a node that hears from a leader votes for nobody.

import Base

extension Raft {
    /// Whether this node leads, or has heard from the leader within the shortest election timeout.
    func hearsLeader(at now: Instant) -> Bool {
        if role == .leader { return true }
        return heardLeaderAt.map { now - $0 < configuration.electionTimeout.lowerBound } ?? false
    }

    /// Whether this node may ask for votes. Voters may. A removed voter may too until its removal is committed, as it
    /// may be the only node that can replicate the removal (thesis 4.2.2). Its own vote does not count.
    private var mayCampaign: Bool {
        if isVoter { return mayBegin || participants.cluster != nil }
        if participants.cluster != nil, logRank == .longest { return true }
        guard let newest = log.participants, newest.index > commitIndex else { return false }
        return agreedParticipants.quorum.contains(local)
    }

    mutating func armElection(at now: Instant) {
        electionDeadline = now + generator.duration(in: configuration.electionTimeout)
    }

    /// Membership believes that the node is gone. If it was the leader, this node asks for votes soon and no longer
    /// refuses its vote because of that leader.
    mutating func suspect(_ node: NodeID, at now: Instant) {
        guard role == .follower, node == leader else { return }
        heardLeaderAt = nil
        let wait = generator.duration(in: configuration.suspectedLeaderWait)
        electionDeadline = min(electionDeadline, now + wait)
    }

    mutating func becomeFollower(in newTerm: Term, of newLeader: NodeID?, at now: Instant) {
        invariant(newTerm >= term, "term \(newTerm) is in the past; \(stateForFailure)")
        let oldTerm = term
        if newTerm > term {
            setHardState(HardState(term: newTerm, votedFor: nil))
            heardLeaderAt = nil
        }
        if role != .follower { armElection(at: now) }
        if role == .leader { clearLeaderState(isOlder: newTerm > oldTerm) }
        role = .follower
        if leader != newLeader { incoming = nil }
        leader = newLeader
        votes = [:]
    }

    /// Accepts the sender as the leader of this term.
    /// - Returns: false if this term has another leader. The message must be ignored then.
    mutating func follow(_ sender: NodeID, at now: Instant) -> Bool {
        if let leader, leader != sender {
            reject(.secondLeader(term, first: leader), from: sender)
            return false
        }
        if leader != sender || role != .follower {
            becomeFollower(in: term, of: sender, at: now)
        }
        heardLeaderAt = now
        armElection(at: now)
        return true
    }

    /// This node heard from no leader for a whole timeout, or its campaign got no majority. A node that may campaign
    /// sends pre-vote requests.
    mutating func electionTimeout(at now: Instant) {
        leader = nil
        heardLeaderAt = nil
        armElection(at: now)
        guard mayCampaign else { return }
        if logRank != nil, term == .zero { drawFirstTerm() }
        role = .preCandidate
        votes = [:]
        ask(.preVoteRequest(lastIndex: log.lastIndex, lastTerm: log.lastTerm), in: term.next)
        send(.preVoteReply(granted: true), to: local, in: term.next)
    }

    /// Draws the first term of a new cluster at random. Raft compares entries by index and term (§5.3). If every
    /// cluster began with term 1, a node could mistake the entries of another cluster for its own.
    private mutating func drawFirstTerm() {
        let first = UInt64.random(in: 1..<100_000, using: &generator)
        setHardState(HardState(term: Term(first), votedFor: nil))
    }

    /// The leader asks this node to succeed it (thesis 3.10). No pre-vote is needed.
    mutating func succeed(_ sender: NodeID, at now: Instant) {
        if let leader, leader != sender {
            reject(.notFromLeader, from: sender)
        } else if isVoter, role != .candidate {
            campaign(isTransfer: true, at: now)
        }
    }

    /// Raises the term and asks for votes, after a won pre-vote or at the leader's request.
    ///
    /// `resumesAlone`: too few voters are intact. The candidate then skips many terms. Unreachable nodes may have
    /// committed entries in the next terms and must not mistake its entries for theirs.
    private mutating func campaign(isTransfer: Bool, resumesAlone: Bool = false, at now: Instant) {
        self.resumesAlone = resumesAlone
        let next = resumesAlone ? Term(term.value + DurableState.skippedTerms) : term.next
        setHardState(HardState(term: next, votedFor: local))
        role = .candidate
        leader = nil
        heardLeaderAt = nil
        votes = [:]
        armElection(at: now)
        ask(.voteRequest(lastIndex: log.lastIndex, lastTerm: log.lastTerm, isTransfer: isTransfer), in: term)
        send(.voteReply(granted: true), to: local)
    }

    private mutating func ask(_ request: RaftMessage.Kind, in term: Term) {
        for voter in quorum.voters where voter != local {
            send(request, to: voter, in: term)
        }
    }

    private mutating func setHardState(_ new: HardState) {
        hardState = new
        unwritten.hardState = new
    }

    /// The election restriction (§5.4.1): a candidate that lacks a committed entry must not win.
    ///
    /// A node that is not a voter by its own log grants a vote only to a candidate with a newer log. That log may
    /// contain this node's promotion (thesis 4.2.2). A candidate that knows this node as a learner does not ask for its
    /// vote.
    private func mayElect(lastIndex: LogIndex, lastTerm: Term, begins: Bool) -> Bool {
        // This node's log has no cluster number yet, so it accepts any candidate whose cluster has one.
        if logRank != nil, participants.cluster == nil, !begins { return true }
        let (theirs, own) = ((lastTerm, lastIndex), (log.lastTerm, log.lastIndex))
        return isVoter ? theirs >= own : theirs > own
    }

    mutating func answerPreVote(
        in newTerm: Term, lastIndex: LogIndex, lastTerm: Term, begins: Bool, from sender: NodeID, at now: Instant
    ) {
        let grants =
            newTerm > term && !hearsLeader(at: now) && (!begins || mayBegin)
            && mayElect(lastIndex: lastIndex, lastTerm: lastTerm, begins: begins)
        // A grant names the term of the planned campaign. A refusal names this node's term, so that the sender learns
        // it.
        send(.preVoteReply(granted: grants), to: sender, in: grants ? newTerm : term)
    }

    mutating func countPreVote(_ ballot: Ballot, in newTerm: Term, from sender: NodeID, at now: Instant) {
        guard role == .preCandidate, newTerm == (ballot.isGranted ? term.next : term) else {
            return
        }
        votes[sender] = ballot
        if isElected {
            campaign(isTransfer: false, at: now)
        } else if hasMajority, participants.cluster != nil, logRank == .longest {
            campaign(isTransfer: false, resumesAlone: true, at: now)
        }
    }

    mutating func answerVote(lastIndex: LogIndex, lastTerm: Term, begins: Bool, from sender: NodeID, at now: Instant) {
        let isFree = hardState.votedFor == nil && leader == nil
        let grants =
            (isFree || hardState.votedFor == sender)
            && mayElect(lastIndex: lastIndex, lastTerm: lastTerm, begins: begins)
        if grants && isFree {
            becomeFollower(in: term, of: nil, at: now)
            setHardState(HardState(term: term, votedFor: sender))
            armElection(at: now)
        }
        send(.voteReply(granted: grants), to: sender)
    }

    mutating func countVote(_ ballot: Ballot, from sender: NodeID, at now: Instant) {
        guard role == .candidate else { return }
        votes[sender] = ballot
        if isElected || resumesAlone && hasMajority { becomeLeader(at: now) }
    }

    /// Becomes leader and appends an entry of its own term. Only such an entry can commit the entries of earlier
    /// leaders (§5.4.2, §8).
    private mutating func becomeLeader(at now: Instant) {
        invariant(hardState.votedFor == local, "elected without its own vote; \(stateForFailure)")
        role = .leader
        leader = local
        let disks = votes.filter(\.value.isGranted).compactMapValues(\.disk)
        votes = [:]
        for node in peers + [local] { meet(node, from: log.lastIndex.next, at: now) }
        appendAsLeader(.leadership, at: now)
        if resumesAlone { resume(with: disks, at: now) }
        heartbeatDue = now
        leaderTick(at: now)
    }

    /// Clears the leader's state and answers every pending request.
    private mutating func clearLeaderState(isOlder: Bool) {
        if let transfer {
            notify(isOlder ? .transferred(transfer.proposal) : .refused(transfer.proposal, .notLeader(nil)))
        }
        for read in reads.all { notify(.unreadable(read, .notLeader(nil))) }
        if let proposedChange { notify(.refused(proposedChange.proposal, .notLeader(nil))) }
        transfer = nil
        proposedChange = nil
        reads = ReadQueue()
        progress = [:]
        departing = [:]
        rolledBack = []
    }
}
