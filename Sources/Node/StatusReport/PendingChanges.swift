// Changes that are not complete: a rollout, and drained nodes.

import Base
import ClusterState
import Doctor
import Membership
import Planning
import Profiles
import Supervision
import WireProtocol

/// A rollout under way.
struct RolloutProgress: Hashable {
    enum Wait: Hashable {
        /// The launch gate keeps the change of this group from beginning.
        case gate(GroupName, GateFinding)
        case service(of: GroupName)
        /// This group has failed for good, so the rollout needs an operator.
        case failure(GroupName, EndReason)
    }

    let profile: String
    /// The groups that still run an older deployment, in the plan's order.
    let pending: [GroupName]
    /// Nil if the next of these groups does not wait.
    let wait: Wait?
}

extension StatusReport {
    // MARK: - The roll-out

    /// The rollout under way. Every node can compute it. Nil if every group runs the agreed deployment.
    var rollout: RolloutProgress? {
        guard let deployment = state.deployment, let plan = state.plan else { return nil }
        let pending = (plan.names + state.predecessors.map(\.name)).uniqued.filter { name in
            let record = state.record(of: name)
            return record.phase == .running
                && (record.revision != state.revision || record.traffic == .pending
                    || state.change(of: record) != nil)
                || state.predecessors.contains { $0.name == name }

        }
        guard !pending.isEmpty else { return nil }
        let down = plan.groups.map(\.name).first { name in
            state.isWanted(name) && !pending.contains(name) && !state.record(of: name).hasServed
        }
        return RolloutProgress(
            profile: deployment.profile.name, pending: pending,
            wait: gateWait(among: pending) ?? down.map(wait(for:)))
    }

    private func gateWait(among groups: [GroupName]) -> RolloutProgress.Wait? {
        groups.lazy.compactMap { group in
            leaderView[group]?.gate.first { $0.effect == .blocks }.map { .gate(group, $0) }
        }.first
    }

    private func wait(for group: GroupName) -> RolloutProgress.Wait {
        guard case .failed(let cause) = state.record(of: group).phase else {
            return .service(of: group)
        }
        return .failure(group, cause.reason)
    }

    // MARK: - Drained nodes

    /// Nil if the node is not cordoned. A node counts as drained only if it reports that nothing runs there.
    func cordonState(of node: NodeID) -> ClusterStatus.Member.Cordon? {
        guard let cordon = state.cordon(of: node) else { return nil }
        guard cordon.isDraining else { return .cordoned }
        let left = state.ranks(of: node).filter {
            // A forced drain ends a rank even if no other node can take it.
            cordon.kind != .force || state.record(of: $0.group).phase == .running
        }
        let runsNothing = report(of: node)?.shards.allSatisfy(\.state.isOver) == true
        return left.isEmpty && runsNothing ? .drained : .draining
    }
}
