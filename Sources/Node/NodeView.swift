// The data that every part of the node machine reads and no part changes. The machine creates it for each step.

import Base
import ClusterState
import Consensus
import Diagnosis
import Membership
import Planning
import Supervision
import WireProtocol

/// The knowledge of a node at one moment. It is a class, so that all parts share one large value.
final class NodeView: Sendable {
    let configuration: NodeConfiguration
    let now: Instant
    let wall: WallTime
    /// The agreed state, as far as this node has applied it.
    let agreed: AppliedLog
    /// The current participants of the log, and the committed ones.
    let participants: Participants
    let agreedParticipants: Participants
    let hasRecordedParticipants: Bool
    /// The summary of this node's Raft log.
    let logSummary: LogSummary
    /// The voters that answer this leader. All voters if another node leads.
    private let contactedVoters: [NodeID]
    /// The leader, which may be this node. Nil if no leader is known.
    let leader: LeaderContact?
    let nodes: KnownNodes
    /// The clocks of the other nodes. Empty if another node leads, because only the controller reads them here.
    let clocks: ClockComparison
    /// When each node last reported to this leader. Nil if another node leads.
    let reportTimes: ReportTimes?
    /// The reports that this leader has. If another node leads, the reports that this node last requested.
    let reports: [NodeID: NodeReport]
    /// The last view that a leader sent, and when it arrived.
    let leaderView: LeaderView
    let leaderViewAt: Instant?

    init(
        configuration: NodeConfiguration, agreed: AppliedLog, consensus: Raft, nodes: KnownNodes,
        streams: [NodeID: UInt64] = [:], clocks: ClockComparison = ClockComparison(),
        reportTimes: ReportTimes? = nil, reports: [NodeID: NodeReport] = [:],
        leaderView: LeaderView = LeaderView(groups: [], reports: [], voters: 0),
        leaderViewAt: Instant? = nil, at now: Instant,
        wall: WallTime
    ) {
        self.configuration = configuration
        self.now = now
        self.wall = wall
        self.agreed = agreed
        participants = consensus.participants
        agreedParticipants = consensus.agreedParticipants
        hasRecordedParticipants = consensus.hasRecordedParticipants
        logSummary = consensus.logSummary
        contactedVoters = consensus.role == .leader ? consensus.contactedVoters(at: now) : consensus.participants.voters
        leader = consensus.leader.map {
            LeaderContact(
                node: $0, term: consensus.term, streams: streams[$0] ?? 0, rosterSerial: agreed.state.roster.serial)
        }
        self.nodes = nodes
        self.clocks = clocks
        self.reportTimes = reportTimes
        self.reports = reports
        self.leaderView = leaderView
        self.leaderViewAt = leaderViewAt

    }
}

/// The current leader. If any field changes, this node must send its report again, because a leader discards the
/// reports of a dead or removed node.
struct LeaderContact: Equatable, Sendable {
    let node: NodeID
    let term: Term
    /// How many streams this node has had with the leader.
    let streams: UInt64
    let rosterSerial: UInt64
}

/// When a leader last received a report from each node.
struct ReportTimes: Equatable, Sendable {
    /// When this node became the leader.
    let since: Instant
    /// When this node was last suspended or overloaded. Reports from before that time may have been missed.
    var inTimeSince = Instant.zero
    /// When each node last reported or came back.
    var heardAt: [NodeID: Instant] = [:]
}

extension NodeView {
    /// A node is unreachable after this many missed reports. Nodes report every ``NodeConfiguration/reportInterval``.
    static let missedReports = 5

    /// The nodes that this node communicates with.
    var contacts: Contacts { nodes.contacts }

    /// The agreed policy. Before the first deployment, that of this node's file.
    var policy: Policy { agreed.state.deployment?.policy ?? configuration.deployment.policy }

    /// Since when a node is dead, has left, or is unreachable from this leader. Nil if it is present. This node itself
    /// is always present.
    func absentSince(_ node: NodeID) -> Instant? {
        guard node != configuration.local else { return nil }
        guard let member = nodes.memberships[node] else { return .zero }
        return member.state.isGone ? member.since : unreachableSince(node)
    }

    /// Since when this leader has had no report from a node. Nil if it has a recent one, or if another node leads.
    func unreachableSince(_ node: NodeID) -> Instant? {
        guard let reportTimes else { return nil }
        let since = max(reportTimes.inTimeSince, reportTimes.heardAt[node] ?? reportTimes.since)
        return now - since >= configuration.reportInterval * Self.missedReports ? since : nil
    }

    /// Whether a node is absent, but its host answers and shows that only the agent is gone.
    func hostAnswers(_ node: NodeID) -> Bool {
        RankView(
            node: node, rank: .master, absentSince: absentSince(node),
            hostAnsweredAt: nodes.agentGoneReports[node], hasReported: false, report: nil
        ).hostAnswers(at: now)
    }

    /// The known reports, in the order of the nodes.
    var knownReports: [NodeReport] { contacts.everyone.compactMap { reports[$0.node] } }

