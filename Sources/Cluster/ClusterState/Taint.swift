// Every reason to keep ranks away from a node is a taint, with one of the three effects of Kubernetes. An operator's
// taint lasts until the operator removes it. A taint that rests on a suspicion only prefers other nodes, and it
// expires.

public import Doctor
public import Base
public import Planning
import Profiles
public import Supervision

/// How far an operator closes a node. Each kind includes the ones before it.
public enum Cordon: String, Codable, Hashable, Comparable, Sendable, CaseIterable {
    /// The node gets no new rank.
    case cordon
    /// The node also gives its ranks to spares.
    case drain
    /// The node also gives up ranks that no spare can take. The groups of these ranks stop.
    case force

    public var isDraining: Bool { self != .cordon }

    public static func < (left: Self, right: Self) -> Bool { left.order < right.order }

    private var order: Int { Self.allCases.firstIndex(of: self) ?? 0 }
}

/// One reason to keep ranks away from a node.
public struct Taint: Codable, Hashable, Sendable {
    public enum Cause: Codable, Hashable, Sendable {
        case order(Cordon, Strategy)
        /// Its loss has ended engines so many times in a series. Each load on a node that flaps is wasted.
        case losses(Int)
        /// The failures of this group point to it.
        case failures(of: GroupName)
        /// The launch gate has examined it for this group.
        case gate(of: GroupName, evidence: String, GateResult)
        /// Its last inventory shows this. The taint ends with the finding.
        case impaired(NodeFinding)
    }

    public enum GateResult: String, Codable, Hashable, Sendable {
        /// The group cannot start with it.
        case error
        /// The group cannot start, and the finding is between its nodes. Only stored rows have this.
        case guess
        /// The start may fail.
        case risk
    }

    public enum Effect: String, Codable, Hashable, Sendable, CaseIterable {
        /// The node gets a rank only if no other node can take it.
        case preferNoSchedule = "PreferNoSchedule"
        /// The node gets no new rank.
        case noSchedule = "NoSchedule"
        /// The node also gives up its ranks.
        case noExecute = "NoExecute"
    }

    public let node: NodeID
    public internal(set) var cause: Cause
    /// When it was set or renewed.
    public internal(set) var since: LogTime
    /// Nil if it lasts until an operator removes it, while its node is away, or as long as its finding.
    public internal(set) var until: LogTime?
    /// For `failures`: how often the node has had this taint before.
    var repeats: Int?
    /// For `gate`: the shard whose processes do not end. The taint lasts as long as they do.
    public internal(set) var stuckShard: ShardID?

    public var effect: Effect {
        guard case .order(let cordon, _) = cause else {
            return nodeFinding?.level == .fault ? .noExecute : .preferNoSchedule
        }
        return cordon.isDraining ? .noExecute : .noSchedule
    }

    /// A node has at most one taint with this key.
    var key: String {
        switch cause {
        case .order: "\(node) order"
        case .losses: "\(node) losses"
        case .failures(let group): "\(node) failures \(group)"
        case .gate(let group, _, _): "\(node) gate \(group)"
        case .impaired: "\(node) impaired"
        }
    }

    /// Whether engines have failed or could not start on the node.
    public var isSuspicion: Bool {
        switch cause {
        case .failures: true
        case .gate(_, _, let result): result != .risk
        case .order, .losses, .impaired: false
        }
    }

    /// Whether an engine that serves steadily on the node refutes it.
    func endsWithService(at time: LogTime) -> Bool {
        isSuspicion && stuckShard == nil && isInForce(at: time)
    }

    public var nodeFinding: NodeFinding? {
        if case .impaired(let found) = cause { found } else { nil }
    }

    private var hasSeriousFinding: Bool { [.unfit, .fault].contains(nodeFinding?.level) }

    /// Whether a group had better borrow nodes, or fall back, than start on the node.
    var isAvoided: Bool { isSuspicion || hasSeriousFinding }

    /// Whether it is known that no engine can start on the node.
    var isProof: Bool {
        if case .gate(let group, _, .error) = cause { return group.role?.isEngine ?? false }
        return hasSeriousFinding
    }

    /// Whether the proof holds for this group. The finding for another group may be outdated.
    func refuses(_ group: GroupName) -> Bool {
        if case .gate(group, _, .error) = cause { true } else { hasSeriousFinding }
    }

    /// Whether the taint only makes a group prefer a free node. No group borrows or falls back for it.
    var isRisk: Bool {
        if case .gate(_, _, .risk) = cause { return true }
        return [.risk, .passingFault].contains(nodeFinding?.level)
    }

    /// Whether it has not expired, or not for longer than `margin`.
    public func isInForce(at time: LogTime, margin: Duration = .zero) -> Bool {
        guard let until else { return true }
        return time < until + margin
    }
}

extension ReplicatedState {
    public func taints(of node: NodeID, at time: LogTime) -> [Taint] {
        taints.filter { $0.node == node && $0.isInForce(at: time) }
    }

