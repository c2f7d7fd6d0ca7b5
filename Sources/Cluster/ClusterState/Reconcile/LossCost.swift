// What the loss of one node would cost now. The preview runs `reconcile` without that node.

public import Base
import Planning
import Supervision

/// The worst result of the loss of one node of a role.
public struct LossCost: Codable, Hashable, Sendable {
    /// What serves after the repair, from the best to the worst.
    public enum Outcome: String, Codable, Hashable, Sendable, CaseIterable {
        /// As many groups as now.
        case full
        case reduced, fallback
        /// Nothing, until the node returns.
        case outage
    }

    public let role: Role
    public let outcome: Outcome
    /// The number of loads, one after the other, during which no request is answered.
    public let loadsWithoutAnswer: Int
    /// The longest last load of the groups that would load. Nil if none was measured.
    public let loadSeconds: Double?

    /// Nodes that are equal in these respects cost the same, so one preview is enough for them.
    private struct NodeKind: Hashable {
        let superPod: String?
        let ownsStore: Bool
        let keepsLeader: Bool
    }

    /// One cost for each role. `keepsLeader` tells whether a majority of the voters remains without a node.
    public static func all(in cluster: SchedulerInput, keepsLeader: (NodeID) -> Bool) -> [LossCost] {
        let state = cluster.state
        guard state.isServing else { return [] }
        let pods = Dictionary(cluster.members.map { ($0.node, $0.superPod) }) { first, _ in first }
        let costs = state.workers.grouped(by: \.role).compactMap { role, groups -> LossCost? in
            let ranks = groups.flatMap { group in group.nodes.map { (group: group, node: $0) } }
            let kinds = ranks.grouped { rank in
                NodeKind(
                    superPod: pods[rank.node] ?? nil, ownsStore: rank.group.name == state.plan?.storeOwner,
                    keepsLeader: keepsLeader(rank.node))
            }
            let samples = kinds.map(\.members[0].node)
            let sampleCosts = samples.map { LossCost(of: $0, role, keepsLeader: keepsLeader($0), in: cluster) }
            return sampleCosts.max { $0.severity < $1.severity }
        }
        return Role.allCases.compactMap { role in costs.first { $0.role == role } }
    }

    private init(of node: NodeID, _ role: Role, keepsLeader: Bool, in cluster: SchedulerInput) {
        var end = cluster.state
        let repair = Preview(losing: node, keepsLeader: keepsLeader, in: cluster, end: &end)
        let fallsBack = end.isFallback && end.revision != cluster.state.revision
        let isReduced = repair.final.contains { capacity in
            let servingNow = Set(cluster.state.workers.filter { $0.role == capacity.role }.map(\.name))
            return capacity.serving < min(capacity.wanted, servingNow.count)
        }
        self.role = role
        if !repair.servesAtEnd {
            outcome = .outage
        } else if fallsBack {
            outcome = .fallback
        } else {
            outcome = isReduced ? .reduced : .full
        }
        loadsWithoutAnswer = repair.loadsWithoutAnswer
        loadSeconds = repair.loadSeconds
    }

    private var severity: (Int, Int) {
        (Outcome.allCases.firstIndex(of: outcome) ?? 0, loadsWithoutAnswer)
    }
}
