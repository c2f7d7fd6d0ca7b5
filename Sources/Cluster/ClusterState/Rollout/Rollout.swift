// The one reconciler for all orders. It takes one step at a time from what runs to what is scheduled. For a serving group
// that must be replaced, it prefers in this order: free nodes for the successor; a pause, if the role has other groups;
// nodes that are borrowed from another role; an interruption of the service. The preview of an order runs the same code.

public import Base
public import Planning
import Profiles
public import Supervision

/// What a rollout must know beyond the agreed state. The defaults describe a cluster in which everything works.
public struct RolloutFacts {
    /// Whether a generation that has served answers. Nil if this is not known.
    public var answers: (GroupRecord) -> Bool? = { _ in true }
    /// Whether a generation follows a failure, and has served too briefly to be trusted.
    public var hasJustRecovered: (GroupRecord) -> Bool = { _ in false }
    /// Why the successors of a generation could not start.
    public var obstacle: (GroupRecord) -> GroupWait? = { _ in nil }
    /// Whether a generation holds devices or ports for which another group waits.
    public var blocksAnother: (GroupRecord) -> Bool = { _ in false }
    /// Whether a router can change its workers only by a restart.
    public var hasFixedWorkers: (GroupRecord) -> Bool = { _ in false }
    /// Whether a router has the worker, according to its node. Nil if the router must not be awaited.
    public var lists: (_ router: GroupRecord, _ worker: PlannedWorker) -> Bool? = { _, _ in nil }
    /// The node that holds the floating address, and whether it can redirect it to a second router.
    public var addressHolder: (node: NodeID, canRedirect: Bool)?
    /// Whether no process of an ended generation is left.
    public var isGone: (GroupRecord) -> Bool = { _ in true }

    public init() {}
}

/// The decisions of a rollout in one state.
public struct Rollout {
    let state: ReplicatedState
    let facts: RolloutFacts
    /// The plan that would follow from a state.
    let schedule: (ReplicatedState) -> Plan?

    public init(
        _ state: ReplicatedState, _ facts: RolloutFacts,
        schedule: @escaping (ReplicatedState) -> Plan?
    ) {
        (self.state, self.facts, self.schedule) = (state, facts, schedule)
    }

    /// Why the running generation of a group must be replaced. Nil if it runs as ordered.
    public func change(of record: GroupRecord) -> EndReason? {
        state.change(of: record) ?? (hasStaleWorkers(record) ? .workersChanged : nil)
    }

    /// Whether a generation that must be replaced just ends, because there is nothing to hand over.
    public func endsAtOnce(_ record: GroupRecord, _ reason: EndReason) -> Bool {
        guard record.takesTraffic, record.name.role != .store else { return true }
        // One failed probe must not end a group that waits for its turn. An operator may end a group that hangs.
        if facts.answers(record) == false, [.restarted, .stopped, .removed].contains(reason) {
            return true
        }
        switch reason {
        case .preempted, .decodeRankLimit: return !isServing
        case .planChanged, .workersChanged: return false
        default: return state.strategy.isAtOnce || state.isObsolete(record) && !isServing
        }
    }

    /// The next command, and what the groups wait for that keep running for now.
    public func next() -> (action: Command.Action?, waits: [GroupName: GroupWait]) {
        let outdated = outdated
        guard !outdated.isEmpty || !state.predecessors.isEmpty || state.isHandingOver else {
            return (nil, [:])
        }
        var waits: [GroupName: GroupWait] = [:]
        if let ending = state.predecessors.first(where: mayEnd), let reason = ending.retirement {
            return (
                .end(ending.name, ending.generation, EndCause(reason)), waits
            )
        }
        var step = handOver() ?? admission() ?? removal(of: outdated, &waits)
        // A new leader does not know yet which groups could take over the requests.
        if step == nil, (workers + routers).allSatisfy({ facts.answers($0) != nil }) {
            step = replacement(of: outdated, &waits)
        }
        return (step.map { .rollOut($0, at: state.nextSequence) }, waits)
    }

