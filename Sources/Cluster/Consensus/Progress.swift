// What a leader knows about the log of another node (§5.3). The leader first probes with one append at a time until it
// finds the index up to which both logs agree. Then it streams appends without waiting for each reply. If the leader
// has compacted entries that the node needs, it sends a snapshot first (§7).

import Base

/// A leader's view of one node.
struct Progress: Hashable, Sendable {
    enum Mode: Hashable, Sendable {
        /// The leader searches for the last index at which the logs agree. `isWaiting`: one append is unanswered. The
        /// next one goes out after the reply or with the next heartbeat.
        case probe(isWaiting: Bool)
        /// The leader streams entries. `inFlight`: the last index of every unanswered append.
        case replicate(inFlight: [LogIndex])
        /// The leader sends a snapshot. The latest message went out at `sentAt` and carried the state from byte
        /// `offset` on.
        case snapshot(LogIndex, offset: UInt64, sentAt: Instant)
    }

    /// The node has stored the leader's log up to this index. The value never decreases.
    private(set) var match = LogIndex.zero
    /// The next entry to send. It is always beyond `match`.
    private(set) var next: LogIndex
    private(set) var mode = Mode.probe(isWaiting: false)
    /// When the node last answered this leader in this term.
    var heardAt: Instant
    /// The disk and the run that the node named in its latest reply.
    var stamp: DiskStamp?
    /// The node has restarted since it acknowledged `match`.
    private(set) var isNewRun = false
    /// The newest read round that the node has answered.
    private(set) var round = ReadRound.zero

    init(next: LogIndex, heardAt: Instant) {
        self.next = next
        self.heardAt = heardAt
    }

    /// Whether an append with entries may go out now.
    func mayAppend(inFlightLimit: Int) -> Bool {
        switch mode {
        case .probe(let isWaiting): !isWaiting
        case .replicate(let inFlight): inFlight.count < inFlightLimit
        case .snapshot: false
        }
    }

    /// Notes that an append went out. `lastIndex` is the index of its last entry; nil if it had none.
    mutating func sent(upTo lastIndex: LogIndex?) {
        switch mode {
        case .probe: mode = .probe(isWaiting: true)
        case .replicate(var inFlight):
            guard let lastIndex else { return }
            inFlight.append(lastIndex)
            mode = .replicate(inFlight: inFlight)
            next = lastIndex.next
        case .snapshot: break
        }
    }

    mutating func sentSnapshot(_ index: LogIndex, from offset: UInt64, at now: Instant) {
        mode = .snapshot(index, offset: offset, sentAt: now)
    }

    /// Notes a reply to a message of that round.
    mutating func received(_ round: ReadRound, at now: Instant) {
        heardAt = now
        self.round = max(self.round, round)
    }

    /// A heartbeat is due. If the reply to a probe was lost, the leader may probe again.
    mutating func heartbeat() {
        if case .probe = mode { mode = .probe(isWaiting: false) }
    }

    /// The node has restarted. The leader must check again that the node still has what it acknowledged.
    mutating func beginRun() {
        isNewRun = true
        mode = .probe(isWaiting: false)
        next = match.next
    }

    /// The node's log agrees up to `matched`. Late and repeated replies change nothing.
    mutating func accepted(_ matched: LogIndex) {
        if matched >= match { isNewRun = false }
        match = max(match, matched)
        switch mode {
        case .probe:
            mode = .replicate(inFlight: [])
            next = match.next
        case .replicate(let inFlight):
            mode = .replicate(inFlight: inFlight.filter { $0 > match })
            next = max(next, match.next)
        case .snapshot(let index, _, _) where match >= index:
            mode = .replicate(inFlight: [])
            next = match.next
        case .snapshot: break
        }
    }

    /// The node refused an append because the logs differ there. The leader tries again after `hint`. A late refusal
    /// only costs a repeated append, as `match` never decreases.
    mutating func refused(hint: LogIndex) {
        if case .snapshot = mode { return }
        mode = .probe(isWaiting: false)
        next = max(match.next, min(next, hint.next))
    }
}
