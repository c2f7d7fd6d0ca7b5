// Why a group is in its condition. The leader sends this to every node, and the status of each node makes the sentence.

public import Base
public import Diagnosis
public import Profiles

/// Why a group is in its condition, if the condition alone does not say it.
public indirect enum GroupReason: Codable, Hashable, Sendable {
    case waits(GroupWait, lastEnd: EndReason? = nil)
    /// A launch obstacle has lasted so long that only an operator can remove it.
    case obstructed(GroupWait, longerThan: Duration)
    case backoff(RestartRule, lastEnd: EndReason?)
    case gaveUp(RestartRule, lastEnd: EndReason)
    /// What rank 0 reports while the group loads.
    case loading(ShardReason)
    /// Loading has made no progress for half its limit. The rank has the least progress.
    case stalled(RankPlace, LoadingProgress?)
    /// A rank cannot start, does not answer or is blocked. `silentRank`: the rank that does not answer because of it.
    case rank(RankProblem, silentRank: RankProblem? = nil)
    /// The generation continues without these agents. `master`: what is wrong with rank 0; nil if it answers.
    case agentsAbsent([NodeID], master: ShardReason? = nil)
    /// The generation ends if this node does not return in time.
    case nodeAbsent(NodeID, AbsenceWait)
    /// The group serves, and its change waits.
    case heldBack(GroupWait)
    /// `isEjected`: it gets no requests until it passes.
    case failsTests(CanaryFinding, isEjected: Bool)
    /// A rank has ended, and the reports of the others may show an earlier end.
    case collectingEnds
    case ending(EndReason)
}

/// What the leader knows about an engine while it waits for an absent node.
public enum AbsenceWait: String, Codable, Hashable, Sendable, CaseIterable {
    /// The engine has served. The leader's probe is running, or has failed.
    case probing, engineSilent
    /// The engine loads, and the host does not answer.
    case hostSilent
    /// The engine loads, and only the agent is gone. A lack of progress ends the wait.
    case loadProgress
}

/// What a group waits for, before a launch or before a change ends its generation.
public enum GroupWait: Codable, Hashable, Sendable {
    /// Shards of other generations that still run.
    case leftovers([Leftover])
    case absentRank(RankPlace, Takeover?)
    case firstReport(NodeID)
    /// The node held a rank, and does not know yet that its generation has ended.
    case staleReport(NodeID)
    /// The group does not fit. The nodes without a rank cannot take one.
    case unplaced(PlanFailure, [RejectedSpare])
    /// Decode groups notice the end of a prefill group only after this time.
    case decodeTimeout(Duration)
    /// The transfer store must run first. With `silentNode`, its owner was launched, and waits for that node.
    case store(owner: GroupName, isStopped: Bool, silentNode: NodeID? = nil)
    /// This group still uses the old transfer store.
    case storeSharer(GroupName)
    /// The router needs a serving group of this role.
    case role(Role)
    /// The launch gate examines the nodes.
    case examination(isRepeated: Bool)
    /// The first finding of the launch gate that blocks, and the number of the others.
    case gateFinding(check: Int, node: NodeID?, evidence: String, more: Int)
    /// A generation runs or ran whose launch was lost with the disks of nodes.
    case lostLaunch(GroupName, Generation, AdoptionWait)
    /// In a rollout, this other group must change first, or serve again.
    case turn(of: GroupName)
    case service(of: GroupName)
    /// This group is on trial, or has failed in a rollout without one.
    case steadiness(of: GroupName)
    /// The change of this group needs its nodes, for a successor or for a standby.
    case lent(to: GroupName)
    /// The change would interrupt the service, and the operator has not accepted that.
    case interruption
    /// No other node can take the rank of a drained node.
    case spare
    /// The routers have not all taken over the change of the workers.
    case router(GroupName)
    /// The generation serves, and gets requests when it has passed its test, or when its partners have.
    case admission
}

/// A shard that still runs, and its node.
public struct Leftover: Codable, Hashable, Sendable {
    public let shard: ShardID
    public let node: NodeID

    public init(_ shard: ShardID, on node: NodeID) {
        self.shard = shard
        self.node = node
    }
}

/// What the leader waits for before it takes over a generation that the agreed state does not know.
public enum AdoptionWait: Codable, Hashable, Sendable {
    case firstPlan
    /// No rank runs any more. Only the number of the generation must be agreed.
    case number
    /// The last known order is to stop the group.
    case startOrder
    /// These nodes have not reported, and may hold its other ranks.
    case holders([NodeID])
    case storeOwner(GroupName)
    /// The plan must have its ranks where they run.
    case placement
    /// The adoption is proposed.
    case agreement
}

/// What becomes of the rank of an absent node.
public enum Takeover: Codable, Hashable, Sendable {
    /// This node takes the rank. `at` is nil if it does so as soon as the generation has ended.
    case successor(RankPlace, at: WallTime?)

    /// These are the nodes without a rank, and none of them can take it.
    case noSpare([RejectedSpare])
}

/// A node without a rank that cannot take one.
public struct RejectedSpare: Codable, Hashable, Sendable {
    public enum Reason: String, Codable, Hashable, Sendable, CaseIterable {
        case absent, unfit, cordoned, recovering, noRoom
    }

    public let node: NodeID
    public let reason: Reason

    public init(_ node: NodeID, _ reason: Reason) {
        self.node = node
        self.reason = reason
    }
}
