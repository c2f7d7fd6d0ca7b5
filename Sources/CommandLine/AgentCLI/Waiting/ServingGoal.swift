// The goal of `glm-agent restart`, `start`, `apply` and `wait ready`: the groups serve.

import Base
import ClusterState
import Fleet
import Node
import Supervision

struct ServingGoal: Goal {
    /// The group; nil for all groups of the profile.
    var group: String?
    /// The previous generation. A later one must serve.
    var ended: UInt64?
    /// Whether to ignore groups that an operator has stopped. Otherwise the goal cannot be reached while one is
    /// stopped.
    var skipsStopped = false
    /// Whether the groups of a fallback will do.
    var acceptsFallback = true

    func progress(at status: ClusterStatus) -> GoalState {
        let isStopped = status.wanted == .stopped
        let groups = status.allGroups.filter { group == nil || $0.name == group }
        var progress = GoalState(done: "done: \(group ?? "every group") serves")
        if skipsStopped, isStopped {
            progress.done = "done: the deployment is stopped; to start it: glm-agent start"
        } else if isStopped {
            progress.pending = [.stopped("the deployment", start: "glm-agent start")]
        } else if groups.isEmpty {
            let why = status.firstReason ?? "nothing is planned yet"
            progress.pending = [Pending(subject: group ?? "the deployment", state: why)]
        } else if !acceptsFallback, status.fallback != nil || status.service.cause == .fallback {
            progress.pending = [
                Pending(subject: "the wanted deployment", state: "does not serve yet; its fallback runs")
            ]
        } else {
            // Routers stay without a worker as long as such a group has never answered.
            let awaitsAnswer: Bool = status.rollout == nil && groups.contains { $0.tests == .failing }
            progress.pending = groups.filter { !awaitsAnswer || $0.role != .router }.compactMap { pending($0, status) }
        }
        return progress
    }

    private func pending(_ group: ClusterStatus.Group, _ status: ClusterStatus) -> Pending? {
        let name = group.name
        let why = group.why.printable
        let isNew = ended.map { group.generation > $0 } ?? true
        switch group.state {
        case .ready where isNew: return firstAnswer(of: group, status)
        case .ready:
            return Pending(subject: name, state: "still to come" + (why.isEmpty ? "" : ", \(why)"))
        case .degraded where status.service.partlyFailing?.contains(name) == true: break
        case .degraded where isNew && group.availability.serving == true:
            return firstAnswer(of: group, status)
        case .degraded where isNew && group.tests == .failing && status.rollout == nil:
            return Pending(
                subject: name, state: "does not serve: \(why)",
                obstacle: .passing("\(name) has never answered: \(why)\n  `glm-agent why` shows what to do."))
        case .stopped:
            return skipsStopped ? nil : .stopped(name, start: "glm-agent start \(name)")
        case .failed:
            return Pending(
                subject: name, state: "has failed too often: \(why)",
                obstacle: .lasting(
                    "\(name) has failed too often and does not start again by itself: \(why)\n"
                        + "  `glm-agent why \(name)` shows the cause. Remove it, then run: "
                        + "glm-agent restart \(name)"
                ))
        default: break
        }
        let ranks = group.ranks.filter { $0.state != .ready }
        // After a drain the plan already names the new node. It has no process to stop, so it is left out.
        let busy = group.state == .stopping ? ranks.filter { $0.pid != nil } : ranks
        let places = busy.map(\.node).joined(separator: ", ")
        // The progress and the times of the ranks describe their start.
        let starting = group.state == .starting ? ranks : []
        return Pending(
            subject: name,
            state: "generation \(group.generation) \(group.state)"
                + (places.isEmpty ? "" : " on \(places)") + (why.isEmpty ? "" : ": \(why)"),
            progress: starting.compactMap { rank in
                rank.progress.map { "\(rank.node): \($0.text)" }
            }.joined(separator: ", "),
            since: starting.compactMap(\.since).max(),
            obstacle: group.availability.needsOperator
                ? .lasting("\(name) waits \(why)\n  `glm-agent doctor` shows what to do.")
                : missingNode(of: group, status))
    }

    /// Nil unless the group has yet to give a right answer. It cannot give one while another role has no group.
    private func firstAnswer(of group: ClusterStatus.Group, _ status: ClusterStatus) -> Pending? {
        let lacksPartner = status.service.capacity.contains { $0.role.isEngine && $0.serving == 0 }
        guard let why = group.unverified?.printable, !lacksPartner else { return nil }
        let isFinal = group.tests == .unverified && status.rollout == nil
        return Pending(
            subject: group.name, state: "waits for its first right answer",
            obstacle: isFinal
                ? .passing("the answers are unverified: \(why)\n  What to do: \(TestReport.remedy).") : nil
        )
    }

    /// The obstacle if the group waits for a node whose agent is gone and there is no spare.
    private func missingNode(of group: ClusterStatus.Group, _ status: ClusterStatus) -> Pending.Obstacle? {
        if group.state == .waiting, group.availability.unplaced {
            return .passing(
                "\(group.name) waits \(group.why.printable)\n  Start the missing agents "
                    + "(`systemctl start glm-agent` there), "
                    + "uncordon nodes, or add a node with `glm-agent apply`.")
        }
        guard [.waiting, .stopping].contains(group.state), !status.hasSpare else {
            return nil
        }
        for node in group.ranks.map(\.node) {
            guard let absence = status.absence(of: node) else { continue }
            return .passing(
                "\(group.name) waits for \(node), whose agent \(absence.how), and no spare can take "
                    + "its rank. Start the agent (`systemctl start glm-agent` there), or add a node "
                    + "with `glm-agent apply`.")
        }
        return nil
    }
}

extension Pending {
    fileprivate static func stopped(_ name: String, start: String) -> Pending {
        Pending(
            subject: name, state: "is stopped by the operator",
            obstacle: .lasting("\(name) is stopped by the operator. To start it: \(start)"))
    }
}
