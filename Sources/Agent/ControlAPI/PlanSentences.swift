// Explains a plan in sentences: one for each rank, and one for each node without a rank.

import Base
import Planning

extension PlanExplanation {
    /// The member `explanation` of `GET /v1/plan`.
    var sentences: [String] {
        ranks.map(\.sentence) + unplaced.map { "\($0.name) does not fit: \($0.reason)" }
            + idle.map(\.sentence)
            + ended.map { "\($0) ends: the deployment has it no longer" }
    }
}

extension PlanExplanation.Rank {
    fileprivate var sentence: String { "\(group)\(role.isEngine ? " rank \(rank)" : ""): \(why)" }

    private var why: String {
        switch reason {
        case .configuredOrder: "\(node), the next in the configured order with room"
        case .besideMaster(let master): "\(node), beside rank 0 of \(master)"
        case .kept: "\(node) keeps it"
        case .moved(let before, let loss): "\(node) takes it from \(before), \(loss.text)"
        case .unknown: "\(node); the reason is unknown here, see the events"
        }
    }
}

extension PlanExplanation.Loss {
    fileprivate var text: String {
        switch self {
        case .notConfigured: "which is not configured any more"
        case .unusable: "which was drained, out of reach or unfit"
        case .drained: "which is drained"
        case .noRoom: "which has no room for it any more"
        case .notMoved: "to which it had not moved yet"
        }
    }
}

extension PlanExplanation.IdleNode {
    fileprivate var sentence: String {
        if isCordoned {
            return "\(node) has no rank: an operator has cordoned it (glm-agent uncordon \(node))"
        }
        return isSpare
            ? "\(node) was a spare when the plan was made"
            : "\(node) has no rank: it was unreachable or unfit when the plan was made"
    }
}
