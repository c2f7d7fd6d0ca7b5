// An operator's change is *on trial* until it is good. It is rolled back when a group has used up the attempts that
// `attempts(of:)` gives it, or when the launch gate allows none.

import Base
import Doctor
import Planning
import Profiles
import Supervision

struct Rollback: Rules {
    let situation: Situation

    private typealias Evidence = (id: InstanceID, reason: EndReason)

    /// Marks the revision in force as proven, and later as good.
    func promote(_ next: inout ReplicatedState) {
        let last = state.revisions.count - 1
        guard !state.revisions[last].isGood, state.plan?.revision == state.revision,
            state.running.allSatisfy(hasHadItsTurn), !plannedGroups.contains(where: awaitsSuccessor),
            !awaitsCauseOfFailure
        else { return }
        let servingByRole = deployment.profile.counts.filter { $0.groups > 0 }.map { count in
            state.instances.filter { $0.takesTraffic && $0.role == count.role && $0.revision == state.revision }
        }
        guard servingByRole.allSatisfy({ $0.contains { hasAnswered($0) || seen.isUnverified } }) else { return }
        next.revisions[last].isProven = true
        next.revisions[last].isGood = servingByRole.allSatisfy { $0.contains(where: hasPassedTrial) }
    }

    /// Whether the group of an instance runs the change, or keeps failing with it.
    private func hasHadItsTurn(_ instance: Instance) -> Bool {
        if instance.stage == .withdrawn { return true }
        guard instance.revision == state.revision else { return state.haveSuccessorsUsedBudget(instance) }
        return !instance.isPending || state.record(of: instance.name).isFailing
    }

    /// Whether the old instance of a group has ended first, and its successor has not had an attempt yet.
    private func awaitsSuccessor(_ group: Assignment) -> Bool {
        let record = state.record(of: group.name)
        guard record.needsTest, !record.hasCurrent, !record.isFailing else { return false }
        return state.isWanted(group.name) && !hasFailedOrIsBlocked(group)
    }

    /// The trial has a deadline, because short stalls, a bad path or an absent agent may hide steady service for ever.
    private func hasPassedTrial(_ instance: Instance) -> Bool {
        let verdict = seen[instance].verdict
        guard hasAnswered(instance), verdict.answers == .yes, seen[instance].badTime.isLow else { return false }
        if let time = verdict.steadyFor, situation.hasPassed(timing.settleAfter, time) { return true }
        // A new finding may still add bad time, and roll the change back.
        let time = verdict.isHealthy ? timeOnTrial(instance) : min(timeOnTrial(instance), seen[instance].failingFor)
        return situation.hasPassed(Limits(timing).trial, time)
    }

    /// A failure says nothing about the change if a node of the group or of a partner goes out of reach at about that
    /// time. A stopped agent counts too, because a shutdown stops the agent and the engine in any order.
    func excuseFailures(_ next: inout ReplicatedState) {
        for record in state.groups where record.ends.trialFailures > 0 {
            // The change itself may end the agents, for example by using all memory.
            guard record.failures <= max(timing.restartBudget, Limits.failuresOnSameNodes) else { continue }
            for needed in state.instances where needed.name == record.name || needed.isPartner(of: record.name) {
                let margin = state.limits(of: needed.name).consequences
                // A failed successor has no row after its predecessor is reinstated.
                let failedOn = needed.name == record.name ? record.lastFailure?.cause.node : nil
                for node in needed.nodes + [failedOn] {
                    guard let node, let absence = seen.absences[node] else { continue }
                    let lostAt = stamp.time + (.zero - absence.duration)
                    next.update(record.name) { $0.ends.excuseFailures(within: margin, of: lostAt) }
                }
            }
        }
    }

