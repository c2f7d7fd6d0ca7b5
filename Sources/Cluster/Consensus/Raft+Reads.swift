// Reads without a log entry (ReadIndex, thesis 6.4). A leader may answer from its applied state if two things are
// certain. First, it knows every committed entry: this holds once it has committed an entry of its own term. Second, no
// other leader has replaced it: a majority confirms this by replying to a message that was sent after the read arrived.
// Reads that arrive in the meantime share the next round.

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

    var all: [ReadID] { asked + waiting }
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

    /// Answers the reads whose round a majority has answered. Begins the next round if reads wait for one.
    mutating func settleReads(at now: Instant) {
        finishRound()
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
        guard !reads.asked.isEmpty, now - reads.askedAt >= configuration.electionTimeout.upperBound else { return }
        for read in reads.all { notify(.unreadable(read, .unconfirmed)) }
        reads.asked = []
        reads.waiting = []
    }
}
