// Nodes that an operator keeps out of future plans. Cordons are replicated, so every leader respects them. A cordon
// alone moves nothing: the node keeps its ranks. A drain also moves the node's ranks to spares. Both last until the
// operator uncordons the node, so a drained node that comes back gets no ranks.

public import Base
public import Planning

/// The cordon of one node.
public struct Cordon: Hashable, Sendable {
    /// Each kind includes the ones before it.
    public enum Kind: String, Codable, Hashable, Sendable, CaseIterable {
        /// The node gets no new rank.
        case cordon
        /// The node also gives its ranks to spares.
        case drain
        /// The node also gives up ranks that no spare can take. The groups of these ranks stop.
        case force
    }

    public let node: NodeID
    public internal(set) var kind: Kind
    public let since: WallTime

    public var isDraining: Bool { kind != .cordon }
}

/// A rank that a node holds.
public struct HeldRank: Codable, Hashable, Sendable {
    public let group: GroupName
    public let rank: NodeRank

    public init(_ rank: NodeRank, of group: GroupName) {
        self.group = group
        self.rank = rank
    }
}

extension ReplicatedState {
    public func cordon(of node: NodeID) -> Cordon? { cordons.first { $0.node == node } }

    /// What the node's cordon allows the scheduler to do.
    public func eligibility(of node: NodeID) -> Candidate.Eligibility {
        switch cordon(of: node)?.kind {
        case nil: .eligible
        case .cordon: .ineligible
        case .drain: .draining
        case .force: .unusable
        }
    }

    /// The ranks that the plan assigns to a node, including the router's.
    public func ranks(of node: NodeID) -> [HeldRank] {
        (plan?.groups ?? []).compactMap { group in
            group.rank(of: node).map { HeldRank($0, of: group.name) }
        }
    }

    /// The first rank of a group whose node has a cordon of this kind or a stronger one.
    public func cordonedRank(of group: Assignment?, _ kind: Cordon.Kind) -> (
        node: NodeID, rank: NodeRank
    )? {
        for (index, planned) in (group?.ranks ?? []).enumerated()
        where isCordoned(planned.node, asMuchAs: kind) {
            return (planned.node, NodeRank(index))
        }
        return nil
    }

    /// Why the plan must be refused: it gives a cordoned node a new rank. The leader may have proposed the plan before
    /// the cordon was committed.
    func newRankOnCordoned(in new: Plan) -> CommandRefusal? {
        for cordon in cordons {
            // The store must run at its fixed address.
            for group in new.groups where group.role != .store {
                guard let rank = group.rank(of: cordon.node),
                    plan?.nodes(of: group.name).firstIndex(of: cordon.node) != rank.value,
                    record(of: group.name).runningRank(on: cordon.node) != rank
                else { continue }
                return .cordoned(cordon.node, HeldRank(rank, of: group.name))
            }
        }
        return nil
    }

    // MARK: - Commands
    // A command that changes nothing succeeds, so scripts may repeat it.

    func isCordoned(_ node: NodeID, asMuchAs kind: Cordon.Kind) -> Bool {
        cordon(of: node).map { $0.kind >= kind } ?? false
    }

    mutating func cordon(_ command: Command, _ node: NodeID, _ kind: Cordon.Kind) -> CommandRefusal?
    {
        if isCordoned(node, asMuchAs: kind) { return nil }
        cordons.put(Cordon(node: node, kind: kind, since: command.time), sortedBy: \.node)
        note(command, .cordoned(node, kind))
        return nil
    }

    mutating func uncordon(_ command: Command, _ node: NodeID) -> CommandRefusal? {
        lostNodes.removeAll { $0.node == node }
        stopAvoiding(node)
        guard cordon(of: node) != nil else { return nil }
        cordons.removeAll { $0.node == node }
        note(command, .cordoned(node, nil))
        return nil
    }
}

extension Cordon.Kind: Comparable {
    public static func < (left: Self, right: Self) -> Bool { left.order < right.order }

    private var order: Int { Self.allCases.firstIndex(of: self) ?? 0 }
}
