// Reads without a log entry (ReadIndex, thesis 6.4). A leader may answer from its applied state if two things are
// certain. First, it knows every committed entry: this holds once it has committed an entry of its own term. Second, no
// other leader has replaced it: a majority confirms this by replying to a message that was sent after the read arrived.
// Reads that arrive in the meantime share the next round.
//
// A node that answers a round also promises to elect nobody else for a short time. This is the leader's lease, during
// which reads are answered at once. Its cost is that a successor may be elected later by the same time. Clusters
// without reads do not pay it.

import Base

/// The pending reads of a leader.
struct ReadQueue: Sendable {
    /// The reads that wait for the next round.
    var waiting: [ReadID] = []
    /// The reads of the current round.
    var asked: [ReadID] = []
    /// When the newest round began.
    var askedAt = Instant.zero
    /// The newest round.
    var round = ReadRound.zero
    /// False once this leader has told a successor to campaign. The successor may be elected despite the lease.
    var mayLease = true

    var all: [ReadID] { asked + waiting }
}

/// A promise to elect nobody until `until`, except a successor that the leader chose. It was made for `round`.
struct Promise: Sendable {
    var term = Term.zero
    var round = ReadRound.zero
    var until: Instant
}

extension Raft {
    mutating func read(_ read: ReadID, at now: Instant) {
        guard role == .leader else {
            notify(.unreadable(read, .notLeader(leader)))
            return
        }
        guard reads.waiting.count + reads.asked.count < configuration.readsLimit else {
            notify(.unreadable(read, .tooMuchUncommitted))
            return
        }
        reads.waiting.append(read)
        settleReads(at: now)
    }

    /// Answers the reads whose round a majority has answered. Begins the next round if there is no lease.
    mutating func settleReads(at now: Instant) {
        finishRound()
        guard !reads.waiting.isEmpty else { return }
        if hasLease(at: now) {
            for read in reads.waiting { notify(.readable(read)) }
            reads.waiting = []
        }
        guard reads.asked.isEmpty, !reads.waiting.isEmpty, hasCommittedInTerm else { return }
        reads.asked = reads.waiting
        reads.waiting = []
        beginRound(at: now)
        finishRound()
    }

    /// Asks all nodes to confirm that this node still leads.
    mutating func beginRound(at now: Instant) {
        reads.round = reads.round.next
        reads.askedAt = now
        for peer in peers { sendHeartbeat(to: peer, at: now) }
    }

    private mutating func finishRound() {
        guard !reads.asked.isEmpty else { return }
        let answered = reached(otherwise: .zero) { voter in
            voter == local ? reads.round : progress[voter]?.round ?? .zero
        }
        guard answered >= reads.round else { return }
        for read in reads.asked { notify(.readable(read)) }
        reads.asked = []
    }

    /// Gives up the reads if no majority answers in time. Until then every heartbeat repeats the round.
    mutating func giveUpReads(at now: Instant) {
        guard !reads.asked.isEmpty,
            now - reads.askedAt >= configuration.electionTimeout.upperBound
        else { return }
        for read in reads.all { notify(.unreadable(read, .unconfirmed)) }
        reads.asked = []
        reads.waiting = []
    }
}

// MARK: - Leases

extension Raft {
    /// Two clocks may differ in speed by one part in this number. That is thousands of times more than real clocks
    /// differ.
    private static let clockDrift = 10

    /// Whether a majority's promise to elect nobody else is still in force. A leader that is not a voter has no lease,
    /// as its successor may need none of the nodes that promised.
    private func hasLease(at now: Instant) -> Bool {
        guard reads.mayLease, isVoter, hasCommittedInTerm else { return false }
        return now
            < reached(otherwise: .zero) { voter in
                voter == local
                    ? Instant(nanoseconds: .max) : progress[voter]?.loyalUntil ?? .zero
            }
    }

    /// The leader has begun a new round, so this node promises to elect nobody else for a while. Later messages of the
    /// same round do not extend the promise.
    mutating func promiseLoyalty(in round: ReadRound, at now: Instant) {
        guard round > (promise.term == term ? promise.round : .zero) else { return }
        promise = Promise(
            term: term, round: round, until: max(promise.until, now + configuration.lease))
    }

    /// Notes a node's promise. Its time counts from the start of the round. The node made the promise later, so the
    /// promise is still in force when this time ends.
    mutating func noteLoyalty(of node: NodeID, _ promise: Duration, in round: ReadRound) {
        guard role == .leader, round == reads.round else { return }
        // Longer promises are cut: after this time a node looks for another leader in any case.
        let promise = min(promise, configuration.electionTimeout.lowerBound)
        let span = promise - promise / Self.clockDrift
        progress[node]?.loyalUntil = reads.askedAt + span
    }
}
