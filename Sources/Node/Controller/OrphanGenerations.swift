// Engines that the agreed state does not know. Their launch was agreed, but the record of it was lost with the disks of
// nodes. These engines may serve, so no node ends them by itself. The leader takes over each such generation whose
// ranks all run, and ends a generation that can no longer serve.

import Base
import ClusterState
import Planning
import Profiles
import Supervision
import WireProtocol

/// A generation that is newer than the last generation of its group in the agreed state.
struct OrphanGeneration: Equatable, Sendable {
    let generation: Generation
    /// The node of each rank, as far as nodes have reported. Empty if no rank runs any more.
    var holders: [NodeRank: NodeID] = [:]
    /// The cluster that launched the generation, if it is not this one.
    var cluster: ClusterNumber?
}

/// The next step for an orphan generation.
struct OrphanStep: Sendable {
    let wait: GroupWait
    var proposal: Command.Action?
}

/// Finds such generations in the reports, and decides about them.
struct OrphanGenerations: ClusterReader {
    let cluster: ClusterKnowledge

    /// The orphan generation of a group, according to the newest reports. Nil if there is none, or if the agreed
    /// generation runs.
    func orphanGeneration(of group: GroupName) -> OrphanGeneration? {
        let record = state.record(of: group)
        var newest: OrphanGeneration?
        for node in view.contacts.everyone.map(\.node) {
            for report in reports[node]?.shards ?? [] where report.shard.group == group {
                let shard = report.shard
                let isOver = report.state.isOver
                if shard.generation == record.generation, record.phase == .running, !isOver {
                    return nil
                }
                // An engine of another cluster never replaces one that was launched in this cluster.
                // A generation of 2^53 or more is not real, and its successors might not fit into a command.
                guard shard.generation.value < 1 << 53, shard.generation > record.lastGeneration,
                    report.formerCluster == nil || record.launched == nil
                else { continue }
                if shard.generation > newest?.generation ?? .none {
                    newest = OrphanGeneration(
                        generation: shard.generation, cluster: report.formerCluster)
                }
                guard shard.generation == newest?.generation, !isOver else { continue }
                newest?.holders[shard.rank] = node
            }
        }
        // A generation that was just launched is not reported yet. Only a complete orphan generation replaces it.
        let isWhole = newest?.holders.count == record.launched?.ranks.count
        return record.phase == .running && !isWhole ? nil : newest
    }

