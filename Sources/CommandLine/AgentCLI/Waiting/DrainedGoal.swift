// The goal of `glm-agent drain`: the node is empty, and the groups that had a rank there serve again.

import Base
import ClusterState
import Node
import Supervision

struct DrainedGoal: Goal {
    let node: String
    let isForced: Bool
    /// The status before the drain.
    let before: ClusterStatus

    func progress(at status: ClusterStatus) -> GoalState {
        let cordon = status.members.first { $0.node == node }?.cordon
        var progress = GoalState(
            done: "done: \(node) is empty; to use it again: glm-agent uncordon \(node)")
        if cordon == nil || cordon == .cordoned {
            let why = "somebody has ended the drain of \(node): `glm-agent events` shows when"
            progress.pending = [
                Pending(subject: node, state: "is no longer drained", obstacle: .lasting(why))
            ]
            return progress
        }
        if cordon != .drained {
            progress.pending = [
                Pending(subject: node, state: "is draining", obstacle: silence(in: status))
            ]
        }
        progress.pending += groups(of: status).filter { !isSettled($0) }
            .flatMap { ServingGoal(group: $0.name).progress(at: status).pending }
        let serves = isForced || before.serving != true || status.serving == true
        if progress.pending.isEmpty, !serves {
            progress.pending = [Pending(subject: "the router", state: "does not serve yet")]
        }
        return progress
    }

    /// If the agent of the node does not answer, nobody knows whether the node is empty.
    private func silence(in status: ClusterStatus) -> Pending.Obstacle? {
        status.absence(of: node).map { absence in
            .passing(
                "the agent of \(node) \(absence.how), so nobody knows whether an engine still runs "
                    + "there. Start the agent: it ends such an engine. Or look on the node yourself: "
                    + "ps -ef | grep 'glm-agent shim'")
        }
    }

    /// The groups that had a rank on the node, and those that have restarted since.
    private func groups(of status: ClusterStatus) -> [ClusterStatus.Group] {
        let affected = before.allGroups.filter {
            $0.holdsRank(on: node) && !$0.availability.unplaced
        }.map(\.name)
        let generations = before.generations
        return status.allGroups.filter {
            affected.contains($0.name) || $0.generation != generations[$0.name]
        }
    }

    /// Whether the group serves again, is stopped, or has no node to run on.
    private func isSettled(_ group: ClusterStatus.Group) -> Bool {
        [.ready, .degraded, .stopped].contains(group.state)
            || (isForced && group.state == .waiting && group.holdsRank(on: node))
    }

    private struct Report: Encodable {
        let drained: Bool
        let groups: [GroupReport]
    }

    private struct GroupReport: Codable {
        let group: String
        let state: GroupCondition
        let generation: UInt64
        let restart: RestartSummary?
    }

    func report(of status: ClusterStatus) -> (any Encodable)? {
        let groups = groups(of: status).map {
            GroupReport(
                group: $0.name, state: $0.state, generation: $0.generation, restart: $0.lastRestart)
        }
        return Report(drained: progress(at: status).pending.isEmpty, groups: groups)
    }
}

extension ClusterStatus.Group {
    fileprivate func holdsRank(on node: String) -> Bool { ranks.contains { $0.node == node } }
}
