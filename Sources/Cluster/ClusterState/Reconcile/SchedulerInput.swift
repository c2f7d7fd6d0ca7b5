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
    public let now: WallTime

    public init(_ state: ReplicatedState, _ seen: Observations, at now: WallTime) {
        (self.state, self.seen, self.now) = (state, seen, now)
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
        let (reserved, orphaned) = (reservedNodes, orphanedNodes)
        let suspicion = state.suspicion(at: now)
        let leaving = state.formerLayout.filter(\.role.isEngine).flatMap(\.nodes)
        return members.map { member in
            var known = eligibility(of: member.node)
            let isOpen = [.eligible, .avoided, .recovering].contains(known)
            if isOpen && reserved.contains(member.node) || known == .eligible && orphaned.contains(member.node) {
                known = .ineligible
            }
            var candidate = member.candidate(assumed[member.node] ?? known)
            candidate.isSecondChoice = leaving.contains(member.node)
            guard !state.runsEngine(on: member.node), !isPinned(member.node) else {
                return candidate
            }
            let taints = state.taints(of: member.node, at: now)
            candidate.isSecondChoice = taints.contains(where: \.isRisk)
            candidate.penalty = suspicion.penalty(of: member.node)
            if taints.contains(where: \.isSuspicion) { candidate.penalty += Suspicion.threshold }
            if taints.contains(where: \.isProof) { candidate.penalty = Candidate.unfitPenalty }
            return candidate
        }
    }

    /// During a pause, only an order takes a rank from its node.
    private func isPinned(_ node: NodeID) -> Bool {
        state.pause != nil && !state.ranks(of: node).isEmpty
    }

    /// How long the groups of an absent node wait for it before another group ends for them.
    func patience(with node: NodeID) -> Duration {
        state.ranks(of: node).map { state.patience(of: $0.group) }.max() ?? .zero
    }

    /// A rank leaves its node by itself only if the node is absent for long or is a suspect, and only while its group
    /// does not run. A serious fault of a die also moves a group that serves.
    private func eligibility(of node: NodeID) -> Candidate.Eligibility {
        let ordered = state.eligibility(of: node)
        let isSuspect = state.taints(of: node, at: now).contains(where: \.isAvoided)
        let (absence, isOccupied) = (seen.absences[node], seen.occupied.contains(node))
        guard ordered != .unusable, isSuspect || isOccupied || absence != nil else {
            return ordered == .eligible && isRecovering(node) && !isPinned(node) ? .recovering : ordered
        }
        let running = state.instances.filter { $0.isRunning && $0.has(node) }
        let closed = ordered == .eligible ? .ineligible : ordered
        if isPinned(node) { return closed }
        if let absence {
            let isRecent = absence.duration < state.timing.stableView && !state.ranks(of: node).isEmpty
            // A router that runs on without its agent must not keep an engine from another node.
            let keeps = running.contains { $0.role != .router || !holdsEngine(node) }
            if isRecent || keeps { return closed }
            // A spare may take the rank already, because that ends nothing.
            return absence.duration < patience(with: node) ? .draining : .unusable
        }
        // A router starts within seconds, so it does not keep the ranks of other groups on a suspect.
        guard running.allSatisfy({ $0.role == .router }) else {
            if state.nodeFinding(of: node)?.level == .fault, running.allSatisfy(\.takesTraffic) {
                return .draining
            }
            // An engine that serves there may lend the node.
            return isOccupied || !running.allSatisfy(\.takesTraffic) ? closed : ordered
        }
        // A successor would wait there without end, while other groups could lend it nodes.
        let isUseless =
            state.taints(of: node, at: now).contains(where: \.isProof)
            && state.workers.contains(where: \.isRetired)
        return ordered == .eligible && !isOccupied && !isUseless ? .avoided : .draining
    }

    /// A group that no longer fits counts too. Otherwise one plan would take the node from it, and the next would give
    /// it back.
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
            return count > 1 || !state.ranks(of: node).contains { $0.group.role?.isEngine ?? false }
        }
        return false
    }

    private var orphanedNodes: Set<NodeID> {
        Set(seen.orphans.filter { $0.id.group.role?.isEngine ?? false }.flatMap(\.holders.values))
    }

    /// The nodes of retired engines that still serve. A removed group counts too, as long as no group that stays in its
    /// role serves.
    private var reservedNodes: Set<NodeID> {
        let serving = state.instances.filter { $0.takesTraffic && $0.role.isEngine }
        let needed = serving.filter { engine in
            let count = state.deployment?.profile.groups(of: engine.role) ?? 0
            return engine.isRetired
                || count > 0 && engine.assignment.index >= count
                    && !serving.contains {
                        !$0.isRetired && $0.role == engine.role && $0.assignment.index < count
                    }
        }
        return Set(needed.flatMap(\.nodes))
    }

    // MARK: - Groups

    /// The nodes that the groups keep in the next plan if they can.
    public var holdings: Holdings { holdings(on: candidates()) }

    func holdings(on candidates: [Candidate]) -> Holdings {
        func routers(_ instances: [Instance]) -> [Assignment] {
            instances.filter { $0.role == .router }.map(\.assignment)
        }
        let handingOver = state.retired.filter(\.takesTraffic)
        var holdings = Holdings(state.plan)
        holdings.isStoreShared = state.sharesStore
        holdings.mayBorrow = handingOver.allSatisfy { $0.retirement?.strategy.mayBorrow ?? true }
        holdings.handingOver = handingOver.map(\.role).uniqued
        holdings.routers.running = routers(state.current)
        holdings.routers.retired = routers(state.retired)
        holdings.routers.listening = routers(handingOver)
        let eligibility = Dictionary(candidates.map { ($0.node, $0.eligibility) }) { first, _ in
            first
        }
        let (reserved, orphaned) = (reservedNodes, orphanedNodes)
        for (index, held) in holdings.groups.enumerated() {
            let current = state.current(of: held.group)
            if let current, held.isAssigned, current.role != .store {
                holdings.groups[index].nodes = nodes(of: current, planned: held.nodes, eligibility)
            } else if current == nil, held.group.role?.isEngine ?? false {
                let givesWay = !held.isAssigned || state.servingPredecessor(of: held.group) != nil
                holdings.groups[index].nodes = held.nodes.map { node in
                    guard let node, !(state.cordon(of: node)?.isDraining ?? false),
                        !orphaned.contains(node),
                        !givesWay || !reserved.contains(node)
                    else { return nil }
                    return node
                }
            }
            holdings.groups[index].activity = activity(of: holdings.groups[index], current)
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
            !missing.role.isEngine || state.plan?.groups.contains { $0.role == missing.role } ?? false
        }
        var nodes = planned
        for case (let rank, (let next?, let running)) in zip(planned, instance.nodes).enumerated() {
            let (old, new) = (eligibility[running] ?? .unusable, eligibility[next] ?? .unusable)
            let leaves = old == .unusable || (old == .draining || old == .avoided) && new != .unusable && hasAllRoles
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
        // A group with a silent host is the first to give up its other nodes.
        let absences = held.nodes.compactMap { $0.flatMap { seen.absences[$0] } }
        if absences.contains(where: { !$0.hostAnswers }) { return .waiting }
        guard current.hasServed else { return .loading }
        return current.revision == state.revision && !isNearRankLimit(current) ? .serving : .outdated
    }

    /// Whether a prefill instance must end if a decode group loads again.
    private func isNearRankLimit(_ prefill: Instance) -> Bool {
        guard prefill.pairing.decodeRanks > 0, let decode = state.latest(of: Role.decode.group(0)) else {
            return false
        }
        return state.rankLimit(of: prefill, meeting: [decode]) != nil
    }

    // MARK: - Groups without nodes

    /// Why a wanted group has no nodes. Nil if it has them.
    func shortage(of group: GroupName) -> GroupWait? {
        guard let plan = state.plan, let unplaced = plan.unplaced(group) else { return nil }
        if let borrower = state.borrower(from: group) { return .lent(to: borrower) }
        let idle = members.map(\.node).filter { node in
            eligibility(of: node) != .eligible && !plan.groups.contains { $0.role.isEngine && $0.rank(of: node) != nil }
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
