// The replicated state of the cluster. Every node applies the same committed commands in the same order and so has the
// same state. A command that breaks a rule is refused on every node alike. The state contains no observations: nodes
// report shard states and health to the leader, which compares them with this state.

public import Base
public import Planning
public import Profiles
public import Supervision

/// The replicated state of the cluster.
public struct ReplicatedState: Hashable, Sendable {
    /// The history of the deployment, oldest first. The last revision is in force.
    public internal(set) var revisions: [Revision]
    /// False while the operator has stopped the whole deployment.
    public internal(set) var isWanted = true
    public internal(set) var plan: Plan?
    public internal(set) var epoch = Epoch.none
    /// Sorted by name. A record stays after its group is gone, so that generation numbers are never reused.
    public internal(set) var groups: [GroupRecord] = []
    /// The latest events, oldest first, at most ``ledgerLimit``.
    public internal(set) var ledger: [LedgerEvent] = []
    public internal(set) var nextSequence: UInt64 = 1
    /// The newest term whose leader is known; 0 before the first.
    public internal(set) var electedTerm: UInt64 = 0
    /// The nodes that the leader has recorded as present, sorted.
    public internal(set) var present: [NodeID] = []
    /// The nodes that could not be asked for their log summary when the cluster began or continued, and have not joined
    /// since; sorted.
    public internal(set) var unasked: [NodeID] = []
    /// The durations and causes of the restarts.
    public internal(set) var restartLedger = RestartLedger()
    /// The nodes that an operator keeps out of future plans, sorted.
    public internal(set) var cordons: [Cordon] = []
    /// The strategy of the last order, until everything runs as ordered.
    public internal(set) var strategy = Strategy()
    /// The last revision that has served with all its groups. 0 if there is none.
    public internal(set) var provenRevision: UInt64 = 0
    /// Generations that have retired and whose processes may still exist, oldest first.
    public internal(set) var predecessors: [GroupRecord] = []

    public internal(set) var roster = Roster()
    /// Sorted by name.
    public internal(set) var lostNodes: [LostNode] = []
    /// The nodes that failures have shown to be at fault; sorted.
    public internal(set) var avoidedNodes: [NodeID] = []
    /// The oldest comes first.
    public internal(set) var failedLoneRestarts: [FailedLoneRestart] = []
    public internal(set) var service = ServiceRecord()

    /// The number of events that are kept.
    public static let ledgerLimit = 500
    /// The number of events that are kept of each frequent kind. Without this limit, an unstable node or leadership
    /// could displace the events about groups.
    public static let frequentEventLimit = 60

}

extension ReplicatedState {
    /// The state before the first command.
    public init() { self.init(revisions: []) }

    /// The state without the keys and the join tokens of the nodes.
    public var withoutCredentials: ReplicatedState {
        var state = self
        state.roster.entries = roster.entries.map { Roster.Entry($0.node, mayVote: $0.mayVote) }
        state.roster.departures = []
        return state
    }

    /// Whether there is no plan yet and no operator has given an order.
    public var isUntouched: Bool {
        revision <= 1 && ledger.allSatisfy { $0.kind.isFrequent || $0.kind == .deployed }
    }

    /// The record of a group; an empty one if the group was never launched.
    public func record(of group: GroupName) -> GroupRecord {
        // A search by index copies only the record that it finds.
        groups.indices.first { groups[$0].name == group }.map { groups[$0] }
            ?? GroupRecord(name: group)
    }

    /// The groups that use the transfer store of this group, in the plan's order; empty if the group does not own a
    /// shared store.
    public func sharers(ofStoreIn group: GroupName) -> [GroupName] {
        guard let plan, sharesStore else { return [] }
        return plan.groups.filter { $0.needs.contains(group) }.map(\.name)
    }

    /// Whether the operator wants this group to run.
    public func isWanted(_ group: GroupName) -> Bool {
        isWanted && !record(of: group).isStoppedByOperator && plan?.contains(group) == true
    }
}

/// The replicated record of one group.
public struct GroupRecord: Hashable, Sendable {
    public let name: GroupName
    /// The current launch. All other generations are fenced, except predecessors.
    public var generation = Generation.none
    /// The newest generation that was launched as a successor and given up for the current one.
    public var abandoned = Generation.none
    public var traffic = Traffic.admitted
    /// For a predecessor: why it has retired. Nil again if it has ended without time for its requests.
    public var retirement: EndReason?
    /// Whether an operator wants this generation replaced.
    public var isRestartOrdered = false
    public var phase = GroupPhase.idle
    /// The group as the newest generation was launched: nodes, ranks and ports.
    public var launched: Assignment?
    /// For a router: the workers in its command. The agent keeps the list of a running router current.
    public var workers: [PlannedWorker] = []
    /// The revision that the newest generation runs.
    public var revision: UInt64 = 0
    /// The version of SGLang for which all ranks get their arguments. Nil for other programs and for an adopted launch.
    public var sglang: Version?
    /// The number of failed launches in a row. It determines the backoff and survives a change of leader.
    public var failures = 0
    /// Those of them since the group last got requests.
    public var failedStarts = FailedStarts()
    /// The number of launches after a failure, a lost node or a changed plan. Restarts by the operator do not count.
    public var restarts = 0
    public var isStoppedByOperator = false
    /// When the newest generation was launched, and when it first served; nil before that.
    public var launchedAt: WallTime?
    public var servesSince: WallTime?
    /// The generation of the store's owner when this generation was launched. Nil if the group shares no store.
    public var storeGeneration: Generation?
    public var pairing = Pairing()
    /// The other cluster from which this group last took over engines. The generation numbers continue from there.
    public var formerCluster: ClusterNumber?
    /// The latest failure or node loss.
    public var lastFailure: GroupFailure?
    /// How long the last generation that served took from its launch until it served.
    public var lastLoad: Duration?

    public init(name: GroupName) {
        self.name = name
    }

    /// The newest generation that was ever launched.
    public var lastGeneration: Generation { max(generation, abandoned) }
    public var nextGeneration: Generation { lastGeneration.next }

    /// The rank of the running generation on a node. Nil if there is none.
    public func runningRank(on node: NodeID) -> NodeRank? {
        phase == .running ? launched?.rank(of: node) : nil
    }

    /// Whether the running generation has served. A degraded one may still be loading.
    public var hasServed: Bool { phase == .running && servesSince != nil }
}

/// An unplanned end of a generation.
public struct GroupFailure: Hashable, Sendable {
    public let generation: Generation
    public internal(set) var cause: EndCause
    /// By the clock of the leader that ended the generation.
    public let time: WallTime

}

/// The replicated phase of a group.
public indirect enum GroupPhase: Hashable, Sendable {
    /// The group was never launched.
    case idle
    /// The newest generation should run.
    case running
    /// The newest generation has ended or must end on every node. The next one may be launched.
    case ended(EndCause)
    /// The group is given up by its ``RestartRule``.
    case failed(EndCause)
}
