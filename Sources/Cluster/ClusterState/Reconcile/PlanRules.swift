// The rules for the plan and for the revision in force.

public import Base
import Doctor
public import Planning
import Profiles
import Supervision

struct PlanRules: Rules {
    let situation: Situation

    init(_ situation: Situation) { self.situation = situation }

    private var nodes: SchedulerInput { situation.nodes }

    // MARK: - The plan

    func schedule(_ next: inout ReplicatedState) {
        let candidates = nodes.candidates()
        var plan = situation.schedule(
            deployment, on: candidates, keeping: nodes.holdings(on: candidates))
        plan.revision = state.revision
        if state.plan == nil {
            guard !seen.awaitsEngines else { return }
            if !plan.unplaced.isEmpty,
                nodes.members.contains(where: { seen.absences[$0.node] != nil }),
                !situation.hasPassed(timing.planGrace, seen.leadsFor)
            {
                return situation.decision.planWait = .absentNodes
            }
        }
        // An absent node becomes unusable after some time, even if nothing else happens.
        for absence in seen.absences.values {
            _ = situation.hasPassed(timing.stableView, absence.duration)
        }
        for group in seen.absences.isEmpty ? [] : state.plan?.groups ?? [] {
            situation.decision.takeovers[group.name] = takeover(in: group)
        }
        if state.plan?.assigns(as: plan) ?? false { return situation.isPlanCurrent = true }
        if let error = plan.validationError { return situation.decision.planWait = .invalid(error) }
        next.replan(plan, stamp)
    }

    /// Which node takes the rank of an absent node. The result has the time if the group does not run. Otherwise the
    /// rank moves when the instance ends. Nil if no node is absent, or if the node keeps its rank.
    private func takeover(in group: Assignment) -> Takeover? {
        guard let rank = group.nodes.firstIndex(where: { seen.absences[$0] != nil }),
            let absence = seen.absences[group.nodes[rank]]
        else { return nil }
        let node = group.nodes[rank]
        guard
            !state.current.contains(where: {
                $0.name != group.name && $0.role != .router && $0.has(node)
            })
        else { return nil }
        let plan = situation.schedule(
            deployment, on: nodes.candidates(assuming: [node: .unusable]), keeping: nodes.holdings)
        guard let new = plan.group(group.name)?.nodes, new.indices.contains(rank), new[rank] != node
        else { return .noSpare(nodes.rejectedSpares(for: node, in: plan)) }
        let rest = timing.stableView - absence.duration
        let isTimed = state.current(of: group.name) == nil && rest > .zero
        return .successor(
            RankPlace(NodeRank(rank), on: new[rank]), at: isTimed ? (stamp.time + rest).second : nil
        )
    }

    // MARK: - The revision in force

    /// When only the revision in force runs and each role serves, it is proven.
    func proveRevision(_ next: inout ReplicatedState) {
        next.forgetRankLimits()
        guard state.provenRevision != state.revision, state.plan?.revision == state.revision,
            state.running.allSatisfy({
                $0.revision == state.revision && !$0.isPending || $0.stage == .withdrawn
            }),
            deployment.profile.counts.allSatisfy({ count in
                count.groups == 0
                    || state.instances.contains { $0.takesTraffic && $0.role == count.role }
            })
        else { return }
        next.revisions[next.revisions.count - 1].isProven = true
    }

    /// A change may wait for its weights or its software while the old groups serve. If one of them ends meanwhile, it
    /// could not start again. So the change is undone then.
    func undoBlockedChange(_ next: inout ReplicatedState) {
        guard state.provenRevision != state.revision else { return }
        for group in state.plan?.groups ?? [] where state.isWanted(group.name) {
            let record = state.record(of: group.name)
            guard !record.hasCurrent, record.failureOfLatest != nil || !state.isServing,
                case .gateFinding(_, let node, let evidence, _) = seen[group.name].gate.obstacle(
                    counting: { [.weights, .versions].contains($0.check) }),
                state.dependsOnUnprovenChange(group)
            else { continue }
            let rank = node.flatMap(group.rank) ?? .master
            let problem = RankProblem(
                RankPlace(rank, on: group.nodes[rank.value]), .exited, .launchFailed(evidence))
            return next.undo(
                failed: InstanceID(group.name, record.nextGeneration), .rankFailed(problem), stamp)
        }
    }

    // MARK: - The fallback

    /// Why restarts and moves do not bring a role back.
    private enum DeadEnd {
        case noNodes
        /// A node is at fault, and no other one can take its rank.
        case faultyNode
        /// The group does not start on any nodes that it has tried.
        case unexplained
    }

