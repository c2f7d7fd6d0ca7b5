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
    let conditions: Conditions
    let isPlanCurrent: Bool

    /// `wait` is what the rollout lets the group wait for.
    func groupView(_ name: GroupName, in rollout: Rollout, wait: GroupWait?) -> GroupView {
        let record = state.record(of: name)
        let group = record.phase == .running ? record.launched : state.plan?.group(name)
        var view = groupView(of: record, group)
        let isRemoved = state.plan?.contains(name) != true
        view.isWanted = state.isWanted(name) || isRemoved
        view.restartRule = state.restartRule(of: record)
        view.unplaced = needs.nodes.shortage(of: name)
        if let change = rollout.change(of: record), rollout.endsAtOnce(record, change) {
            view.change = change
            view.heldBack = RolloutObserver(cluster: cluster, gates: gates, conditions: conditions)
                .obstacle(toReplacing: record)
        } else {
            view.heldBack = wait ?? (record.traffic == .pending ? .admission : nil)
        }
        view.isAwaited =
            state.service.current?.level == .notServing
            && state.service.current?.cause?.isPlanned == false
        view.silence = needs.silence(before: group, record)
        view.prerequisite =
            record.phase == .running ? nil : needs.prerequisites(of: group, record).first
        view.obstacle = gates.obstacle(to: group, cluster)
        // A finding of the gate explains more than the groups that wait for its end.
        if case .gateFinding = view.obstacle, case .leftovers = view.prerequisite {
            view.prerequisite = nil
        }
        view.leftovers = cluster.leftovers(of: name, record)
        return view
    }

    /// What a predecessor and a current generation have in common.
    func groupView(of record: GroupRecord, _ group: Assignment?) -> GroupView {
        let phase: GroupView.Phase =
            switch record.phase {
            case .idle: .idle
            case .running: .running
            case .ended(let cause): .ended(cause)
            case .failed(let cause): .failed(cause)
            }
        var view = GroupView(
            phase: phase, generation: record.generation,
            failures: record.retirement == nil ? record.failures : 0,
            ranks: rankViews(of: group, record))
        view.hasServed = record.servesSince != nil || group?.role.isEngine != true
        view.lostDependency = needs.lostDependencies(of: record).first
        return view
    }

    private var needs: Dependencies {
        Dependencies(
            nodes: gates.schedulerInput(cluster), conditions: conditions,
            isPlanCurrent: isPlanCurrent)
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
