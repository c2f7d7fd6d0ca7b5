// Finds the smallest part that explains the recent results of a failing route and of its siblings. The rules stand in
// the order of the strength of their evidence.

import Base

/// A route whose tests fail, and the other routes through its engines.
struct FailingRoute {
    let route: CanaryRoute
    let episode: Episode
    let canary: Canary
    let now: Instant

    /// Nil while other routes may still show which side is to blame.
    var blame: Blame? {
        if episode.last.isDirect { return episode.last.blame }
        // A node that was silent explains the failure only if nothing speaks against the partner.
        let doubtful = canary.sides(of: route).map(\.engine).filter {
            $0.silentNode != nil || $0.failsProbe || otherTests(of: $0.shard).contains(where: \.results.isFailing)
        }
        if doubtful.count == 1, doubtful[0].silentNode != nil { return Blame(doubtful[0].shard, .alone) }
        if let prefill = route.prefill { return blameInPair(prefill: prefill) }
        if route.isEntry {
            // A router also fails when its engines do, so they must have passed a test that began later.
            let tests = canary.siblings(of: route).compactMap { canary.tests[$0]?.results }
            let mayFollowEngines = tests.contains {
                !$0.hasPassed(after: episode.since) || $0.isFailing || (episode.isRelapse && $0.past != nil)
            }
            // Users may explain a late answer, but no error.
            let areEnginesFree =
                episode.last.isFinal ? tests.allSatisfy { $0.outcome == .passed } : canary.areEnginesIdle(at: now)
            guard !tests.isEmpty, !mayFollowEngines, areEnginesFree else { return nil }
        }
        return Blame(route.generator, .alone)
    }

    /// What is told about the engine that has the blame.
    func finding(against subject: Subject, _ blame: Blame) -> CanaryFinding {
        var finding = CanaryFinding(episode, on: route, blame.evidence)
        finding.silentNode = subject.engine.silentNode
        let losesOutput = episode.last.sign == .losesOutput && blame.engine == route.generator
        if subject.engine.failsProbe || losesOutput { finding.hasOwnSigns = true }
        // An engine whose users get tokens does not stall as a whole.
        let servesUsers =
            finding.isGuess ? subject.hasTokens(at: now) : canary.sides(of: route).allSatisfy(\.engine.answersUsers)
        let hitsUsersToo = finding.symptom.isWrongText || episode.last.isDirect
        if isOfPath(blame) || (servesUsers && !hitsUsersToo) { finding.isPartial = true }
        return finding
    }

    /// Whether the finding can end that engine. Errors on one path cannot, and nor can a long test that it has never
    /// passed.
    func counts(_ finding: CanaryFinding, against subject: Subject, _ blame: Blame) -> Bool {
        if episode.call.kind.isLong, !canary.key.trustsLongTests(subject.engine) { return false }
        return finding.isGuess || !isOfPath(blame)
    }

    /// Whether both engines work with other partners.
    private func isOfPath(_ blame: Blame) -> Bool { blame.evidence == .otherServes && servesOthers(blame.engine) }

    private func otherTests(of engine: ShardID) -> [RouteTest] {
        canary.siblings(of: route).filter { $0.engines.contains(engine) }.compactMap { canary.tests[$0] }
    }

    /// Whether an engine does with another partner what fails on this route.
    func servesOthers(_ engine: ShardID) -> Bool {
        let isOfConnection = episode.last.blame?.evidence == .unreachable
        // A fault of one DP rank, or of long prompts, does not show in other tests.
        let kinds = isOfConnection ? [TestKind(slot: 0)] : [episode.first, episode.call.kind]
        let hasTokens = canary.subjects[engine]?.hasTokens(at: now) == true
        return otherTests(of: engine).contains { test in
            guard !test.results.isFailing else { return false }
            if isOfConnection, hasTokens, test.results.outcome == .saturated { return true }
            return kinds.contains {
                let rank = engine == route.generator ? $0.rank : nil
                return test.results.hasPassed(after: episode.since, rank: rank, isLong: $0.isLong)
            }
        }
    }

    private func blameInPair(prefill: ShardID) -> Blame? {
        if servesOthers(route.generator) { return Blame(prefill, .otherServes) }
        let awaitsComparison = route.engines.flatMap(otherTests).contains { $0.asked != nil }
        if awaitsComparison, now - episode.since < CanaryCall.longestWait { return nil }
        if servesOthers(prefill) { return Blame(route.generator, .otherServes) }

        let suspect = engineThatFailsWithAll.map { Blame($0, .failsWithAll) } ?? suspectBySigns(prefill: prefill)
        // An engine that works for its users is not to blame for a timeout.
        guard episode.last.working == [suspect.engine] else { return suspect }
        return episode.last.blame ?? Blame(suspect.engine == prefill ? route.generator : prefill, .unexplained)
    }

    private var engineThatFailsWithAll: ShardID? {
        let engines = route.engines.filter { engine in
            let tests = otherTests(of: engine)
            return !tests.isEmpty && tests.allSatisfy(\.results.isFailing)
        }
        return engines.count == 1 && episode.last.blame?.evidence != .neverScheduled ? engines[0] : nil
    }

    /// The other routes show nothing. An engine is more likely at fault if it fails its probes, or has never passed.
    private func suspectBySigns(prefill: ShardID) -> Blame {
        let last = episode.last
        // A rank also admits nothing while it cannot reach prefill. Then no other rank can either.
        if last.sign == .admitsNothing, episode.isPartial || last.working == [prefill] {
            return Blame(route.generator, .alone)
        }
        let neverPassed = canary.sides(of: route).filter { !$0.hasPassed }.map(\.engine)
        let awaitingTest = neverPassed.filter(\.awaitsTest)
        let isEvidenceWeak = [nil, .reportsError, .computesWrongToken].contains(last.blame?.evidence)
        if awaitingTest.count == 1, isEvidenceWeak { return Blame(awaitingTest[0].shard, .neverPassed) }
        if let blame = last.blame { return blame }
        let failingProbes = canary.sides(of: route).map(\.engine).filter(\.failsProbe)
        let doubtful = [failingProbes, neverPassed].first { $0.count == 1 }
        return Blame(doubtful?[0].shard ?? prefill, .unexplained)
    }
}
