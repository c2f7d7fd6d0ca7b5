// A note of a node for operators about something that does not prevent a launch. The receiver uses the kind of the note
// and makes the sentence for people.

public import Supervision
public import Base
import CBOR
public import ClusterState
public import Doctor
public import Profiles

/// How the list of nodes in a file differs from the roster.
public enum NodeDifference: Codable, Hashable, Sendable {
    case unknown(ConfiguredNode)
    case missing(ConfiguredNode)
    case address(NodeID, listed: String, agreed: String)
    case superPod(NodeID, listed: String?, agreed: String?)
}

/// A setting with its value in the file of this node, and in that of the leader.
public struct SettingDifference: Codable, Hashable, Sendable {
    public let name: String
    public let here: String
    public let there: String

    public init(_ name: String, here: String, there: String) {
        self.name = name
        self.here = here
        self.there = there
    }
}

/// A note of one node.
public enum NodeNote: WireDocument, Hashable, Sendable {
    /// This node is the leader and cannot make a plan, or a new plan, for this reason.
    case planWaits(PlanWait)
    /// The node's file has another deployment than the agreed one. The first settings that differ are named, without
    /// their values, which may be secrets. `more` counts the others.
    case deploymentDifference(file: String, settings: [String], more: Int)
    /// The node's file lists other nodes than the committed roster.
    case nodesDifference([NodeDifference])
    /// The node's file has other settings than the leader's file.
    case settingsDifference([SettingDifference], from: NodeID)
    /// This node leads, and these nodes reach other nodes but not this one.
    case unreachable([NodeID])
    /// This node leads, and its test requests show this.
    case canary(CanaryWarning)
    /// This node cannot connect to that group, so its router does not use it.
    case unreachableWorker(GroupName)
    /// The node's file does not allow the agreed deployment.
    case notAllowed(AllowanceRefusal)
    /// The router cannot change its workers, so the leader restarts it for that.
    case fixedWorkers(ShardID)
    /// Such a router sends no requests to this group.
    case openBreaker(router: GroupName, worker: GroupName, Endpoint)
    case unregisteredWorker(router: GroupName, worker: GroupName, Endpoint)
    /// The table of dialects has this warning for an argument of the router.
    case routerWarning(router: GroupName, String)
    /// Another cluster launched this shard, and the present one has a group of the same name.
    case ofFormerCluster(ShardID)
    /// Only some schedulers of a serving group were found.
    case unwatchedSchedulers(GroupName, seen: Int, expected: Int)
    /// An engine or a router runs, and has logged this error in the last two minutes. `kind` is one of faults.yaml.
    case loggedError(ShardID, kind: String, line: String, frame: String?, count: Int)

    // What the agent finds on its host. An `error` is the text of the system or of a program.

    /// A script for the environment of engines does not exist.
    case missingScript(path: String)
    /// The agent could not source the scripts. If they are installed, each engine sources them itself.
    case unsourcedScripts(error: String, areInstalled: Bool)
    /// A host setting differs from the profile, or could not be changed.
    case untuned(setting: String, wasTried: Bool)
    /// A finding of the doctor about the agent itself.
    case trouble(AgentProblem)
    case hangingWrite(directory: String, since: WallTime)
    case slowWrite(directory: String, milliseconds: Int)
    /// The directory was removed or replaced, and the agent has written it again.
    case restored(directory: String)
    /// The Raft log of another cluster is kept there.
    case formerLog(directory: String)
    /// SIGKILL does not end these processes.
    case unkillable(ShardID, processIDs: [Int32])
    /// A shard runs without a record. The shell command ends it.
    case abandoned(shard: String, command: String)
    case unreadableLogs(ShardID, error: String)
    case failingWebhook(name: String, error: String)
    /// The node stores these rows of the agreed state, but cannot use them. It names the first one.
    case unusableRows(count: Int, key: String, ValidationError)
    /// Its state differs from the leader's, and it has not got the leader's snapshot yet.
    case differingState
}
