// Raft consensus on one node: a replicated log of opaque entries. Every node applies the entries in the same order,
// even if messages are lost, delayed or repeated and nodes restart, as long as a majority of the voters keeps its
// disks.
//
// Section signs (§) refer to Ongaro, Ousterhout: "In Search of an Understandable Consensus Algorithm", extended
// version, 2014. "thesis" refers to Ongaro's thesis of the same year.
//
// The machine is a value. A step changes its state, collects writes and messages, and emits them in the right order at
// its end. A vote or an acknowledgement is held back until the write that it depends on is on disk. The same holds for
// messages from the node to itself: its own vote and its own copy of an entry count only when they are on disk. Only a
// leader's appends may leave before its own disk has them (thesis 10.2.1), as they promise nothing.

public import Base

/// The consensus machine of one node.
public struct Raft: Sendable {
    public let configuration: RaftConfiguration
    public let local: NodeID
    /// The disk that stores this node's promises, and the current run of the node; nil if disks are not recorded.
    let stamp: DiskStamp?
    /// The participants as long as neither log nor snapshot has any.
    let bootstrap: Participants

    public internal(set) var role = RaftRole.follower
    /// The leader of the current term; nil if unknown.
    public internal(set) var leader: NodeID?
    /// All entries up to this index are committed.
    public internal(set) var commitIndex: LogIndex
    var hardState: HardState
    var log: RaftLog
    var generator: SeededGenerator

    // State of followers and candidates.
    var electionDeadline: Instant
    /// When this node last heard from the leader of this term; nil if it never did or the leader is suspected.
    var heardLeaderAt: Instant?
    /// The commit index in the leader's first append to this run of the node, with the leader's term.
    private(set) var firstAppend: (term: Term, commit: LogIndex)?
    /// The replies to this node's campaign.
    var votes: [NodeID: Ballot] = [:]
    var incoming: IncomingSnapshot?
    /// How this node's log compares with the others' while it has no leader; nil if logs are not compared.
    public var logRank: LogRank?
    /// Whether the application can continue from the state in a leader's snapshot.
    public var isUsable: @Sendable ([UInt8]) -> Bool = { _ in true }
    /// Whether a new cluster may draw its number. Until it has one, it yields to any node that has the log of a
    /// cluster.
    public var mayForm = true
    /// This candidate continues the cluster although too few voters are intact. It has a longer log than every other
    /// reachable node.
    var resumesAlone = false

    // State of the leader.
    var progress: [NodeID: Progress] = [:]
    /// Removed nodes that still need the log up to the entry that removes them, with the index of that entry.
    var departing: [NodeID: LogIndex] = [:]
    /// Voters whose log lacks entries that they had acknowledged.
    var rolledBack: Set<NodeID> = []
    var heartbeatDue: Instant
    var transfer: Transfer?
    var leaving: LeavingVoter?
    var proposedChange: ProposedChange?
    var reads = ReadQueue()

    // What a step emits at its end.
    var unwritten = Unwritten()
    private var outbox: [Envelope] = []
    private var held: [(token: PersistToken, envelope: Envelope)] = []
    private var lastToken = PersistToken(0)
    private var persistedToken = PersistToken(0)
    private var unrestored: Snapshot?
    private var notices: [RaftAction] = []
    private var appliedIndex: LogIndex
    private var announced = SoftState(role: .follower, term: .zero, leader: nil)

    /// A machine that continues from the state on disk.
    ///
    /// - `bootstrap`: the participants until the log has some. It must be the same on every node that begins a cluster.
    ///   It is nil on a node that joins one; such a node stays silent until a leader contacts it.
    /// - `restored`: the state on disk, ``DurableState/empty`` on the very first start.
    /// - `disk`: the disk that holds `restored`. Without it, this node records no disks and its promises do not count.
    /// - `seed`: the seed of the random timeouts. It must differ between nodes and between starts.
    public init(
        configuration: RaftConfiguration, local: NodeID, bootstrap: Participants?,
        restored: DurableState, disk: DiskID? = nil, seed: UInt64, at now: Instant
    ) {
        configuration.validate()
        self.configuration = configuration
        self.local = local
        stamp = disk.map { DiskStamp(disk: $0, runID: seed) }
        self.bootstrap = bootstrap ?? .none
        hardState = restored.hardState
        log = RaftLog(snapshot: restored.snapshot, entries: restored.entries)
        invariant(
            hardState.term >= log.lastTerm,
            "the log on disk ends in term \(log.lastTerm), but the term on disk is "
                + "\(hardState.term): they do not belong together")
        commitIndex = log.snapshotIndex
        appliedIndex = log.snapshotIndex
        unrestored = restored.snapshot
        announced = SoftState(role: .follower, term: hardState.term, leader: nil)
        generator = SeededGenerator(seed: seed)
        electionDeadline = now
        heartbeatDue = now
        // The only voter of a cluster need not wait for another leader.
        if quorum.voters != [local] { armElection(at: now) }
    }