    typealias Outdated = (record: GroupRecord, reason: EndReason)

    /// The serving generations that must retire. A sole group comes first, because the groups whose nodes it borrows then
    /// load only once. Routers come last, and the holder of the address is the last of them.
    private var outdated: [Outdated] {
        let all: [Outdated] = state.groups.compactMap { record in
            change(of: record).flatMap { endsAtOnce(record, $0) ? nil : (record, $0) }
        }
        func order(_ record: GroupRecord) -> (Int, Int, GroupName) {
            let name = record.name
            let count = name.role.flatMap {
                $0.isEngine ? state.deployment?.profile.groups(of: $0) : nil
            }
            return (count ?? .max, holdsAddress(record) ? .max : name.name.count, name)
        }
        return all.sorted { order($0.record) < order($1.record) }
    }

    // MARK: - What serves

    var roles: [Role] { state.deployment?.profile.roles.map(\.role) ?? [] }

    var workers: [GroupRecord] {
        state.runningGenerations.filter { $0.takesTraffic && $0.name.role?.isEngine == true }
    }

    /// Whether these generations together can answer a request.
    func canServe(_ generations: [GroupRecord]) -> Bool {
        let roles = Set(generations.compactMap(\.name.role))
        return roles.contains(.mixed) || roles.isSuperset(of: [.prefill, .decode])
    }

    /// Whether the generations that take traffic can answer a request.
    public var isServing: Bool { canServe(workers) }

    /// Whether another generation of the role answers if this one gets no more requests.
    func hasPeer(_ record: GroupRecord) -> Bool {
        state.runningGenerations.contains {
            $0.name != record.name && $0.name.role == record.name.role && isInUse($0)
        }
    }

    /// Whether a generation answers, and all routers send requests to it.
    func isInUse(_ record: GroupRecord) -> Bool {
        record.takesTraffic && facts.answers(record) == true && awaitedRouter(of: record) == nil
    }

    // MARK: - Routers

    private var routers: [GroupRecord] {
        state.runningGenerations.filter { $0.takesTraffic && $0.name.role == .router }
    }

    /// Whether this is a router on the node with the floating address.
    func holdsAddress(_ record: GroupRecord) -> Bool {
        record.name.role == .router
            && facts.addressHolder.flatMap { record.launched?.rank(of: $0.node) } != nil
    }

    /// Whether a router that cannot change its workers lacks one that serves, or has one that must get no requests.
    func hasStaleWorkers(_ router: GroupRecord) -> Bool {
        guard router.phase == .running, router.name.role == .router, isServing,
            facts.hasFixedWorkers(router)
        else { return false }
        let wanted = state.lastingWorkers
        let closed = state.runningGenerations.filter { $0.traffic != .admitted }.compactMap(
            \.launched
        ).map(PlannedWorker.init)
        return wanted.contains { !router.workers.contains($0) }
            || router.workers.contains {
                !wanted.contains($0)
                    && (closed.contains($0) || state.plan?.contains($0.group) != true)
            }
    }

    /// A router that does not agree yet with the traffic of a generation.
    public func awaitedRouter(of record: GroupRecord) -> GroupName? {
        guard let launched = record.launched, launched.role.isEngine else { return nil }
        let worker = PlannedWorker(launched)
        return routers.first { router in
            let has =
                facts.hasFixedWorkers(router)
                ? (isServing ? router.workers.contains(worker) : nil) : facts.lists(router, worker)
            return has == !record.takesTraffic
        }?.name
    }

    private func mayEnd(_ predecessor: GroupRecord) -> Bool {
        predecessor.phase == .running && predecessor.traffic == .withdrawn
            && (state.strategy.isAtOnce
                || awaitedRouter(of: predecessor) == nil && !hasFormerRouter(predecessor))
    }