    func rollBack(_ next: inout ReplicatedState) {
        guard state.hasTrial, let plan = state.plan, plan.revision == state.revision else { return }
        if let failed = state.fallback.givenUp, let reason = state.record(of: failed.group).lastFailure?.cause.reason {
            return next.rollBack(failed: failed, reason, stamp)
        }
        for group in plan.groups where state.isWanted(group.name) {
            guard let evidence = failure(of: group) ?? obstacle(to: group) else { continue }
            next.rollBack(failed: evidence.id, evidence.reason, stamp)
            return
        }
    }

    /// Whether a group of this role shows that the revision in force can serve.
    private func works(_ role: Role) -> Bool {
        state.current.contains {
            $0.role == role && $0.revision == state.revision && hasAnswered($0)
        }
    }

    /// Whether the rollout cannot go on without the successor of an unchanged group, as at the limit of MemFabric.
    private func isPrerequisite(_ group: Assignment) -> Bool {
        guard group.role.isEngine, let old = state.servingPredecessor(of: group.name) else { return false }
        guard !state.isOnTrial(group), !state.isOptional(old), !hasHealthyPeer(group.name) else { return false }
        // A peer may lack its verdict for a moment.
        guard state.plannedPeers(of: group.name).allSatisfy(keepsFailing) else { return false }
        return state.workers.contains { $0.revision != state.revision }
    }

    /// The last failure of a group, if it shows that the change is bad, or cannot go on.
    private func failure(of group: Assignment) -> Evidence? {
        let record = state.record(of: group.name)
        if isPrerequisite(group), let cause = record.causeOfLatest, cause.isFailure, !mayHaveLostNode(group.name) {
            if certain(record.failures, last: cause) >= timing.restartBudget { return (record.id, cause.reason) }
        }
        let mayBeDueToChange = record.ends.trialFailures > 0 || (record.isGivenUp && state.isOnTrial(group))
        guard mayBeDueToChange, let last = record.lastFailure else { return nil }
        // A group whose old instance is reinstated would be given up only after its next retirement.
        if last.generation > record.generation, state.restartRule(of: group.name).givesUp {
            return (InstanceID(group.name, last.generation), last.cause.reason)
        }
        guard let cause = record.causeOfLatest, cause.isFailure,
            let failed = state.instance(record.id), let attempts = attempts(of: failed, after: cause)
        else { return nil }
        let failures = certain(record.ends.trialFailures, last: cause)
        guard record.isGivenUp || failures >= attempts, !mayHaveLostNode(group.name) else { return nil }
        return (record.id, cause.reason)
    }

    /// An exit that fits a shutdown counts only when another failure has followed. Its node may still go out of reach.
    private func certain(_ failures: Int, last cause: EndCause) -> Int {
        failures - (cause.reason.mayBeShutdown ? 1 : 0)
    }

    /// How many failures of a group condemn the change. Nil if the group has a fault of its own.
    private func attempts(of failed: Instance, after cause: EndCause) -> Int? {
        let failingGroups = state.groups.count {
            $0.name.role == failed.role && $0.ends.trialFailures > 0 && !$0.failedBeforeChange
                && !mayHaveLostNode($0.name)
        }
        if works(failed.role) { return failingGroups > 1 ? 1 : nil }
        if state.record(of: failed.name).failedBeforeChange {
            // The other engines of the role get the change too, and decide. The last router is never replaced.
            if failed.role.isEngine, state.current.contains(where: { $0.role == failed.role }) { return nil }
            return cause.reason.isHang && !hasAnswered(failed) ? 2 : timing.restartBudget
        }
        let failsTests = !hasAnswered(failed) || cause.reason.isHang
        let isOfHardware = state.record(of: failed.name).ends.needsOtherNode
        return failsTests && !isOfHardware && state.isOnTrial(failed.assignment) ? 1 : 2
    }

    /// The finding of the launch gate that has kept the change from starting for too long. A change may wait for its
    /// weights or its software only while the old groups serve.
    private func obstacle(to group: Assignment) -> Evidence? {
        let finding = seen[group.name].gate.obstacles.first { !state.isOfRunningEngine($0) }
        guard let finding, state.isOnTrial(group) || isPrerequisite(group) else { return nil }
        guard gateBlamesChange(of: group) else { return nil }
        let record = state.record(of: group.name)
        let rank = finding.node.flatMap(group.rank) ?? .master
        let problem = RankProblem(RankPlace(rank, on: group.nodes[rank.value]), .exited, .launchFailed(finding.text))
        return (InstanceID(group.name, record.nextGeneration), .rankFailed(problem))
    }

