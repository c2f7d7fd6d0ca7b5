// Compares values that must be equal on all nodes. If most nodes agree, the others are reported. If no value has a
// majority, all values are reported.

import Base

/// The values of a setting that should be the same on all nodes.
struct Common<Value: Hashable> {
    /// The nodes grouped by value, the largest group first. Groups of equal size are in the order of their first node.
    let parties: [(value: Value, nodes: [NodeID])]

    init(_ values: [(node: NodeID, value: Value)]) {
        // The sort of the standard library is stable.
        parties = values.grouped(by: \.value).sorted { $0.members.count > $1.members.count }
            .map { ($0.key, $0.members.map(\.node)) }
    }

    var isEqual: Bool { parties.count < 2 }

    /// The most frequent value. Nil if two values are equally frequent.
    var usual: Value? {
        guard let first = parties.first else { return nil }
        return parties.count > 1 && parties[1].nodes.count == first.nodes.count ? nil : first.value
    }
}

extension Checker {
    /// Reports every node whose value differs from the most frequent one. If there is none, reports all values.
    mutating func compare<Value: Hashable>(
        _ severity: Severity, _ subject: String,
        _ values: [(node: NodeID, value: Value)], shown: (Value) -> String = { "\($0)" },
        remedy: String
    ) {
        let common = Common(values)
        guard !common.isEqual else { return }
        guard let usual = common.usual else {
            let all = common.parties.map { "\(shown($0.value)) on \(names($0.nodes))" }
            for node in values.map(\.node) {
                report(severity, node, "\(subject): " + all.joined(separator: ", "), remedy: remedy)
            }
            return
        }
        for (node, value) in values where value != usual {
            report(severity, node, "\(subject): \(shown(value)), while most have \(shown(usual))", remedy: remedy)
        }
    }
}

/// `node-1, node-2`.
func names(_ nodes: [NodeID]) -> String { nodes.map(\.name).joined(separator: ", ") }
