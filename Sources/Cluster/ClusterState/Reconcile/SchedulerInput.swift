// What the scheduler starts from: which nodes may get a rank, and which nodes the groups keep if they can.

import Doctor
public import Base
public import Planning
import Profiles
public import Supervision

/// The nodes and the holdings of the groups, in one state.
public struct SchedulerInput: Sendable {
    public let state: ReplicatedState
    public let seen: Observations
    let stamp: Stamp
    var now: LogTime { stamp.time }

    public init(_ state: ReplicatedState, _ seen: Observations, at stamp: Stamp) {
        self.state = state
        self.seen = seen
        self.stamp = stamp
    }

    public var members: [ConfiguredNode] {
        state.roster.isAgreed ? state.roster.nodes : seen.members
    }

    /// The plan that a deployment would get.
    public func plan(for deployment: Deployment) -> Plan {
        let candidates = candidates()
        return Scheduler.schedule(deployment, on: candidates, keeping: holdings(on: candidates))
    }

    // MARK: - Nodes

    /// The nodes of the cluster. `assumed` overrides what is known about some of them.
    func candidates(assuming assumed: [NodeID: Candidate.Eligibility] = [:]) -> [Candidate] {
        let reserved = reservedNodes
        let orphaned = orphanedNodes
        let suspicion = state.suspicion(at: now)
        let leaving = state.formerLayout.filter(\.role.isEngine).flatMap(\.nodes)
        let down: [GroupName] = state.taints.contains(where: \.isProof) ? enginesThatAreDown : []
        return members.map { member in
            var known = eligibility(of: member.node)
            let isOpen = [.eligible, .avoided, .recovering].contains(known)
            if isOpen, reserved.contains(member.node) { known = .ineligible }
            if known == .eligible, orphaned.contains(member.node) { known = .ineligible }
            var candidate = member.candidate(assumed[member.node] ?? known)
            candidate.isSecondChoice = leaving.contains(member.node)
            candidate.mayRoute = mayRoute(on: member.node)
            guard !isPinned(member.node) else { return candidate }
            let taints = state.taints(of: member.node, at: now)
            var penalty: Int {
                suspicion.penalty(of: member.node) + (taints.contains(where: \.isSuspicion) ? Suspicion.threshold : 0)
            }
            guard !state.runsEngine(on: member.node) else {
                if taints.contains(where: \.isAvoided) { candidate.penaltyWhenFree = penalty }
                return candidate
            }
            candidate.isSecondChoice = taints.contains(where: \.isRisk)
            candidate.penalty = taints.contains(where: \.isProof) ? Candidate.unfitPenalty : penalty
            candidate.refusedGroups = down.filter { group in taints.contains { $0.refuses(group) } }
            return candidate
        }
    }

    private var enginesThatAreDown: [GroupName] {
        (state.plan?.wanted ?? []).filter { $0.role.isEngine && state.current(of: $0.name) == nil }.map(\.name)
    }

    /// A router reads the key only at its start. So it stays while `apply` gives its node the next key.
    private func mayRoute(on node: NodeID) -> Bool {
        // An engine that runs on without its agent must not keep a router waiting there.
        let isAway = seen.absences[node].map { $0.duration >= state.timing.stableView } == true && !isPinned(node)
        guard isAway || seen.nodesWithOtherKey.contains(node) else { return true }
        return state.current.contains {
            $0.role == .router && $0.has(node) && !seen.routersWithOtherKey.contains($0.id)
        }
    }

    /// During a pause, only an order takes a rank from its node. A rank that still runs elsewhere pins nothing,
    /// because each plan must give it the node again.
    private func isPinned(_ node: NodeID) -> Bool {
        guard state.pause != nil else { return false }
        return state.ranks(of: node).contains { state.current(of: $0.group)?.has(node) ?? true }
    }

    /// How long the groups of an absent node wait for it before another group ends for them.
    func patience(with node: NodeID) -> Duration {
        state.ranks(of: node).map { state.limits(of: $0.group).patience }.max() ?? .zero
    }