    /// Emits the restored snapshot, if there is one. The first step does it too.
    public mutating func start(into actions: inout [RaftAction]) {
        if let snapshot = unrestored {
            unrestored = nil
            actions.append(.restore(snapshot))
        }
    }

    /// Handles one input and appends the resulting actions in the order in which they must be carried out.
    public mutating func step(_ input: RaftInput, at now: Instant, into actions: inout [RaftAction]) {
        start(into: &actions)
        switch input {
        case .tick: tick(at: now)
        case .received(let message, let sender):
            if sender == local {
                reject(.ownName, from: sender)
            } else if let validationError = message.validationError(seenIn: term) {
                reject(validationError, from: sender)
            } else if concerns(message, from: sender) {
                receive(message, from: sender, at: now)
            }
        case .persisted(let token): persisted(token)
        case .propose(let command, let proposal):
            actions.append(propose(command, proposal, at: now))
        case .change(let change, let proposal):
            if let answer = self.change(change, proposal, at: now) { actions.append(answer) }
        case .form:
            mayForm = true
            settleDisks(at: now)
        case .transferLeadership(let node, let proposal): transfer(to: node, proposal, at: now)
        case .read(let read): self.read(read, at: now)
        case .compact(let index, let state): compact(upTo: index, state: state)
        case .leaderSuspected(let node): suspect(node, at: now)
        }
        finishStep(at: now, into: &actions)
    }
}

// MARK: - Queries

extension Raft {
    public var term: Term { hardState.term }
    /// The node that this node has voted for in this term.
    public var vote: NodeID? { hardState.votedFor }
    /// The node to which this leader hands over.
    public var successor: NodeID? { transfer?.target }
    public var lastIndex: LogIndex { log.lastIndex }
    /// The snapshot replaces the log up to this index; 0 without a snapshot.
    public var snapshotIndex: LogIndex { log.snapshotIndex }
    /// The newest participants in the log, committed or not (thesis 4.1).
    public var participants: Participants { log.participants?.participants ?? bootstrap }
    /// The newest committed participants. A later change may still be truncated.
    public var agreedParticipants: Participants {
        log.participants(upTo: commitIndex)?.participants ?? bootstrap
    }
    /// Whether the log has participants. If so, `bootstrap` is ignored.
    public var hasRecordedParticipants: Bool { log.participants != nil }
    /// The nodes whose votes and copies count.
    public var quorum: Quorum { participants.quorum }
    var isVoter: Bool { quorum.contains(local) }
    /// All other nodes that are sent the log, sorted by name.
    var peers: [NodeID] {
        let others = participants.all.filter { $0 != local }
        return departing.isEmpty ? others : (others + departing.keys).sorted()
    }

    /// A node that has applied the log up to this index knows at least as much as any earlier run of it, whatever its
    /// disk has kept. Nil until the leader of this term has sent an append. Callers must also wait for an entry of this
    /// term, as a new leader does not know yet which entries are committed.
    public var knownBefore: LogIndex? {
        if role == .leader { return .zero }
        return firstAppend.flatMap { $0.term == term ? $0.commit : nil }
    }

    /// When a ``RaftInput/tick`` is needed next.
    public var nextDeadline: Instant? {
        role == .leader ? earlier(quorumDeadline, heartbeatDue) : electionDeadline
    }

    /// Whether a majority supports a known leader. A leader steps down without a majority, and a follower must know its
    /// leader.
    public var hasQuorum: Bool {
        switch role {
        case .leader: true
        case .follower: leader != nil
        case .preCandidate, .candidate: false
        }
    }

    /// The voters that are in contact with this node, itself included, sorted by name. Compare their number with
    /// ``Quorum/size``.
    ///
    /// A leader counts the voters that answered within the election timeout, a follower counts its leader, and a
    /// candidate counts the voters that answered its campaign.
    public func contactedVoters(at now: Instant) -> [NodeID] {
        let timeout = configuration.electionTimeout.lowerBound
        return quorum.voters.filter { voter in
            guard voter != local else { return true }
            return switch role {
            case .leader: progress[voter].map { now - $0.heardAt < timeout } ?? false
            case .follower: voter == leader
            case .preCandidate, .candidate: votes[voter] != nil
            }
        }
    }