    /// The newest report of a node that holds rank 0 of a group that ends. The leader sends it to every node.
    func reportOfMaster(on node: NodeID) -> NodeReport? {
        reportTimes == nil ? leaderView.reports.first { $0.node == node } : reports[node]
    }

    /// A report without its metrics and loads. The applied index is left out too, unless the leader may wait for it.
    func relevantPart(of report: NodeReport) -> NodeReport {
        var report = report
        (report.metrics, report.loads) = ([], LoadReport())
        if !isAwaited(report.node) { report.applied = .zero }
        return report
    }

    /// Whether the leader may wait until a node has applied the log. This is so if the node holds a rank or was
    /// removed.
    private func isAwaited(_ node: NodeID) -> Bool {
        let state = agreed.state
        return state.instances.contains { $0.has(node) } || state.roster.isAgreed && !contacts.isMember(node)
    }

    /// How far the clock of a node is ahead of this one's, in microseconds. If the clocks were not compared, a
    /// difference of up to one second is assumed.
    func clockAhead(of node: NodeID) -> TimeSpan {
        guard node != configuration.local else { return TimeSpan(earliest: 0, latest: 0) }
        let unknown = TimeSpan(earliest: -1_000_000, latest: 1_000_000)
        guard let ahead = clocks.ahead(of: node, at: now), ahead.isSane else { return unknown }
        return ahead
    }

    /// How far the clock of each contact is ahead of this one's, as far as the clocks were compared.
    var clocksAhead: [NodeID: Duration] {
        contacts.names.reduce(into: [configuration.local: .zero]) { all, node in
            if let ahead = clocks.ahead(of: node, at: now) {
                all[node] = .microseconds(ahead.middle)
            }
        }
    }

    /// The voters that are present as far as this node knows, by name. A new leader counts every voter as answering for
    /// one timeout. Therefore voters that SWIM does not report as present are left out.
    var votersHere: [NodeID] {
        contactedVoters.filter { absentSince($0) == nil }
    }

    var missingVoters: [NodeID] { participants.voters.filter { !votersHere.contains($0) } }

    /// The contacts that are present, including this node.
    var presentContacts: [NodeID] {
        contacts.everyone.map(\.node).filter { absentSince($0) == nil }
    }

    /// Whether SWIM reaches a node, directly or through other nodes.
    func isLive(_ node: NodeID) -> Bool { nodes.memberships[node]?.state.isGone == false }

    /// Whether other nodes reported that this generation is over.
    func isFenced(_ shard: ShardID) -> Bool {
        nodes.roster.fences[shard.group].map { shard.generation <= $0 } ?? false
    }

    /// The wall-clock time of a moment in this run. Nil for an earlier moment.
    func wall(at instant: Instant) -> WallTime? {
        guard instant > .zero, instant <= now else { return nil }
        return wall + (instant - now)
    }
}

extension TimeSpan {
    /// Whether the clock difference is plausible: less than a century.
    var isSane: Bool {
        let century: Int64 = 3_200_000_000_000_000
        return (-century...century).contains(earliest) && (-century...century).contains(latest)
    }
}

extension NodeView: CustomReflectable {
    /// Empty, so that the check for memory growth counts this data only in the parts that store it.
    var customMirror: Mirror { Mirror(self, children: EmptyCollection<Mirror.Child>()) }
}

// MARK: - Parts

/// A part of the node machine. It reads the node's view by these short names.
protocol NodePart {
    var view: NodeView { get }
}

extension NodePart {
    var configuration: NodeConfiguration { view.configuration }
    var local: NodeID { view.configuration.local }
    var now: Instant { view.now }
    var wall: WallTime { view.wall }
    var stamp: Stamp { Stamp(view.wall, time: view.agreed.time(at: view.now, wall: view.wall)) }
    var state: ReplicatedState { view.agreed.state }
    var members: [ConfiguredNode] { view.contacts.members }
    var leaderView: LeaderView { view.leaderView }
    var timing: Timing { view.policy.timing }

    var supervision: SupervisionPolicy {
        var limits = configuration.supervision
        limits.timing = timing
        return limits
    }

    func absentSince(_ node: NodeID) -> Instant? { view.absentSince(node) }

    /// What the leader last said about a running instance. Nil if it has not judged it yet.
    func summary(of instance: Instance) -> GroupSummary? {
        leaderView.groups.last { $0.group == instance.name && $0.generation == instance.generation }
    }

    /// What the leader last said about a group. Nil if the log has launched or ended a generation since.
    func summary(of record: GroupRecord) -> GroupSummary? {
        guard let summary = leaderView[record.name], summary.generation >= record.generation else {
            return nil
        }
        let hasEnded = summary.generation == record.generation && !record.hasCurrent
        return hasEnded && summary.answers == .yes ? nil : summary
    }
}

/// The subject of a proposal. Each subject has at most one proposal under way.
enum ProposalSubject: Hashable, Sendable {
    case state, participants, succession
}
