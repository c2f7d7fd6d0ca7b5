// Explains a plan. For every rank it names the scheduler rule that chose the node. For every node without a rank it
// gives the reason. The explanation follows from the plan, the previous plan and the configured nodes.

public import Base

public struct PlanExplanation: Hashable, Sendable {
    /// The rule that gave a rank its node.
    public enum Reason: Hashable, Sendable {
        /// The first usable node with free capacity, in the configured order.
        case configuredOrder
        /// The router or the store is on the node of this group's rank 0.
        case besideMaster(of: GroupName)
        /// The node had the rank in the previous plan.
        case kept
        case moved(from: NodeID, because: Loss)
        /// There was a previous plan, but it is no longer available.
        case unknown
    }

    /// Why a node lost a rank.
    public enum Loss: Hashable, Sendable {
        case notConfigured
        /// The node was not usable when the plan was made.
        case unusable
        case drained
        /// Other ranks of the node use its devices or ports.
        case noRoom
        /// The group never moved to this node. It still runs on its earlier node, which is usable again.
        case notMoved
    }

    /// One rank, or the router.
    public struct Rank: Hashable, Sendable {
        public let group: GroupName
        public let role: Role
        public let rank: NodeRank
        public let node: NodeID
        public let reason: Reason

    }

    /// A configured node without an engine.
    public struct IdleNode: Hashable, Sendable {
        public let node: NodeID
        /// False if the node was not usable when the plan was made.
        public let isSpare: Bool
        /// Whether the node has a cordon now.
        public let isCordoned: Bool
    }

    /// In the order of the plan.
    public let ranks: [Rank]
    /// In the configured order.
    public let idle: [IdleNode]
    /// Groups of the previous plan that no longer exist.
    public let ended: [GroupName]
    public let unplaced: [UnplacedGroup]

    /// Explains a plan.
    ///
    /// - Parameters:
    ///   - plan: the plan to explain.
    ///   - previous: the previous plan. Nil if there was none or if it is unknown.
    ///   - candidates: the configured nodes in their order, with their current cordons.
    public init(plan: Plan, previous: Plan?, candidates: [Candidate]) {
        let comparison = Comparison(
            plan: plan, previous: previous, configured: Set(candidates.map(\.node)),
            drained: Set(candidates.filter { $0.eligibility == .draining }.map(\.node)))
        let closed = Set(candidates.filter { $0.eligibility != .eligible }.map(\.node))

        ranks = plan.groups.flatMap { group in
            group.ranks.enumerated().map { rank, holder in
                Rank(
                    group: group.name, role: group.role, rank: NodeRank(rank), node: holder.node,
                    reason: comparison.reason(group, rank))
            }
        }
        let holders = Set(plan.groups.filter { $0.role.isEngine }.flatMap(\.nodes))
        idle = candidates.map(\.node).filter { !holders.contains($0) }.map { node in
            IdleNode(node: node, isSpare: plan.spares.contains(node), isCordoned: closed.contains(node))
        }
        ended = (previous?.groups ?? []).map(\.name).filter { !plan.contains($0) }
        unplaced = plan.unplaced
    }
}

private struct Comparison {
    let plan: Plan
    let previous: Plan?
    let configured: Set<NodeID>
    let drained: Set<NodeID>

    func reason(_ group: Assignment, _ rank: Int) -> PlanExplanation.Reason {
        let node = group.ranks[rank].node
        guard let before = holder(of: group.name, rank) else {
            if previous == nil, plan.epoch != Epoch.none.next { return .unknown }
            return group.role.isEngine ? .configuredOrder : placeBesideMaster(node)
        }
        return before == node ? .kept : .moved(from: before, because: loss(of: before))
    }

    private func holder(of group: GroupName, _ rank: Int) -> NodeID? {
        guard let nodes = previous?.nodes(of: group), rank < nodes.count else { return nil }
        return nodes[rank]
    }

    private func placeBesideMaster(_ node: NodeID) -> PlanExplanation.Reason {
        let master = plan.groups.first { $0.role.isEngine && $0.nodes.first == node }
        return master.map { .besideMaster(of: $0.name) } ?? .configuredOrder
    }

    /// Why a node lost its rank. A usable node loses a rank only if it gets other ranks, or if it never launched the
    /// rank.
    private func loss(of node: NodeID) -> PlanExplanation.Loss {
        guard configured.contains(node) else { return .notConfigured }
        if drained.contains(node) { return .drained }
        if plan.spares.contains(node) { return .notMoved }
        let held = Set(previous?.engineGroups(on: node) ?? [])
        return plan.engineGroups(on: node).contains { !held.contains($0) } ? .noRoom : .unusable
    }
}

extension Plan {
    fileprivate func engineGroups(on node: NodeID) -> [GroupName] {
        groups.filter { $0.role.isEngine && $0.nodes.contains(node) }.map(\.name)
    }
}

extension Assignment {
    fileprivate var nodes: [NodeID] { ranks.map(\.node) }
}
