// Membership by SWIM with Lifeguard (both are cited in SwimMessage.swift). Every member probes a few others in turn. A
// member that answers neither directly nor through relays becomes a suspect. A suspect that does not refute in time is
// declared dead. All updates travel on messages that are sent anyway. So the cost per member does not grow with the
// cluster, and no server keeps the list. Protocols/membership.md states the rules beyond the papers and the time
// bounds.
//
// This file has the state, the entry point and the timers. Swim+Probing sends probes, Swim+Beliefs draws conclusions,
// and Swim+Gossip spreads updates.

public import Base

/// The membership machine of one node. It is a value; time and messages are arguments.
public struct Swim: Sendable {
    var configuration: SwimConfiguration { .standard }
    var local: Member
    /// Sorted by name. Positions in this array identify peers.
    var peers: [Peer]
    var positions: [NodeID: Int]
    var random: SeededGenerator

    /// Positions of the peers with a running timer. They are handled in sorted order.
    var attention: Set<Int> = []
    /// The number of peers that are not gone.
    var liveCount = 0
    /// Whether this node hears from fewer than a majority of the configured members, itself included. A node with peers
    /// starts isolated and does not emit `isolated` for that.
    public private(set) var isIsolated: Bool

    var health: LocalHealth
    /// When a step last came late; nil once this node has been on time for a while.
    var lateAt: Instant?
    var lastSequence: UInt64 = 0
    var relays: [Relay] = []
    /// All peers in a random order that is drawn once. If each cycle were shuffled anew, a member could be first in one
    /// cycle and last in the next, and would wait almost two cycles.
    var probeOrder: [Int]
    var probePosition = 0
    var recontactPosition = 0
    /// When any probe by this node was last answered, even late or with a nack.
    var answeredAt: Instant?

    var queue = GossipQueue()
    var hasUrgentUpdates = false

    var nextProbe: Instant
    var lastProbeRound: Instant
    /// Until this time, heartbeats postpone no probe round.
    var alertUntil: Instant
    var nextRecontact: Instant
    var nextGossip: Instant
    var nextPushPull: Instant
    /// When this node last began a push-pull.
    var lastPushPull: Instant?
    /// When `tick` is due; nil if no timer runs.
    public private(set) var nextDeadline: Instant?

    /// The time of the current step, and the actions that it emits.
    private(set) var now: Instant
    var actions: [SwimAction] = []

    /// A node that has not contacted anybody yet. Every peer counts as dead at incarnation 0 until this node hears from
    /// it or about it. This initial state is not gossiped.
    ///
    /// `incarnation` must be above 0 and above those of all earlier runs of this node; the wall clock in milliseconds
    /// is suitable. `peers` are all configured members; this node may be among them.
    public init(local: NodeID, incarnation: Incarnation, peers: [NodeID], seed: UInt64, at now: Instant) {
        invariant(incarnation > Incarnation(0), "\(local): the incarnation must be above 0")
        let configuration = SwimConfiguration.standard
        self.now = now
        self.local = Member(node: local, state: .alive, incarnation: incarnation, since: now)
        let others = Set(peers).subtracting([local]).sorted()
        self.peers = others.map { Peer(unmet: $0, by: local, at: now) }
        positions = Dictionary(uniqueKeysWithValues: others.enumerated().map { ($1, $0) })
        isIsolated = !others.isEmpty
        health = LocalHealth(limit: configuration.healthLimit, spacing: configuration.probeInterval)
        random = SeededGenerator(seed: seed)
        probeOrder = self.peers.indices.shuffled(using: &random)
        // Random offsets keep nodes that start together from probing at the same moments.
        nextProbe = now + random.duration(in: .zero...configuration.probeInterval)
        nextPushPull = now + random.duration(in: .zero...configuration.pushPullInterval)
        (lastProbeRound, alertUntil, nextRecontact) = (now, now, nextProbe)
        nextGossip = now
        nextDeadline = others.isEmpty ? nil : min(nextProbe, nextPushPull)
    }

    // MARK: Queries

    /// All configured members, this node included, sorted by name.
    public var members: [Member] {
        (peers.map(\.member) + [local]).sorted { $0.node < $1.node }
    }

    /// What this node believes about a member; nil if it is not configured.
    public func member(_ node: NodeID) -> Member? {
        node == local.node ? local : positions[node].map { peers[$0].member }
    }

    /// The state of a member; nil if it is not configured.
    public func state(of node: NodeID) -> MemberState? { member(node)?.state }

    var memberCount: Int { peers.count + 1 }
    /// In a large cluster, members do not gossip what every member sees itself.
    var isLarge: Bool { memberCount > configuration.everyoneChecksLimit }
    var hasLeft: Bool { local.state == .left }

    // MARK: The step

    /// Handles one input and appends the resulting actions.
    public mutating func step(_ input: SwimInput, at now: Instant, into actions: inout [SwimAction]) {
        self.now = now
        swap(&self.actions, &actions)
        if let nextDeadline, now - nextDeadline > configuration.lateTolerance {
            restartFailureDetection(late: now - nextDeadline)
        }
        switch input {
        case .tick: tick()
        case .received(let message, let sender): receive(message, from: sender)
        case .streamOpened(let node): streamOpened(node)
        case .agentGone(let node): agentGone(node)
        case .streamLost(let node): streamLost(node)
        case .heartbeat(let unanswered): heartbeat(unanswered: unanswered)
        case .describe(let metadata): describe(metadata)
        case .configure(let nodes): configure(nodes)
        case .leave: leave()
        }
        sendUrgentUpdates()
        // Some deadlines may lie in the past, such as a gossip round that had no updates. They count as due now, not as
        // late.
        nextDeadline = earliestDeadline().map { max($0, now) }
        swap(&self.actions, &actions)
    }

