// Changes that are not complete: files with another deployment, a rollout, and drained nodes.

import Base
import ClusterState
import Doctor
import Membership
import Planning
import Profiles
import Supervision
import WireProtocol

extension StatusReport {
    /// One note about all files that have another deployment than the agreed one. It describes the file of this node,
    /// or else the first one.
    var differingFiles: String? {
        let files = view.contacts.names.compactMap { node in
            report(of: node)?.notes.first {
                if case .deploymentDifference = $0 { true } else { false }
            }
            .map { (node: node, note: $0) }
        }
        guard let shown = files.first(where: { $0.node == local }) ?? files.first else {
            return nil
        }
        return
            "\(files.map(\.node).names) started with a file that has no effect, because it differs "
            + "from revision \(state.revision): \(shown.note.text(on: shown.node))"
    }

    // MARK: - The roll-out

    /// The rollout under way. Every node can compute it. Nil if every group runs the agreed deployment.
    var rolloutStatus: ClusterStatus.Rollout? {
        guard let deployment = state.deployment, let plan = state.plan else { return nil }
        let pending = plan.groups.map(\.name).filter { name in
            let record = state.record(of: name)
            return record.phase == .running && record.revision != state.revision

        }
        guard !pending.isEmpty else { return nil }
        let down = plan.names.first { name in
            state.isWanted(name) && !pending.contains(name) && !state.record(of: name).hasServed
        }
        var why: String?
        var isHalted = false
        if let (group, finding) = obstacle(among: pending) {
            let place = finding.node.map { "\($0): " } ?? ""
            why = "until \(group) can start with it (\(place)\(finding.text))"
        } else if let down {
            why = "until \(down) serves"
            if case .failed(let cause) = state.record(of: down).phase {
                isHalted = true
                why = "\(down) does not come up: \(cause.reason.text)"
            }
        }
        return ClusterStatus.Rollout(
            profile: deployment.profile.name, pending: pending.map(\.name), waits: why,
            isHalted: isHalted)
    }

    /// The first finding of the launch gate that keeps the change of these groups from beginning.
    private func obstacle(among groups: [GroupName]) -> (GroupName, GateFinding)? {
        groups.lazy.compactMap { group in
            leaderView[group]?.gate.first { $0.standing == .blocks }.map { (group, $0) }
        }.first
    }

    /// The rollout as text for people.
    var rolloutNote: String? {
        guard let rollout = rolloutStatus else { return nil }
        let names = rollout.pending.joined(separator: ", ")
        let sentence = "\(rollout.profile) is rolled out group by group: \(names) still to come"
        guard let why = rollout.waits else { return sentence }
        guard rollout.isHalted else { return "\(sentence), \(why)" }
        return "the roll-out of \(rollout.profile) has stopped, since \(why); \(names) "
            + "\(rollout.pending.count == 1 ? "is" : "are") left as before. Correct the file and "
            + "apply it again (glm-agent apply FILE), or apply the previous file"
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
