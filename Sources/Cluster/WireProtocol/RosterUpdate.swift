// The messages about the nodes of the cluster: the newest known roster, and the orders of operators.

public import Base
public import CBOR
public import ClusterState

/// The newest roster that a node knows. It decides nothing. A node that receives a newer roster than its own learns its
/// contacts, or that it was removed from the cluster.
public struct RosterUpdate: Hashable, Sendable {
    /// The serial number of the roster. 0 if no roster is committed or known.
    public let serial: UInt64
    /// The nodes of the cluster, including those that are being removed.
    public let nodes: [ConfiguredNode]
    /// The generations that have ended. A removed node needs this, because it does not receive the log.
    public let fences: [Fence]
    /// The keys of the nodes, and which are revoked. Tokens are left out.
    public var credentials: [NodeID: Credential] = [:]

    /// All generations of the group up to this one have ended.
    public struct Fence: Hashable, Sendable {
        public let group: GroupName
        public let generation: Generation

        public init(group: GroupName, generation: Generation) {
            self.group = group
            self.generation = generation
        }
    }

    public init(serial: UInt64, nodes: [ConfiguredNode], fences: [Fence]) {
        self.serial = serial
        self.nodes = nodes
        self.fences = fences
    }
}

extension RosterUpdate: CBORRecord {
    public func write(to output: inout CBORWriter) {
        let names = credentials.keys.sorted()
        output.record(serial, nodes, fences, names, names.compactMap { credentials[$0] })
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(serial: fields.next(), nodes: fields.next(), fences: fields.next())
        let (names, values): ([NodeID], [Credential]) = try (fields.next(), fields.next())
        guard names.count == values.count else { throw fields.invalid(Self.self) }
        credentials = Dictionary(zip(names, values)) { first, _ in first }
    }
}

extension RosterUpdate.Fence: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(group, generation) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(group: fields.next(), generation: fields.next())
    }
}