    /// The nodes that have not answered this leader's last heartbeat, sorted by name.
    public func silentFollowers(at now: Instant) -> [NodeID] {
        let limit = now + configuration.heartbeatInterval * -3 / 2
        return progress.compactMap { $1.heardAt < limit && $0 != local ? $0 : nil }.sorted()
    }

    /// The voters that refused this node their vote, sorted by name.
    public var refusingVoters: [NodeID] {
        quorum.voters.filter { votes[$0]?.isGranted == false }
    }

    /// The state that a failed invariant prints before it stops the process.
    var stateForFailure: String {
        "node \(local), \(role.rawValue) of term \(term), leader \(leader?.name ?? "unknown"), log "
            + "\(log.snapshotIndex.next)...\(log.lastIndex) ending in term \(log.lastTerm), "
            + "committed \(commitIndex)"
    }
}

// MARK: - Time and messages

extension Raft {
    private mutating func tick(at now: Instant) {
        if role == .leader {
            leaderTick(at: now)
        } else if now >= electionDeadline {
            electionTimeout(at: now)
        }
    }

    /// Handles a message by its term first (§5.1), then by its kind.
    mutating func receive(_ message: RaftMessage, from sender: NodeID, at now: Instant) {
        if message.term < term {
            answerStale(message, from: sender)
            return
        }
        if message.term > term {
            switch message.kind {
            // A pre-vote names a term that nobody has begun yet.
            case .preVoteRequest, .preVoteReply(granted: true): break
            // A node that hears from a leader does not let a candidate depose it (thesis 4.2.3).
            case .voteRequest(_, _, isTransfer: false) where hearsLeader(at: now):
                send(.voteReply(granted: false), to: sender)
                return
            default: becomeFollower(in: message.term, of: nil, at: now)
            }
        }
        switch message.kind {
        case .preVoteRequest(let lastIndex, let lastTerm):
            answerPreVote(
                in: message.term, lastIndex: lastIndex, lastTerm: lastTerm,
                begins: message.cluster == nil, from: sender, at: now)
        case .preVoteReply(let granted):
            countPreVote(Ballot(isGranted: granted, disk: message.stamp?.disk), in: message.term, from: sender, at: now)
        case .voteRequest(let lastIndex, let lastTerm, _):
            answerVote(lastIndex: lastIndex, lastTerm: lastTerm, begins: message.cluster == nil, from: sender, at: now)
        case .voteReply(let granted):
            countVote(Ballot(isGranted: granted, disk: message.stamp?.disk), from: sender, at: now)
        case .append(let index, let term, let entries, let commit, let round):
            guard follow(sender, at: now) else { return }
            if firstAppend?.term != self.term { firstAppend = (self.term, commit) }
            appendFromLeader(after: index, of: term, entries, commit: commit, round: round, from: sender)
        case .appendReply(let accepted, let matched, let round):
            recognise(message, from: sender, at: now)
            appendAnswered(accepted: accepted, matched: matched, round: round, by: sender, at: now)
        case .installSnapshot(let snapshot):
            guard follow(sender, at: now) else { return }
            installFromLeader(snapshot, from: sender)
        case .snapshotReply(let matched):
            recognise(message, from: sender, at: now)
            appendAnswered(accepted: true, matched: matched, round: .zero, by: sender, at: now)
        case .snapshotPiece(let piece):
            guard follow(sender, at: now) else { return }
            takePiece(piece, from: sender)
        case .snapshotPieceReply(let index, let received):
            snapshotPieceAnswered(index, received, by: sender, at: now)
        case .timeoutNow: succeed(sender, at: now)
        }
    }

    /// Sends the current term to a sender that is in an older one (§5.1). Stale replies are dropped.
    private mutating func answerStale(_ message: RaftMessage, from sender: NodeID) {
        switch message.kind {
        case .preVoteRequest: send(.preVoteReply(granted: false), to: sender)
        case .voteRequest: send(.voteReply(granted: false), to: sender)
        case .append, .installSnapshot, .snapshotPiece:
            send(.appendReply(accepted: false, matched: .zero), to: sender)
        case .preVoteReply, .voteReply, .appendReply, .snapshotReply, .snapshotPieceReply, .timeoutNow:
            break
        }
    }

