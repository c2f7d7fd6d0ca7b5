// A node collects the memories of the other nodes and ranks its own among them while it has no leader. Every node sends
// its memory on each new stream and whenever its leader changes.

public import Base

/// The memories of the other nodes.
public struct MemorySurvey: Sendable {
    /// How long nodes without a memory wait for silent nodes before they begin a cluster without them.
    public static let patience = Duration.seconds(5)
    /// How long a node that remembers the cluster waits for silent nodes, which may remember more. The wait is long
    /// because engines serve without a leader.
    public static let longPatience = Duration.seconds(60)

    /// The latest memory of each reachable node.
    public private(set) var reported: [NodeID: Memory] = [:]
    /// How many of these nodes remember each cluster.
    private var clusters: [ClusterNumber: Int] = [:]
    /// Since when enough nodes are reachable to continue without the others; nil while there are too few.
    private var enoughSince: Instant?

    public init() {}

    public mutating func heard(_ memory: Memory, from node: NodeID) {
        lost(node)
        reported[node] = memory
        if let cluster = memory.cluster { clusters[cluster, default: 0] += 1 }
    }

    /// The node is unreachable.
    public mutating func lost(_ node: NodeID) {
        guard let cluster = reported.removeValue(forKey: node)?.cluster else { return }
        let left = (clusters[cluster] ?? 1) - 1
        clusters[cluster] = left > 0 ? left : nil
    }

    /// Whether a reachable node remembers another cluster.
    public func knowsAnother(than cluster: ClusterNumber) -> Bool {
        clusters.keys.contains { $0 != cluster }
    }

    /// Whether only one node remembers that other cluster, while this node reaches a majority of its own cluster. That
    /// node may lie.
    public func isAlone(_ other: Memory, against own: Memory) -> Bool {
        let fellows = own.cluster.flatMap { clusters[$0] } ?? 0
        return other.cluster.flatMap { clusters[$0] } == 1 && fellows >= max(1, own.voterCount / 2)
    }

    /// Whether all these nodes have sent their memory.
    public func isComplete(of nodes: [NodeID]) -> Bool {
        nodes.count <= reported.count && nodes.allSatisfy { reported[$0] != nil }
    }

    /// The nodes that have not sent their memory.
    public func silent(of nodes: [NodeID]) -> [NodeID] { nodes.filter { reported[$0] == nil } }

    /// Ranks the memory of a node that has no leader among the memories of the other nodes.
    ///
    /// `participants` come from the node's log, or from its configuration file if the log has none. `others` are all
    /// other nodes that may remember the cluster.
    public mutating func rank(
        _ memory: Memory, of local: NodeID, among participants: Participants, others: [NodeID],
        at now: Instant
    ) -> MemoryRank {
        let voters = participants.voters
        let remembering = voters.count { voter in
            let other = voter == local ? memory : reported[voter]
            return other?.cluster == memory.cluster && participants.remembers(voter, other?.disk)
        }
        // If enough voters remember, Raft's own rules suffice.
        if memory.cluster != nil, remembering >= participants.quorum.rememberingSize {
            return .undecided
        }
        guard
            voters.count(where: { $0 == local || reported[$0] != nil }) >= participants.quorum.size
        else {
            enoughSince = nil
            return .undecided
        }
        let since = enoughSince ?? now
        enoughSince = since
        // If no node remembers a cluster, only a voter can rank above this node.
        let isBehind = (clusters.isEmpty ? voters : others).contains { node in
            guard node != local, let other = reported[node] else { return false }
            // If two memories are equal, the voter's wins.
            let isPreferred = !voters.contains(local) && voters.contains(node)
            return other.cluster != nil && other.leader != nil || other.isLonger(than: memory)
                || isPreferred && !memory.isLonger(than: other)
        }
        if isBehind { return .behind }
        let isOver = now >= since + Self.patience(of: memory)
        return isOver || isComplete(of: others) ? .longest : .undecided
    }

    private static func patience(of memory: Memory) -> Duration {
        memory.cluster == nil ? patience : longPatience
    }

    /// When a node with that memory stops waiting for silent nodes; nil while too few nodes are reachable.
    public func deadline(for memory: Memory) -> Instant? {
        enoughSince.map { $0 + Self.patience(of: memory) }
    }

    /// A leader exists. The next search for a leader starts its wait again.
    public mutating func settle() { enoughSince = nil }
}
