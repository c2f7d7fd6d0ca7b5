// The commands of the replicated log. A command names the epoch or the generation on which the leader based its
// decision. If the state has changed since, the command has no effect.

public import Base
public import Diagnosis
public import Planning
public import Profiles
public import Supervision

/// One entry of the replicated log.
public struct Command: Hashable, Sendable {
    public enum Action: Hashable, Sendable {
        /// The first deployment, from the file of that node. Takes effect only if there is none yet.
        case seed(Deployment, from: NodeID)
        /// Takes effect only if its epoch follows the current one.
        case plan(Plan)
        /// Launches a group. Takes effect only if the generation follows the current one, the group does not run, and
        /// the plan has exactly this group. `stoppedAt`: when the last process of the previous generation ended.
        /// `sglang`: the version for which all ranks get their arguments.
        case launch(
            Assignment, Generation, sglang: Version? = nil, transfer: TransferRule? = nil,
            stoppedAt: WallTime? = nil)
        /// Test requests have checked the pairs of a generation that restarted alone. After a failure, all groups restart.
        case pairsChecked(GroupName, Generation, failure: CanaryFinding?)
        /// A fallback of that revision becomes the next revision. Takes effect only if that revision is in force.
        case fallBack(from: UInt64, to: Int)
        /// Returns to the proven revision, because the launch gate does not let this generation start.
        case undo(revision: UInt64, GenerationID, EndReason)
        /// Takes over a running generation whose launch record was lost with disks. Without a planned group, the
        /// generation ends. Takes effect only if it is newer than the known generation. `of`: the cluster that launched
        /// it, if that is another one.
        case adopt(GroupName, Generation, Assignment?, of: ClusterNumber? = nil)
        /// Ends a generation. Takes effect only if it runs. `failedAt`: when the failure happened, if known.
        case end(GroupName, Generation, EndCause, failedAt: WallTime? = nil)
        /// No launch follows that generation. Takes effect only if the restart rule of the group says so.
        case giveUp(GenerationID)
        /// That generation has served long enough, so the group's failure count is reset.
        case settle(GroupName, Generation)
        /// The operator stops one group; nil means all.
        case stop(GroupName?, Strategy = Strategy())
        case start(GroupName?)
        /// The operator restarts a group, whatever its state. Its failure count is reset.
        case restart(GroupName, Strategy = Strategy())
        /// A step of a rollout. Takes effect only if `at` is the next number of the ledger.
        case rollOut(RolloutStep, at: UInt64)
        /// A node leads in a term. Takes effect only if no leader of that term or a later one is known. `unasked`: the
        /// nodes that could not be asked for their log summary when this leader began the cluster or continued it
        /// without most of its voters.
        case elected(NodeID, term: UInt64, unasked: [NodeID] = [])
        /// The leader has gained or lost contact with these nodes. Nodes whose state does not change are ignored.
        case joined([NodeID])
        case lost([NodeID])
        /// That generation serves. Takes effect only if it runs, and only once.
        case serves(GroupName, Generation)
        /// A new diagnosis of the end of that generation. Takes effect only if it is the group's last failure and its
        /// newest generation.
        case amend(GroupName, Generation, FailureDiagnosis)
        /// The cluster begins with these nodes. Takes effect only once.
        case initializeRoster([ConfiguredNode])
        /// The operator adds a node. Its name and address must differ from those of all other nodes.
        case admit(ConfiguredNode)
        /// The operator removes a node. The last node cannot be removed.
        case removeNode(NodeID)
        /// The operator decides whether a node may vote or only learns.
        case setVoter(NodeID, mayVote: Bool)
        /// The majority is lost for good, and the operator makes this node continue alone. The command is written into
        /// the log of a stopped node and is never proposed.
        case recoverAlone(ConfiguredNode)
        /// The operator keeps a node out of future plans, or ends that.
        case cordon(NodeID, Cordon.Kind, Strategy = Strategy())
        case uncordon(NodeID)
        /// The operator changes the deployment.
        case apply(Deployment, Strategy = Strategy())
        /// The operator applies the deployment in force with other numbers of groups.
        case scale([RoleCount], Strategy = Strategy())
        /// Records an order that changes no replicated state, such as a drill.
        case record(RecordedOrder)
        /// These nodes have joined with these keys. Takes effect only for nodes whose key the roster awaits.
        case identify([KeyedNode])
        /// The operator lets a node join with a token. A node that is not in the roster is added.
        case invite(ConfiguredNode, JoinToken)
        /// The operator withdraws the unused token of a node.
        case uninvite(NodeID)
        /// The operator removes a node, and its key never counts again.
        case revoke(NodeID)
        /// The service has another level or cause since that time.
        case service(Service, [RoleCapacity], since: WallTime)
    }

    public let action: Action
    /// When the leader proposed the command, for the ledger.
    public let time: WallTime
    /// Nil if the leader has decided by itself.
    public let askedBy: Requester?

    public init(_ action: Action, at time: WallTime, askedBy: Requester? = nil) {
        self.action = action
        self.time = time
        self.askedBy = askedBy
    }
}

/// An order that the ledger records, although it changes no replicated state.
public enum RecordedOrder: Hashable, Sendable {
    case lead(NodeID)
    /// The fault and its target, by their names on the command line.
    case drill(String, target: String)
    /// A change outside the cluster, in the operator's own words.
    case external(String)
}

/// Who asked for a change.
public struct Requester: Codable, Hashable, Sendable {
    /// A user or a token, such as `user alice`. Only `node` has checked this name.
    public let name: String
    /// The node whose agent took the request.
    public let node: NodeID

    public init(name: String, node: NodeID) {
        self.name = name
        self.node = node
    }
}
