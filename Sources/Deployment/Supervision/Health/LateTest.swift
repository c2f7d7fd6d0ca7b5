// Judges a test that has no answer yet. SGLang has more healthy waits than any list could name. So this file does not
// ask why the test waits. It asks whether the engines advance. If they do not, the test fails, and their other signs
// only say how strong that evidence is.

import Base

/// What an engine does while a test waits for it.
enum Activity: Comparable, Hashable, Sendable {
    /// It has a request, no token leaves it, and nothing works.
    case stalled
    /// No token leaves it. But something works, or its signs cannot be read.
    case unclear
    /// Tokens reach its users, or its passes advance.
    case advances
}

/// One late test, with the newest readings of its engines.
struct LateTest {
    /// The judgement of one engine.
    struct Side {
        let subject: Subject
        /// What the engine itself does.
        let own: Activity
        /// What speaks against it, unless it advances.
        var evidence = CanaryFinding.Evidence.unexplained
        /// What the engines do for which it may wait. Nil if it waits for none.
        var awaited: Activity?
        /// False if a sign is missing that could show work.
        var isConclusive = true

        var shard: ShardID { subject.engine.shard }
        var activity: Activity { max(own, awaited ?? own) }
    }

    let answer: CanaryAnswer
    let test: RouteTest
    let prefill: Subject?
    let generator: Subject
    /// The engines through which a later test has passed, with another partner. Their queues do not hold this one.
    let overtaken: [ShardID]
    /// The other prefill groups. Their prompts may fill the cache of decode.
    let otherPrefills: Activity
    let now: Instant

    /// Work counts for two examinations of the test.
    private var horizon: Instant { now.earlier(by: RouteTest.nextWait * 2) }
    private var rank: EngineSigns.Rank? { answer.generator.signs?[answer.call.rank] }

    var isQueuedInDecode: Bool { (rank?.queued ?? 0) > 0 }

    /// The engines that have not replied. Prefill comes first.
    var sides: [Side] {
        var generatorSide = judge(generator)
        guard let prefill, answer.prefill.reply == nil else {
            // The cache may have arrived only a moment ago.
            let isHandedOver = test.request?.hasAwaitedPrefill == true && generatorSide.evidence == .unexplained
            if isHandedOver { generatorSide.awaited = .advances }
            return [generatorSide]
        }
        var prefillSide = judge(prefill)
        guard answer.generator.reply == nil else { return [prefillSide] }
        generatorSide.awaited = activity(awaitedBy: generatorSide, prefill: prefillSide.own)
        if mayWaitForDecode(prefillSide) { prefillSide.awaited = generatorSide.activity }
        // An engine may have several tokenizers, so a later test can pass the one that holds this test.
        if prefillSide.awaited == nil, prefillSide.evidence == .unexplained, generator.processesWork(at: now) {
            prefillSide.awaited = .unclear
        }
        if generatorSide.awaited == nil, generatorSide.evidence == .unexplained, prefill.processesWork(at: now) {
            generatorSide.awaited = .unclear
        }
        return [prefillSide, generatorSide]
    }

