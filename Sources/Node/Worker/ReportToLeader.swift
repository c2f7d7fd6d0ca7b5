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
    mutating func isNew(_ value: Value, to leader: LeaderContact?, at now: Instant) -> Bool {
        let isDue = interval != nil && due <= now
        let isNew = value != last || leader != self.leader
        guard isDue || isNew else { return false }
        (last, self.leader) = (value, leader)
        if let interval { due = now + interval }
        return leader != nil
    }
}

extension Worker {
    mutating func messagesToLeader() -> [WireMessage] {
        var messages: [WireMessage] = []
        logFindings = logFindings.filter {
            $0.key.generation >= state.record(of: $0.key.group).generation
        }
        // The findings are sent before the report, so that the leader knows the reason when it learns of an end.
        let findings = currentFindings
        if sentFindings.isNew(findings, to: view.leader, at: now) {
            messages.append(.findings(findings))
        }
        let leads = view.leader?.node == local
        if let inventory, leads || inventoryDue <= now, sentInventory.isNew(inventory, to: view.leader, at: now) {
            messages.append(.inventory(inventory))
            if !leads { inventoryDue = now + Self.inventoryPause }
        }
        findUnwatched()
        let report = currentReport
        if sentReport.isNew(view.relevantPart(of: report), to: view.leader, at: now) {
            messages.append(.report(report))
        }
        return messages
    }

    /// The current state of the shards on this node.
    var currentReport: NodeReport {
        var current = NodeReport(
            node: local, applied: view.agreed.index,
            shards: shards.keys.sorted().compactMap { report(of: $0) }, notes: notes,
            metrics: metrics)
        current.loads = loads
        return current
    }

    /// When to send the next message to the leader even if nothing changes.
    var reportDeadline: Instant { min(sentReport.due, sentFindings.due) }

    /// The findings of all shards. They are sent even if there are none, because the message also tells which commands
    /// this node reads.
    var currentFindings: NodeLogFindings {
        NodeLogFindings(
            node: local,
            shards: logFindings.keys.sorted().map { shard in
                ShardLogFindings(shard: shard, findings: logFindings[shard]?.all ?? [])
            })
    }

    /// The report of a shard on this node. Ranks other than 0 are not probed. If their processes are stopped or stuck,
    /// the report says so. For rank 0 only stopped processes are reported, before the probe times out. A process that
    /// is stuck in the kernel may still answer.
    private func report(of shard: ShardID) -> ShardReport? {
        guard var report = shards[shard]?.report else { return nil }
        report.formerCluster = formerCluster(of: shard)
        report.workers = routers[shard]?.machine.listedURLs
        guard report.reason == nil, let blocked = report.blocked else { return report }
        let isUnprobed = shard.rank != .master && report.state == .loading
        if isUnprobed || report.state == .ready && blocked.areStopped {
            report.reason = .blocked(blocked)
        }
        return report
    }

    // MARK: - The inventory

    /// The minimum time between two inventories. They are long, and no decision about them is urgent.
    static let inventoryPause = Duration.seconds(10)

    /// Stores a new inventory for the leader.
    mutating func inventoried(_ document: Document) {
        let bytes = document.sizeBytes
        guard bytes <= SentInventory.limitBytes else {
            log(.warning, "the inventory of this node is too long to be sent to the leader (\(bytes) bytes)")
            return
        }

        inventory = SentInventory(node: local, time: wall, document: document)
    }

    // MARK: - Notes

    /// The notes about this node for operators.
    var notes: [NodeNote] {
        var notes = agentNotes + unwatchedNotes + formerClusterNotes + loggedErrorNotes
        if let refusal = checked?.refusal {
            notes.append(.notAllowed(refusal))
        }
        notes += unreachableWorkers.prefix(8).map { .unreachableWorker($0.name) }
        notes += routers.sorted { $0.key < $1.key }.flatMap(\.value.notes)
        return notes
    }

    private var formerClusterNotes: [NodeNote] {
        shards.keys.sorted().filter { shard in
            let record = state.record(of: shard.group)
            return view.agreed.isCaughtUp && shards[shard]?.isGone == false
                && formerCluster(of: shard) != nil
                && (record.hasCurrent || record.generation >= shard.generation)
        }.map { .ofFormerCluster($0) }
    }

    // MARK: - Unwatched schedulers

    // The agent finds schedulers by their process titles among the children of the launched command. It finds none if
    // the engine's Python does not set titles, or if a daemon starts the processes elsewhere. The engine may still
    // serve, so this is not a failure. But the loss of such a scheduler is noticed only when a request hangs, and
    // operators must know that.

    /// How long schedulers may be missing before a note appears. The agent searches for them only every few seconds.
    static let watchDelay = Duration.seconds(10)

    /// Records since when a group serves although not all its schedulers on this node were found.
    private mutating func findUnwatched() {
        let unwatched = shards.keys.filter { isUnwatched($0) }
        unwatchedSince = unwatchedSince.filter { unwatched.contains($0.key) }
        for shard in unwatched where unwatchedSince[shard] == nil { unwatchedSince[shard] = now }
    }

    private func isUnwatched(_ shard: ShardID) -> Bool {
        guard let machine = shards[shard], machine.isRunning, let seen = machine.schedulers,
            seen.ended.isEmpty, seen.running < seen.expected
        else { return false }
        return leaderView[shard.group]?.condition == .ready
            && state.instance(shard.id).map { $0.isCurrent && $0.hasServed } ?? false
    }

    private var unwatchedNotes: [NodeNote] {
        unwatchedSince.keys.sorted().compactMap { shard in
            guard let since = unwatchedSince[shard], since + Self.watchDelay <= now,
                let seen = shards[shard]?.schedulers
            else { return nil }
            return .unwatchedSchedulers(shard.group, seen: seen.running, expected: seen.expected)
        }
    }
}
