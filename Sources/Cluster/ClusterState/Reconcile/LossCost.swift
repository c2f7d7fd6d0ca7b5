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

    /// One cost for each role. `keepsLeader` tells whether a majority of the voters remains without a node.
    public static func all(in cluster: SchedulerInput, keepsLeader: (NodeID) -> Bool) -> [LossCost] {
        let state = cluster.state
        guard state.isServing else { return [] }
        let pods = Dictionary(cluster.members.map { ($0.node, $0.superPod) }) { first, _ in first }
        return state.workers.grouped(by: \.role).compactMap { role, groups in
            // Nodes that are equal in these respects cost the same.
            let kinds = groups.flatMap { group in group.nodes.map { (group: group, node: $0) } }.grouped {
                [
                    pods[$0.node] ?? nil, "\($0.group.name == state.plan?.storeOwner)",
                    "\(keepsLeader($0.node))",
                ]
            }
            return kinds.map(\.members[0].node).map {
                LossCost(of: $0, role, keepsLeader: keepsLeader($0), in: cluster)
            }
            .max { $0.order < $1.order }
        }.sorted {
            Role.allCases.firstIndex(of: $0.role) ?? 0 < Role.allCases.firstIndex(of: $1.role) ?? 0
        }
    }

    private init(of node: NodeID, _ role: Role, keepsLeader: Bool, in cluster: SchedulerInput) {
        var end = cluster.state
        let repair = Preview(losing: node, keepsLeader: keepsLeader, in: cluster, end: &end)
        let fallsBack = end.isFallback && end.revision != cluster.state.revision
        let isReduced = repair.final.contains { end in
            end.serving < min(end.wanted, Set(cluster.state.workers.filter { $0.role == end.role }.map(\.name)).count)
        }
        self.role = role
        outcome = !repair.servesAtEnd ? .outage : fallsBack ? .fallback : isReduced ? .reduced : .full
        (loadsWithoutAnswer, loadSeconds) = (repair.loadsWithoutAnswer, repair.loadSeconds)
    }

    private var order: (Int, Int) {
        (Outcome.allCases.firstIndex(of: outcome) ?? 0, loadsWithoutAnswer)
    }
}
