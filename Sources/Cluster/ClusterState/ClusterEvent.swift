// The events of the cluster. They are replicated, so every node shows the same history. An event holds the facts, and
// Views/EventText.swift makes its sentence.

public import Doctor
public import Base
public import Diagnosis
public import Supervision

/// One event of the cluster.
public struct ClusterEvent: Codable, Hashable, Sendable {
    /// What happened.
    public indirect enum Content: Codable, Hashable, Sendable {
        case deployed(revision: UInt64, profile: String, atOnce: Bool)
        /// The remaining groups of the rollout change at once.
        case rolloutAtOnce(profile: String)
        /// The wanted revision does not fit or does not start, so its fallback runs.
        case fellBack(revision: UInt64, profile: String, wanted: UInt64)
        /// The fallback ends, and the wanted revision runs again.
        case retried(revision: UInt64, profile: String, wanted: UInt64)
        /// A revision has failed before it was good, so the last good one is in force again.
        case undone(revision: UInt64, returnsTo: UInt64, InstanceID, EndReason)
        /// The generation continues until its successor serves or its requests have finished.
        case retired(InstanceID, EndReason)
        case admitted(InstanceID)
        case ejected(InstanceID, CanaryFinding)
        case withdrawn(InstanceID, staysLoaded: Bool? = nil)
        case reinstated(InstanceID)
        case planned(Epoch, [GroupNodes])
        case launched(GroupName, Generation, after: EndReason?)
        /// The launch of this generation was lost with disks. It was taken over or ended.
        case adopted(GroupName, Generation, runs: Bool)
        case ended(GroupName, Generation, EndCause)
        case gaveUp(InstanceID, EndCause, RestartRule)
        case diagnosed(GroupName, Generation, FailureDiagnosis)
        /// `load` is the time since the launch. `restart` led to this generation.
        case ready(GroupName, Generation, load: Duration?, restart: RestartRecord?)
        case settled(GroupName, Generation)
        /// The operator started or stopped a group. Nil means all groups.
        case wanted(GroupName?, Bool)
        case restarted(GroupName)
        case elected(NodeID, term: UInt64, unasked: [NodeID])
        case joined([NodeID])
        case lost([NodeID])
        /// Nil if the cordon was removed.
        case cordoned(NodeID, Cordon?)
        /// A spare has become useless, or a die has a serious fault.
        case impaired(NodeID, NodeFinding)
        case added(ConfiguredNode)
        case removed(NodeID)
        case voterSet(NodeID, mayVote: Bool)
        case recovered(NodeID)
        case invited(NodeID, expires: WallTime)
        case uninvited(NodeID)
        case identified(KeyedNode)
        case revoked(NodeID)
        case ordered(RecordedOrder)
        case notServing(Service.Cause?, [RoleCapacity])
        case reduced(Service.Cause?, [RoleCapacity])
        /// `after`: how long the outage or the reduction lasted.
        case serving(after: Duration?)
        case restored(after: Duration?)
    }

    /// The nodes of a planned group, by rank.
    public struct GroupNodes: Codable, Hashable, Sendable {
        public let group: GroupName
        public let nodes: [NodeID]
    }

    /// The published names, by which operators select events.
    public enum Kind: String, Codable, Hashable, Sendable, CaseIterable {
        case deployed, planned, launched, ended, failed, settled, stopped, started, restarted
        /// A generation is being replaced, gets its first requests, gets no more, or stays after all. A change is
        /// rolled back.
        case retired, admitted, withdrawn, reinstated, undone
        /// A generation fails its tests, and gets no requests until it is admitted again.
        case ejected
        /// A leader was elected.
        case elected
        /// The leader gained or lost contact with nodes.
        case joined, lost
        /// A generation serves.
        case ready
        /// The failure of a generation has a new diagnosis.
        case diagnosed
        /// The operator cordoned, drained or uncordoned a node.
        case cordoned, draining, uncordoned
        /// A spare has become useless, or a die has a serious fault.
        case impaired
        /// The operator changed the roster or the right to vote.
        case added, removed, promoted, demoted
        /// A majority was lost for good, and one node continued alone.
        case recovered
        /// The operator gave an order that changes no replicated state.
        case ordered
        /// The operator made or withdrew a join token, a node joined with it, or the operator revoked the key of a
        /// node.
        case invited, uninvited, identified, revoked

        /// No request is answered, or requests are answered again.
        case notServing = "not-serving"
        case serving
        /// Requests are answered by less than what is wanted, or by all of it again.
        case reduced, restored

