// Why a committed command has no effect. Most reasons are races: another command changed the state after the leader
// had decided.

public import Base

/// Why the state refuses a command.
public enum CommandRefusal: Codable, Hashable, Sendable {
    case invalid(ValidationError)
    /// The state is already as the command says.
    case redundant
    /// The command does not fit the plan of this epoch, which is the current one.
    case wrongPlan(Epoch)
    /// The command does not fit this generation, which is the newest of the group, or its phase.
    case wrongGeneration(GroupName, Generation)
    case unknownGroup(GroupName)
    case unknownRole(Role, known: [Role])
    /// A fallback runs in place of this revision.
    case fallbackRuns(wanted: UInt64)
    /// The plan gives a new rank to a cordoned node.
    case cordoned(NodeID, HeldRank)

    /// The nodes of the cluster are not agreed yet.
    case noRoster
    /// A cluster must begin with nodes of different names.
    case invalidRoster
    case notMember(NodeID)
    case revoked(NodeID)
    /// A member has the name or the address of the new node.
    case conflict(new: ConfiguredNode, member: ConfiguredNode)
    case lastNode(NodeID)
    case lastVoter(NodeID)
}
