// Which variant of the wanted deployment runs. A fallback runs while the wanted one cannot, and ends by itself.

import Base
import Doctor
import Planning
import Profiles
import Supervision

struct FallbackRules: Rules {
    let situation: Situation

    /// Nil if there is nothing to choose, or if the plan must change first.
    private var wanted: Deployment? {
        guard isPlanCurrent, seen.orphans.isEmpty,
            let wanted = state.wantedRevision?.deployment, !wanted.fallbacks.isEmpty
        else { return nil }
        return wanted
    }

    /// Whether each role gets a group on nodes that can start one.
    private func fits(_ variant: Deployment) -> Bool {
        let fitNodes = situation.nodes.candidates().excluding(fromPenalty: Candidate.unfitPenalty)
        let candidates = fitNodes.map { candidate -> Candidate in
            let isLost = seen.absences[candidate.node] != nil && !state.runsEngine(on: candidate.node)
            return isLost ? candidate.with(.unusable) : candidate
        }
        let holdings = situation.nodes.holdings(on: candidates)
        let plan = situation.schedule(variant, on: candidates, keeping: holdings)
        return holdings.missingRoles(in: plan, of: variant.profile).isEmpty
    }

    // MARK: - The begin

    /// If a role cannot run, the next variant that fits is tried. The wanted deployment follows the last fallback.
    func fallBack(_ next: inout ReplicatedState) {
        guard let wanted else { return }
        let serving = state.isFallback ? nil : state.servingFallback
        let isReturn = serving != nil
        // The nodes of a retired instance become free when it gets no more requests.
        let isDown = !state.isServing && !state.workers.contains(where: \.isRetired)
        guard isReturn || isDown else { return }
        guard roles.contains(where: { role in cannotRun(role, isReturn: isReturn) }) else { return }
        let variants = wanted.variants
        let index = variants.firstIndex(of: deployment) ?? 0
        var earlier = variants[..<index]
        // If nothing has ever served, the earlier fallbacks were given up too.
        if state.fallback.givenUp != nil { earlier = state.provenRevision > 0 ? earlier.dropFirst() : [] }
        let others = variants[(index + 1)...] + earlier
        if let variant = others.first(where: { $0 == serving }) ?? others.first(where: fits) {
            next.switchOver(to: variant, stamp)
        }
    }

    /// `isReturn`: a fallback still serves, so one failure is enough.
    private func cannotRun(_ role: Role, isReturn: Bool) -> Bool {
        let runs = state.current.contains {
            let isOfFallback = isReturn && $0.revision != state.revision
            return $0.role == role && !isOfFallback
        }
        // A new cluster waits for its nodes.
        let hasBegun = state.provenRevision > 0 || state.isFallback || state.instances.contains { $0.role == role }
        guard let plan = state.plan, !runs, hasBegun else { return false }
        // After a power cut, the nodes do not all boot at the same time.
        let lastBoot = state.groups.flatMap(\.ends.all).filter { $0.cause == .boot }.map(\.time).max()
        if let lastBoot, !isReturn, !situation.hasCome(lastBoot + state.limits(of: role.group(0)).lateBoot) {
            return false
        }
        if situation.nodes.holdings.missingRoles(in: plan, of: deployment.profile).contains(role) {
            return true
        }
        let groups = plan.groups.filter { $0.role == role && state.isWanted($0.name) }
        let hasFailed =
            isReturn
            ? groups.allSatisfy(hasFailedOrIsBlocked) || groups.contains(where: blocksReturn)
            : !groups.isEmpty && groups.allSatisfy(hasNoRepairLeft)
        return hasFailed && !groups.contains { mayHaveLostNode($0.name) }
    }

    /// The fallback ends only when all groups that take its nodes can start.
    private func blocksReturn(_ group: Assignment) -> Bool {
        state.isSuccessor(group) && hasFailedOrIsBlocked(group)
    }

