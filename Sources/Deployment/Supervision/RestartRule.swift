// Whether a group starts again after a failure, and where. A revision that has served is never given up: its group restarts,
// and then tries other nodes. With a revision that has never served, a start that is known to fail is not made, because
// a load takes minutes.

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
        /// The node that was first, and the same node if the logs show that the others only followed.
        let firstNode: NodeID?
        let faultyNode: NodeID?
        /// Equal for two reports of the same failure. Nil for an accident, which says nothing about the next start.
        let signature: String?

        public init(_ cause: EndCause, on nodes: [NodeID], isStart: Bool, at time: WallTime) {
            (self.nodes, self.isStart, self.time) = (nodes, isStart, time)
            isTest = if case .canaryFailed = cause.reason { true } else { false }
            outlook = cause.diagnosis?.outlook ?? .mayHeal
            // Test requests name a group, and no node. Only a log or a blocked process does that.
            let namesNode = cause.diagnosis?.kind != FailureKind.notServing.id || nodes.count == 1
            firstNode = namesNode ? cause.diagnosis?.node ?? cause.node : nil
            faultyNode = namesNode ? cause.faultyNode : nil
            // Two loads that stall without a log line count as the same failure.
            signature = cause.diagnosis.map { $0.isAccident ? nil : $0.signature } ?? String()
        }

        fileprivate func with(_ cause: EndCause) -> Failure {
            Failure(cause, on: nodes, isStart: isStart, at: time)
        }

        fileprivate func isSame(as other: Failure) -> Bool {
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

    public mutating func add(_ failure: Failure, isEngine: Bool) {
        count += 1
        failedStarts = failure.isStart ? failedStarts + 1 : 0
        guard isEngine else { return }
        failures.removeAll { failure.time - $0.time > Self.memory }
        failures = (failures + [failure]).suffix(Self.limit)
    }

    /// A generation has got requests.
    public mutating func noteService() { failedStarts = 0 }

    /// A generation has served steadily. The failures stay, because a node may crash its engine only now and then.
    public mutating func settle() { (count, failedStarts) = (0, 0) }

    /// Corrects the newest failure, if it is `old`.
    public mutating func replace(_ old: EndCause, by new: EndCause) {
        guard let last = failures.last, last == last.with(old) else { return }
        failures[failures.count - 1] = last.with(new)
    }

    /// Takes back the newest failure, if it is `old`.
    public mutating func remove(_ old: EndCause) {
        if let last = failures.last, last == last.with(old) { failures.removeLast() }
        (count, failedStarts) = (max(count - 1, 0), max(failedStarts - 1, 0))
    }

    /// How many of the last generations have failed their test requests, without steady service between them.
    public var failedTests: Int { failures.suffix(count).reversed().prefix(while: \.isTest).count }

    // MARK: - The next start

    /// The rule for the next start, which is planned on `nodes`.
    public func rule(on nodes: [NodeID], budget: Int, mayGiveUp: Bool) -> RestartRule {
        guard mayGiveUp else {
            let suspect = failures.last?.nodes.first(where: suspects(mayGiveUp: false).contains)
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
        guard let node = provenSuspect(last) else {
            return isRepeated ? .repeated : last.outlook == .mayHeal ? byBudget : .cannotHeal
        }
        if byBudget.givesUp { return byBudget }
        return nodes.contains(node)
            ? .noOtherNode(than: node, isRepeated: isRepeated)
            : .otherNode(than: node, isRepeated: isRepeated)
    }

    private var starts: [Failure] { failures.suffix(failedStarts) }

    // MARK: - Suspects

    /// The nodes that the group should leave. A group that may be given up for its failed starts moves only on the evidence
    /// of its logs.
    public func suspects(mayGiveUp: Bool) -> [NodeID] {
        if mayGiveUp, failedStarts > 0 { return starts.compactMap(provenSuspect).uniqued }
        var (blamed, guessed, crashed): ([NodeID], [NodeID], [NodeID]) = ([], [], [])
        for (index, failure) in failures.enumerated() {
            let stuck = (blamed + guessed).filter(failure.nodes.contains)
            let others = (blamed + guessed).filter { !stuck.contains($0) }
            if !stuck.isEmpty, !others.isEmpty {
                // No other node was left. So the earlier suspects get another chance, and last those that have crashed engines.
                let kept = stuck + (others.allSatisfy(crashed.contains) ? [] : crashed)
                (blamed, guessed) = (blamed.filter(kept.contains), guessed.filter(stuck.contains))
            } else if let node = blamedNode(at: index) {
                (blamed, guessed) = ((blamed + [node]).uniqued, [])
                if !failure.isStart { crashed.append(node) }
            } else if index > 0, failures[index - 1...index].allSatisfy({ $0.isStart || $0.isTest })
            {
                guessed = guesses(at: index)
            }
        }
        return (blamed + guessed).uniqued
    }

    /// The node to which the newest failure points, together with the one before it. Nil if they do not agree.
    public var blamedNode: NodeID? { failures.indices.last.flatMap(blamedNode(at:)) }

    /// After two crashes, the node that was first in both, whatever the logs say. A failed start must also show in the
    /// logs that the other nodes only followed.
    private func blamedNode(at index: Int) -> NodeID? {
        let (failure, node) = (failures[index], failures[index].firstNode)
        let isRepeated = index > 0 && failures[index - 1].firstNode == node
        guard failure.isStart else { return isRepeated ? node : nil }
        return isRepeated || failure.outlook == .needsOtherNode
            ? failure.faultyNode : nil
    }

    /// Without evidence, the group exchanges one node after the other. It first leaves the node that has taken part in the most
    /// failures in a row. It avoids the nodes that it has left, except one with which it has not failed in this way yet.
    private func guesses(at index: Int) -> [NodeID] {
        let (past, last) = (failures[...index], failures[index])
        func weight(_ node: NodeID) -> (Int, Int) {
            let run = past.reversed().prefix { $0.nodes.contains(node) }
            return (run.count, last.firstNode == node ? 1 : 0)
        }
        let steadiest = last.nodes.sorted { weight($0) > weight($1) }
        let left = past.flatMap(\.nodes).uniqued.filter { !last.nodes.contains($0) }
        for node in steadiest {
            let untried = left.first { other in
                !past.contains { Set($0.nodes) == Set(last.nodes.map { $0 == node ? other : $0 }) }
            }
            if let untried { return [node] + left.filter { $0 != untried } }
        }
        return steadiest.prefix(1) + left
    }

    /// A node is no suspect if the same failure has also happened elsewhere.
    private func provenSuspect(_ cause: Failure) -> NodeID? {
        let same = starts.filter(cause.isSame)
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
