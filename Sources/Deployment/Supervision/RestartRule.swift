// Whether a group starts again after a failure, and where. A revision that has served is never given up: its group
// restarts, and then tries other nodes. With a revision that has never served, a start that is known to fail is not
// made, because a load takes minutes.

public import Base
import Diagnosis

/// The rule that applies after the last failure of a group.
public enum RestartRule: Codable, Hashable, Sendable {
    /// The group had served. It restarts without a limit.
    case served
    /// The start has failed, but the revision has served before. The group starts again without a limit.
    case again(failedStarts: Int)
    /// The failure may heal.
    case retry(failedStarts: Int, budget: Int)
    /// The fault is probably in this node, and its rank has left it. `isRepeated`: a second failure has shown that.
    case otherNode(than: NodeID, isRepeated: Bool)
    /// The same, but no other node can take the rank.
    case noOtherNode(than: NodeID, isRepeated: Bool)
    case cannotHeal
    /// The same failure has ended two starts, and it does not belong to one node.
    case repeated
    case budgetUsed(failedStarts: Int)

    /// Whether the group is given up, and nothing proves that a node is the cause.
    public var condemnsLaunch: Bool {
        if case .noOtherNode(_, isRepeated: false) = self { false } else { givesUp }
    }

    /// Whether the group waits for an operator.
    public var givesUp: Bool {
        switch self {
        case .served, .again, .retry, .otherNode: false
        case .noOtherNode, .cannotHeal, .repeated, .budgetUsed: true
        }
    }
}

extension EndHistory {
    /// The rule for the next start, which is planned on `nodes`. `suspects` are the nodes that groups avoid for
    /// failures.
    public func rule(on nodes: [NodeID], suspects: [NodeID], budget: Int, mayGiveUp: Bool) -> RestartRule {
        guard mayGiveUp else {
            let suspect = evidence.last?.nodes.first(where: suspects.contains)
            if let suspect, !nodes.contains(suspect) {
                return .otherNode(than: suspect, isRepeated: evidence.count > 1)
            }
            return failedStarts == 0 ? .served : .again(failedStarts: failedStarts)
        }
        guard failedStarts > 0 else { return .served }
        let byBudget: RestartRule =
            failedStarts < budget
            ? .retry(failedStarts: failedStarts, budget: budget)
            : .budgetUsed(failedStarts: failedStarts)
        guard let last = starts.last else { return byBudget }
        let isRepeated = starts.count(where: last.isSame) > 1
        let mayLieInNode = isRepeated || last.outlook == .needsOtherNode
        guard mayLieInNode, let node = last.faultyNode, suspects.contains(node) else {
            if isRepeated { return .repeated }
            return last.outlook == .mayHeal ? byBudget : .cannotHeal
        }
        if byBudget.givesUp { return byBudget }
        return nodes.contains(node)
            ? .noOtherNode(than: node, isRepeated: isRepeated)
            : .otherNode(than: node, isRepeated: isRepeated)
    }

    private var starts: [NodeEvidence] { evidence.suffix(failedStarts) }
}