    private func gateBlamesChange(of group: Assignment) -> Bool {
        let record = state.record(of: group.name)
        let stillRuns = record.hasCurrent || state.servingPredecessor(of: group.name) != nil
        if stillRuns { return isBlockedTooLong(group) }
        let isPeerLaunched = state.current.contains { $0.role == group.role && $0.revision == state.revision }
        let hasOwnFault = record.failedBeforeChange && hasHealthyPeer(group.name)
        if isPeerLaunched || hasOwnFault { return false }
        if isBlockedTooLong(group) { return true }
        // A launch shows that the weights were there. After a boot, they may be mounted late.
        let wasLaunched = state.latest(of: group.name)?.revision == state.revision
        return !state.isServing && !wasLaunched
            && seen[group.name].gate.obstacles.contains(where: \.isAboutWeightsOrVersions)
    }
}

extension ReplicatedState {
    /// Whether an operator's change is not good yet, and an earlier revision could return.
    public var hasTrial: Bool {
        guard let wanted = wantedRevision, let lastGood, lastGood.number < wanted.number else {
            return false
        }
        switch wanted.author {
        case .order: return true
        // The restored change was itself on trial.
        case .undo: return !lastGood.isGood
        case .file, .fallback, .retry: return false
        }
    }

    /// Whether a group has its launch from the change on trial.
    func isOnTrial(_ group: Assignment) -> Bool {
        guard hasTrial, let lastGood else { return false }
        let goodFallbacks = revisions.filter { $0.isGood && $0.number > lastGood.number }.map(\.deployment)
        return !(lastGood.deployment.variants + goodFallbacks).contains { $0.runsTheSame(group) }
    }

    /// Whether the change on trial may have caused the failure of an instance. A changed engine can crash its partners
    /// too.
    func judgesChange(_ failed: Instance) -> Bool {
        guard hasTrial, failed.revision == revision else { return false }
        if isOnTrial(failed.assignment) { return true }
        return failed.takesTraffic && failed.role.isEngine && workers.contains { isOnTrial($0.assignment) }
    }

    /// Makes `lastGood` the wanted revision again. The failures of the change count against no node.
    fileprivate mutating func rollBack(failed: InstanceID, _ reason: EndReason, _ stamp: Stamp) {
        guard let good = lastGood, let bad = wantedRevision else { return }
        // The old key may have leaked. If the key is the only change, nothing can go back.
        let restored = good.deployment.keepingKey(of: bad.deployment)
        let changesOnlyKey = restored != good.deployment && restored == bad.deployment
        guard !changesOnlyKey else { return }
        for record in groups where !record.failedBeforeChange {
            guard let first = record.ends.all.first(where: { $0.isOnTrial && !$0.isBeforeChange }) else { continue }
            removeSuspicions(at: stamp.time) {
                $0.cause == .failures(of: record.name) && $0.since >= first.time
            }
        }
        for index in revisions.indices where revisions[index].number > good.number {
            let hasBadChange = revisions[index].number >= bad.number || revisions[index].deployment == bad.deployment
            if hasBadChange { revisions[index].isProven = false }
        }
        let fallback = servingFallback?.profile
        add(
            restored, by: .undo(of: bad.number, failed, reason),
            Strategy(mayBorrow: bad.strategy.mayBorrow, mayInterrupt: bad.strategy.mayInterrupt),
            stamp)
        reviveAll()
        stay(on: fallback, stamp)
    }
}

extension Instance {
    /// Whether that group is an engine, and may need this instance for an answer.
    fileprivate func isPartner(of group: GroupName) -> Bool {
        group.role?.isEngine == true && role != group.role && role != .router
    }
}
