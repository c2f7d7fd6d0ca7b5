// Engines that the agreed state does not know. Their launch was agreed, but the record of it was lost with the disks of
// nodes. This file finds them in the reports, and `AdoptionRules` decides about them.

import Base
import ClusterState
import Planning
import Profiles
import Supervision
import WireProtocol

/// Finds orphans in the reports.
struct OrphanGenerations: ClusterReader {
    let cluster: ClusterKnowledge

    /// Reports add no group to the agreed state once it has this many.
    static let groupLimit = 1000
    /// A generation from this number on is not real, and its successors might not fit into a row.
    private static let generationLimit: UInt64 = 1 << 53

    /// Sorted by group.
    var all: [Orphan] { orphanGroups.compactMap(orphan(of:)) }

    /// The orphan of a group, according to the newest reports. Nil if there is none, or if the agreed generation runs.
    private func orphan(of group: GroupName) -> Orphan? {
        let record = state.record(of: group)
        let launched = state.instance(record.id)
        var newest: Orphan?
        for node in view.contacts.everyone.map(\.node) {
            for report in reports[node]?.shards ?? [] where report.shard.group == group {
                let shard = report.shard
                let isOver = report.state.isOver
                let isCurrent = shard.generation == record.generation && record.hasCurrent
                if isCurrent, !isOver { return nil }
                guard shard.generation.value < Self.generationLimit else { continue }
                guard shard.generation > record.lastGeneration else { continue }
                // An engine of another cluster never replaces one that was launched in this cluster.
                if report.formerCluster != nil, launched != nil { continue }
                let newestGeneration = newest?.id.generation ?? Generation.none
                if shard.generation > newestGeneration {
                    newest = Orphan(shard.id, of: report.formerCluster)
                }
                guard shard.generation == newest?.id.generation, !isOver else { continue }
                newest?.holders[shard.rank] = node
            }
        }
        guard record.hasCurrent else { return newest }
        // A generation that was just launched is not reported yet. Only a complete orphan generation replaces it.
        let isWhole = newest?.holders.count == launched?.nodes.count
        return isWhole ? newest : nil
    }

    /// The groups for which nodes report newer generations than the agreed state, by name.
    private var orphanGroups: [GroupName] {
        let reported = reports.all.values.flatMap(\.shards).map(\.shard)
        let newer = reported.filter { $0.generation > state.record(of: $0.group).lastGeneration }
        let names = Set(newer.map(\.group)).filter(\.name.isSafeName).sorted()
        // Limit the new names: the agreed state keeps each group forever, and a node can invent names.
        let known = Set(state.groups.map(\.name) + (state.plan?.names ?? []))
        let unknown = names.filter { !known.contains($0) }
        let admitted = unknown.prefix(max(0, Self.groupLimit - state.groups.count))
        return names.filter { known.contains($0) || admitted.contains($0) }
    }

    // MARK: - Engines of another cluster

    // A node that joins a different cluster brings its running engines. Generation numbers of two clusters cannot be
    // compared: an engine with a lower number may be newer, and may serve. An engine that is not taken over runs until
    // an operator ends it.

    /// Whether a node runs an engine of another cluster that this cluster will not take over.
    func isOccupied(_ node: NodeID) -> Bool {
        (reports[node]?.shards ?? []).contains { report in
            guard report.formerCluster != nil, !report.state.isOver else { return false }
            let shard = report.shard
            // The node may not know yet that its engine was taken over.
            let isTakenOver = state.instance(shard.id)?.rank(on: node) == shard.rank
            return !isTakenOver && orphan(of: shard.group)?.id != shard.id
        }
    }
}
