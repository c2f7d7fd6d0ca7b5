// The part of the launch gate that compares the weights of a group with those that other groups have loaded.

import Ascend
import Base
import ClusterState
import Doctor
import Planning

struct WeightsAgreement: ClusterReader {
    let cluster: ClusterKnowledge

    /// The files of the model on a node. Nil if they are unknown, or if the operator accepts their differences.
    func files(of node: NodeID, in found: NodeExamination?) -> [WeightsDigest.File]? {
        let isAccepted: Bool = GateRules(cluster: cluster).accepted.contains {
            $0.check == .weights && $0.node ?? node == node
        }
        return isAccepted ? nil : found?.inventory.weights.value?.files
    }

    func files(in examination: ClusterExamination) -> [NodeID: [WeightsDigest.File]] {
        var all: [NodeID: [WeightsDigest.File]] = [:]
        for (node, found) in examination.answered { all[node] = files(of: node, in: found) }
        return all
    }

    /// A finding for each node that differs, if rank 0 does. The doctor compares the other ranks with that one.
    func findings(
        for group: Assignment, with files: [NodeID: [WeightsDigest.File]], gates: [GroupName: LaunchGate]
    ) -> [GateFinding] {
        guard let own: [WeightsDigest.File] = group.nodes.first.flatMap({ files[$0] }),
            let other: Instance = state.instances(withOtherWeightsThan: own.identity, beside: group.name).first,
            let path: String = state.deployment?.modelPath
        else { return [] }
        let differing: [NodeID] = group.nodes.filter { files[$0] != nil && files[$0]?.identity != other.weights }
        let copies: [[WeightsDigest.File]?] =
            [gates[other.name]?.files] + other.nodes.map { self.files(of: $0, in: cluster.examinations[$0]) }
        let loaded: [WeightsDigest.File]? = copies.lazy.compactMap { $0 }.first { $0.identity == other.weights }
        let names: [String] = loaded?.differences(from: own) ?? []
        let more: String = names.count > 1 ? " and \(names.count - 1) more" : ""
        let evidence: String =
            "the weights in \(path) on \(Self.list(differing)) differ from those that \(other.name) has loaded on "
            + Self.list(other.nodes) + (names.first.map { " (\($0)\(more))" } ?? "")
        let remedy: String =
            "restore them with glm-agent weights --from NODE; or run glm-agent stop, give all nodes the same weights, "
            + "and run glm-agent start"
        return differing.map { GateFinding(.blocks, .weights, node: $0, evidence: evidence, remedy: remedy) }
    }

    private static func list(_ nodes: [NodeID]) -> String { nodes.map(\.name).joined(separator: ", ") }
}
