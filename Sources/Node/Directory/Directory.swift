// The directory knows the nodes of the cluster and decides which of them this node communicates with. Its sources are
// the configuration file, the agreed roster and the messages of other nodes. SWIM tells which nodes are present, and
// hosts report agents that are gone.

import Base
import ClusterState
import Consensus
import Diagnosis
import Membership
import WireProtocol

/// The knowledge about the nodes.
struct KnownNodes: Equatable, Sendable {
    var contacts: Contacts
    var roster: RosterKnowledge
    /// The SWIM state of each node, without the parts that change all the time.
    var memberships: [NodeID: Member] = [:]
    /// When the host of each node last reported that its agent is gone, or when that agent last connected.
    var agentGoneReports: [NodeID: Instant] = [:]
    /// The keys with which the nodes are connected now, and this node's own key.
    var keys: [NodeID: NodeKey] = [:]
    /// The error with which the agent of a node has ended, until one connects again.
    var endErrors: [NodeID: String] = [:]

    /// Whether other nodes reported that this node was removed. It then starts nothing. It still asks for votes while
    /// it is a voter in its own log.
    var isRemoved: Bool { roster.removal != nil }
}

/// The directory of one node.
struct Directory: NodePart, Sendable {
    /// The input of the directory.
    enum Input: Sendable {
        case membership(SwimInput)
        case roster(RosterUpdate, from: NodeID)
        case logSummary(LogSummary, from: NodeID)
        case key(NodeKey?, of: NodeID)
        case revoke(NodeID, by: NodeID)
        case ends(NodeID, error: String)
    }

    /// The new and the previous SWIM state of a node.
    typealias Change = (member: Member, before: MemberState)

    var view: NodeView
    /// The time of the current input. The view may be older.
    private(set) var now: Instant
    private(set) var wall: WallTime
    var actions: [NodeAction] = []
    /// The changes that no step has returned yet.
    private(set) var changes: [Change] = []

    private(set) var membership: Swim
    var nodes: KnownNodes
    /// The names of all contacts except this node.
    var otherNames: [NodeID]
    /// How many streams each node has had with this one.
    private(set) var streams: [NodeID: UInt64] = [:]
    private(set) var clocks = ClockComparison()

    /// The data from which the contacts were last computed.
    var sources: Sources?
    /// The revocation that an operator has begun on this node.
    var ownRevocation: PendingRevocation?
    /// The revocations that other nodes have asked for, in the order of their turns. Each stays for its cooldown.
    var askedRevocations: [PendingRevocation] = []

    /// How the deployment in this node's file differs from the agreed one. Nil if it may have been agreed once.
    var deploymentDifference: NodeNote?
    /// How the nodes in this node's file differ from the agreed ones.
    var nodesDifference: NodeNote?

    /// The log summaries of the other nodes.
    var logSurvey = LogSurvey()
    /// The log summary that this node last sent to the others.
    var sentLogSummary: LogSummary?
    /// When to send the log summary again while there is no leader.
    var logSummaryDue = Instant.zero
    /// Since when this node knows that the cluster that continues is not the one in its log.
    var supersededSince: Instant?
    /// How this node's log compares with the others. Raft uses this rank in elections.
    var logRank = LogRank.undecided
    /// The node whose cluster continues. This node must set its Raft state aside and start without one.
    var supersededBy: NodeID?

    /// Creates a directory from the configuration file and the disk.
    init(
        _ configuration: NodeConfiguration, _ agreed: AppliedLog, _ consensus: Raft, disk: Roster,
        incarnation: Incarnation, seed: UInt64, at now: Instant, wall: WallTime
    ) {
        let contacts = Contacts(
            file: configuration.nodes, roster: disk, update: nil, participants: [consensus.participants])
        membership = Swim(
            local: configuration.local, incarnation: incarnation,
            peers: contacts.everyone.map(\.node), seed: seed, at: now)
        nodes = KnownNodes(contacts: contacts, roster: RosterKnowledge(onDisk: disk))
        otherNames = contacts.everyone.map(\.node).filter { $0 != configuration.local }
        (self.now, self.wall) = (now, wall)
        view = NodeView(
            configuration: configuration, agreed: agreed, consensus: consensus, nodes: nodes, at: now, wall: wall)
        noteMemberships()
        rank(view.logSummary)
    }

    /// Handles an input, and compares the known nodes with the agreed state.
    /// - Returns: the changes of SWIM states, in order.
    mutating func step(_ input: Input?, seeing view: NodeView, into actions: inout [NodeAction]) -> [Change] {
        let compared = (state.revision, state.revisions.last?.time)
        (self.view, now, wall) = (view, view.now, view.wall)
        switch input {
        case .membership(let input): handle(input)
        case .roster(let update, let sender): received(update, from: sender)
        case .logSummary(let logSummary, let sender): received(logSummary, from: sender)
        case .key(let key, let node): nodes.keys[node] = key
        case .revoke(let node, let asker): revoke(node, by: asker)
        case .ends(let node, let error): nodes.endErrors[node] = error.shortened(to: 1000).printable
        case nil: break
        }
        compareLogs()
        refreshContacts()
        if compared != (state.revision, state.revisions.last?.time) {
            compareDeployment(with: state)
        }
        defer { changes.removeAll(keepingCapacity: true) }
        actions += self.actions
        self.actions.removeAll(keepingCapacity: true)
        return changes
    }