    /// A rank leaves its node by itself only if the node is absent for long or is a suspect, and only while its group
    /// does not run. A serious fault of a die also moves a group that serves.
    private func eligibility(of node: NodeID) -> Candidate.Eligibility {
        let ordered = state.eligibility(of: node)
        guard ordered != .unusable else { return .unusable }
        let isSuspect = state.taints(of: node, at: now).contains(where: \.isAvoided)
        let absence = seen.absences[node]
        let hasProblem = isSuspect || seen.occupied.contains(node) || absence != nil
        guard hasProblem else {
            let mustRecover = ordered == .eligible && isRecovering(node) && !isPinned(node)
            return mustRecover ? .recovering : ordered
        }
        if isPinned(node) { return closed(ordered) }
        if let absence { return eligibility(ofAbsent: node, absence, ordered: ordered) }
        return eligibility(ofSuspectOrOccupied: node, ordered: ordered)
    }

    /// The node gets no new rank. It keeps those that it has, unless an operator drains it.
    private func closed(_ ordered: Candidate.Eligibility) -> Candidate.Eligibility {
        ordered == .eligible ? .ineligible : ordered
    }

    private func eligibility(ofAbsent node: NodeID, _ absence: Absence, ordered: Candidate.Eligibility)
        -> Candidate.Eligibility
    {
        let running = state.instances.filter { $0.isRunning && $0.has(node) }
        let isRecent = absence.duration < state.timing.stableView && !state.ranks(of: node).isEmpty
        // A router that runs on without its agent must not keep an engine from another node.
        let keeps = running.contains { $0.role != .router || !holdsEngine(node) }
        if isRecent || keeps { return closed(ordered) }
        let isAwaited = state.ranks(of: node).contains { held in
            let wait = GroupWait.absentRank(RankPlace(held.rank, on: node), nil)
            return !state.limits(of: held.group).deadline(of: wait).hasCome(after: absence.duration)
        }
        // A spare may take the rank already, because that ends nothing.
        return isAwaited ? .draining : .unusable
    }

    private func eligibility(ofSuspectOrOccupied node: NodeID, ordered: Candidate.Eligibility) -> Candidate.Eligibility
    {
        let running = state.instances.filter { $0.isRunning && $0.has(node) }
        let isOccupied = seen.occupied.contains(node)
        // A router starts within seconds, so it does not keep the ranks of other groups on a suspect.
        if running.contains(where: { $0.role != .router }) {
            guard running.allSatisfy(\.takesTraffic) else { return closed(ordered) }
            if state.nodeFinding(of: node)?.level == .fault { return .draining }
            // An engine that serves there may lend the node.
            return isOccupied ? closed(ordered) : ordered
        }
        if isOccupied { return .draining }
        guard ordered == .eligible else {
            // The suspicion is about engines, and a cordon moves nothing. So together they move no running router.
            let hasOnlyRouters = !running.isEmpty && !holdsEngine(node)
            return hasOnlyRouters ? ordered : .draining
        }
        // A successor would wait on an unfit node without end, while other groups could lend it nodes.
        let isUnfit = state.taints(of: node, at: now).contains(where: \.isProof)
        if isUnfit, state.workers.contains(where: \.isRetired) { return .draining }
        // The fallback must see that no engine can start on an unfit node.
        return isRecovering(node) && !isUnfit ? .recovering : .avoided
    }

    /// Whether the plan has an engine on a node. A group that no longer fits counts too. Otherwise one plan would take
    /// the node from it, and the next would give it back.
    private func holdsEngine(_ node: NodeID) -> Bool {
        guard let plan = state.plan else { return false }
        return plan.wanted.contains { $0.role.isEngine && plan.nodes(of: $0.name).contains(node) }
    }

