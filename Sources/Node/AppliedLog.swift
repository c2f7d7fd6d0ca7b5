// The agreed state, as far as this node has applied the Raft log, and whether the node may act on it.

import Base
import CBOR
import ClusterState
import Consensus
import Planning
import WireProtocol

/// The part of the log that this node has applied.
struct AppliedLog: Sendable {
    private(set) var state = ReplicatedState()
    /// The plan before the current one. Nil if this node did not see the change.
    private(set) var previousPlan: Plan?
    private(set) var index = LogIndex.zero
    private(set) var term = Term.zero
    /// Whether this node knows again everything that it knew before its start. Three parts of the log must be applied:
    /// all that was on its disk at the start, all that was committed when a leader first contacted it in this run (its
    /// disk may be new), and an entry of that leader's term. Until then the node starts nothing, and ends only shards
    /// that a newer generation has replaced.
    private(set) var isCaughtUp = false
    /// The last index of the log on disk at the start.
    private let restoredIndex: LogIndex
    /// The index of the entry that ended each group's newest generation.
    private(set) var endings: [GroupName: LogIndex] = [:]
    /// The index of the last change of the roster.
    private(set) var rosterChangedAt = LogIndex.zero
    /// The last terms in which this node has led since its start.
    private var ownTerms: [Term] = []
    private var lastWrite = PersistToken(0)
    private var lastPersisted = PersistToken(0)
    /// The write that contains the last applied entry.
    private var knowledge = PersistToken(0)

    init(restoredIndex: LogIndex) {
        self.restoredIndex = restoredIndex
    }

    /// Whether everything that this node has applied is on its disk. The node acts only on such entries. Otherwise,
    /// after a crash, it might not know why a shard runs.
    var isDurable: Bool { knowledge <= lastPersisted }

    var withoutEngineText: AppliedLog {
        var log = self
        log.state = state.withoutEngineText
        return log
    }

    mutating func writes(_ token: PersistToken) { lastWrite = token }

    mutating func persisted(_ token: PersistToken) { lastPersisted = max(lastPersisted, token) }

    /// The command of an entry. Nil if the entry has none, or if it cannot be read.
    static func command(of entry: LogEntry) -> Command? {
        guard case .command(let bytes) = entry.payload else { return nil }
        return try? Command(decoding: bytes)
    }

    /// Whether a node can continue from the state in a snapshot.
    static func isUsable(_ state: [UInt8]) -> Bool {
        (try? ReplicatedState(decoding: state)).map { $0.validationError == nil } ?? false
    }

    /// Applies the next entry.
    /// - Returns: why the state refuses the command, and the new events of the ledger.
    mutating func apply(
        _ entry: LogEntry, _ command: Command?
    ) -> (refusal: CommandRefusal?, events: [LedgerEvent]) {
        advance(to: entry.index, of: entry.term)
        guard case .command = entry.payload else { return (nil, []) }
        guard let command else {
            state.skip(because: .unreadable)
            return (nil, state.ledger.suffix(1))
        }
        let (sequence, plan) = (state.nextSequence, state.plan)
        let serial = state.roster.serial
        let refusal = state.apply(command)
        switch command.action {
        case .end(let group, _, _, _), .restart(let group, _), .adopt(let group, _, _, _):
            endings[group] = entry.index
        case .stop(let group, let strategy) where strategy.isAtOnce:
            for name in group.map({ [$0] }) ?? state.groups.map(\.name) {
                endings[name] = entry.index
            }
        case .rollOut(let step, _): for id in step.reinstate { endings[id.group] = entry.index }
        default: break
        }
        if state.plan != plan { previousPlan = plan }
        if state.roster.serial != serial { rosterChangedAt = entry.index }
        return (refusal, Array(state.ledger.suffix(Int(state.nextSequence - sequence))))
    }

    /// Whether the entry at this index is new to this node, and was not already on its disk at the start.
    func isNew(at index: LogIndex) -> Bool { index > restoredIndex }

    mutating func leads(in term: Term) { ownTerms = ownTerms.suffix(7) + [term] }

    /// Whether this node has written the entry as leader since its start. A term has at most one leader, and a node
    /// that starts again never leads an earlier term. So this is true at most once for each entry in the whole cluster.
    func isOwn(_ entry: LogEntry) -> Bool { ownTerms.contains(entry.term) }

    mutating func restore(_ snapshot: Snapshot) {
        let epoch = state.epoch
        do {
            state = try ReplicatedState(decoding: snapshot.state)
        } catch {
            fatalError("the snapshot of index \(snapshot.index) is no cluster state: \(error)")
        }
        if state.epoch != epoch { previousPlan = nil }
        rosterChangedAt = snapshot.index
        endings = Dictionary(
            state.groups.map { ($0.name, snapshot.index) }, uniquingKeysWith: { first, _ in first })
        advance(to: snapshot.index, of: snapshot.term)
    }

    private mutating func advance(to index: LogIndex, of term: Term) {
        self.index = index
        self.term = term
        knowledge = lastWrite
    }

    /// Checks whether this node knows again everything that it knew before its start.
    mutating func catchUp(with consensus: Raft) {
        // A leader may have truncated this node's log below the index that it had at the start. The removed entries
        // were never committed.
        guard !isCaughtUp, term == consensus.term, consensus.leader != nil,
            index >= min(restoredIndex, consensus.lastIndex),
            let known = consensus.knownBefore, index >= known
        else { return }
        isCaughtUp = true
    }
}
