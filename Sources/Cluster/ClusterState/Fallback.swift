// What the state keeps about a fallback. Reconcile/FallbackRules.swift decides when one begins and ends.

public import Base
public import Planning
import Profiles
import Supervision

/// What the time of the return depends on.
public struct FallbackRecord: Codable, Hashable, Sendable {
    /// The returns in a row from a serving fallback that was soon needed again.
    public internal(set) var failedReturns = 0
    /// Since when the wanted deployment fits on the usable nodes. Nil while it does not.
    public internal(set) var fitsSince: LogTime?
    /// The launch with which the wanted revision was given up. Nil if that revision may return by itself.
    public internal(set) var givenUp: InstanceID?
    /// When the leader last changed to a fallback or back.
    var changedAt: LogTime?

    /// Whether no return is planned, because it would only cost another outage.
    public var stays: Bool { givenUp != nil || failedReturns >= Limits.failedReturns }

    /// The nodes have changed, so one more return is worth a try.
    mutating func noteOtherNodes() { failedReturns = min(failedReturns, Limits.failedReturns - 1) }
}

/// When the wanted deployment returns.
public struct ReturnTimes: Hashable, Sendable {
    /// The time for a return that interrupts nothing.
    let withoutInterruption: LogTime
    /// From this time on, the return may interrupt the service in a minute without requests.
    public let earliest: LogTime
    /// From this time on, the return no longer waits for such a minute.
    public let latest: LogTime
}

extension ReplicatedState {
    /// Nil unless a fallback runs that will end by itself. Each failed return doubles the wait until `latest`.
    public var returnTimes: ReturnTimes? {
        guard isFallback, let since = fallback.fitsSince, let wanted = wantedRevision?.deployment else { return nil }
        let load = wanted.profile.roles.compactMap { expectedLoad(of: $0.role.group(0)) }.max()
        let wait = Limits(timing, load: load).fallback
        let backoffFactor: Int = 1 << min(fallback.failedReturns, Limits.failedReturns)
        let begin = since + wait * (backoffFactor - 1)
        return ReturnTimes(withoutInterruption: begin, earliest: begin + timing.returnHold, latest: begin + wait)
    }

    /// The launch of the wanted deployment whose failure keeps the fallback. Nil while a return may follow.
    public var launchThatKeepsFallback: InstanceID? {
        if let givenUp = fallback.givenUp { return givenUp }
        guard fallback.stays, let lastReturn = revisions.last(where: { !isFallback($0) }) else { return nil }
        let failed = groups.filter { $0.ends.hasFailure(ofRevision: lastReturn.number) }
        guard let worst = failed.max(by: { $0.failures < $1.failures }) else { return nil }
        return worst.lastFailure.map { InstanceID(worst.name, $0.generation) }
    }

    /// The fallback whose engines answer the requests. It may do so while the next revision loads.
    public var servingFallback: Deployment? {
        let workers = workers
        guard workers.canServe else { return nil }
        return revisions.last { revision in
            workers.contains { $0.revision == revision.number } && isFallback(revision)
        }?.deployment
    }

    /// Whether an instance belongs to a fallback that has ended, while no engine takes new requests.
    public func isFallbackThatBlocksService(_ instance: Instance) -> Bool {
        isWanted && !isFallback && !isServing && revisions.contains { $0.number == instance.revision && isFallback($0) }
    }

    /// Whether the revision in force has ended a fallback that served.
    public var isPlannedReturn: Bool {
        if case .retry = revisions.last?.author { !strategy.isAtOnce } else { false }
    }

    /// Whether `new` only turns `returnsFromFallback` off. Any other `apply` ends a fallback.
    public func keepsFallback(_ new: Deployment) -> Bool {
        guard isFallback, var wanted = wantedRevision?.deployment, wanted != new else {
            return false
        }
        wanted.policy.returnsFromFallback = false
        return wanted == new
    }

    /// The number of failed returns if a fallback is needed now.
    private func failedReturns(at time: LogTime) -> Int {
        let isSoon = fallback.changedAt.map { time - $0 < Limits.failureMemory } ?? false
        if !isSoon, revisions.last?.isGood == true { return 0 }
        guard isPlannedReturn else { return fallback.failedReturns }
        // A return that the launch gate has stopped costs nothing, and the gate sees when the obstacle is gone.
        let isCostly = !isServing || groups.contains { hasFailed($0.name) }
        return isCostly ? fallback.failedReturns + 1 : max(fallback.failedReturns, 1)
    }

    /// Changes to a fallback of the wanted revision, or back to that one. If nothing serves, all groups change at once.
    mutating func switchOver(to new: Deployment, _ stamp: Stamp) {
        guard let wanted = wantedRevision else { return }
        let hopeless = (plan?.names ?? []).filter { restartRule(of: $0).condemnsLaunch }
        if !isFallback {
            fallback.givenUp = hopeless.first.map { record(of: $0).id }
            fallback.failedReturns = hopeless.isEmpty ? failedReturns(at: stamp.time) : 0
        }
        let isReturn = new == wanted.deployment
        let author: Revision.Author = isReturn ? .retry(of: wanted.number) : .fallback(of: wanted.number)
        if isServing {
            add(new, by: author, Strategy(mayInterrupt: isReturn || wanted.strategy.mayInterrupt), stamp)
        } else {
            hurry { _ in true }
            add(new, by: author, .atOnce, stamp)
        }
        // The next variant may have a group with the same name, which gets its own attempts.
        for record in groups where record.isGivenUp || hopeless.contains(record.name) {
            update(record.name) { $0.revive() }
        }
    }

    /// Changes to a fallback of the wanted revision. Groups that must end finish their requests.
    mutating func fallBack(to index: Int, _ stamp: Stamp) {
        guard let wanted = wantedRevision, let new = wanted.deployment.fallingBack(to: index) else {
            return
        }
        add(new, by: .fallback(of: wanted.number), Strategy(), stamp)
    }

    /// Lets a fallback continue under a new wanted revision that has it too.
    mutating func stay(on fallback: Profile?, _ stamp: Stamp) {
        if let index = deployment?.fallbacks.firstIndex(where: { $0 == fallback }) {
            fallBack(to: index, stamp)
        }
    }
}

extension Deployment {
    /// What may run if this deployment is wanted, the best first.
    var variants: [Deployment] { [self] + fallbacks.indices.compactMap(fallingBack) }
}
