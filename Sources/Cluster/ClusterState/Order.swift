// What an operator can ask for. The leader applies an order to the state, and commits the result. An order only records
// what is wanted, with its own strategy. `reconcile` then gets there.

public import Base
public import Planning
import Supervision

/// An order of an operator.
public enum Order: Hashable, Sendable {
    case apply(Deployment, Strategy = Strategy())
    /// Applies the deployment in force with other numbers of groups.
    case scale([RoleCount], Strategy = Strategy())
    /// Nil means all groups.
    case stop(GroupName?, Strategy = Strategy())
    case start(GroupName?)
    /// Restarts a group, whatever its state. Its failures are forgotten.
    case restart(GroupName, Strategy = Strategy())
    case cordon(NodeID, Cordon, Strategy = Strategy())
    /// Removes all taints of a node.
    case uncordon(NodeID)
    case members(MembersOrder)
    case maintain(MaintenanceOrder)
    /// Without a time, the pause lasts until `resume`.
    case pause(for: Duration?)
    case resume
    /// Records an order that changes no agreed state, such as a drill.
    case record(RecordedOrder)
    case recordFile(AppliedFile)
}

/// How an order may change what runs.
public struct Strategy: Codable, Hashable, Sendable {
    /// Whether the groups end now, without a successor and without finishing their requests.
    public var isAtOnce: Bool
    /// Whether a successor may take nodes from a role that has several groups.
    public var mayBorrow: Bool
    /// Whether the last group of a role may end before its successor serves, if there is no other way.
    public var mayInterrupt: Bool
    /// True if a change has no trial, and so no standby and no rollback.
    public var skipsTrial: Bool?

    public init(isAtOnce: Bool = false, mayBorrow: Bool = true, mayInterrupt: Bool = true) {
        self.isAtOnce = isAtOnce
        self.mayBorrow = mayBorrow
        self.mayInterrupt = mayInterrupt
    }

    public static let atOnce = Strategy(isAtOnce: true)

    /// The strategy for an instance that two orders replace. `--at-once`, `--yes` and `--no-borrow` apply if either
    /// order has them.
    func combined(with other: Strategy) -> Strategy {
        Strategy(
            isAtOnce: isAtOnce || other.isAtOnce, mayBorrow: mayBorrow && other.mayBorrow,
            mayInterrupt: mayInterrupt || other.mayInterrupt)
    }
}

/// An order that the event list records, although it changes no agreed state.
public enum RecordedOrder: Codable, Hashable, Sendable {
    case lead(NodeID)
    /// The fault and its target, by their names on the command line.
    case drill(String, target: String)
    /// A change outside the cluster, in the operator's own words.
    case external(String)
    case maintenance(Maintenance.Change)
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

extension ReplicatedState {
    /// Applies an order.
    /// - Returns: nil if it took effect; otherwise the reason why it did not.
    @discardableResult
    public mutating func apply(_ order: Order, _ stamp: Stamp) -> OrderRefusal? {
        if let error = order.validationError { return .invalid(error) }
        switch order {
        case .stop(let group?, _), .start(let group?), .restart(let group, _):
            guard let plan, plan.contains(group) else { return .unknownGroup(group) }
        default: break
        }
        switch order {
        case .apply(let new, let strategy): return deploy(new, strategy, stamp)
        case .scale(let counts, let strategy): return scale(counts, strategy, stamp)
        case .members(let change):
            if let refusal = apply(change, stamp) { return refusal }
            fallback.noteOtherNodes()
        case .stop(let group, let strategy): stop(group, atOnce: strategy.isAtOnce, stamp)
        case .start(let group): setWanted(group, true, stamp)
        case .restart(let group, let strategy): restart(group, strategy, stamp)
        case .cordon(let node, let kind, let strategy): cordon(node, kind, strategy, stamp)
        case .uncordon(let node): uncordon(node, stamp)
        case .maintain(let order): apply(order, stamp)
        case .pause(let time): pause(for: time, stamp)
        case .resume: resume(stamp)
        case .record(let order): note(stamp, .ordered(order))
        case .recordFile(let applied): record(applied, stamp)
        }
        return nil
    }

    /// The selected instances that have already retired end without waiting for a successor or for their requests.
    mutating func hurry(where isSelected: (Instance) -> Bool) {
        cancelDrain(where: isSelected)
        for old in retired where isSelected(old) {
            update(old.id) { $0.retirement?.strategy.isAtOnce = true }
        }
    }

    private mutating func stop(_ group: GroupName?, atOnce: Bool, _ stamp: Stamp) {
        setWanted(group, false, stamp)
        guard atOnce else { return }
        let isSelected = { (instance: Instance) in group == nil || group == instance.name }
        hurry(where: isSelected)
        for instance in running.filter(isSelected) { end(instance.id, EndCause(.stopped), stamp) }
    }

    private mutating func setWanted(_ group: GroupName?, _ isWanted: Bool, _ stamp: Stamp) {
        restartHistory.ordered(group)
        var affected: [GroupName] = []
        if let group {
            affected = [group]
        } else {
            self.isWanted = isWanted
            // A start of the whole deployment also cancels the stops of single groups.
            if isWanted { affected = groups.map(\.name) }
        }
        for name in affected {
            update(name) {
                $0.isStoppedByOperator = !isWanted
                if isWanted { $0.revive() }
            }
        }
        note(stamp, .wanted(group, isWanted))
    }

    private mutating func restart(_ group: GroupName, _ strategy: Strategy, _ stamp: Stamp) {
        if strategy.isAtOnce { cancelDrain { $0.name == group } }
        if let old = current(of: group) {
            if old.takesTraffic, !strategy.isAtOnce {
                update(old.id) { $0.restartOrder = strategy }
            } else {
                end(old.id, EndCause(.restarted), stamp)
            }
        }
        restartHistory.ordered(group)
        update(group) {
            $0.revive()
            $0.isStoppedByOperator = false
            if $0.lastEnd != nil { $0.lastEnd = .restarted }
        }
        note(stamp, .restarted(group))
    }

    // An order that changes nothing succeeds, so scripts may repeat it.

    private mutating func cordon(_ node: NodeID, _ kind: Cordon, _ strategy: Strategy, _ stamp: Stamp) {
        if kind.isDraining, strategy.isAtOnce { hurry { $0.has(node) } }
        guard holds(.cordon(node, kind, strategy)) == nil else { return }
        let strongest = max(kind, cordon(of: node) ?? kind)
        taint(node, .order(strongest, strategy), at: stamp.time)
        note(stamp, .cordoned(node, strongest))
    }

    private mutating func uncordon(_ node: NodeID, _ stamp: Stamp) {
        if cordon(of: node) != nil { note(stamp, .cordoned(node, nil)) }
        // The operator says that the node is repaired, so the failures that point to it no longer count.
        for taint in taints where taint.node == node {
            if case .failures(let group) = taint.cause { update(group) { $0.revive() } }
        }
        taints.removeAll { $0.node == node }
        fallback.noteOtherNodes()
    }
}
