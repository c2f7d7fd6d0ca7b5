// Collects the reports of other nodes on a node that does not lead, when a person asks for a status. A leader already
// has the reports (Controller/ReportTable.swift).

import Base
import ClusterState
import Consensus
import WireProtocol

/// The reports that a non-leader has collected, and the requests that wait for newer ones.
struct ReportReader: Sendable {
    private(set) var reports: [NodeID: NodeReport] = [:]
    /// The last change that this node knows from the leader that answered last.
    private(set) var mark: ReportMark?
    /// The nodes that have not answered the current query.
    private var silent: Set<NodeID> = []
    private var waiting: [RequestID] = []
    /// When the waiting requests are answered even if some nodes have not answered.
    private(set) var deadline: Instant?

    /// Adds a request that waits for newer reports.
    /// - Returns: whether a new query must be sent. If not, one is already open.
    mutating func wait(_ id: RequestID, until limit: Instant) -> Bool {
        waiting.append(id)
        guard deadline == nil else { return false }
        deadline = limit
        return true
    }

    /// Starts a query to these nodes. Answers to an earlier query no longer count.
    mutating func asks(_ nodes: [NodeID]) { silent = Set(nodes) }

    /// Only the leader may pass on the reports of other nodes.
    mutating func take(_ changes: ReportChanges, from node: NodeID, isLeader: Bool) {
        guard silent.remove(node) != nil else { return }
        guard isLeader else {
            if let own = changes.reports.first(where: { $0.node == node }) { reports[node] = own }
            mark = nil
            return
        }
        if changes.isWhole {
            reports = [:]
        } else if changes.mark != nil, changes.mark?.term != mark?.term {
            return
        }
        for report in changes.reports { reports[report.node] = report }
        mark = changes.mark
    }

    /// The requests whose wait is over, in the order of their arrival.
    mutating func settled(at now: Instant) -> [RequestID] {
        guard let deadline, silent.isEmpty || deadline <= now else { return [] }
        self.deadline = nil
        silent = []
        defer { waiting = [] }
        return waiting
    }

    /// This node led until now. It keeps the reports that it received as leader.
    mutating func inherit(_ reports: [NodeID: NodeReport]) {
        self.reports = reports
        mark = nil
    }
}

extension Requests {
    /// The longest time that a status waits for reports. A reachable leader answers within milliseconds.
    private static let reportsTimeout = Duration.milliseconds(500)

    /// Requests the reports of all nodes from the leader. Without a leader, requests each node's own report.
    mutating func refreshReports(for id: RequestID, seeing view: NodeView) -> [Output] {
        let isFirst = reader.wait(id, until: view.now + Self.reportsTimeout)
        let queries = isFirst ? askForReports(seeing: view) : []
        return queries + answerReaders(at: view.now)
    }

    /// Sends the query. Call this again if a leader is found while a person waits, because the nodes queried before may
    /// not answer.
    mutating func askForReports(seeing view: NodeView) -> [Output] {
        guard reader.deadline != nil else { return [] }
        let sources = view.leader.map { [$0.node] } ?? view.presentContacts
        let nodes = sources.filter { $0 != view.configuration.local }
        reader.asks(nodes)
        let frame = WireMessage.reportsWanted(after: reader.mark).frame
        return nodes.map { .act(.send(frame, to: $0)) }
    }

    mutating func answerReaders(at now: Instant) -> [Output] {
        reader.settled(at: now).map { .act(.answer($0, .accepted(.done))) }
    }
}
