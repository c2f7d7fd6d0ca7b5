// How what runs differs from what is wanted. The rules and the status both read this.

public import Base
public import Doctor
public import Planning
import Profiles
import Supervision

extension ReplicatedState {
    /// Why a current instance must be replaced. Nil if it runs as ordered.
    public func change(of instance: Instance) -> Replacement? {
        guard instance.isCurrent, let reason = reasonToReplace(instance) else { return nil }
        // Only the orders that concern this instance count.
        var orders = instance.nodes.compactMap(order(for:)).filter(\.cordon.isDraining).map(\.strategy)
        if let restartOrder = instance.restartOrder { orders.append(restartOrder) }
        switch reason {
        case .deploymentChanged, .removed: orders.append(strategy)
        case .drained(_, forFault: true) where orders.isEmpty:
            // No operator has ordered this move, so nobody has accepted an interruption.
            orders = [Strategy(mayInterrupt: false)]
        case .preempted where instance.revision != revision: orders.append(strategy)
        default: break
        }
        // A decode group that loads again is not worth an outage while another one serves.
        if instance.pairing.isAtRankLimit, orders.isEmpty, hasDecodeThatStays {
            orders = [Strategy(mayInterrupt: false)]
        }
        guard let first = orders.first else { return Replacement(reason) }
        let combined = orders.dropFirst().reduce(first) { $0.combined(with: $1) }
        return Replacement(reason, combined)
    }

    /// Whether a decode group serves whose end no operator has accepted.
    private var hasDecodeThatStays: Bool {
        workers.contains {
            $0.role == .decode && ($0.retirement?.strategy ?? change(of: $0)?.strategy)?.mayInterrupt != true
        }
    }

    private func reasonToReplace(_ instance: Instance) -> EndReason? {
        guard isWanted else { return .stopped }
        guard let plan, plan.contains(instance.name) else { return .removed }
        guard isWanted(instance.name) else { return .stopped }
        guard let planned = plan.group(instance.name) else {
            // The plan has no nodes for the group. Another engine may have got them.
            let taker = plan.groups.first { $0.role.isEngine && $0.nodes.contains(where: instance.has) }
            guard instance.role.isEngine, let taker else { return .planChanged }
            return .preempted(by: taker.name)
        }
        let differs = planned != instance.assignment
        if differs, instance.revision != revision { return .deploymentChanged }
        // A router has nothing to gain from an end if it has no other node.
        if let place = cordonedRank(of: instance.assignment, .drain), instance.role.isEngine || differs {
            return .drained(place)
        }
        if differs, let place = faultyRank(of: instance.assignment) {
            return .drained(place, forFault: true)
        }
        if differs { return .planChanged }
        if instance.restartOrder != nil { return .restarted }
        return instance.pairing.isAtRankLimit ? instance.pairing.rule?.rankLimitReason : nil
    }

    /// The engines that take traffic.
    var workers: [Instance] { instances.filter { $0.takesTraffic && $0.role.isEngine } }

    /// Whether the engines that take traffic can answer a request.
    public var isServing: Bool { workers.canServe }

    /// Whether nothing serves, and a role without a worker has a group that has given wrong text.
    var isDownForWrongText: Bool {
        guard !isServing else { return false }
        return groups.contains { record in
            record.gaveWrongText && isWanted(record.name) && !workers.contains { $0.role == record.name.role }
        }
    }

    /// The instances that take traffic, if they have other roles than the deployment. Otherwise it is empty.
    public var formerLayout: [Instance] {
        let roles = deployment?.profile.roles.map(\.role) ?? []
        let hasFormerRole = workers.contains { !roles.contains($0.role) }
        return hasFormerRole ? instances.filter(\.takesTraffic) : []
    }

    /// The group for whose change this one has left its nodes, and gets none now.
    public func borrower(from lender: GroupName) -> GroupName? {
        guard plan?.unplaced(lender) != nil, record(of: lender).lastEnd?.kind == .planChanged else { return nil }
        return instances.first { $0.role.isEngine && $0.reservesNodes && current(of: $0.name) != nil }?.name
    }

    /// The instances that must be gone before a group can start on its nodes.
    public func occupants(of group: Assignment) -> [Instance] {
        guard group.role.isEngine else { return [] }
        return instances.filter { other in
            guard other.role.isEngine, other.mayHaveProcesses else { return false }
            let isSameGroup = other.name == group.name
            if isSameGroup, other.isCurrent { return false }
            return group.ranks.contains { rank in
                guard other.has(rank.node) else { return false }
                if isSameGroup || !other.isRunning { return true }
                // The plan lets two groups share a node only if both fit.
                return plan?.group(other.name)?.rank(of: rank.node) == nil
            }
        }
    }

    /// Whether a role without a serving instance waits for the nodes of this one.
    public func delaysService(_ instance: Instance) -> Bool {
        guard let plan else { return false }
        return plan.groups.contains { group in
            let waitsForInstance = occupants(of: group).contains { $0.id == instance.id }
            guard waitsForInstance else { return false }
            return !instances.contains { $0.takesTraffic && $0.role == group.role }
        }
    }

    /// Whether an engine runs on a node, or a retired one may still have processes there.
    public func runsEngine(on node: NodeID) -> Bool {
        instances.contains { $0.role.isEngine && $0.mayHaveProcesses && $0.has(node) }
    }

    // MARK: - What the launch gate examines in advance

    /// The nodes that the plan adds to a group whose current instance has served.
    public func newcomers(to group: Assignment) -> [NodeID] {
        guard let old = current(of: group.name), old.hasLoaded else { return [] }
        return group.nodes.filter { !old.has($0) }
    }

    /// Whether an instance serves, and the agreed deployment launches it differently or not at all.
    func isOutdated(_ instance: Instance) -> Bool {
        instance.isCurrent && instance.hasLoaded && instance.revision != plan?.revision
    }

    /// Whether a planned group replaces an outdated instance: under the same name, or on its nodes.
    public func isSuccessor(_ group: Assignment) -> Bool {
        instances.contains { old in
            guard isOutdated(old), isWanted(group.name) else { return false }
            if old.name == group.name { return true }
            guard group.role.isEngine, old.role.isEngine, current(of: group.name) == nil else { return false }
            return group.nodes.contains(where: old.has)
        }
    }

    /// Whether a finding may be caused by an engine of this cluster, and then disappears with it.
    public func isOfRunningEngine(_ finding: GateFinding) -> Bool {
        guard finding.mayEndWithEngine, let node = finding.node else { return false }
        return runsEngine(on: node)
    }
}

extension [Instance] {
    /// Whether these instances together can answer a request.
    var canServe: Bool {
        if contains(where: { $0.role == .mixed }) { return true }
        return contains { $0.role == .prefill } && contains { $0.role == .decode }
    }
}
