// A node may connect from any of its addresses, so the firewalls of the others accept them all. The state keeps them,
// because the engine of a node goes on while its agent is away.

public import Base

/// The addresses that a node has last reported.
public struct NodeAddresses: Codable, Hashable, Sendable {
    /// The most addresses of one node.
    public static let limit: Int = 32

    public let node: NodeID
    public let addresses: [String]
}

extension ReplicatedState {
    /// Takes what members have reported, and forgets the nodes that have left.
    public mutating func recordAddresses(_ reported: (NodeID) -> [String]?) {
        addresses = roster.nodes.map(\.node).sorted().compactMap { (node: NodeID) -> NodeAddresses? in
            reported(node).map { NodeAddresses(node: node, addresses: $0) } ?? addresses.first { $0.node == node }
        }
    }

    /// The nodes that run a shard, and whose addresses are not known.
    public var hostsWithUnknownAddresses: [NodeID] {
        let hosts: [NodeID] = running.flatMap(\.nodes).uniqued
        return hosts.filter { node in roster.contains(node) && !addresses.contains { $0.node == node } }.sorted()
    }
}
