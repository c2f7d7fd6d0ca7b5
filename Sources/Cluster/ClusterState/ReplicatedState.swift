// The agreed state of the cluster, as tables. Only the leader changes it: `reconcile` and the orders of operators make
// the next state from a copy, and the log carries the rows that differ (Replica.swift). The state contains no
// observations: nodes report them to the leader, which compares them with this state.

public import Base
public import Planning
public import Supervision

/// The agreed state of the cluster.
public struct ReplicatedState: Hashable, Sendable {
    /// The history of the deployment, oldest first. The last revision is in force.
    public internal(set) var revisions: [Revision] = []
    /// The rest of the file in force, and its history, oldest first. Nil until `apply` has recorded a file.
    public internal(set) var file: FileFingerprint?
    public internal(set) var fileChanges: [FileChange] = []
    /// False while the operator has stopped the whole deployment.
    public internal(set) var isWanted = true
    public internal(set) var plan: Plan?
    /// Sorted by name. A record stays after its group is gone, so that generation numbers are never reused.
    public internal(set) var groups: [GroupRecord] = []
    /// Sorted by group and generation: the latest launch of each group, and the retired ones that may have processes.
    public internal(set) var instances: [Instance] = []
    /// Sorted by node.
    public internal(set) var taints: [Taint] = []
    public internal(set) var maintenance: Maintenance?
    public internal(set) var pause: Pause?
    public internal(set) var fallback = FallbackRecord()
    /// Nil before the first stamp.
    public internal(set) var clock: LogClock?
    /// Sorted by key.
    public internal(set) var waits: [WaitStart] = []
    /// Sorted by key.
    var badTimes: [BadTimeRecord] = []
    var userFailures: Int?
    /// The node that was last seen with the floating address.
    var addressHolder: NodeID?
    public internal(set) var roster = Roster()
    /// Sorted by node.
    public internal(set) var addresses: [NodeAddresses] = []
    /// The newest term whose leader is known; 0 before the first.
    public internal(set) var electedTerm: UInt64 = 0
    /// The nodes that the leader has recorded as present, sorted.
    public internal(set) var present: [NodeID] = []
    /// The nodes that could not be asked for their log summary when the cluster began or continued, and have not joined
    /// since; sorted.
    public internal(set) var unasked: [NodeID] = []
    /// The latest events, oldest first, at most ``eventLimit``.
    public internal(set) var events: [ClusterEvent] = []
    public internal(set) var nextSequence: UInt64 = 1
    /// The durations and causes of the restarts.
    public internal(set) var restartHistory = RestartHistory()
    public internal(set) var service = ServiceRecord()

    /// The number of events that are kept.
    public static let eventLimit = 500
    /// The number of events that are kept of each frequent kind. Without this limit, an unstable node or leadership
    /// could displace the events about groups.
    public static let frequentEventLimit = 60

    /// The state before the first entry.
    public init() {}

    public var epoch: Epoch { plan?.epoch ?? .none }

    /// The state without the keys and the join tokens of the nodes.
    public var withoutCredentials: ReplicatedState {
        var state = self
        state.roster.entries = roster.entries.map { Roster.Entry($0.node, mayVote: $0.mayVote) }
        state.roster.departures = []
        return state
    }

    /// Whether there is no plan yet and no operator has given an order.
    public var isUntouched: Bool {
        guard revision <= 1 else { return false }
        return events.allSatisfy { $0.kind.isFrequent || $0.kind == .deployed }
    }

    // MARK: - Groups and their instances

    /// The record of a group; an empty one if the group was never launched.
    public func record(of group: GroupName) -> GroupRecord {
        // A search by index copies only the row that it finds.
        for index in groups.indices where groups[index].name == group { return groups[index] }
        return GroupRecord(name: group)
    }

    /// Whether the operator wants this group to run.
    public func isWanted(_ group: GroupName) -> Bool {
        guard isWanted, let plan, plan.contains(group) else { return false }
        return !record(of: group).isStoppedByOperator
    }

    public func instance(_ id: InstanceID) -> Instance? {
        instances.indices.first { instances[$0].id == id }.map { instances[$0] }
    }

    /// The launch that stands for a group, even if it has retired or ended.
    public func latest(of group: GroupName) -> Instance? { instance(record(of: group).id) }

    /// The instance of a group that runs and has not retired. A wanted group without one is launched.
    public func current(of group: GroupName) -> Instance? {
        let index = instances.indices.first { instances[$0].name == group && instances[$0].isCurrent }
        return index.map { instances[$0] }
    }

    public var current: [Instance] { instances.filter(\.isCurrent) }
    /// All instances that should have processes.
    public var running: [Instance] { instances.filter(\.isRunning) }
    /// The instances that make way for a successor, and whose processes may still exist.
    public var retired: [Instance] { instances.filter(\.isRetired) }

    /// The retired instance of a group that still gets its requests.
    public func servingPredecessor(of group: GroupName) -> Instance? {
        instances.first { $0.name == group && $0.isRetired && $0.takesTraffic }
    }

    /// Whether a group answers requests, through any of its instances.
    public func serves(_ group: GroupName, answers: (Instance) -> Answer) -> Answer {
        let known = instances.filter { $0.name == group && $0.isAdmitted }.map(answers)
        if known.contains(.yes) { return .yes }
        return known.contains(.unknown) ? .unknown : .no
    }

    /// The ranks that the plan assigns to a node, including the router's.
    public func ranks(of node: NodeID) -> [HeldRank] {
        (plan?.groups ?? []).compactMap { group in
            group.rank(of: node).map { HeldRank($0, of: group.name) }
        }
    }

    var timing: Timing { deployment?.policy.timing ?? Timing() }

    mutating func update(_ group: GroupName, _ change: (inout GroupRecord) -> Void) {
        var record = record(of: group)
        change(&record)
        invariant(record.name == group, "an update replaced the record of \(group) with that of another group")
        groups.put(record, sortedBy: \.name)
    }

    mutating func update(_ id: InstanceID, _ change: (inout Instance) -> Void) {
        guard let index = instances.firstIndex(where: { $0.id == id }) else { return }
        change(&instances[index])
        invariant(instances[index].id == id, "an update replaced \(id) with another instance")
    }
}

/// A rank that a node holds.
public struct HeldRank: Codable, Hashable, Sendable {
    public let group: GroupName
    public let rank: NodeRank

    public init(_ rank: NodeRank, of group: GroupName) {
        self.group = group
        self.rank = rank
    }
}

extension Array {
    /// Replaces the element with the same key, or inserts the element at its place.
    mutating func put<Key: Comparable>(_ element: Element, sortedBy key: (Element) -> Key) {
        let new = key(element)
        let index = firstIndex { key($0) >= new } ?? endIndex
        if index < endIndex, key(self[index]) == new {
            self[index] = element
        } else {
            insert(element, at: index)
        }
    }
}
