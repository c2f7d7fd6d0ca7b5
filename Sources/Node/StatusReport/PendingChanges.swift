// Changes that were ordered but are not complete: a different deployment in the files of some nodes, a rollout, and
// drained nodes.
//
// A changed file takes effect once every node has it. An edit that has reached only some nodes therefore restarts
// nothing. Until then the status shows the difference and the nodes whose files are missing. A file with the previously
// agreed deployment is only outdated, and nothing waits for it.

import Base
import ClusterState
import Membership
import Planning
import Profiles
import Supervision
import WireProtocol

extension StatusReport {
    /// The deployment that the files of some nodes want instead of the agreed one, and what its rollout waits for. Nil
    /// if all files match the agreed deployment.
    var pendingDeployment: String? {
        guard let agreedDigest = view.agreed.deploymentDigest, let agreed = state.deployment else {
            return nil
        }
        let digests = members.map { ($0.node, fileDigest(of: $0.node)) }
        let changed = digests.filter { $0.1 != nil && $0.1 != agreedDigest }
        guard let new = changed.first?.1 else { return nil }
        let holders = changed.map(\.0)
        guard changed.allSatisfy({ $0.1 == new }) else {
            return "the files of \(holders.names) differ from what is agreed "
                + "(\(agreed.profile.name)) and from one another: make them the same on every node, "
                + "then restart the agents"
        }
        let what = difference(of: new, from: agreed)
        if let replaced = howReplaced(new) {
            return
                "\(holders.names) still \(have(holders)) the file that \(replaced) (\(what)): "
                + "copy the agreed one there and restart those agents (to go back: glm-agent apply, on one "
                + "of them)"
        }
        let old = digests.filter { $0.1 == agreedDigest }.map(\.0)
        let silent = digests.filter { $0.1 == nil }.map(\.0)
        let waits = [
            old.isEmpty ? nil : "\(old.names) with the file that is agreed",
            silent.isEmpty ? nil : "\(silent.names), whose file is not known here",
        ].compactMap { $0 }
        let pending =
            "\(holders.names) \(have(holders)) another deployment in the file than is agreed (\(what))"
        return waits.isEmpty
            ? "\(pending); it takes effect now"
            : "\(pending); it waits for \(waits.joined(separator: " and for ")). To put it into "
                + "effect without waiting, on a node with the new file: glm-agent apply"
    }

    /// How the deployment in the file of a node differs from the agreed one. Nil if it does not differ, or if it is not
    /// known.
    func deploymentDifference(of node: NodeID) -> String? {
        guard let agreedDigest = view.agreed.deploymentDigest, let agreed = state.deployment,
            let digest = fileDigest(of: node),
            digest != agreedDigest
        else { return nil }
        let what = difference(of: digest, from: agreed)
        guard let replaced = howReplaced(digest) else {
            return "another deployment in the file than is agreed (\(what))"
        }
        return
            "still the file that \(replaced) (\(what)): copy the agreed one there and restart the agent"
    }

    /// How the deployment of an outdated file was replaced. Nil if the file is not outdated.
    private func howReplaced(_ digest: UInt64) -> String? {
        let rollout = state.rollout
        if rollout.setAside.contains(where: { $0.digest == digest }) {
            return "an operator has replaced"
        }
        return rollout.past.last?.deployment.digest == digest ? "was agreed before" : nil
    }

    private func have(_ nodes: [NodeID]) -> String { nodes.count == 1 ? "has" : "have" }

    /// How the deployment with this digest differs from the agreed one. This node knows its own file and earlier
    /// deployments. Every other node reports the difference of its own file.
    private func difference(of digest: UInt64, from agreed: Deployment) -> String {
        let known = state.rollout.past.suffix(1).map(\.deployment) + state.rollout.setAside
        if digest != configuration.deploymentDigest,
            let old = known.first(where: { $0.digest == digest })
        {
            return old.difference(from: agreed)
        }
        let reported: [NodeNote] =
            digest == configuration.deploymentDigest
            ? ownReport.notes
            : view.knownReports.filter { $0.deploymentDigest == digest }.flatMap(\.notes)
        for case .deploymentDifference(let difference) in reported { return difference }
        return "its agent has not reported the differences yet"
    }

    /// The digest of the deployment in a node's file, according to its last report.
    private func fileDigest(of node: NodeID) -> UInt64? {
        if node == local { return configuration.deploymentDigest }
        guard membership.state(of: node) == .alive else { return nil }
        return view.reports[node]?.deploymentDigest
    }

    // MARK: - The roll-out

    /// The rollout under way. Every node can compute it. Nil if every group runs the agreed deployment.
    var rolloutStatus: ClusterStatus.Rollout? {
        guard let deployment = state.deployment, let plan = state.plan else { return nil }
        let pending = plan.groups.map(\.name).filter { name in
            let record = state.record(of: name)
            return record.phase == .running && record.launchedSerial != state.deploymentSerial
                && view.launches.isSame(record, state) != true
        }
        guard !pending.isEmpty else { return nil }
        let down = plan.groups.map(\.name).first { name in
            state.isWanted(name) && !pending.contains(name) && !state.record(of: name).hasServed
        }
        var why: String?
        var isHalted = false
        if let down {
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