    private mutating func tick() {
        expireRelays()
        for position in attention.sorted() {
            expire(position)
        }
        restartTimeoutsIfLate()
        if !hasLeft, now >= nextProbe { probeRound() }
        if !hasLeft, now >= nextRecontact { recontactRound() }
        if !queue.isEmpty, now >= nextGossip {
            gossipRound(fanOut: configuration.gossipFanOut)
        }
        if !hasLeft, now >= nextPushPull {
            pushPullRound()
        }
    }

    /// Handles all timers of one peer that are due.
    private mutating func expire(_ position: Int) {
        let peer = peers[position]
        if let goneAt = peer.goneAt, now >= goneAt + configuration.goneConfirmation {
            return die(position, by: local.node, isSeen: true)
        }
        if let probe = peer.probe {
            if now >= probe.deadline {
                probeFailed(position, probe)
            } else if let relaysAt = probe.relaysAt, now >= relaysAt {
                askRelays(position)
            }
        }
        if let suspicion = peers[position].suspicion, now >= deadline(of: suspicion) {
            return die(position, by: local.node)
        }
        if let recheckAt = peers[position].recheckAt, now >= recheckAt {
            peers[position].recheckAt = now + configuration.suspectRecheckInterval
            if peers[position].probe == nil { startProbe(position, isUrgent: true) }
        }
    }

    /// This node was not running when a timer was due, so replies may still be unread. It probes every member under
    /// suspicion again and restarts the timeouts. A node that is always late therefore declares nobody dead, and the
    /// others judge it.
    private mutating func restartFailureDetection(late: Duration) {
        health.worsen(at: now)
        if lateAt == nil { actions.append(.late(by: late)) }
        lateAt = now
        relays.removeAll()
        for position in attention.sorted() {
            peers[position].suspicion?.restart(at: now)
            if peers[position].goneAt != nil { peers[position].goneAt = now }
            let isRoutine = peers[position].suspicion == nil && peers[position].goneAt == nil
            startProbe(position, isUrgent: !isRoutine || peers[position].claim != nil)
        }
    }

    private mutating func restartTimeoutsIfLate() {
        guard let last = lateAt, now - last >= configuration.lateRetention else { return }
        lateAt = nil
        actions.append(.inTime)
    }

    private func earliestDeadline() -> Instant? {
        guard !peers.isEmpty else { return nil }
        var next = hasLeft ? nil : min(nextProbe, nextPushPull)
        if !hasLeft, liveCount < peers.count { next = earlier(next, nextRecontact) }
        if !queue.isEmpty { next = earlier(next, nextGossip) }
        for relay in relays { next = earlier(next, relay.deadline) }
        for position in attention {
            let peer = peers[position]
            next = earlier(next, peer.probe.map { $0.relaysAt ?? $0.deadline })
            next = earlier(next, peer.suspicion.map(deadline))
            next = earlier(next, peer.recheckAt)
            next = earlier(next, peer.goneAt.map { $0 + configuration.goneConfirmation })
        }
        return next
    }

    /// The deadline of a suspicion. It depends on the current number of live members.
    private func deadline(of suspicion: Suspicion) -> Instant {
        suspicion.deadline(witnesses: liveCount - 1, memberCount: memberCount, configuration: configuration)
    }

    /// Replaces the list of members. Positions change, so everything that refers to positions starts anew.
    private mutating func configure(_ nodes: [NodeID]) {
        let others = Set(nodes).subtracting([local.node]).sorted()
        guard others != peers.map(\.node) else { return }
        let known = Dictionary(uniqueKeysWithValues: peers.map { ($0.node, $0) })
        for node in peers.map(\.node) where !others.contains(node) { queue.forget(node) }
        peers = others.map { known[$0] ?? Peer(unmet: $0, by: local.node, at: now) }
        positions = Dictionary(uniqueKeysWithValues: others.enumerated().map { ($1, $0) })
        attention = Set(peers.indices.filter { peers[$0].needsAttention })
        liveCount = peers.count { !$0.isGone }
        relays.removeAll()
        probeOrder = peers.indices.shuffled(using: &random)
        probePosition = 0
        recontactPosition = 0
        updateIsolation()
    }

    // MARK: Helpers

    /// Adds the peer to `attention` or removes it.
    mutating func refreshAttention(_ position: Int) {
        if peers[position].needsAttention {
            attention.insert(position)
        } else {
            attention.remove(position)
        }
    }

    mutating func nextSequence() -> ProbeSequence {
        lastSequence += 1
        return ProbeSequence(lastSequence)
    }

    /// Up to `count` random peers that qualify.
    mutating func sample(_ count: Int, where qualifies: (Peer) -> Bool) -> [Int] {
        // A shuffle that ends early, because a large cluster needs only a few of its members.
        var candidates = Array(peers.indices)
        var chosen: [Int] = []
        while chosen.count < count, let index = candidates.indices.randomElement(using: &random) {
            candidates.swapAt(index, candidates.count - 1)
            let position = candidates.removeLast()
            if qualifies(peers[position]) { chosen.append(position) }
        }
        return chosen
    }

    /// Updates `isIsolated` after a peer came or went, and emits an action if it changed.
    mutating func updateIsolation() {
        let isNowIsolated = liveCount + 1 < memberCount / 2 + 1
        guard isNowIsolated != isIsolated else { return }
        isIsolated = isNowIsolated
        actions.append(.isolated(isIsolated))
        if isIsolated { markDeathsUnconfirmed() }
    }
}
