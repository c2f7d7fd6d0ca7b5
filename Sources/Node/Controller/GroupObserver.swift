// The input of `GroupMachine`, from the agreed state, the reports and the other groups.

import Base
import ClusterState
import Diagnosis
import Membership
import Planning
import Supervision
import WireProtocol

/// Describes a group as it is now.
struct GroupObserver: ClusterReader {
    let cluster: ClusterKnowledge
    let gates: GateReconciler
    let conditions: [GroupName: GroupSummary]
    let isPlanCurrent: Bool

    func groupView(_ name: GroupName) -> GroupView {
        let nodes = gates.schedulerInput(cluster)
        let rollout = RolloutOrder(cluster: cluster, gates: gates, conditions: conditions)
        let needs = Dependencies(nodes: nodes, conditions: conditions, isPlanCurrent: isPlanCurrent)
        let record = state.record(of: name)
        let planned = state.plan?.group(name)
        let phase: GroupView.Phase =
            switch record.phase {
            case .idle: .idle
            case .running: .running
            case .ended(let cause): .ended(cause)
            case .failed(let cause): .failed(cause)
            }
        let group = record.phase == .running ? record.launched : planned
        var view = GroupView(
            phase: phase, generation: record.generation, failures: record.failures,
            ranks: rankViews(of: group, record))
        let isRemoved = state.plan?.contains(name) != true
        view.isWanted = state.isWanted(name) || (isRemoved && record.phase != .running)
        view.unplaced = nodes.shortage(of: name)
        view.change = rollout.change(of: record)
        view.heldBack = rollout.obstacle(toReplacing: record) ?? rollout.heldBack(record)
        // A group that the plan no longer has serves until its successors can start.
        if isRemoved, view.heldBack != nil { view.isWanted = state.isWanted }
        view.hasServed = record.servesSince != nil || group?.role.isEngine != true
        view.lostDependency = needs.lostDependencies(of: record).first
        view.silence = needs.silence(before: group, record)
        view.prerequisite =
            record.phase == .running ? nil : needs.prerequisites(of: group, record).first
        view.obstacle = gates.obstacle(to: group, cluster)
        view.leftovers = cluster.leftovers(of: name, record)
        return view
    }

    private func rankViews(of group: Assignment?, _ record: GroupRecord) -> [RankView] {
        (group?.ranks ?? []).enumerated().map { index, planned in
            let rank = NodeRank(index)
            let shard = record.shard(rank)
            let report = reports[planned.node]
            return RankView(
                node: planned.node, rank: rank, absentSince: absentSince(planned.node),
                hostAnsweredAt: view.nodes.agentGoneReports[planned.node],
                hasReported: report != nil,
                report: report?.shards.first { $0.shard == shard },
                clockAhead: .microseconds(view.clockAhead(of: planned.node).middle))
        }
    }
}
