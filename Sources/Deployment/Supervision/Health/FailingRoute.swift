// Finds the side of a failing route that is to blame. The rules stand in the order of the strength of their evidence.

import Base

/// A route with a failure streak, and the other routes through its engines.
struct FailingRoute {
    private typealias Sibling = (route: CanaryRoute, test: RouteTest)

    let route: CanaryRoute
    let streak: RouteTest.FailureStreak
    let canary: Canary
    let now: Instant

    /// Nil while other routes may still show which side is to blame.
    var blame: RouteTest.Blame? {
        guard let suspect else { return nil }
        // An engine that works for its users is not to blame, whatever the other routes suggest.
        if suspect.engine == streak.last.working, let other = route.engines.first(where: { $0 != suspect.engine }) {
            return streak.blame ?? .init(other, .unexplained)
        }
        return suspect
    }

    private var suspect: RouteTest.Blame? {
        if streak.last.isDirect { return streak.blame }
        let siblings: [Sibling] = canary.siblings(of: route).compactMap { other in
            canary.tests[other].map { (route: other, test: $0) }
        }
        if let prefill = route.prefill { return suspectInPair(prefill: prefill, siblings) }
        if route.isEntry {
            // A router also fails when its engines do, so they must have passed since.
            let areEnginesTested = !siblings.isEmpty && siblings.allSatisfy { $0.test.resultAt > streak.since }
            guard areEnginesTested, canary.areEnginesIdle(at: now) else { return nil }
        }
        return .init(route.generator, .alone)
    }

    private func suspectInPair(prefill: ShardID, _ siblings: [Sibling]) -> RouteTest.Blame? {
        func otherTests(of engine: ShardID) -> [RouteTest] {
            siblings.filter { $0.route.engines.contains(engine) }.map(\.test)
        }
        // A fault of one DP rank does not show on the others, so only a pass on the failing rank counts.
        let decodeServes = otherTests(of: route.generator).contains { test in
            let passedAt = test.passedAt[streak.call.rank] ?? .zero
            return test.streak == nil && passedAt > streak.since
        }
        if decodeServes { return .init(prefill, .otherServes) }

        let awaitsComparison = siblings.contains { $0.test.askedSlot != nil }
        if awaitsComparison, now - streak.since < CanaryCall.longestWait { return nil }

        let prefillServes = otherTests(of: prefill).contains { $0.outcome == .passed && $0.resultAt > streak.since }
        if prefillServes { return .init(route.generator, .otherServes) }

        let failingWithAll = route.engines.filter { engine in
            let tests = otherTests(of: engine)
            return !tests.isEmpty && tests.allSatisfy { $0.streak != nil }
        }
        if failingWithAll.count == 1, streak.blame?.evidence != .neverScheduled {
            return .init(failingWithAll[0], .failsWithAll)
        }
        return suspectWithoutComparison(prefill: prefill)
    }

    /// The other routes show nothing. An engine is more likely at fault if it fails its probes, or has never passed.
    private func suspectWithoutComparison(prefill: ShardID) -> RouteTest.Blame {
        let neverPassed = canary.sides(of: route).filter { !$0.hasPassed }.map(\.engine)
        let awaitingTest = neverPassed.filter(\.awaitsTest)
        let isEvidenceWeak = [nil, .reportsError, .computesWrongToken].contains(streak.blame?.evidence)
        if awaitingTest.count == 1, isEvidenceWeak { return .init(awaitingTest[0].shard, .neverPassed) }
        if let blame = streak.blame { return blame }
        let failingProbes = canary.sides(of: route).map(\.engine).filter(\.failsProbe)
        let doubtful = [failingProbes, neverPassed].first { $0.count == 1 }
        return .init(doubtful?[0].shard ?? prefill, .unexplained)
    }
}