        /// Whether events of this kind may repeat often without an operator's action.
        var isFrequent: Bool {
            switch self {
            case .elected, .joined, .lost, .ejected, .admitted, .impaired: true
            case .notServing, .serving, .reduced, .restored: true
            default: false
            }
        }
    }

    public let sequence: UInt64
    /// By the clock of the leader that proposed it.
    public let time: WallTime
    public let content: Content
    /// Nil if no operator has asked for the change.
    public let askedBy: Requester?

    public var kind: Kind {
        switch content {
        case .deployed, .rolloutAtOnce, .fellBack, .retried: .deployed
        case .undone: .undone
        case .retired: .retired
        case .admitted: .admitted
        case .ejected: .ejected
        case .withdrawn: .withdrawn
        case .reinstated: .reinstated
        case .planned: .planned
        case .launched: .launched
        case .adopted(_, _, let runs): runs ? .launched : .ended
        case .ended: .ended
        case .gaveUp: .failed
        case .diagnosed: .diagnosed
        case .ready: .ready
        case .settled: .settled
        case .wanted(_, let isWanted): isWanted ? .started : .stopped
        case .restarted: .restarted
        case .elected: .elected
        case .joined: .joined
        case .lost: .lost
        case .cordoned(_, nil): .uncordoned
        case .cordoned(_, let kind?): kind == .cordon ? .cordoned : .draining
        case .impaired: .impaired
        case .added: .added
        case .removed: .removed
        case .voterSet(_, let mayVote): mayVote ? .promoted : .demoted
        case .recovered: .recovered
        case .invited: .invited
        case .uninvited: .uninvited
        case .identified: .identified
        case .revoked: .revoked
        case .ordered: .ordered

        case .notServing: .notServing
        case .serving: .serving
        case .reduced: .reduced
        case .restored: .restored
        }
    }

    public var beginsRevision: Bool {
        switch content {
        case .deployed, .fellBack, .retried, .undone: true
        default: false
        }
    }

    /// The node that the event is about. Nil if there is none, or more than one.
    public var node: NodeID? {
        switch content {
        case .ended(_, _, let cause), .gaveUp(_, let cause, _): cause.node
        case .diagnosed(_, _, let diagnosis): diagnosis.node
        case .joined(let nodes), .lost(let nodes): nodes.count == 1 ? nodes[0] : nil
        case .elected(let node, _, _), .cordoned(let node, _), .removed(let node),
            .impaired(let node, _),
            .voterSet(let node, _), .recovered(let node), .invited(let node, _), .revoked(let node),
            .uninvited(let node):
            node
        case .added(let new): new.node
        case .identified(let keyed): keyed.node

        default: nil
        }
    }

    public var group: GroupName? { subject.group }
    public var generation: Generation? { subject.generation }

    private var subject: (group: GroupName?, generation: Generation?) {
        switch content {
        case .launched(let group, let generation, _), .adopted(let group, let generation, _),
            .ended(let group, let generation, _), .diagnosed(let group, let generation, _),
            .ready(let group, let generation, _, _), .settled(let group, let generation):
            (group, generation)
        case .retired(let id, _), .admitted(let id), .withdrawn(let id, _), .reinstated(let id),
            .ejected(let id, _),
            .undone(_, _, let id, _), .gaveUp(let id, _, _):
            (id.group, id.generation)
        case .wanted(let group, _): (group, nil)
        case .restarted(let group): (group, nil)
        default: (nil, nil)
        }
    }
}

extension ReplicatedState {
    /// The events that have happened after an earlier state.
    public func events(since earlier: ReplicatedState) -> [ClusterEvent] {
        Array(events.reversed().prefix { $0.sequence >= earlier.nextSequence }.reversed())
    }

    /// Adds an event to the event list.
    mutating func note(_ stamp: Stamp, _ content: ClusterEvent.Content) {
        let event = ClusterEvent(sequence: nextSequence, time: stamp.wall, content: content, askedBy: stamp.askedBy)
        events.append(event)
        nextSequence += 1
        let kind = event.kind
        let isOverLimit = kind.isFrequent && events.count(where: { $0.kind == kind }) > Self.frequentEventLimit
        if isOverLimit, let oldest = events.firstIndex(where: { $0.kind == kind }) {
            events.remove(at: oldest)
        }
        if events.count > Self.eventLimit { events.removeFirst(events.count - Self.eventLimit) }
        invariant(events.last?.sequence == event.sequence, "the limits of the event list dropped the newest event")
    }
}
