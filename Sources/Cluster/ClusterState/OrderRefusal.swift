// Why an order has no effect.

public import Base

/// Why the state refuses an order.
public enum OrderRefusal: Codable, Hashable, Sendable {
    case invalid(ValidationError)
    /// The state is already as the order says.
    case redundant
    case unknownGroup(GroupName)
    case unknownRole(Role, known: [Role])
    /// A fallback runs in place of this revision.
    case fallbackRuns(wanted: UInt64)
    /// The nodes of the cluster are not agreed yet.
    case noRoster
    case notMember(NodeID)
    case revoked(NodeID)
    /// A member has the name or the address of the new node.
    case conflict(new: ConfiguredNode, member: ConfiguredNode)
    case lastNode(NodeID)
    case lastVoter(NodeID)
}