    /// The last steps of a repair: the first fallback that fits, and if that fails too, the wanted revision again.
    func fallBack(_ next: inout ReplicatedState) {
        guard situation.isPlanCurrent, !deployment.fallbacks.isEmpty || state.isFallback,
            let wanted = state.wantedRevision, seen.orphans.isEmpty, !state.isServing,
            // The nodes of a retired instance become free when it gets no more requests.
            !state.retired.contains(where: { $0.takesTraffic && $0.role.isEngine })
        else { return }
        let candidates = nodes.candidates()
        let holdings = nodes.holdings(on: candidates)
        let deadEnds = deployment.profile.roles.compactMap { deadEnd(of: $0.role, holdings) }
        guard !deadEnds.isEmpty else { return }
        func fits(_ other: Deployment, on candidates: [Candidate]) -> Bool {
            let plan = situation.schedule(other, on: candidates, keeping: holdings)
            return holdings.missingRoles(in: plan, of: other.profile).isEmpty
        }
        let fallbacks = deployment.fallbacks.indices.compactMap(deployment.fallingBack)
        let sound = candidates.treating(.avoided, as: .unusable)
        // A suspect is worth a try only if no node is known to be at fault.
        let triesSuspects = !deadEnds.contains(.faultyNode)
        if let fallback = fallbacks.first(where: { fits($0, on: sound) })
            ?? fallbacks.first(where: { triesSuspects && fits($0, on: candidates) })
        {
            next.switchOver(to: fallback, by: .fallback(of: wanted.number), stamp)
        } else if state.isFallback, triesSuspects, fits(wanted.deployment, on: candidates) {
            next.switchOver(to: wanted.deployment, by: .retry(of: wanted.number), stamp)
        }
    }

    /// Nil while a group of the role runs, or has something left to try. Only an operator ends a fallback that serves, so it
    /// must not begin while the nodes are only late. If no engine has survived, as after a power cut, the nodes get as much
    /// time as the way back would cost.
    private func deadEnd(of role: Role, _ holdings: Holdings) -> DeadEnd? {
        let launched = state.instances.filter { $0.role == role }
        guard let plan = state.plan, !launched.isEmpty || state.isFallback,
            !launched.contains(where: \.isCurrent)
        else {
            return nil
        }
        let load = launched.compactMap { state.expectedLoad(of: $0.name) }.max() ?? .zero
        guard seen.hasSurvivor || situation.hasPassed(max(timing.planGrace, load), seen.leadsFor)
        else {
            return nil
        }
        if holdings.missingRoles(in: plan, of: deployment.profile).contains(role) {
            return .noNodes
        }
        let ends = plan.groups.filter { $0.role == role && state.isWanted($0.name) }.map(deadEnd)
        guard !ends.isEmpty, !ends.contains(nil) else { return nil }
        return ends.contains(.unexplained) ? .unexplained : .faultyNode
    }

    /// The first failure, and two restarts that did not help.
    private static let leastFailures = 3

    private func deadEnd(of group: Assignment) -> DeadEnd? {
        let series = state.record(of: group.name).series
        let found = seen[group.name].gate.examination
        // By then, each node has had its turn to be replaced.
        let gateLimit = timing.obstacleLimit * (group.nodes.count + 1)
        if series.count >= max(timing.restartBudget, Self.leastFailures)
            || found?.blockedFor.values.contains(where: { $0 >= gateLimit }) ?? false
        {
            return state.hasServed(group.name) ? .unexplained : nil
        }
        // An error that the node has had as a spare will not pass by waiting.
        let isKnown = found?.obstacles.contains { obstacle in
            let level = obstacle.node.flatMap(state.impairment)?.level
            return level == .unfit || level == .fault && obstacle.check == .dies
        }
        if found?.blamedFor.values.contains(where: { $0 >= timing.unresponsiveAfter }) ?? false
            || isKnown ?? false
        {
            return .faultyNode
        }
        guard let suspect = series.blamedNode, group.nodes.contains(suspect),
            state.hasServed(group.name)
        else { return nil }
        // A group that crashes so soon after each load is down for about half of the time.
        let last = series.failures.suffix(Self.leastFailures).map(\.time)
        let load = state.expectedLoad(of: group.name) ?? .zero
        let crashesOften =
            last.count == Self.leastFailures && last[last.count - 1] - last[0] < load * 5
        return series.count >= Self.leastFailures || crashesOften ? .faultyNode : nil
    }
}

extension ReplicatedState {
    /// Makes a plan the agreed one. An instance that runs exactly what the plan wants belongs to the plan's revision.
    public mutating func replan(_ plan: Plan, _ stamp: Stamp) {
        self.plan = plan
        for old in instances where old.revision < plan.revision {
            let isKept =
                old.isRetired
                ? deployment.map {
                    $0.profile.hasCommand(for: old.assignment) && $0.keeps(old.assignment)
                } ?? false
                : plan.group(old.name) == old.assignment
            if isKept { update(old.id) { $0.revision = plan.revision } }
        }
        let nodes = plan.names.map {
            LedgerEvent.GroupNodes(group: $0, nodes: plan.group($0)?.nodes ?? [])
        }
        note(stamp, .planned(plan.epoch, nodes))
    }
}

extension WallTime {
    /// The time without its milliseconds, so that a repeated message does not change when two clocks drift.
    public var second: WallTime {
        WallTime(
            millisecondsSinceEpoch: millisecondsSinceEpoch - (millisecondsSinceEpoch % 1000 + 1000)
                % 1000)
    }
}
