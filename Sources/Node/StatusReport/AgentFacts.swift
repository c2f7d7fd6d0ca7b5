// The facts for a status that only the agent knows: its listener, and why other agents have no stream with it.

public import Base
import ClusterState
import Consensus

/// What the agent adds to the knowledge of the node machine.
public struct AgentFacts: Sendable {
    /// The URL of this node's web page. Nil if the node has no HTTP listener.
    public var page: String?
    /// Whether any other agent is connected.
    public var hasStream = true
    /// Whether the node's secret is a join token.
    public var hasJoinToken = false
    /// The nodes as which two agents run.
    public var duplicates: [NodeID] = []
    /// The nodes that reject the secret of this node.
    public var rejectingSecret: [NodeID] = []
    /// Why this node and others do not accept each other, in the words of the node that refuses.
    public var distrust: [String] = []
    /// The nodes that connect from another address than theirs, with that address.
    public var otherAddresses: [NodeID: String] = [:]

    public init() {}
}

/// Why this agent and others cannot communicate.
enum ConnectionProblem: Hashable {
    case duplicate(NodeID)
    case distrust(String)
    /// `isPresent`: an agent of that node runs at the right address too.
    case otherAddress(ConfiguredNode, String, isPresent: Bool)
    case secretDiffers(from: [NodeID])
    case secretRejectedByAll
}

extension StatusReport {
    /// The problems that keep this node out of the cluster.
    var blockingConnectionProblems: [ConnectionProblem] {
        // The advice to add this node would be wrong if it has a token or is revoked.
        let explains =
            !agent.hasStream && !consensus.hasQuorum
            && (agent.hasJoinToken || outside == nil || state.roster.credentials[local]?.isRevoked == true)
        return (isRejectedByAll ? [.secretRejectedByAll] : [])
            + agent.distrust.prefix(explains ? 1 : 0).map { .distrust($0) }
    }

    /// If the cluster needs these peers, the status reports that separately.
    var connectionProblems: [ConnectionProblem] {
        let differs = !agent.rejectingSecret.isEmpty && !isRejectedByAll
        let moved = members.compactMap { member in
            agent.otherAddresses[member.node].map {
                ConnectionProblem.otherAddress(member, $0, isPresent: absentSince(member.node) == nil)
            }
        }
        return moved + agent.duplicates.map { .duplicate($0) } + agent.distrust.map { .distrust($0) }
            + (differs ? [.secretDiffers(from: agent.rejectingSecret)] : [])
    }

    private var isRejectedByAll: Bool {
        let others = view.contacts.everyone.map(\.node).filter { $0 != local }
        return !others.isEmpty && others.allSatisfy(agent.rejectingSecret.contains)
    }
}