    /// The failure of a test that may not wait any longer.
    func timeout(of sides: [Side]) -> TestFailure {
        let suspect = sides.suspect
        var failure = TestFailure(symptom: .timeout, blame: suspect.map { Blame($0.shard, $0.evidence) })
        let candidates = suspect.map { [$0] } ?? sides
        failure.isProof = candidates.contains { $0.activity == .stalled && $0.isConclusive }
        failure.working = sides.first { $0.own == .advances }?.shard
        if suspect?.evidence == .alone { failure.losingOutput = suspect?.shard }
        let hasPartnerReplied = answer.call.route.prefill != nil && sides.count == 1
        if let subject = suspect?.subject, failure.isDirect {
            failure.age = subject.progress.stillFor
        } else if hasPartnerReplied {
            failure.blame = .init(sides[0].shard, .otherAnswered)
        }
        failure.isDecodeStill = prefill != nil && generator.progress.isInPass && !generator.progress.isInUsualPass
        failure.isRankStalled = rank?.admitsNothing == true && generator.progress.showsAllRequests
        if failure.isRankStalled, let rank {
            // Earlier requests of the episode may have failed because of prefill.
            let stalledSince = (test.request?.began ?? now).notBefore(generator.progress.rankComputedAt[rank.number])
            failure.age = max(failure.age, now - stalledSince)
        }
        if sides.activity == .unclear, !failure.isRankStalled,
            let holder = sides.holder(isQueuedInDecode: isQueuedInDecode)
        {
            // The processes of an engine that passes other tests may explain the wait, but no long pass does.
            let passing = sides.first { overtaken.contains($0.shard) && $0.subject.processesWork(at: now) }
            let explaining = [suspect, holder].compactMap { $0 }.first { $0.own == .unclear } ?? passing ?? holder
            let work = explaining.subject.explanation(at: now)
            failure.work = work
            if work == .processesWork { failure.blame = failure.blame ?? Blame(holder.shard, .unexplained) }
        }
        // Decode also stands still while its queue waits for a prefill group that it cannot reach.
        let still = sides.filter(\.subject.progress.isStill)
        if still.count == 1, suspect == nil, sides.count == 2, rank?.admitsNothing != true {
            failure.blame = Blame(still[0].shard, .unexplained)
        }
        return failure
    }

    // MARK: - One engine

    private func judge(_ subject: Subject) -> Side {
        let engine = subject.engine
        if engine.isStopped, let blocked = engine.blocked {
            return Side(subject: subject, own: .stalled, evidence: blocked)
        }
        guard isReadable(subject) else { return judgeUnreadable(subject) }
        guard let evidence = evidence(against: subject) else {
            return Side(subject: subject, own: .advances)
        }
        // Passes without output may also serve requests that the metrics leave out.
        let isOutputLost = test.isAnswerOverdue && answer.generator.signs?.output != nil
        let isConclusive = evidence != .alone || isOutputLost
        let areProcessesWatched = engine.processWork != nil
        return Side(
            subject: subject, own: mayWork(subject, despite: evidence) ? .unclear : .stalled,
            evidence: evidence,
            isConclusive: isConclusive && areProcessesWatched)
    }

    private func judgeUnreadable(_ subject: Subject) -> Side {
        let progress = subject.progress
        let hasOutput = subject.engine.answersUsers || progress.hasOutput(since: horizon)
        if hasOutput || progress.hasComputed(since: horizon) {
            return Side(subject: subject, own: .advances)
        }
        guard subject.engine.failsProbe else {
            // An HTTP server that tokenizes cannot be read, and fails its probes only later.
            let evidence: CanaryFinding.Evidence = subject.processesWork(at: now) ? .unreachable : .unexplained
            return Side(subject: subject, own: .unclear, evidence: evidence, isConclusive: false)
        }
        let own: Activity = subject.processesWork(at: now) ? .unclear : .stalled
        return Side(subject: subject, own: own, evidence: .unreachable, isConclusive: false)
    }

    /// What shows that the engine does nothing for this test. Nil if it advances.
    private func evidence(against subject: Subject) -> CanaryFinding.Evidence? {
        let progress = subject.progress
        let isPrefill = subject.engine.role == .prefill
        let computes = progress.hasComputed(since: horizon, rank: isPrefill ? nil : answer.call.rank)
        // The output is that of all DP ranks. It counts unless the counters show that this one stands still.
        let mayCompute = isPrefill || computes || progress.isStill || progress.isBlind
        if progress.hasOutput(since: horizon), mayCompute {
            return nil
        }
        if subject.isFrozen { return subject.engine.blocked ?? .frozen }
        if isPrefill { return evidence(againstPrefill: subject, computes: computes) }
        if isEmpty(subject) { return .neverScheduled }
        if test.isAnswerOverdue || progress.losesOutput { return .alone }
        if computes || progress.isInUsualPass { return nil }
        return .unexplained
    }

    private func evidence(againstPrefill subject: Subject, computes: Bool) -> CanaryFinding.Evidence? {
        let progress = subject.progress
        if progress.isInUsualPass || progress.isSending { return nil }
        if answer.generator.reply != nil || progress.losesTransfers { return .unexplained }
        if computes { return nil }
        return isEmpty(subject) ? .neverScheduled : .unexplained
    }

