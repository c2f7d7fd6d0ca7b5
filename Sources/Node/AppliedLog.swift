// The agreed state, as far as this node has applied the Raft log, and whether the node may act on it.

import Base
import CBOR
public import ClusterState
public import Consensus
import Planning
public import StateStore
import WireProtocol

/// The part of the log that this node has applied.
struct AppliedLog: Sendable {
    private(set) var replica = Replica()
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

    /// A stamp, and when this node has applied it.
    private var anchor: (time: LogTime, at: Instant)?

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

    /// The time of the log. Without a running clock, it begins at the wall time, but not before the last event.
    func time(at now: Instant, wall: WallTime) -> LogTime {
        max(anchor.map { $0.time + (now - $0.at) } ?? LogTime(stored: wall), state.lastStamp.time)
    }

    /// The clock of the log stands still while this node is suspended.
    mutating func stopClock(for duration: Duration) { anchor = anchor.map { ($0.time, $0.at + duration) } }

    mutating func writes(_ token: PersistToken) { lastWrite = token }

    mutating func persisted(_ token: PersistToken) { lastPersisted = max(lastPersisted, token) }

    /// Whether a node can continue from the state in a snapshot.
    static func isUsable(_ state: [UInt8]) -> Bool {
        (try? StateStore(decoding: state)) != nil
    }

    var digest: StateDigest { StateDigest(replica.store.digest, at: index, of: term) }

    /// Applies the next entry.
    /// - Returns: the new events of the cluster. Nil if the entry has changed nothing, because it is no transaction or
    ///   is based on another version.
    mutating func apply(_ entry: LogEntry, at now: Instant) -> [ClusterEvent]? {
        advance(to: entry.index, of: entry.term)
        guard let transaction = entry.transaction, replica.apply(transaction) else { return nil }
        let old = state
        state = replica.state
        // A leader that continued from its own stamps would lose the time of each commit.
        if anchor == nil || !isOwn(entry), state.runningClock != old.runningClock {
            anchor = state.runningClock.map { ($0.time, now) }
        }
        for instance in old.instances != state.instances ? old.running : []
        where !(state.instance(instance.id)?.isRunning ?? false) {
            endings[instance.name] = entry.index
        }
        if state.plan != old.plan { previousPlan = old.plan }
        if state.roster.serial != old.roster.serial { rosterChangedAt = entry.index }
        return state.events(since: old)
    }

    /// Whether the entry at this index is new to this node, and was not already on its disk at the start.
    func isNew(at index: LogIndex) -> Bool { index > restoredIndex }

    mutating func leads(in term: Term) { ownTerms = ownTerms.suffix(7) + [term] }

    /// Whether this node has written the entry as leader since its start. A term has at most one leader, and a node
    /// that starts again never leads an earlier term. So this is true at most once for each entry in the whole cluster.
    func isOwn(_ entry: LogEntry) -> Bool { ownTerms.contains(entry.term) }

    mutating func restore(_ snapshot: Snapshot, now: Instant) {
        do {
            restore(try StateStore(decoding: snapshot.state), at: snapshot.index, of: snapshot.term, now: now)
        } catch {
            fatalError("the snapshot of index \(snapshot.index) is no cluster state: \(error)")
        }
    }

    mutating func restore(_ store: StateStore, at index: LogIndex, of term: Term, now: Instant) {
        let epoch = state.epoch
        replica = Replica(store)
        state = replica.state
        anchor = state.runningClock.map { ($0.time, now) }
        if state.epoch != epoch { previousPlan = nil }
        rosterChangedAt = index
        endings = Dictionary(uniqueKeysWithValues: state.groups.map { ($0.name, index) })
        advance(to: index, of: term)
    }

    /// What operators must know about the rows that this node cannot use.
    var notes: [NodeNote] {
        guard let first = replica.unusable.min(by: { $0.key < $1.key }) else { return [] }
        let key = first.key.printable.shortened(to: 100)
        return [.unusableRows(count: replica.unusable.count, key: key, first.value)]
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

extension LogEntry {
    /// Nil if the entry has none, or if it cannot be read.
    public var transaction: Transaction? {
        guard case .command(let bytes) = payload else { return nil }
        return try? Transaction(decoding: bytes)
    }
}

extension Replica {
    /// The state on a disk, as if every entry there were committed.
    public init(on disk: DurableState) { self.init(Self.store(on: disk)) }

    /// Only the roster of that state.
    public static func roster(on disk: DurableState) -> Roster { roster(in: store(on: disk)) }

    private static func store(on disk: DurableState) -> StateStore {
        var store = disk.snapshot.flatMap { try? StateStore(decoding: $0.state) } ?? StateStore()
        for transaction in disk.entries.compactMap(\.transaction) { store.apply(transaction) }
        return store
    }
}
