// Compares this node's configuration file with the agreed nodes, the agreed deployment, and the settings of the leader.

import Base
import ClusterState
import Planning
import WireProtocol

extension Directory {
    /// The differences that operators should know.
    var notes: [NodeNote] {
        [
            view.agreed.isCaughtUp ? deploymentDifference : nil,
            view.agreed.isCaughtUp ? nodesDifference.map { .nodesDifference($0) } : nil,
            settingsDifference,
        ].compactMap { $0 }
    }

    /// Compares the deployment in the file with the agreed one. This takes milliseconds.
    mutating func compareDeployments() {
        let changes = state.deployment.map(configuration.deployment.changes(from:)) ?? []
        let named = changes.prefix(4).map(\.setting)
        deploymentDifference =
            changes.isEmpty
            ? nil
            : .deploymentDifference(
                file: configuration.file, settings: named, more: changes.count - named.count)
    }

    /// Compares the nodes in the file with the agreed ones. This takes long in a large cluster.
    func compareNodes() -> String? {
        guard state.roster.contains(local), state.roster.nodes != configuration.nodes else {
            return nil
        }
        var differences: [String] = []
        for listed in configuration.nodes {
            guard let known = state.roster.entry(of: listed.node)?.node else {
                differences.append(
                    "names \(listed.node) (\(listed.address)), which is not a node of the cluster")
                continue
            }
            if known.address != listed.address {
                differences.append(
                    "has \(listed.node) at \(listed.address), and it is at \(known.address)")
            }
            if known.superPod != listed.superPod {
                let (own, agreed) = (listed.superPod ?? "none", known.superPod ?? "none")
                differences.append(
                    "has super_pod \(own) for \(listed.node), and \(agreed) is agreed")
            }
        }
        for known in state.roster.nodes
        where !configuration.nodes.contains(where: { $0.node == known.node }) {
            differences.append("lacks \(known.node) (\(known.address))")
        }
        return differences.isEmpty ? nil : differences.joined(separator: ", ")
    }

    /// The settings in the leader's file apply. If the files differ, the next leader may behave differently.
    private var settingsDifference: NodeNote? {
        guard let leader = view.leader?.node, leader != local else { return nil }
        let differences = configuration.settings.compactMap { own -> String? in
            guard let theirs = leaderView.settings.first(where: { $0.name == own.name }),
                theirs.value != own.value
            else { return nil }
            return "\(own.name) is \(own.value) here and \(theirs.value) there"
        }
        return differences.isEmpty
            ? nil : .settingsDifference(differences.joined(separator: ", "), from: leader)
    }
}
