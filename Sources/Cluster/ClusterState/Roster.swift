// The nodes of the cluster. The configuration files define them only when a cluster begins. After that the roster is
// replicated, so all nodes use the same list when nodes are added or removed. Every change increases the serial. Of two
// rosters, the one with the higher serial is newer, no matter who sent it.

public import Base
public import Planning

/// A node of the operator's list.
public struct ConfiguredNode: Codable, Hashable, Sendable {
    public let node: NodeID
    public let address: String
    /// The node's super pod; nil if the operator gives none.
    public let superPod: String?

    public init(node: NodeID, address: String, superPod: String? = nil) {
        self.node = node
        self.address = address
        self.superPod = superPod
    }

    /// This node in the form that the scheduler uses.
    public func candidate(_ eligibility: Candidate.Eligibility = .eligible) -> Candidate {
        Candidate(node: node, address: address, superPod: superPod, eligibility: eligibility)
    }
}

/// The nodes of a cluster.
public struct Roster: Hashable, Sendable {
    /// A node of the cluster.
    public struct Entry: Hashable, Sendable {
        public let node: ConfiguredNode
        /// False if the operator wants the node to learn only.
        public var mayVote: Bool
        public var credential = Credential()

        public init(_ node: ConfiguredNode, mayVote: Bool = true) {
            self.node = node
            self.mayVote = mayVote
        }
    }

    /// A removed node. It learns of its removal when it comes back.
    public struct Departure: Hashable, Sendable {
        public let node: ConfiguredNode
        /// The serial of its removal.
        public let serial: UInt64
        public var credential = Credential()

        public init(_ node: ConfiguredNode, serial: UInt64) {
            self.node = node
            self.serial = serial
        }
    }

    /// Increases with every change; 0 as long as the configuration files define the nodes.
    public internal(set) var serial: UInt64
    /// In the operator's order. Nodes that were added later are at the end.
    public internal(set) var entries: [Entry] = []
    /// The nodes that were removed last, oldest first: all revoked ones, and at most ``departureLimit`` others.
    public internal(set) var departures: [Departure] = []

    public static let departureLimit = 32
}

extension Roster {
    public init() { self.init(serial: 0) }

    /// Whether the roster defines the nodes, and no longer the configuration files.
    public var isAgreed: Bool { serial > 0 }

    public var nodes: [ConfiguredNode] { entries.map(\.node) }

    public func entry(of node: NodeID) -> Entry? { entries.first { $0.node.node == node } }

    public func contains(_ node: NodeID) -> Bool { entry(of: node) != nil }

    /// A current or removed node with that name.
    public func knownNode(_ node: NodeID) -> ConfiguredNode? {
        entry(of: node)?.node ?? departures.last { $0.node.node == node }?.node
    }

    /// The credentials of the current and the removed nodes. Empty credentials are left out.
    public var credentials: [NodeID: Credential] {
        let all = entries.map { ($0.node.node, $0.credential) } + departures.map { ($0.node.node, $0.credential) }
        return Dictionary(all.filter { $0.1 != Credential() }) { first, _ in first }
    }
}

/// An operator's order to change the nodes of the cluster.
public enum MembersOrder: Hashable, Sendable {
    case add(ConfiguredNode)
    /// If forced, the node is removed even if it has a rank of a running group.
    case remove(NodeID, isForced: Bool)
    case promote(NodeID)
    case demote(NodeID)
    /// The node must become the leader.
    case lead(NodeID)
    case invite(ConfiguredNode, JoinToken)
    case uninvite(NodeID)
    case revoke(NodeID)
}
