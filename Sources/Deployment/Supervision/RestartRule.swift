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

    /// Whether the group waits for an operator.
    public var givesUp: Bool {
        switch self {
        case .served, .again, .retry, .otherNode: false
        case .noOtherNode, .cannotHeal, .repeated, .budgetUsed: true
        }
    }
}

/// The recent failures of a group under one revision.
public struct FailureSeries: Codable, Hashable, Sendable {
    /// What the rules need to know of one failure. It has no text, so the row of a group stays small.
    public struct Failure: Codable, Hashable, Sendable {
        /// The nodes of the generation, by rank.
        let nodes: [NodeID]
        /// Whether the generation has failed before it got requests.
        let isStart: Bool
        public let time: WallTime
        /// Whether test requests have ended it.
        let isTest: Bool
        let outlook: FailureKind.Outlook
        /// The node that the logs name. Nil if they name none, or several.
        let faultyNode: NodeID?
        /// The nodes of which one may be at fault, if there is no `faultyNode`.
        fileprivate(set) var possibleNodes: [NodeID]?
        /// Equal for two reports of the same failure. Nil for an accident, which says nothing about the next start.
        let signature: String?

        public init(_ cause: EndCause, on nodes: [NodeID], isStart: Bool, at time: WallTime) {
            self.nodes = nodes
            self.isStart = isStart
            self.time = time
            isTest = if case .canaryFailed = cause.reason { true } else { false }
            outlook = cause.diagnosis?.outlook ?? .mayHeal
            let causes = cause.possibleNodes(among: nodes, isCrash: !isStart && !isTest)
            faultyNode = causes.count == 1 ? causes[0] : nil
            possibleNodes = causes.count > 1 ? causes : nil
            if let diagnosis = cause.diagnosis {
                signature = diagnosis.isAccident ? nil : diagnosis.signature
            } else {
                // Two loads that stall without a log line count as the same failure.
                signature = String()
            }
        }

        fileprivate init(among nodes: [NodeID], at time: WallTime) {
            self.nodes = nodes
            self.time = time
            possibleNodes = nodes
            isStart = true
            isTest = false
            outlook = .mayHeal
            faultyNode = nil
            signature = nil
        }

        fileprivate func with(_ cause: EndCause) -> Failure {
            Failure(cause, on: nodes, isStart: isStart, at: time)
        }

        func isSame(as other: Failure) -> Bool {
            signature != nil && signature == other.signature
        }
    }

    /// The failures since the group last served steadily, and the failed starts since it last got requests.
    public private(set) var count = 0
    public private(set) var failedStarts = 0
    /// The newest ones, oldest first. Routers and stores have none: their starts cost no load.
    public private(set) var failures: [Failure] = []

    /// The number of failures that are kept.
    public static let limit = 8
    /// How long a failure counts against a node. A node that crashes its engine less often is not worth a move.
    public static let memory = Duration.seconds(6 * 3600)

    public init() {}

    /// `isUnproven`: the launch has never given a right answer, so its failure is a failed start in any phase.
    public mutating func add(_ failure: Failure, isEngine: Bool, isUnproven: Bool = false) {
        count += 1
        failedStarts = failure.isStart || isUnproven ? failedStarts + 1 : 0
        if isEngine { remember(failure) }
    }

    /// The group cannot work, and one of these nodes may be the reason. No launch of its own has failed, so `count`
    /// stays.
    public mutating func suspect(_ nodes: [NodeID], at time: WallTime) {
        remember(Failure(among: nodes, at: time))
    }

    /// An engine has served steadily on these nodes. So they have not caused the failures that name no node.
    public mutating func ruleOut(_ nodes: [NodeID]) {
        for index in failures.indices {
            failures[index].possibleNodes?.removeAll(where: nodes.contains)
        }
    }

    private mutating func remember(_ failure: Failure) {
        failures.removeAll { failure.time - $0.time > Self.memory }
        failures = (failures + [failure]).suffix(Self.limit)
    }

    /// A generation has got requests.
    public mutating func noteService() { failedStarts = 0 }

    /// A generation has served steadily. The failures stay, because a node may crash its engine only now and then.
    public mutating func settle() {
        count = 0
        failedStarts = 0
    }

    /// Corrects the newest failure, if it is `old`.
    public mutating func replace(_ old: EndCause, by new: EndCause) {
        guard let last = failures.last, last == last.with(old) else { return }
        failures[failures.count - 1] = last.with(new)
    }

    /// Takes back the newest failure, if it is `old`.
    public mutating func remove(_ old: EndCause) {
        if let last = failures.last, last == last.with(old) { failures.removeLast() }
        count = max(count - 1, 0)
        failedStarts = max(failedStarts - 1, 0)
    }

    /// How many of the last generations have failed their test requests, without steady service between them.
    public var failedTests: Int { failures.suffix(count).reversed().prefix(while: \.isTest).count }

    // MARK: - The next start

    /// The rule for the next start, which is planned on `nodes`. `suspects` are the nodes that groups avoid for
    /// failures.
    public func rule(on nodes: [NodeID], suspects: [NodeID], budget: Int, mayGiveUp: Bool) -> RestartRule {
        guard mayGiveUp else {
            let suspect = failures.last?.nodes.first(where: suspects.contains)
            if let suspect, !nodes.contains(suspect) {
                return .otherNode(than: suspect, isRepeated: failures.count > 1)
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

    private var starts: [Failure] { failures.suffix(failedStarts) }
}
