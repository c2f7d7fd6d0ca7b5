// The one rule for a bad node. Each failure gives points to the nodes that may have caused it. A group that must load
// anyway takes the nodes with the fewest points. Nomad treats the nodes on which a task has failed in the same way.

public import Base
import Diagnosis

/// What the recent failures of all groups say against the nodes.
public struct Suspicion: Sendable {
    private typealias Failure = FailureSeries.Failure

    /// A node with so many points is a suspect, and gets a taint.
    public static let threshold = 3
    /// What a failure gives to the only node that may have caused it, and to each of several.
    private static let pointsAlone = 2
    private static let pointsAmongSeveral = 1

    private let failures: [Failure]
    /// A node without points is missing.
    public private(set) var points: [NodeID: Int] = [:]

    public init(_ series: [FailureSeries], at now: WallTime) {
        failures = series.flatMap(\.failures).filter { now - $0.time < FailureSeries.memory }
        var shares: [NodeID: [Int]] = [:]
        for failure in failures {
            let nodes = nodes(of: failure)
            let isProof = failure.isStart && failure.outlook == .needsOtherNode && nodes.first == failure.faultyNode
            let share = nodes.count > 1 ? Self.pointsAmongSeveral : Self.pointsAlone
            for node in nodes { shares[node, default: []].append(isProof ? Self.threshold : share) }
        }
        // A single failure may be chance, and its nodes have the weights in their page cache.
        let repeatedOrProven = shares.filter { $0.value.count > 1 || $0.value == [Self.threshold] }
        points = repeatedOrProven.mapValues { $0.reduce(0, +) }
    }

    /// Orders the candidates. Failed starts whose logs contradict each other blame no node, but other nodes are worth a
    /// try.
    public func penalty(of node: NodeID) -> Int {
        let unexplained = failures.count {
            $0.isStart && $0.faultyNode != nil && $0.nodes.contains(node) && nodes(of: $0).isEmpty
        }
        let explained = failures.count { likeliestNode(of: $0) == node }
        return points[node, default: 0] + unexplained + explained * Self.threshold
    }

    /// The suspect that explains most other failures too. Without it, nodes that always fail together would never be
    /// parted.
    private func likeliestNode(of failure: Failure) -> NodeID? {
        nodes(of: failure).filter { points[$0, default: 0] >= Self.threshold }
            .max { points[$0, default: 0] < points[$1, default: 0] }
    }

    /// Sorted by name.
    public var suspects: [NodeID] { points.filter { $0.value >= Self.threshold }.keys.sorted() }

    /// The nodes that may have caused a failure.
    private func nodes(of failure: Failure) -> [NodeID] {
        guard let named = failure.faultyNode else { return failure.possibleNodes ?? [] }
        let same = failures.filter(failure.isSame)
        if same.allSatisfy({ $0.faultyNode == named }) { return [named] }
        // Several nodes show this error, so it belongs to none of them. A start may still fail for a node that logs
        // nothing.
        guard failure.isStart, same.allSatisfy({ $0.faultyNode != nil }) else { return [] }
        return failure.nodes.filter { node in
            same.allSatisfy { $0.nodes.contains(node) && $0.faultyNode != node }
        }
    }

    /// How many engines have crashed under traffic like the last one of `series`. Nil if that does not point to a
    /// request.
    public func crashes(likeLastOf series: FailureSeries) -> Int? {
        let crashes = failures.filter { !$0.isStart && !$0.isTest }
        guard let last = series.failures.last, crashes.contains(last) else { return nil }
        let count = crashes.count { $0.signature == last.signature }
        // If a node may explain the crashes, one more is needed.
        let needed = nodes(of: last).isEmpty ? 2 : 3
        return count >= needed ? count : nil
    }
}

extension EndCause {
    /// The nodes of which one may have caused this end. `isCrash`: a process has ended while the engine served.
    func possibleNodes(among nodes: [NodeID], isCrash: Bool) -> [NodeID] {
        guard let diagnosis else { return node.map { [$0] } ?? [] }
        let kind = FailureKind.named(diagnosis.kind)
        if diagnosis.outlook == .needsChange { return [] }
        if isCrash, kind.isOfSoftware { return [] }
        if diagnosis.accuser != nil { return [diagnosis.node] }
        // Test requests name only a group. A rank that has waited for another one does not know which.
        let namesNoNode = kind.id == FailureKind.notServing.id || [.witness, .consequence].contains(kind.role)
        if namesNoNode, !isCrash { return nodes }
        if diagnosis.isOnSeveralNodes { return [] }
        return namesNoNode ? nodes : [diagnosis.node]
    }
}

extension FailureDiagnosis {
    /// Whether another rank has failed at the same time, or has logged the same error.
    fileprivate var isOnSeveralNodes: Bool {
        guard tiedRanks.isEmpty else { return true }
        // All ranks end soon after the first one.
        guard !FailureKind.seenByAgents.contains(kind) else { return false }
        return otherFindings.contains { other in
            guard other.kind == kind else { return false }
            if FailureKind.named(kind).role == .cause { return true }
            // Only letters are compared, because the numbers in a line differ between ranks.
            return line.filter(\.isLetter).hasPrefix(other.line.filter(\.isLetter))
        }
    }
}
