// A node as the scheduler sees it.

public import Base

/// A node of the cluster. Candidates are in the configured order.
public struct Candidate: Hashable, Sendable {
    /// What the scheduler may do with a node.
    public enum Eligibility: Hashable, Sendable {
        case eligible
        /// The node keeps its ranks but gets no new one. It is cordoned, or it has just become unreachable.
        case ineligible
        /// The node keeps or gets a rank only if no eligible node can take it. The launch gate has found errors on it,
        /// or starts have failed because of it.
        case avoided
        /// The node has just returned from a loss. It keeps or gets a rank only if a role could start no group
        /// otherwise.
        case recovering
        /// The node keeps a rank only if no eligible node can take it, and gets no new one.
        case draining
        /// The node has no rank.
        case unusable
    }

    public let node: NodeID
    public let address: String
    /// The super pod of the node. All nodes of a group must be in the same one. Nil if it is unknown.
    public let superPod: String?
    public private(set) var eligibility: Eligibility
    /// Whether a free eligible node should take its ranks. Nothing else follows, unlike for an avoided node.
    public var isSecondChoice = false
    /// How much speaks against the node. A rank leaves it for a free node with a lower penalty.
    public var penalty = 0
    /// Set if the node is avoided as soon as its engine ends. It counts only for a group that would take the node.
    public var penaltyWhenFree: Int?
    /// The engine groups that do not run, and for which the node is known to be unfit.
    public var refusedGroups: [GroupName] = []
    /// False if a router there would demand another API key than the one in force.
    public var mayRoute = true

    /// The penalty of a node on which no engine can start. A suspicion is always lower.
    public static let unfitPenalty = 1_000_000

    public init(node: NodeID, address: String, superPod: String? = nil, eligibility: Eligibility = .eligible) {
        (self.node, self.address, self.superPod) = (node, address, superPod)
        self.eligibility = eligibility
    }

    /// Whether the ranks of the node stay even if another node could take them.
    var keepsRanks: Bool { eligibility == .eligible || eligibility == .ineligible }
    public var takesNewRanks: Bool { eligibility == .eligible || eligibility == .avoided }
    public func with(_ eligibility: Eligibility) -> Candidate {
        var changed = self
        changed.eligibility = eligibility
        return changed
    }

    /// The penalty for a group that comes to this node. Nil if the node is not avoided then.
    var avoidance: Int? { eligibility == .avoided ? penalty : penaltyWhenFree }

    /// A node with a lower value is better.
    var preference: (Int, Int, Int) {
        (eligibility == .avoided ? 1 : 0, penalty, isSecondChoice ? 1 : 0)
    }

    var rank: PlannedRank { PlannedRank(node: node, address: address) }
}

extension [Candidate] {
    /// These candidates, of which the avoided ones with at least this penalty are unusable.
    public func excluding(fromPenalty limit: Int) -> [Candidate] {
        map { $0.avoidance ?? .min >= limit ? $0.with(.unusable) : $0 }
    }

    /// These candidates with one eligibility replaced by another.
    public func treating(_ old: Candidate.Eligibility, as new: Candidate.Eligibility) -> [Candidate] {
        map { $0.eligibility == old ? $0.with(new) : $0 }
    }
}