    /// Whether something works in an engine that does not advance, or may work unseen.
    private func mayWork(_ subject: Subject, despite evidence: CanaryFinding.Evidence) -> Bool {
        if subject.progress.isBlind || subject.processesWork(at: now) { return true }
        guard evidence == .unexplained else { return false }
        if subject.progress.isInPass { return true }
        guard subject.engine.role != .prefill else { return false }
        // `isFrozen` soon decides about a snapshot that stands still, so the first failure waits for that.
        if subject.progress.isStill { return test.results.episode == nil }
        // The DP ranks make their passes together, so one may wait for the others.
        return rank?.queued != 0 && subject.advances(since: horizon)
    }

    private func isReadable(_ subject: Subject) -> Bool {
        answer[subject.engine.shard].signs?.ranks.isEmpty == false
    }

    /// Whether the snapshot is so new that it must show the test.
    private func isCurrent(_ subject: Subject) -> Bool {
        guard isReadable(subject), let renewed = subject.progress.renewedAt else { return false }
        return renewed - test.waitsSince >= RouteTest.nextWait
    }

    /// Whether the schedulers that should have the test have no request at all.
    private func isEmpty(_ subject: Subject) -> Bool {
        guard isCurrent(subject), subject.progress.showsAllRequests else { return false }
        if subject.engine.role == .decode { return rank?.held == 0 && rank?.running == 0 }
        // A prompt that is being computed in chunks shows only by its cache.
        if subject.engine.role == .mixed { return rank?.isEmpty == true }
        let ranks = answer.prefill.signs?.ranks ?? []
        return ranks.allSatisfy { $0.held == 0 && $0.sending == 0 && $0.usedTokens == 0 }
    }

    // MARK: - Waits between the engines

    /// Prefill begins only when decode has reserved room. Before SGLang 0.5.19, its snapshot stands still meanwhile.
    private func mayWaitForDecode(_ side: Side) -> Bool {
        if side.subject.engine.isStopped || side.evidence == .neverScheduled { return false }
        if overtaken.contains(generator.engine.shard) { return false }
        guard let rank, isCurrent(generator) else { return true }
        let hasReservedRoom = rank.queued == 0 && rank.held > 0
        return !hasReservedRoom
    }

    /// Decode waits for the cache of the test, and before that for the caches of the prompts that fill its room.
    private func activity(awaitedBy side: Side, prefill own: Activity) -> Activity? {
        let showsOwnFault = [.neverScheduled, .alone, .unreachable].contains(side.evidence)
        if generator.engine.isStopped || showsOwnFault { return nil }
        if generator.isFrozen, generator.progress.signs?.hasRunning == true { return nil }
        let anyPrefill = max(own, otherPrefills)
        guard let rank, rank.queued > 0 else {
            if overtaken.contains(answer.call.route.sender) { return nil }
            let isQueueKnown = isCurrent(generator) || !generator.progress.isBlind
            return isQueueKnown ? own : anyPrefill
        }
        let awaitsNoCache = rank.held == rank.queued && !generator.progress.isStill
        return awaitsNoCache ? min(anyPrefill, .unclear) : anyPrefill
    }
}

extension [LateTest.Side] {
    /// The test needs all its engines, so the least active one counts.
    var activity: Activity { map(\.activity).min() ?? .advances }

    /// The engine for which the test waits. Decode comes first, because its queue also holds back prefill.
    func holder(isQueuedInDecode: Bool) -> LateTest.Side? {
        let active = filter { $0.own == activity }
        return (isQueuedInDecode ? active.last : active.first) ?? last
    }

    /// The engine whose signs show the fault. Nil if those of both do, or those of neither.
    var suspect: LateTest.Side? {
        if let stopped = first(where: \.subject.engine.isStopped) { return stopped }
        let faulty = filter { $0.activity == activity && $0.evidence != .unexplained }
        let independent = faulty.filter { $0.awaited == nil }
        let suspects = independent.isEmpty ? faulty : independent
        if suspects.count == 1 { return suspects.first }
        return suspects.filter(\.subject.isFrozen).max {
            $0.subject.progress.stillFor < $1.subject.progress.stillFor
        }
    }
}