    /// The groups for which nodes report newer generations than the agreed state, by name.
    var orphanGroups: [GroupName] {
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

    /// The nodes on which ranks of orphan engines run.
    var engineHolders: Set<NodeID> {
        let engines = orphanGroups.filter { $0.role?.isEngine == true }

        return Set(engines.compactMap(orphanGeneration).flatMap(\.holders.values))
    }

    /// Gives every orphan group the nodes on which it runs. The next plan then leaves its ranks there.
    func hold(in holdings: inout Holdings) {
        let names = orphanGroups
        guard !names.isEmpty, let profile = state.deployment?.profile else { return }
        // A group that does not run gives way to an engine that runs on its node.
        let holders = engineHolders
        for (index, held) in holdings.groups.enumerated()
        where held.group.role?.isEngine == true && state.record(of: held.group).phase != .running {
            holdings.groups[index].nodes = held.nodes.map {
                $0.flatMap { holders.contains($0) ? nil : $0 }
            }
        }
        for name in names {
            guard let orphan = orphanGeneration(of: name), let role = name.role else { continue }
            holdings.hold(orphan.holders, for: name, size: profile.role(role)?.nodes ?? 1)
        }
    }

    /// Why the first plan waits although enough nodes are present. Engines run that the agreed state does not know, so
    /// all nodes lost their disks. A host without an agent may run more of these engines, and a plan without that host
    /// could end them.
    func waitForRunningEngines() -> (PlanWait?, Instant?)? {
        let reports = reports.all.values.flatMap(\.shards)
        let end = cluster.reportTimes.since + Self.holderTimeout
        guard state.plan == nil, now < end,
            reports.contains(where: { !$0.state.isOver })
        else { return nil }
        let away = view.contacts.names.filter { view.hostAnswers($0) }
        guard !away.isEmpty else { return nil }
        return (
            .runningEngines(away, until: wall.second(of: end, at: now)), min(end, now + .seconds(1))
        )
    }

    /// The next step for the orphan generation of a group: take it over, end it, or wait. Nil if there is none.
    func orphanStep(of name: GroupName, isPlanComing: Bool) -> OrphanStep? {
        guard let orphan = orphanGeneration(of: name) else { return nil }
        func step(_ wait: AdoptionWait, _ proposal: Command.Action? = nil) -> OrphanStep {
            OrphanStep(wait: .lostLaunch(name, orphan.generation, wait), proposal: proposal)
        }
        guard let plan = state.plan else { return step(.firstPlan) }
        guard !orphan.holders.isEmpty else {
            return step(.number, .adopt(name, orphan.generation, nil, of: orphan.cluster))
        }
        guard state.isWanted, !state.record(of: name).isStoppedByOperator else {
            return step(.startOrder)
        }
        let planned = plan.group(name)
        let role = plan.wanted.first { $0.name == name }?.role
        let size = role.map { state.deployment?.profile.role($0)?.nodes ?? 1 }
        let isWhole =
            size.map { (0..<$0).allSatisfy { orphan.holders[NodeRank($0)] != nil } } ?? false
        let silent = silentHolders(besides: orphan)
        guard isWhole || silent.isEmpty else { return step(.holders(silent)) }
        if let owner = plan.storeOwner, owner != name, planned?.store != nil, mayRunOrphan(owner) {
            return step(.storeOwner(owner))
        }
        let isPlaced =
            planned?.ranks.enumerated().allSatisfy {
                orphan.holders[NodeRank($0.offset)] == $0.element.node
            } ?? false
        // The next plan places an engine where it runs. It does the same for a router if the node may keep it.
        if isWhole, !isPlaced, role?.isEngine == true || isPlanComing {
            return step(.placement)
        }
        return step(
            .agreement,
            .adopt(
                name, orphan.generation, isWhole && isPlaced ? planned : nil,
                of: orphan.cluster))
    }

    /// Whether a group has an orphan generation, or may have one on a node that has not reported yet.
    private func mayRunOrphan(_ name: GroupName) -> Bool {
        orphanGeneration(of: name) != nil
            || state.record(of: name).phase == .idle
                && !silentHolders(besides: OrphanGeneration(generation: .none)).isEmpty
    }

    /// Proposes to end the orphan generation of a group, or those of all groups.
    func end(_ group: GroupName?, steps: inout StepQueue) {
        for name in orphanGroups where group == nil || group == name {
            guard let orphan = orphanGeneration(of: name) else { continue }
            steps.propose(
                .adopt(name, orphan.generation, nil, of: orphan.cluster), about: .group(name))
        }
    }

    /// The nodes that may hold the other ranks of an orphan generation. The leader waits for a node without an agent if
    /// rank 0 runs or if the node's host answers. The engine may serve, and loading it again may take longer than this
    /// wait.
    private func silentHolders(besides orphan: OrphanGeneration) -> [NodeID] {
        view.contacts.names.filter { node in
            guard reports[node] == nil else { return false }
            guard let absentSince = absentSince(node) else { return true }
            return now - absentSince < Self.holderTimeout
                && (orphan.holders[.master] != nil || view.hostAnswers(node))
        }
    }

    private static let holderTimeout = Duration.seconds(600)

    // MARK: - Engines of another cluster

    // A node that joins a different cluster brings its running engines. Generation numbers of two clusters cannot be
    // compared: an engine with a lower number may be newer, and may serve. An engine that is not taken over runs until an
    // operator ends it.

    /// Whether a node runs an engine of another cluster that this cluster will not take over.
    func isOccupied(_ node: NodeID) -> Bool {
        (reports[node]?.shards ?? []).contains { report in
            guard report.formerCluster != nil, !report.state.isOver
            else { return false }
            let shard = report.shard
            let record = state.record(of: shard.group)
            // The node may not know yet that its engine was taken over.
            let isTakenOver =
                record.generation == shard.generation
                && record.launched?.rank(of: node) == shard.rank
            return !isTakenOver
                && orphanGeneration(of: shard.group)?.generation != shard.generation
        }
    }
}
