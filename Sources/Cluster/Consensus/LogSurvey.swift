// A node collects the log summaries of the other nodes and ranks its own among them while it has no leader. Every node
// sends its log summary on each new stream and whenever its leader changes.

public import Base

/// The log summaries of the other nodes.
public struct LogSurvey: Sendable {
    /// How long nodes without a cluster wait for silent nodes before they begin a cluster without them.
    public static let timeout = Duration.seconds(5)
    /// How long a node that has the log of the cluster waits for silent nodes, which may have a longer log. The wait is
    /// long because engines serve without a leader.
    public static let longTimeout = Duration.seconds(60)

    /// The latest log summary of each reachable node.
    public private(set) var reported: [NodeID: LogSummary] = [:]
    /// How many of these nodes have the log of each cluster.
    private var clusters: [ClusterNumber: Int] = [:]
    /// Since when enough nodes are reachable to continue without the others; nil while there are too few.
    private var enoughSince: Instant?

    public init() {}

    public mutating func received(_ logSummary: LogSummary, from node: NodeID) {
        lost(node)
        reported[node] = logSummary
        if let cluster = logSummary.cluster { clusters[cluster, default: 0] += 1 }
    }

    /// The node is unreachable.
    public mutating func lost(_ node: NodeID) {
        guard let cluster = reported.removeValue(forKey: node)?.cluster else { return }
        let left = (clusters[cluster] ?? 1) - 1
        clusters[cluster] = left > 0 ? left : nil
    }

    /// Whether a reachable node has the log of another cluster.
    public func knowsAnother(than cluster: ClusterNumber) -> Bool {
        clusters.keys.contains { $0 != cluster }
    }

    /// Whether only one node has the log of that other cluster, while this node reaches a majority of its own cluster.
    /// That node may lie.
    public func isAlone(_ other: LogSummary, against own: LogSummary) -> Bool {
        let sameCluster = own.cluster.flatMap { clusters[$0] } ?? 0
        return other.cluster.flatMap { clusters[$0] } == 1 && sameCluster >= max(1, own.voterCount / 2)
    }

    /// Whether all these nodes have sent their log summary.
    public func isComplete(of nodes: [NodeID]) -> Bool {
        nodes.count <= reported.count && nodes.allSatisfy { reported[$0] != nil }
    }

    /// The nodes that have not sent their log summary.
    public func silent(of nodes: [NodeID]) -> [NodeID] { nodes.filter { reported[$0] == nil } }

    /// Ranks the log summary of a node that has no leader among the log summaries of the other nodes.
    ///
    /// `participants` come from the node's log, or from its configuration file if the log has none. `others` are all
    /// other nodes that may have the log of the cluster.
    public mutating func rank(
        _ logSummary: LogSummary, of local: NodeID, among participants: Participants, others: [NodeID], at now: Instant
    ) -> LogRank {
        let voters = participants.voters
        let intact = voters.count { voter in
            let other = voter == local ? logSummary : reported[voter]
            return other?.cluster == logSummary.cluster && participants.isIntact(voter, other?.disk)
        }
        // If enough voters are intact, Raft's own rules suffice.
        if logSummary.cluster != nil, intact >= participants.quorum.intactSize {
            return .undecided
        }
        guard voters.count(where: { $0 == local || reported[$0] != nil }) >= participants.quorum.size else {
            enoughSince = nil
            return .undecided
        }
        let since = enoughSince ?? now
        enoughSince = since
        // If no node has the log of a cluster, only a voter can rank above this node.
        let isBehind = (clusters.isEmpty ? voters : others).contains { node in
            guard node != local, let other = reported[node] else { return false }
            // If two logs are equal, the voter's wins.
            let isPreferred = !voters.contains(local) && voters.contains(node)
            return other.cluster != nil && other.leader != nil || other.isLonger(than: logSummary)
                || isPreferred && !logSummary.isLonger(than: other)
        }
        if isBehind { return .behind }
        let isOver = now >= since + Self.timeout(of: logSummary)
        return isOver || isComplete(of: others) ? .longest : .undecided
    }

    private static func timeout(of logSummary: LogSummary) -> Duration {
        logSummary.cluster == nil ? timeout : longTimeout
    }

    /// When a node with that log summary stops waiting for silent nodes; nil while too few nodes are reachable.
    public func deadline(for logSummary: LogSummary) -> Instant? {
        enoughSince.map { $0 + Self.timeout(of: logSummary) }
    }

    /// A leader exists. The next search for a leader starts its wait again.
    public mutating func settle() { enoughSince = nil }
}