    /// Handles a SWIM message or a heartbeat. These inputs need no new view.
    mutating func receive(_ input: SwimInput, at now: Instant, wall: WallTime, into actions: inout [NodeAction]) {
        (self.now, self.wall) = (now, wall)
        handle(input)
        actions += self.actions
        self.actions.removeAll(keepingCapacity: true)
    }

    /// This node was suspended for `duration`. This time does not count against other nodes.
    mutating func wasSuspended(for duration: Duration) {
        nodes.agentGoneReports = nodes.agentGoneReports.mapValues { $0 + duration }
    }

    /// Whether the passing of time changes nothing outside of SWIM.
    var isIdle: Bool {
        view.leader != nil && supersededSince == nil && ownRevocation == nil
            && askedRevocations.isEmpty && nodes.roster.trial == nil
    }

    var nextDeadline: Instant? {
        earlier(nodes.isRemoved ? nil : membership.nextDeadline, resetDeadline)
    }

    // MARK: - Membership

    private mutating func handle(_ input: SwimInput) {
        if case .received(let message, let sender) = input {
            resendRemoval(sender)
            compareClocks(message, from: sender)
        }
        drive(input)
        switch input {
        case .streamOpened(let node):
            sendRoster(to: node)
            sendLogSummary(to: node)
            // The agent is present, even if SWIM has not declared it alive again yet.
            nodes.agentGoneReports[node] = now
            nodes.endErrors[node] = nil
            streams[node, default: 0] += 1
        case .agentGone(let node):
            nodes.agentGoneReports[node] = now
            logSurvey.lost(node)
        case .streamLost(let node): logSurvey.lost(node)
        case .tick, .received, .heartbeat, .describe, .configure, .leave: break
        }
    }

    mutating func drive(_ input: SwimInput) {
        switch input {
        case .configure, .describe, .leave: break
        case .tick, .received, .heartbeat, .streamOpened, .agentGone, .streamLost:
            if nodes.isRemoved { return }
        }
        var effects: [SwimAction] = []
        membership.step(input, at: now, into: &effects)
        if case .configure = input { noteMemberships() }
        for effect in effects {
            switch effect {
            case .send(let message, let node): send(.swim(stamped(message, to: node)), to: [node])
            case .changed(let member, let before):
                nodes.memberships[member.node] = member
                logChange(of: member, from: before)
                changes.append((member, before))
            case .isolated(let isIsolated): logIsolation(isIsolated)
            case .late(let delay):
                log(
                    .warning,
                    "this node was stopped or is overloaded: it runs \(delay.millisecondsRoundedUp) ms "
                        + "late; meanwhile it declares no node dead")
            case .inTime: log(.info, "this node runs on time again")
            }
        }
    }

    private mutating func noteMemberships() {
        nodes.memberships = Dictionary(
            membership.members.map { ($0.node, $0) }, uniquingKeysWith: { first, _ in first })
    }

    private mutating func logChange(of member: Member, from before: MemberState) {
        guard member.state.isGone || before.isGone else { return }
        // A suspicion is not logged. But if the member was gone before, the suspicion shows that it is back.
        let shown: MemberState = member.state.isGone ? member.state : .alive
        let word = shown == .left ? "has left" : "is \(shown.rawValue)"
        log(.info, "\(member.node) \(word)")
    }

    private mutating func logIsolation(_ isIsolated: Bool) {
        guard isIsolated else {
            return log(.info, "this node hears a majority of the cluster again")
        }
        let silent = nodes.contacts.names.filter {
            $0 != local && membership.state(of: $0) != .alive
        }
        log(
            .warning,
            "this node hears less than a majority of the cluster"
                + (silent.isEmpty ? "" : ", and nothing of \(silent.names)")
                + "; its engines continue to run")
    }

    mutating func log(_ level: LogLevel, _ text: String) { actions.append(.log(level, text)) }

    mutating func send(_ message: WireMessage, to nodes: [NodeID]) {
        guard !nodes.isEmpty else { return }
        let frame = message.frame
        for node in nodes { actions.append(.send(frame, to: node)) }
    }

    // MARK: - Clocks

    /// Adds the clock to an answer, and stores the time of a ping, so that clocks can be compared.
    private mutating func stamped(_ message: SwimMessage, to node: NodeID) -> SwimMessage {
        var message = message
        switch message.kind {
        case .ping(let sequence): clocks.asked(node, sequence.value, at: now, wall: wall)
        case .acknowledge: message.clock = wall
        case .pingRequest, .negativeAcknowledge, .pushPull, .pullReply, .gossip: break
        }
        return message
    }

    private mutating func compareClocks(_ message: SwimMessage, from sender: NodeID) {
        guard case .acknowledge(let sequence, let subject) = message.kind, subject == sender, let clock = message.clock
        else { return }
        clocks.answered(sender, sequence.value, clock: clock, at: now)
    }
}