    /// Whether a node has not stayed long enough since a loss. After a single short loss it keeps the ranks that it
    /// has.
    private func isRecovering(_ node: NodeID) -> Bool {
        for taint in state.taints(of: node, at: now) {
            guard case .losses(let count) = taint.cause, !orphanedNodes.contains(node),
                !state.current.contains(where: { $0.role.isEngine && $0.has(node) })
            else { continue }
            return count > 1 || !state.ranks(of: node).contains { $0.group.role?.isEngine == true }
        }
        return false
    }

    private var orphanedNodes: Set<NodeID> {
        Set(seen.orphans.filter { $0.id.group.role?.isEngine == true }.flatMap(\.holders.values))
    }

    /// The nodes of predecessors and standbys. A removed group counts too, as long as no group that stays in its role
    /// serves.
    private var reservedNodes: Set<NodeID> {
        let serving = state.instances.filter { $0.takesTraffic && $0.role.isEngine }
        let needed = serving.filter { engine in
            if engine.isRetired { return true }
            let count = state.deployment?.profile.groups(of: engine.role) ?? 0
            let isRemoved = count > 0 && engine.assignment.index >= count
            guard isRemoved else { return false }
            return !serving.contains { !$0.isRetired && $0.role == engine.role && $0.assignment.index < count }
        }
        return Set((needed + state.instances.filter { $0.stage == .standby }).flatMap(\.nodes))
    }

    // MARK: - Groups

    /// The nodes that the groups keep in the next plan if they can.
    public var holdings: Holdings { holdings(on: candidates()) }

    func holdings(on candidates: [Candidate]) -> Holdings {
        func routers(_ instances: [Instance]) -> [Assignment] {
            instances.filter { $0.role == .router }.map(\.assignment)
        }
        let handingOver = state.instances.filter(\.reservesNodes)
        var holdings = Holdings(state.plan)
        holdings.isStoreShared = state.sharesStore
        holdings.mayBorrow = handingOver.allSatisfy { $0.retirement?.strategy.mayBorrow ?? true }
        holdings.handingOver = handingOver.map(\.role).uniqued
        holdings.switching = handingOver.filter { $0.takesTraffic && state.isObsolete($0) }.map(\.name)
        holdings.routers.running = routers(state.current)
        holdings.routers.retired = routers(state.retired)
        holdings.routers.listening = routers(handingOver)
        let eligibility = Dictionary(candidates.map { ($0.node, $0.eligibility) }) { first, _ in
            first
        }
        let reserved = reservedNodes
        let orphaned = orphanedNodes
        for (index, held) in holdings.groups.enumerated() {
            let current = state.current(of: held.group)
            if let current, current.role != .store {
                let planned = held.isAssigned ? held.nodes : current.nodes
                holdings.groups[index].nodes = nodes(of: current, planned: planned, eligibility)
            } else if current == nil, held.group.role?.isEngine == true {
                let givesWay =
                    !held.isAssigned || handingOver.contains { $0.name == held.group || $0.stage == .standby }
                holdings.groups[index].nodes = held.nodes.map { node in
                    guard let node, !orphaned.contains(node) else { return nil }
                    if state.cordon(of: node)?.isDraining == true { return nil }
                    if givesWay, reserved.contains(node) { return nil }
                    return node
                }
            }
            holdings.groups[index].activity = activity(of: holdings.groups[index], current)
            holdings.groups[index].isRunning = current != nil
        }
        // A group that a change has removed stays where it runs if that change is taken back.
        for old in state.current where old.role.isEngine && holdings[old.name] == nil {
            let ranks = old.nodes.enumerated().map { (NodeRank($0), $1) }
            holdings.hold(Dictionary(uniqueKeysWithValues: ranks), for: old.name, size: ranks.count)
        }
        // The next plan leaves the ranks of an orphan where they run.
        for orphan in seen.orphans {
            guard let role = orphan.id.group.role else { continue }
            let size = state.deployment?.profile.role(role)?.nodes ?? 1
            holdings.hold(orphan.holders, for: orphan.id.group, size: size)
        }
        return holdings
    }

