// The progress of `glm-agent maintain`. It is the text of an event, so it survives the terminal and every node. Each
// record is complete, because the ledger drops old events.

import Base
import ClusterState

struct MaintenanceRecord: Hashable {
    /// The checksum of the command, a hyphen, and a number that tells its runs apart. The command may contain a secret.
    var id: String
    var done: [NodeID] = []
    /// The groups that the maintenance has stopped and must start again.
    var stopped: [GroupName] = []
    /// The node that the maintenance has drained.
    var node: NodeID?
    /// The cordon that an operator had given this node.
    var formerCordon: Cordon?
    /// The errors that the doctor found on this node before the command. Nil until the doctor was asked.
    var formerErrors: [String]?
    var isFinished = false

    /// The longest text that fits into an order.
    static let limitBytes = 1900

    var text: String {
        let fields: KeyValuePairs<String, [String]?> = [
            "done": done.isEmpty ? nil : done.map(\.name),
            "stopped": stopped.isEmpty ? nil : stopped.map(\.name),
            "drained": node.map { [$0.name] }, "before": formerCordon.map { [$0.rawValue] },
            "errors": formerErrors.map { $0.isEmpty ? ["none"] : $0 },
            "finished": isFinished ? [] : nil,
        ]
        let parts = fields.compactMap { name, words in words.map { [name] + $0 } }
        return ([["maintenance", id]] + parts).map { $0.joined(separator: " ") }
            .joined(separator: "; ")
    }

    mutating func releaseNode() { (node, formerCordon, formerErrors) = (nil, nil, nil) }
}

extension MaintenanceRecord {
    /// Nil for the text of another order.
    init?(text: String) {
        var fields: [String: [String]] = [:]
        for part in text.split(separator: ";") {
            let words = part.split(separator: " ").map(String.init)
            fields[words.first ?? ""] = Array(words.dropFirst())
        }
        guard let id = fields["maintenance"]?.first else { return nil }
        self.init(
            id: id, done: fields["done", default: []].map { NodeID($0) },
            stopped: fields["stopped", default: []].map { GroupName($0) },
            node: fields["drained"]?.first.map { NodeID($0) },
            formerCordon: fields["before"]?.first.flatMap { Cordon(rawValue: $0) },
            formerErrors: fields["errors"]?.filter { $0 != "none" },
            isFinished: fields["finished"] != nil)
    }

    /// The record with which a run begins. An unfinished run of the same command continues. Any unfinished run passes on
    /// its drain and its stops, unless an operator has ended them.
    init(checksum: String, nodes: [NodeID], in state: ReplicatedState, startsOver: Bool) {
        let new = "\(checksum)-\(state.nextSequence)"
        self = state.lastMaintenance?.record ?? MaintenanceRecord(id: new)
        if startsOver || isFinished || !id.hasPrefix(checksum) {
            (id, done, isFinished) = (new, [], false)
        }
        stopped.removeAll { !state.record(of: $0).isStoppedByOperator }
        if let node, state.cordon(of: node) == nil || !nodes.contains(node) { releaseNode() }
    }
}

extension ReplicatedState {
    var lastMaintenance: (record: MaintenanceRecord, event: LedgerEvent)? {
        for event in ledger.reversed() {
            guard case .ordered(.external(let text)) = event.content,
                let record = MaintenanceRecord(text: text)
            else { continue }
            return (record, event)
        }
        return nil
    }
}