    /// Whether a router that was replaced for its workers has this one. It accepts requests for some seconds more.
    private func hasFormerRouter(_ record: GroupRecord) -> Bool {
        state.predecessors.contains {
            $0.retirement == .workersChanged
                && record.launched.map(PlannedWorker.init).map($0.workers.contains) == true
        }
    }

    // MARK: - From a predecessor to its successor

    private func handOver() -> RolloutStep? {
        var step = RolloutStep()
        step.forget = state.predecessors.filter { $0.phase != .running && facts.isGone($0) }.map(
            \.id)
        for old in state.predecessors where old.takesTraffic {
            let new = state.record(of: old.name)
            if isInUse(new) || !state.isWanted(old.name)
                || state.strategy.isAtOnce && !isCurrent(old)
                || lacksNodesForService && !freesEnoughNodes(old)
            {
                step.withdraw.append(old.id)
            } else if !new.takesTraffic,
                isCurrent(old) || cannotReplace(old, new) || lacksNodesForService
            {
                step.reinstate.append(old.id)
            }
        }
        return step == RolloutStep() ? nil : step
    }

    /// Whether a successor can no longer take over beside its predecessor.
    private func cannotReplace(_ old: GroupRecord, _ new: GroupRecord) -> Bool {
        let mayGiveUp =
            switch old.retirement {
            case .restarted, .drained: state.cordonedRank(of: old.launched, .force) == nil
            default: false
            }
        return state.plan?.group(old.name) == nil || mayGiveUp && new.hasFailedForGood
            || old.name.role.map { state.restartsJointly($0, with: old.pairing.rule) } == true
    }

    /// Whether the order for which a generation retired was taken back.
    private func isCurrent(_ predecessor: GroupRecord) -> Bool {
        switch predecessor.retirement {
        case .deploymentChanged, .drained:
            predecessor.revision == state.revision
                && state.cordonedRank(of: predecessor.launched, .drain) == nil
                && !predecessor.isAtRankLimit && !predecessor.isRestartOrdered
        default: false
        }
    }

    /// Whether a role has neither a serving generation nor nodes. The predecessors then serve nobody.
    private var lacksNodesForService: Bool {
        roles.contains { role in
            !workers.contains { $0.name.role == role }
                && state.plan?.groups.contains { $0.role == role } != true
        }
    }

    /// Whether every role has nodes if a predecessor stays on its drained nodes, and its successor is given up.
    private func freesEnoughNodes(_ old: GroupRecord) -> Bool {
        var step = RolloutStep()
        step.reinstate = [old.id]
        guard case .drained = old.retirement, let plan = plan(after: step) else { return false }
        return roles.allSatisfy { role in plan.groups.contains { $0.role == role } }
    }

    /// Gives traffic to the successors that have passed their test. If they cannot pair with the old groups, one of each
    /// role must be ready, and the old groups lose their traffic in the same step.
    private func admission() -> RolloutStep? {
        let workers = workers
        let ready = state.groups.filter { record in
            guard record.hasServed, record.traffic == .pending, record.pairing.dueEnd == nil,
                change(of: record) == nil
            else { return false }
            // While no request is answered, a test could only delay the service.
            return !record.pairing.isUnchecked
                || state.deployment?.policy.timing.canaryInterval == nil
                || !canServe(workers.filter { facts.answers($0) != false })
        }
        var step = RolloutStep()
        step.admit = ready.filter { new in workers.allSatisfy { state.canPair(new, $0) } }.map(\.id)
        guard step.admit.isEmpty else { return step }
        let conflicts = workers.filter { old in ready.contains { !state.canPair($0, old) } }
        let others = workers.filter { old in !conflicts.contains { $0.id == old.id } }
        guard !ready.isEmpty, canServe(ready + others) || !isServing else { return nil }
        step.admit = ready.map(\.id)
        for old in conflicts {
            if old.retirement != nil {
                step.withdraw.append(old.id)
            } else {
                step.retire(
                    old, because: change(of: old) ?? .deploymentChanged, keepsTraffic: false)
            }
        }
        return step
    }
}