    private func hasNoRepairLeft(_ group: Assignment) -> Bool {
        if state.record(of: group.name).isGivenUp { return true }
        if let taint = unfitNode(of: group) {
            if taint.nodeFinding != nil { return true }
            // The node may heal, and a fallback ends the other groups.
            return situation.hasCome(taint.since + state.limits(of: group.name).unfitNode)
        }
        let limit = Limits(timing).blockedLaunch(nodes: group.nodes.count)
        let isBlocked = seen[group.name].gate.longestBlock >= limit
        let failures = state.record(of: group.name).failures
        let isBudgetUsed = state.hasFailed(group.name) && failures >= timing.restartBudget
        guard isBlocked || isBudgetUsed else { return false }
        return state.isFallbackOrReturn || state.isLaunchProven(of: group.name)
    }

    // MARK: - The return

    /// Records since when the wanted deployment could return.
    func watchReturn(_ next: inout ReplicatedState) {
        guard state.isFallback, let wanted, !seen.isPreview else { return }
        let isAllowed = wanted.policy.returnsFromFallback && state.maintenance?.fallback == nil
        let isStarted = deployment.profile.roles.allSatisfy {
            (0..<$0.groups).map($0.role.group).contains(where: state.isWanted)
        }
        let hasNodes = fits(wanted)
        if !hasNodes, !mayLackOnlyAgents { next.fallback.noteOtherNodes() }
        let mayReturn = isAllowed && isStarted && hasNodes && !state.fallback.stays
        next.fallback.fitsSince = mayReturn ? state.fallback.fitsSince ?? stamp.time : nil
    }

    /// The restart of an agent is no change of the nodes.
    private var mayLackOnlyAgents: Bool {
        seen.absences.values.contains { $0.hostAnswers || min($0.duration, seen.leadsFor) < timing.stableView }
    }

    func returnToWanted(_ next: inout ReplicatedState) {
        guard let times = state.returnTimes, let wanted, !seen.isPreview else { return }
        if isLoadDue || isTimeToReturn(to: wanted, times) {
            next.switchOver(to: wanted, stamp)
        }
    }

    /// Whether the wanted deployment began to fit only after this fallback had begun.
    private var areNodesBack: Bool {
        guard let since = state.fallback.fitsSince, let begin = state.fallback.changedAt else {
            return false
        }
        return since - begin > timing.stableView
    }

    /// Whether a role of the fallback must load. A fallback that runs for failures first gets its own attempts.
    private var isLoadDue: Bool {
        let isProven = state.provenRevision == state.revision
        let isNeedless = areNodesBack && !state.isServing
        guard state.fallback.failedReturns == 0, isProven || isNeedless else { return false }
        return roles.contains { role in
            let runs = state.running.contains { $0.role == role && $0.stage != .withdrawn }
            let isBeingReplaced = state.retired.contains { $0.role == role }
            return !runs && !isBeingReplaced
        }
    }

    private func isTimeToReturn(to wanted: Deployment, _ times: ReturnTimes) -> Bool {
        guard state.isServing else { return false }
        if situation.hasCome(times.latest) { return true }
        if situation.hasCome(times.earliest), seen.isIdle { return true }
        guard situation.hasCome(times.withoutInterruption) else { return false }
        // Routers cannot change between mixed and separate roles while they run.
        guard wanted.profile.roles.map(\.role) == roles else { return false }
        return !Preview(of: [.apply(wanted)], in: situation.nodes).interrupts
    }
}

extension Rules {
    /// Whether the plan has left a group on a node where it cannot start.
    func hasUnfitNode(_ group: Assignment) -> Bool { unfitNode(of: group) != nil }

    fileprivate func unfitNode(of group: Assignment) -> Taint? {
        let obstacles = seen[group.name].gate.obstacles
        return state.taints.first { taint in
            guard taint.isProof, group.rank(of: taint.node) != nil else { return false }
            return taint.stuckShard != nil || obstacles.contains { $0.node == taint.node }
        }
    }

    /// Whether the first attempt of a group under the revision in force has come to nothing.
    func hasFailedOrIsBlocked(_ group: Assignment) -> Bool {
        state.hasFailed(group.name) || hasUnfitNode(group) || isBlockedTooLong(group)
    }
}