    /// A rank stays where it runs, unless it must leave and the plan has a usable node for it.
    private func nodes(
        of instance: Instance, planned: [NodeID?], _ eligibility: [NodeID: Candidate.Eligibility]
    ) -> [NodeID?] {
        // A role without nodes gets free nodes before a rank that only should move.
        let hasAllRoles = (state.plan?.unplaced ?? []).allSatisfy { missing in
            !missing.role.isEngine || state.plan?.has(missing.role) == true
        }
        var nodes = planned
        for (rank, running) in zip(planned.indices, instance.nodes) {
            guard let next = planned[rank] else { continue }
            let old = eligibility[running] ?? .unusable
            let new = eligibility[next] ?? .unusable
            let shouldMove = old == .draining || old == .avoided
            let canMove = new != .unusable && hasAllRoles
            let leaves = shouldMove ? canMove : old == .unusable
            if !leaves { nodes[rank] = running }
        }
        return nodes
    }

    private func activity(of held: Holding, _ current: Instance?) -> Holding.Activity {
        let record = state.record(of: held.group)
        guard state.isWanted, !record.isStoppedByOperator, !record.isGivenUp else {
            return .stopped
        }
        guard let current else { return .waiting }
        if state.isObsolete(current) { return .obsolete }
        // A group that fails its tests or has a silent host is the first to give up its nodes.
        let absences = held.nodes.compactMap { $0.flatMap { seen.absences[$0] } }
        if current.isEjected || absences.contains(where: { !$0.hostAnswers }) { return .waiting }
        // While nothing serves, a test may wait for the very group that needs these nodes.
        guard current.hasLoaded, !current.isPending || !state.isServing else { return .loading }
        let isUpToDate = current.revision == state.revision && !isNearRankLimit(current)
        return isUpToDate ? .serving : .outdated
    }

    /// Whether a prefill instance must end if a decode group loads again.
    private func isNearRankLimit(_ prefill: Instance) -> Bool {
        guard prefill.pairing.decodeRanks > 0, let decode = state.latest(of: Role.decode.group(0)) else {
            return false
        }
        return state.rankLimit(of: prefill, meeting: state.ranksOfNextLaunch(of: decode.assignment)) != nil
    }

    // MARK: - Groups without nodes

    /// Why a wanted group has no nodes. Nil if it has them.
    func shortage(of group: GroupName) -> GroupWait? {
        guard let plan = state.plan, let unplaced = plan.unplaced(group) else { return nil }
        if let borrower = state.borrower(from: group) { return .lent(to: borrower) }
        let idle = members.map(\.node).filter { node in
            guard eligibility(of: node) != .eligible else { return false }
            return !plan.groups.contains { $0.role.isEngine && $0.rank(of: node) != nil }
        }
        return .unplaced(unplaced.reason, idle.map { RejectedSpare($0, reasonAgainst($0)) })
    }

    /// The other nodes without a rank in a plan that could not move the ranks of `node`.
    public func rejectedSpares(for node: NodeID, in plan: Plan) -> [RejectedSpare] {
        let holders = Set(plan.names.flatMap(plan.nodes) + [node])
        return members.map(\.node).filter { !holders.contains($0) }.map {
            RejectedSpare($0, reasonAgainst($0))
        }
    }

    private func reasonAgainst(_ node: NodeID) -> RejectedSpare.Reason {
        if seen.absences[node] != nil { return .absent }
        if state.taints(of: node, at: now).contains(where: \.isAvoided) { return .unfit }
        if state.cordon(of: node) != nil { return .cordoned }
        return isRecovering(node) ? .recovering : .noRoom
    }
}

extension ReplicatedState {
    /// What the node's cordon allows the scheduler to do.
    public func eligibility(of node: NodeID) -> Candidate.Eligibility {
        switch cordon(of: node) {
        case nil: .eligible
        case .cordon: .ineligible
        case .drain: .draining
        case .force: .unusable
        }
    }
}
