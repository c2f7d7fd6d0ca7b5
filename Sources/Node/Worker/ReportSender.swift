// The messages of a node to its leader: the report of its shards, their log findings, and the inventory. Each is sent
// when it changes. The first two are also repeated, because a leader discards them when it declares the node dead, and
// a node that was merely slow never learns of that.

import Ascend
import Base
import ClusterState
import Consensus
import Diagnosis
import Planning
import Supervision
import WireProtocol

/// Decides which messages the leader gets, and when.
struct ReportSender: Sendable {
    /// The minimum time between two inventories. They are long, and no decision about them is urgent.
    static let inventoryInterval = Duration.seconds(10)
    private static let findingsInterval = Duration.seconds(4)

    /// The newest inventory of this node.
    private(set) var inventory: SentInventory?
    /// The earliest time to send the next inventory to another node.
    private var inventoryDue = Instant.zero
    private var sentReport: LastSent<NodeReport>
    private var sentFindings: LastSent<NodeLogReport>
    private var sentInventory: LastSent<SentInventory>

    init(reportInterval: Duration) {
        sentReport = LastSent(interval: reportInterval)
        sentFindings = LastSent(interval: Self.findingsInterval)
        sentInventory = LastSent(interval: nil)
    }

    /// When to send the next message even if nothing changes.
    var nextDeadline: Instant { min(sentReport.due, sentFindings.due) }

    /// Stores a new inventory for the leader.
    mutating func inventoried(_ document: Document, seeing view: NodeView, into actions: inout [NodeAction]) {
        let bytes = document.sizeBytes
        guard bytes <= SentInventory.limitBytes else {
            let warning = "the inventory of this node is too long to be sent to the leader (\(bytes) bytes)"
            actions.append(.log(.warning, warning))
            return
        }
        inventory = SentInventory(node: view.configuration.local, time: view.wall, document: document)
    }

    /// The messages that have changed or are due. They then count as sent.
    mutating func messages(findings: NodeLogReport, report: NodeReport, seeing view: NodeView) -> [WireMessage] {
        var messages: [WireMessage] = []
        // The findings are sent before the report, so that the leader knows the reason when it learns of an end.
        if sentFindings.offer(findings, to: view.leader, at: view.now) { messages.append(.findings(findings)) }
        if let due = takeDueInventory(seeing: view) { messages.append(.inventory(due)) }
        if sentReport.offer(view.relevantPart(of: report), to: view.leader, at: view.now) {
            messages.append(.report(report))
        }
        return messages
    }

    /// `inventoryInterval` does not apply while this node leads, because its inventory then crosses no network.
    private mutating func takeDueInventory(seeing view: NodeView) -> SentInventory? {
        guard let inventory else { return nil }
        let leads = view.leader?.node == view.configuration.local
        guard leads || inventoryDue <= view.now else { return nil }
        guard sentInventory.offer(inventory, to: view.leader, at: view.now) else { return nil }
        if !leads { inventoryDue = view.now + Self.inventoryInterval }
        return inventory
    }
}

/// The last message of one kind that was sent to the leader.
struct LastSent<Value: Equatable & Sendable>: Sendable {
    /// The time after which an unchanged message is sent again. Nil if it is not repeated.
    let interval: Duration?
    private(set) var due = Instant.zero
    private var last: Value?
    private var leader: LeaderContact?

    init(interval: Duration?) {
        self.interval = interval
    }

    /// Compares the current value with the one that was sent last.
    /// - Returns: whether the value must be sent now. It then counts as sent.
    mutating func offer(_ value: Value, to leader: LeaderContact?, at now: Instant) -> Bool {
        let isDue = interval != nil && due <= now
        let isNew = value != last || leader != self.leader
        guard isDue || isNew else { return false }
        last = value
        self.leader = leader
        if let interval { due = now + interval }
        return leader != nil
    }
}