    /// A returned node that gets an engine is held no longer. Otherwise a role without nodes would end that engine for
    /// its node, could not use the node then, and would end the next one.
    mutating func endHolds(of nodes: [NodeID], at time: LogTime) {
        for (index, taint) in taints.enumerated() where nodes.contains(taint.node) {
            if case .losses = taint.cause { taints[index].until = min(taint.until ?? time, time) }
        }
    }

    public func cordon(of node: NodeID) -> Cordon? { order(for: node)?.cordon }

    public func nodeFinding(of node: NodeID) -> NodeFinding? {
        taints.lazy.filter { $0.node == node }.compactMap(\.nodeFinding).first
    }

    /// The first rank of a group whose node has a serious fault.
    func faultyRank(of group: Assignment) -> RankPlace? {
        guard !taints.isEmpty, group.role.isEngine else { return nil }
        return group.firstPlace { nodeFinding(of: $0)?.level == .fault }
    }

    func order(for node: NodeID) -> (cordon: Cordon, strategy: Strategy)? {
        for taint in taints where taint.node == node {
            if case .order(let cordon, let strategy) = taint.cause { return (cordon, strategy) }
        }
        return nil
    }

    /// The first rank of a group whose node has a cordon of this kind or a stronger one.
    public func cordonedRank(of group: Assignment, _ kind: Cordon) -> RankPlace? {
        guard !taints.isEmpty else { return nil }
        return group.firstPlace { node in
            guard let ordered = cordon(of: node) else { return false }
            return ordered >= kind
        }
    }

    /// Adds a taint, or replaces the one with its key.
    mutating func taint(
        _ node: NodeID, _ cause: Taint.Cause, at time: LogTime, for duration: Duration? = nil,
        repeats: Int? = nil, stuckShard: ShardID? = nil
    ) {
        guard roster.contains(node) || !roster.isAgreed else { return }
        let taint = Taint(
            node: node, cause: cause, since: time, until: duration.map { time + $0 },
            repeats: repeats, stuckShard: stuckShard)
        taints.put(taint, sortedBy: \.key)
    }

    /// The shard whose processes do not end on a node.
    public func stuckShard(on node: NodeID) -> ShardID? {
        taints.first { $0.node == node && $0.stuckShard != nil }?.stuckShard
    }

    // MARK: - Suspects

    /// How often the time of a `failures` taint may double.
    private static let repeatLimit = 4

    private static func suspicionTime(repeats: Int) -> Duration {
        invariant((0...repeatLimit).contains(repeats), "the time of a taint cannot double \(repeats) times")
        return Limits.failureMemory * (1 << repeats)
    }

    /// Sets or renews the taint of a suspect. It lasts twice as long each time that it returns.
    mutating func suspect(_ node: NodeID, of group: GroupName, at time: LogTime) {
        var repeats = 0
        for old in taints where old.node == node {
            guard case .failures = old.cause else { continue }
            let earlier = min(max(old.repeats ?? 0, 0), Self.repeatLimit)
            repeats = old.isInForce(at: time) ? earlier : min(earlier + 1, Self.repeatLimit)
            taints.removeAll { $0 == old }
        }
        taint(node, .failures(of: group), at: time, for: Self.suspicionTime(repeats: repeats), repeats: repeats)
    }

    /// Removes the selected `failures` taints. An expired one stays, because it makes the next one longer.
    mutating func removeSuspicions(at time: LogTime, where isSelected: (Taint) -> Bool) {
        taints.removeAll {
            guard case .failures = $0.cause else { return false }
            return $0.isInForce(at: time) && isSelected($0)
        }
    }

    // MARK: - Nodes that flap

    /// Keeps the count of a `losses` taint from overflowing.
    private static let lossCountLimit = 100

    /// The length of the node's series of losses. It is kept for a while after the taint has expired.
    func losses(of node: NodeID) -> Int {
        for taint in taints where taint.node == node {
            if case .losses(let count) = taint.cause { return min(count, Self.lossCountLimit) }
        }
        return 0
    }

    /// The node must stay for some time before groups load on it again. That time begins when it is back.
    mutating func taint(_ node: NodeID, losses: Int, at time: LogTime) {
        let hold = present.contains(node) ? Limits(timing).returnedNode(losses: losses) : nil
        taint(node, .losses(losses), at: time, for: hold)
    }

    mutating func removeExpiredTaints(at time: LogTime) {
        // A series of losses ends when the node has stayed for longer than the longest wait.
        let memory = Limits(timing).returnedNode(losses: .max)
        func isOver(_ taint: Taint) -> Bool {
            switch taint.cause {
            case .losses: !taint.isInForce(at: time, margin: memory)
            case .failures:
                !taint.isInForce(at: time, margin: Self.suspicionTime(repeats: Self.repeatLimit))
            default: !taint.isInForce(at: time)
            }
        }
        if taints.contains(where: isOver) { taints.removeAll(where: isOver) }
    }
}

extension Assignment {
    /// The first rank whose node is selected.
    fileprivate func firstPlace(where isSelected: (NodeID) -> Bool) -> RankPlace? {
        guard let index = ranks.firstIndex(where: { isSelected($0.node) }) else { return nil }
        return RankPlace(NodeRank(index), on: ranks[index].node)
    }
}
