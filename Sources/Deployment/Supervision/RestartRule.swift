// Whether a group starts again after a failure, and where. A load takes minutes, so a start that is known to fail is not
// made. A group that has served always restarts, because a request may have ended it.

public import Base
import Diagnosis

/// The rule that applies after the last failure of a group.
public enum RestartRule: Hashable, Sendable {
    /// The group had served. It restarts without a limit.
    case served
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

    /// Whether the group waits for an operator.
    public var givesUp: Bool {
        switch self {
        case .served, .retry, .otherNode: false
        case .noOtherNode, .cannotHeal, .repeated, .budgetUsed: true
        }
    }
}

/// The generations in a row that have failed before they got requests.
public struct FailedStarts: Hashable, Sendable {
    public private(set) var count: Int
    /// The causes of the newest ones, oldest first, without their logs. Routers and stores have none: their starts cost
    /// no load, so only the budget limits them.
    public private(set) var causes: [EndCause]

    /// The number of causes that are kept.
    public static let causeLimit = 4

    public init(count: Int = 0, causes: [EndCause] = []) {
        self.count = count
        self.causes = causes.suffix(Self.causeLimit)
    }

    public mutating func add(_ cause: EndCause, isEngine: Bool) {
        self = FailedStarts(count: count + 1, causes: isEngine ? causes + [cause.withoutLog] : [])
    }

    /// Corrects the newest failure, if it is `old`.
    public mutating func replace(_ old: EndCause, by new: EndCause) {
        if causes.last == old.withoutLog { causes[causes.count - 1] = new.withoutLog }
    }

    /// Takes back the newest failure.
    public mutating func removeLast() {
        self = FailedStarts(count: max(count - 1, 0), causes: causes.dropLast())
    }

    /// The nodes that are probably at fault.
    public var suspects: [NodeID] { causes.compactMap(suspect) }

    /// The rule for the next start, which is planned on `nodes`.
    public func rule(on nodes: [NodeID], budget: Int) -> RestartRule {
        guard count > 0 else { return .served }
        let byBudget: RestartRule =
            count < budget
            ? .retry(failedStarts: count, budget: budget) : .budgetUsed(failedStarts: count)
        guard let last = causes.last else { return byBudget }
        let isRepeated = repetitions(of: last).count > 1
        guard let node = suspect(last) else {
            return isRepeated ? .repeated : last.outlook == .mayHeal ? byBudget : .cannotHeal
        }
        if byBudget.givesUp { return byBudget }
        return nodes.contains(node)
            ? .noOtherNode(than: node, isRepeated: isRepeated)
            : .otherNode(than: node, isRepeated: isRepeated)
    }

    private func repetitions(of cause: EndCause) -> [EndCause] {
        causes.filter(cause.isSameFailure)
    }

    /// A node is no suspect if the same failure has also happened elsewhere.
    private func suspect(_ cause: EndCause) -> NodeID? {
        let same = repetitions(of: cause)
        let showsNode =
            switch cause.outlook {
            case .mayHeal: same.count > 1
            case .needsOtherNode: true
            case .needsChange: false
            }
        return showsNode && same.allSatisfy { $0.faultyNode == cause.faultyNode }
            ? cause.faultyNode : nil
    }
}

extension EndCause {
    /// The node at fault, if this failure of a serving group repeats the one before it, and cannot heal there.
    public func faultyNode(after previous: EndCause) -> NodeID? {
        guard let known = diagnosis?.known, known.outlook == .needsOtherNode, !known.isGuess,
            isSameFailure(as: previous), faultyNode == previous.faultyNode
        else { return nil }
        return faultyNode
    }

    fileprivate var withoutLog: EndCause { EndCause(reason, diagnosis: diagnosis) }
    fileprivate var outlook: FailureKind.Outlook { diagnosis?.outlook ?? .mayHeal }

    /// Two loads that stall without a log line count as the same failure.
    fileprivate func isSameFailure(as other: EndCause) -> Bool {
        guard let diagnosis, let second = other.diagnosis else {
            return diagnosis == other.diagnosis
        }
        return !diagnosis.isAccident && !second.isAccident && diagnosis.isSameFailure(as: second)
    }

    /// The node that the failure belongs to. Nil if other nodes show it too, or if the rank only waited for another one.
    fileprivate var faultyNode: NodeID? {
        guard let diagnosis else { return node }
        if diagnosis.accuser != nil || FailureKind.seenByAgents.contains(diagnosis.kind) {
            return diagnosis.node
        }
        let role = FailureKind.named(diagnosis.kind).role
        let isShared = diagnosis.otherFindings.contains {
            $0.kind == diagnosis.kind
                && (role == .cause
                    || diagnosis.line.filter(\.isLetter).hasPrefix($0.line.filter(\.isLetter)))
        }
        return isShared || role == .witness || role == .consequence ? nil : diagnosis.node
    }
}
