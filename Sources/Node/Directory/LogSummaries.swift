// Nodes compare the summaries of their Raft logs while they look for a leader (Consensus/LogSummary.swift). If the
// cluster that continues is not the one in a node's log, the node sets its Raft state aside and starts without one.

import Base
import ClusterState
import Consensus
import WireProtocol

extension Directory {
    /// Sends this node's log summary to the others if it or the leader has changed, and ranks it among theirs.
    mutating func compareLogs() {
        let logSummary = view.logSummary
        let isRepeated = logSummary.leader == nil && logSummaryDue <= now
        if isRepeated || logSummary.differs(from: sentLogSummary) {
            sentLogSummary = logSummary
            logSummaryDue = now + configuration.reportInterval
            send(.logSummary(logSummary), to: otherNames)
        }
        rank(logSummary)
        yieldToOtherCluster()
    }

    mutating func rank(_ logSummary: LogSummary) {
        guard logSummary.leader == nil || logSummary.cluster == nil else {
            logSurvey.settle()
            logRank = .undecided
            return
        }
        logRank = logSurvey.rank(logSummary, of: local, among: view.participants, others: otherNames, at: now)
    }

    /// A node without a leader repeats its message. Nodes that have a leader answer it.
    mutating func received(_ logSummary: LogSummary, from node: NodeID) {
        logSurvey.received(logSummary, from: node)
        if logSummary.leader == nil, view.leader != nil { sendLogSummary(to: node) }
    }

    mutating func sendLogSummary(to node: NodeID) {
        send(.logSummary(sentLogSummary ?? view.logSummary), to: [node])
    }

    /// The nodes that have not sent their log summary.
    var unasked: [NodeID] { logSurvey.silent(of: otherNames) }

    var hasAskedAll: Bool { logSurvey.isComplete(of: otherNames) }

    /// The warning that Raft continues with the log of this node, although most voters have shorter logs.
    func continuationText(without notIntact: [NodeID]) -> String {
        let silent = unasked
        let lost = notIntact.filter { !silent.contains($0) }
        let reasons = [
            lost.isEmpty ? nil : "\(lost.names) lost their Raft logs",
            silent.isEmpty ? nil : "\(silent.names) did not answer",
        ].compactMap { $0 }.joined(separator: ", and ")
        return "\(reasons): this node has the longest log, and the cluster continues with its log"
    }

    /// Gives up this node's Raft state if a different cluster continues.
    private mutating func yieldToOtherCluster() {
        // Both sides compare the log summaries that they sent to each other. Otherwise each could consider its own
        // cluster the larger one.
        guard let (node, timeout) = sentLogSummary.flatMap({ otherCluster(of: $0) }) else {
            supersededSince = nil
            return
        }
        let since = supersededSince ?? now
        supersededSince = since
        guard now - since >= timeout else { return }
        supersededBy = node
    }

    /// The node of another cluster to which this node must yield first. A removed node does not count.
    private func otherCluster(of own: LogSummary) -> (node: NodeID, timeout: Duration)? {
        guard let cluster = own.cluster, logSurvey.knowsAnother(than: cluster) else { return nil }
        let waits = logSurvey.reported.compactMap { node, logSummary in
            logSurvey.isAlone(logSummary, against: own)
                ? nil : own.timeout(beside: logSummary).map { (node: node, timeout: $0) }
        }.filter { nodes.contacts.contains($0.node) }
        return waits.min { ($0.timeout, $0.node) < ($1.timeout, $1.node) }
    }

    var resetDeadline: Instant? {
        guard let supersededSince else { return nil }
        return [LogSurvey.timeout, LogSurvey.longTimeout].map { supersededSince + $0 }.first { $0 > now }
    }
}

extension LogSummary {
    /// Whether the other nodes need this log summary. The length of the log matters only while there is no leader.
    fileprivate func differs(from reported: LogSummary?) -> Bool {
        guard let reported else { return true }
        return leader == nil
            ? self != reported
            : (cluster, leader, disk, voterCount)
                != (reported.cluster, reported.leader, reported.disk, reported.voterCount)
    }
}
