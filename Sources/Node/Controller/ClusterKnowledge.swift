// The input of every decision of a leader. The controller's parts read it, and none of them changes it.

import Doctor
public import Base
import ClusterState
import Consensus
import Membership
import Planning
import Supervision
import WireProtocol

/// What a leader knows: its node's view, and what the nodes have sent to it in this term.
struct ClusterKnowledge: NodePart, Sendable {
    var view: NodeView
    let term: Term
    private(set) var reportTimes: ReportTimes
    private(set) var reports: ReportTable
    /// The parts of the reports on which decisions depend.
    private(set) var relevantReports: [NodeID: NodeReport] = [:]
    /// The problems that each node found in the logs of its shards.
    private(set) var findings: [NodeID: NodeLogReport] = [:]
    /// The last inventory that each node sent. The entry of a dead node is kept.
    private(set) var inventories: [NodeID: SentInventory] = [:]
    /// The instances that ran on each node when its last inventory came.
    private(set) var inventoried: [NodeID: [InstanceID]] = [:]
    /// `inventories`, as far as this version can read them.
    private(set) var examinations: [NodeID: NodeExamination] = [:]
    /// When an operator has last told this leader to start the whole deployment.
    var startOrderedAt: Instant?

    init(_ view: NodeView, term: Term) {
        self.view = view
        self.term = term
        reportTimes = ReportTimes(since: view.now)
        reports = ReportTable(term: term)
    }

    // MARK: - Changes

    /// Takes a new view, and discards the data of the nodes that are no longer contacts.
    mutating func update(to new: NodeView) {
        if new.contacts != view.contacts {
            for node in view.contacts.everyone.map(\.node) where !new.contacts.contains(node) {
                forgetReports(of: node)
                inventories[node] = nil
                inventoried[node] = nil
                examinations[node] = nil
            }
        }
        view = new
    }

    /// Handles a message from a node to its leader.
    mutating func receive(_ message: WireMessage, from sender: NodeID, at now: Instant) {
        switch message {
        case .report(let report):
            guard view.contacts.contains(sender) else { return }
            // Write only a change. An unchanged table shares its storage with `Controller.Basis` and compares fast.
            let relevant = view.relevantPart(of: report)
            if relevantReports[sender] != relevant { relevantReports[sender] = relevant }
            reports[sender] = report
            reportTimes.heardAt[sender] = now
        case .findings(let reported):
            guard findings[sender] != reported else { return }
            findings[sender] = reported
        case .inventory(let reported):
            if inventories[sender] != reported {
                inventoried[sender] = state.running.filter { $0.has(sender) }.map(\.id)
            }
            inventories[sender] = reported
            examinations[sender] = try? reported.document.value(as: NodeExamination.self)
        default: break
        }
    }

    /// Membership declared a dead node alive again.
    mutating func cameBack(_ node: NodeID, at now: Instant) { reportTimes.heardAt[node] = now }

    /// Discards the reports of a node, because they may be long out of date.
    mutating func forgetReports(of node: NodeID) {
        reports[node] = nil
        relevantReports[node] = nil
        findings[node] = nil
    }

    mutating func wasSuspended(until now: Instant) { reportTimes.inTimeSince = now }

    // MARK: - Queries

    /// A leader does not know the agreed state until the first entry of its own term is applied.
    var knowsWhatIsAgreed: Bool { view.agreed.isCaughtUp && view.agreed.term == term }

    /// How long this node has led in `term`.
    var leadsFor: Duration { now - reportTimes.since }

    /// Until this time, a new leader waits for the nodes that have not reported.
    var planGraceEnd: Instant { reportTimes.since + timing.planGrace }

    /// The nodes that this leader cannot reach, sorted by name.
    var unreachable: [NodeID] {
        liveMembers.filter { $0 != local && view.unreachableSince($0) != nil }.sorted()
    }

    /// The members that are not known to be gone, including those that only other nodes can reach.
    private var liveMembers: [NodeID] { view.contacts.names.filter { view.isLive($0) } }

    /// Whether each of `liveMembers` has contacted this leader.
    var hasHeardLiveMembers: Bool { liveMembers.allSatisfy { findings[$0] != nil } }

    /// The shards of a group that still exist on nodes, except those of its current instance and of retired ones.
    func leftovers(of record: GroupRecord) -> [Leftover] {
        var found: [Leftover] = []
        for contact in view.contacts.everyone {
            for report in reports[contact.node]?.shards ?? [] where report.shard.group == record.name {
                if isLeftover(report) { found.append(Leftover(report.shard, on: contact.node)) }
            }
        }
        return found
    }

    private func isLeftover(_ report: ShardReport) -> Bool {
        guard !report.state.isOver, report.formerCluster == nil else { return false }
        guard let instance = state.instance(report.shard.id) else { return true }
        return !instance.isRetired && !instance.isRunning
    }

    /// The last inventory that a node sent to the leader, even if the node is gone now.
    func sentInventory(of node: NodeID) -> PeerAnswer {
        if let refusal = Refusal(unknown: node, among: view.contacts.everyone) {
            return .refused(refusal)
        }
        guard let reported = inventories[node] else {
            return .refused(.noInventory(node, leader: local))
        }
        let answer = InventoryAnswer(
            node: node, reportedAt: reported.time, inventory: reported.document.tree["inventory"] ?? .null)
        return .document(Document(answer))
    }
}

/// Logic without state of its own. It reads the leader's knowledge by these short names.
protocol ClusterReader: NodePart {
    var cluster: ClusterKnowledge { get }
}

extension ClusterReader {
    var view: NodeView { cluster.view }
    var reports: ReportTable { cluster.reports }
}

/// The last inventory that a node sent to the leader, for `GET /v1/inventory?node=NAME`.
public struct InventoryAnswer: Codable, Hashable, Sendable {
    public let node: NodeID
    /// When the node sent it, by the clock of the node.
    public let reportedAt: WallTime
    /// A ``NodeInventory``, as the node wrote it.
    public let inventory: JSONValue
}
