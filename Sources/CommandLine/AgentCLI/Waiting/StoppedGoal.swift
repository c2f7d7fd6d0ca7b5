// The goal of `glm-agent stop` and `wait stopped`: no process of the groups is left. If an operator ended the agents
// before that, their engines would keep running and block the ports for the next cluster.

import Fleet
import Supervision
import Base
import Node

struct StoppedGoal: Goal {
    /// The group; nil for all groups.
    let group: String?
    /// The generations that this command has ordered to stop; nil if it gave no order.
    var generations: [String: UInt64]?

    func progress(at status: ClusterStatus) -> GoalState {
        // A group that was never launched has no processes.
        let groups = status.allGroups.filter {
            (group == nil || $0.name == group) && $0.generation > 0
        }
        let pending = groups.flatMap { group -> [Pending] in
            if let ended = generations?[group.name], group.generation > ended,
                ![.stopping, .stopped].contains(group.state), status.rollout == nil
            {
                return [.startedAgain(group.name)]
            }
            return group.ranks.compactMap { self.pending($0, of: group, status) }
        }
        let old = (status.rollout?.predecessors ?? []).filter { group == nil || $0.group == group }
        return GoalState(
            pending: pending + old.map { Pending($0) }, done: "done: \(group ?? "the deployment") has stopped")
    }

    private func pending(
        _ rank: ClusterStatus.Rank, of group: ClusterStatus.Group, _ status: ClusterStatus
    ) -> Pending? {
        let node = rank.node
        let number = group.role == .router ? "" : "/\(rank.rank)"
        let subject = "\(group.name)\(number) on \(node)"
        if let absence = status.absence(of: node) {
            return Pending(
                subject: subject, state: "the agent of \(node) \(absence.how)",
                since: absence.since,
                obstacle: .passing(
                    "\(subject) may still run, because the agent of \(node) \(absence.how). "
                        + "Start the agent (`systemctl start glm-agent` there): it then stops the "
                        + "engine."))
        }
        guard rank.pid != nil || rank.state == .starting else { return nil }
        let process = rank.pid.map { " (process \($0))" } ?? ""
        return Pending(
            subject: subject, state: "still runs\(process)", since: rank.state == .stopping ? rank.since : nil)
    }
}

extension Pending {
    fileprivate static func startedAgain(_ group: String) -> Pending {
        Pending(
            subject: group, state: "was started again",
            obstacle: .lasting("somebody has started \(group) again: `glm-agent events` shows when"))
    }
}
