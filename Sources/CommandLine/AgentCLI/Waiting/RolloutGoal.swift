// The goal of `glm-agent apply`: every group runs the wanted deployment and serves.

import Base
import Doctor
import Node
import Supervision

struct RolloutGoal: Goal {
    func progress(at status: ClusterStatus) -> GoalState {
        var progress = ServingGoal(skipsStopped: true).progress(at: status)
        let waits = status.rollout?.waits?.printable ?? ""
        let names = status.rollout?.pending ?? []
        // The group that is restarting now is already in the list.
        let waiting = names.filter { name in !progress.pending.contains { $0.subject == name } }
        // The nodes are examined again and again, and a finding may still be that of the previous change.
        let gate = status.allGroups.filter { names.contains($0.name) }.flatMap(\.gate)
        let obstacle = gate.first { $0.effect == .blocks }.map {
            Pending.Obstacle.passing(
                "the change waits \(waits)\n  The groups serve as before. To go on: \($0.remedy.printable)"
            )
        }
        progress.pending += waiting.map {
            Pending(
                subject: $0, state: "still to come" + (waits.isEmpty ? "" : ", \(waits)"),
                obstacle: obstacle)
        }
        if status.rollout?.isHalted == true {
            let left = names.joined(separator: ", ")
            progress.pending.append(
                Pending(
                    subject: "the change", state: "has stopped",
                    obstacle: .lasting(
                        "the change has stopped: \(waits)\n"
                            + "  \(left) \(names.count == 1 ? "runs" : "run") as before. To undo the change: "
                            + "glm-agent apply --undo")))
        }
        if status.wanted != .stopped {
            let stopped = status.allGroups.filter { $0.state == .stopped }.map(\.name)
            progress.done =
                stopped.isEmpty
                ? "done: every group runs the wanted deployment, and serves"
                : "done, except for what an operator has stopped: \(stopped.joined(separator: ", ")). "
                    + "To start it: glm-agent start"
        }
        return progress
    }

    func report(of status: ClusterStatus) -> (any Encodable)? {
        struct Report: Encodable { let rollout: ClusterStatus.Rollout? }
        return Report(rollout: status.rollout)
    }
}
