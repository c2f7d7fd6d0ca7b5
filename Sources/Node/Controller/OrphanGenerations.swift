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

    /// Sorted by group.
    var all: [Orphan] {
        orphanGroups.compactMap(orphan(of:)).map { found in
            var orphan = found
            orphan.silent = silentHolders(besides: found)
            return orphan
        }
    }

    /// The orphan of a group, according to the newest reports. Nil if there is none, or if the agreed generation runs.
    private func orphan(of group: GroupName) -> Orphan? {
        let record = state.record(of: group)
        let launched = state.instance(record.id)
        var newest: Orphan?
        for node in view.contacts.everyone.map(\.node) {
            for report in reports[node]?.shards ?? [] where report.shard.group == group {
                let shard = report.shard
                let isOver = report.state.isOver
                if shard.generation == record.generation, record.hasCurrent, !isOver {
                    return nil
                }
                // An engine of another cluster never replaces one that was launched in this cluster.
                // A generation of 2^53 or more is not real, and its successors might not fit into a row.
                guard shard.generation.value < 1 << 53, shard.generation > record.lastGeneration,
                    report.formerCluster == nil || launched == nil
                else { continue }
                if shard.generation > newest?.id.generation ?? .none {
                    newest = Orphan(shard.id, of: report.formerCluster)
                }
                guard shard.generation == newest?.id.generation, !isOver else { continue }
                newest?.holders[shard.rank] = node
            }
        }
        // A generation that was just launched is not reported yet. Only a complete orphan generation replaces it.
        let isWhole = newest?.holders.count == launched?.nodes.count
        return record.hasCurrent && !isWhole ? nil : newest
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

    /// Reports add no group to the agreed state once it has this many.
    static let groupLimit = 1000

    /// Why the first plan must wait: engines may already run, and it must know them. If engines run that the agreed
    /// state does not know, all nodes lost their disks. A host without an agent may then run more of them.
    var waitBeforeFirstPlan: PlanWait? {
        guard state.plan == nil else { return nil }
        let began = cluster.reportTimes.since
        if now < began + timing.planGrace,
            let silent = view.contacts.names.first(where: {
                absentSince($0) == nil && reports[$0] == nil
            })
        {
            return .firstReport(silent)
        }
        let away = view.contacts.names.filter { view.hostAnswers($0) }
        guard !away.isEmpty, now < began + GroupWait.adoptionLimit,
            reports.all.values.contains(where: { $0.shards.contains { !$0.state.isOver } })
        else { return nil }
        return .runningEngines(away, until: wall.second(of: began + GroupWait.adoptionLimit, at: now))
    }

    /// The nodes that may hold the other ranks of an orphan generation. The leader waits for a node without an agent if
    /// rank 0 runs or if the node's host answers. The engine may serve, and loading it again may take longer than this
    /// wait.
    private func silentHolders(besides orphan: Orphan) -> [NodeID] {
        view.contacts.names.filter { node in
            guard reports[node] == nil else { return false }
            guard let absentSince = absentSince(node) else { return true }
            return now - absentSince < GroupWait.adoptionLimit
                && (orphan.holders[.master] != nil || view.hostAnswers(node))
        }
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