    mutating func reject(_ reason: RaftRejection, from sender: NodeID) {
        notify(.rejected(reason, from: sender))
    }
}

// MARK: - The end of a step

/// What must be written before the messages of this step may leave.
struct Unwritten: Sendable {
    var snapshot: Snapshot?
    var truncateFrom: LogIndex?
    var entries: [LogEntry] = []
    var hardState: HardState?

    var isEmpty: Bool {
        snapshot == nil && truncateFrom == nil && entries.isEmpty && hardState == nil
    }
}

private struct Envelope: Sendable {
    let message: RaftMessage
    let receiver: NodeID
    let waitsForDisk: Bool

    /// The same message, now that the write that it depends on is on disk.
    var released: Envelope {
        Envelope(message: message, receiver: receiver, waitsForDisk: false)
    }
}

private struct SoftState: Equatable, Sendable {
    let role: RaftRole
    let term: Term
    let leader: NodeID?
}

extension Raft {
    /// Sends a message in the current term or, for a pre-vote, in the next one. Leaders' appends and snapshots leave at
    /// once. Any other message leaves when everything decided so far is on disk.
    mutating func send(_ kind: RaftMessage.Kind, to receiver: NodeID, in term: Term? = nil) {
        let waits =
            switch kind {
            case .append, .installSnapshot, .snapshotPiece: false
            default: true
            }
        let message = RaftMessage(
            term: term ?? self.term, kind, stamp: kind.isPromise ? stamp : nil, cluster: participants.cluster)
        outbox.append(Envelope(message: message, receiver: receiver, waitsForDisk: waits))
    }

    /// Emits the action at the end of the step, after all committed entries.
    mutating func notify(_ action: RaftAction) {
        notices.append(action)
    }

    /// All writes up to the token are on disk, so the messages that waited for them leave. Later writes may still be in
    /// progress. If messages waited for those too, a slow disk would silence this node as long as writes keep coming.
    private mutating func persisted(_ token: PersistToken) {
        invariant(
            token <= lastToken,
            "write \(token.value) is done, but only \(lastToken.value) were asked for; " + stateForFailure)
        persistedToken = max(persistedToken, token)
        outbox += held.prefix { $0.token <= persistedToken }.map(\.envelope.released)
        held.removeFirst(held.count(where: { $0.token <= persistedToken }))
    }

    private mutating func finishStep(at now: Instant, into actions: inout [RaftAction]) {
        repeat {
            emitWrite(into: &actions)
        } while deliver(at: now, into: &actions)
        let softState = SoftState(role: role, term: term, leader: leader)
        if softState != announced {
            announced = softState
            actions.append(.roleChanged(role, term, leader: leader))
        }
        start(into: &actions)
        emitCommitted(into: &actions)
        actions += notices
        notices.removeAll(keepingCapacity: true)
    }

    private mutating func emitWrite(into actions: inout [RaftAction]) {
        guard !unwritten.isEmpty else { return }
        lastToken = PersistToken(lastToken.value + 1)
        let request = PersistRequest(
            token: lastToken, snapshot: unwritten.snapshot, truncateFrom: unwritten.truncateFrom,
            entries: unwritten.entries, hardState: unwritten.hardState)
        unwritten = Unwritten()
        actions.append(.persist(request))
    }

    /// Emits the messages that need not wait.
    /// - Returns: true if this node sent a message to itself, which may have caused more writes and messages.
    private mutating func deliver(at now: Instant, into actions: inout [RaftAction]) -> Bool {
        let leaving = outbox
        outbox = []
        var spokeToItself = false
        for envelope in leaving {
            if envelope.waitsForDisk && persistedToken < lastToken {
                held.append((lastToken, envelope))
            } else if envelope.receiver == local {
                spokeToItself = true
                receive(envelope.message, from: local, at: now)
            } else {
                actions.append(.send(envelope.message, to: envelope.receiver))
            }
        }
        return spokeToItself
    }

    private mutating func emitCommitted(into actions: inout [RaftAction]) {
        guard appliedIndex < commitIndex else { return }
        for entry in log.entries(in: appliedIndex.next...commitIndex) {
            actions.append(.commit(entry))
        }
        appliedIndex = commitIndex
    }

    /// Makes the application start again from this snapshot.
    mutating func restoreApplication(from snapshot: Snapshot) {
        unrestored = snapshot
        appliedIndex = snapshot.index
    }
}
