// The leader's last judgement of each group, and of each predecessor that still runs.

import Base
import ClusterState
import WireProtocol

/// The summaries that the leader sends to all nodes.
struct Conditions: Sendable {
    var current: [GroupName: GroupSummary] = [:]
    var predecessors: [GroupSummary] = []

    subscript(group: GroupName) -> GroupSummary? { current[group] }

    /// The summary of exactly this generation. Nil if it was not judged yet.
    subscript(record: GroupRecord) -> GroupSummary? {
        predecessors.first {
            $0.group == record.name && $0.generation == record.generation
                && record.phase == .running
        }
            ?? current[record.name].flatMap { $0.generation == record.generation ? $0 : nil }
    }

    /// The predecessors come last.
    var all: [GroupSummary] { current.keys.sorted().compactMap { current[$0] } + predecessors }
}
