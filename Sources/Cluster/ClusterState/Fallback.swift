// What the state keeps about a fallback. Reconcile/FallbackRules.swift decides when one begins and ends.

public import Base
public import Planning
import Profiles
import Supervision

/// What the time of the return depends on.
public struct FallbackRecord: Codable, Hashable, Sendable {
    /// The returns in a row after which the fallback was soon needed again.
    public internal(set) var failedReturns = 0
    /// Since when the wanted deployment fits on the usable nodes. Nil while it does not.
    public internal(set) var fitsSince: WallTime?
    /// The launch with which the wanted revision was given up. Nil if that revision may return by itself.
    public internal(set) var givenUp: InstanceID?
}

/// When the wanted deployment returns, by the clock of the leader.
public struct ReturnTimes: Hashable, Sendable {
    /// The time for a return that interrupts nothing.
    let withoutInterruption: WallTime
    /// From this time on, the return may interrupt the service in a minute without requests.
    public let earliest: WallTime
    /// From this time on, the return no longer waits for such a minute.
    public let latest: WallTime
}

extension ReplicatedState {
    /// A return costs one load, so the fallback may first serve for the time of this many loads.
    private static let loadsBeforeReturn = 10
    /// How often failed returns may double the wait.
    private static let returnDoublingLimit = 3

    /// Nil unless a fallback runs that will end by itself. Each failed return doubles the wait until `latest`.
    public var returnTimes: ReturnTimes? {
        guard isFallback, let since = fallback.fitsSince, let wanted = wantedRevision?.deployment else { return nil }
        let load = wanted.profile.roles.compactMap { expectedLoad(of: $0.role.group(0)) }.max()
        let wait = max(timing.returnHold, (load ?? .zero) * Self.loadsBeforeReturn)
        let backoffFactor: Int = 1 << min(fallback.failedReturns, Self.returnDoublingLimit)
        let begin = since + wait * (backoffFactor - 1)
        return ReturnTimes(withoutInterruption: begin, earliest: begin + timing.returnHold, latest: begin + wait)
    }

    /// The fallback whose engines answer the requests. It may do so while the next revision loads.
    public var servingFallback: Deployment? {
        let workers = workers
        guard workers.canServe else { return nil }
        return revisions.last { revision in
            workers.contains { $0.revision == revision.number } && isFallback(revision)
        }?.deployment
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

    /// Changes to a fallback of the wanted revision, or back to that one. If nothing serves, all groups change at once.
    mutating func switchOver(to new: Deployment, _ stamp: Stamp) {
        guard let wanted = wantedRevision, let last = revisions.last else { return }
        if !isFallback {
            let hasReturnFailed = isOwnRevision && stamp.time - last.time < FailureSeries.memory
            fallback.failedReturns = hasReturnFailed ? fallback.failedReturns + 1 : 0
            fallback.givenUp = plan?.names.first { restartRule(of: $0).givesUp }.map { record(of: $0).id }
        }
        fallback.fitsSince = nil
        let isReturn = new == wanted.deployment
        let author: Revision.Author = isReturn ? .retry(of: wanted.number) : .fallback(of: wanted.number)
        if isServing {
            add(new, by: author, Strategy(mayInterrupt: isReturn || wanted.strategy.mayInterrupt), stamp)
        } else {
            hurry { _ in true }
            add(new, by: author, .atOnce, stamp)
        }
        for index in groups.indices { groups[index].isGivenUp = false }
    }

    /// Changes to a fallback of the wanted revision. Groups that must end finish their requests.
    mutating func fallBack(to index: Int, _ stamp: Stamp) {
        guard let wanted = wantedRevision, let new = wanted.deployment.fallingBack(to: index) else {
            return
        }
        fallback.fitsSince = nil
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
