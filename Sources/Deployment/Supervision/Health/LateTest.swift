// Judges a test that has no answer yet. SGLang has more healthy waits than any list could name. So this file does not
// ask why the test waits. It asks whether the engines advance. Protocols/health.md has the same table.

import Base

/// What an engine shows while a test waits for it. A later case is stronger evidence against the engine.
enum Sign: Comparable, Hashable, Sendable {
    case advances
    /// Nothing shows work, and nothing shows a fault.
    case waits
    /// The DP rank of the test has a queue, although it runs nothing and awaits no transfer.
    case admitsNothing
    /// Prefill has computed its prompts, and does not finish them.
    case losesTransfers
    /// It stands still for longer than a usual pass takes, or for longer than any pass.
    case still, frozen
    /// The schedulers that should have the test have no request.
    case empty
    /// It makes the steps of answers, and no answer leaves it.
    case losesOutput
    /// Its HTTP server gives no signs.
    case silent
    case stopped
}

extension Subject {
    /// The first row that fits decides.
    /// - Parameters:
    ///   - shown: the last reading. Nil if it has failed.
    ///   - number: the DP rank of the test.
    ///   - owesAnswer: whether the engine has had all that it needs to answer the test.
    ///   - horizon: older work does not count.
    /// - Returns: the sign of that row.
    func sign(_ shown: EngineSigns?, rank number: Int? = nil, owesAnswer: Bool = false, since horizon: Instant) -> Sign
    {
        let hasOutput = engine.answersUsers || progress.hasOutput(since: horizon)
        let computes = progress.hasComputed(since: horizon)
        if engine.isStopped { return .stopped }
        guard let shown else { return hasOutput ? .advances : .silent }
        guard let rank = shown[number] else { return hasOutput || computes ? .advances : .waits }
        if let stalled = sign(of: rank, among: shown, hasOutput: hasOutput, since: horizon) { return stalled }
        if hasOutput { return .advances }
        if progress.showsAllRequests, shown.ranks.allSatisfy(\.isEmpty) { return .empty }
        if isFrozen { return .frozen }
        if engine.role != .prefill, owesAnswer || progress.losesOutput { return .losesOutput }
        if progress.isInUsualPass || progress.isSending { return .advances }
        if owesAnswer || progress.losesTransfers { return .losesTransfers }
        if computes { return .advances }
        // The queue of decode may wait for a prefill group that it cannot reach.
        return progress.isInPass || (progress.isStill && !shown.hasQueue) ? .still : .waits
    }

    /// Nil unless the DP rank of the test stalls, whatever the other ranks do.
    private func sign(of rank: EngineSigns.Rank, among shown: EngineSigns, hasOutput: Bool, since horizon: Instant)
        -> Sign?
    {
        guard engine.role != .prefill, progress.showsAllRequests else { return nil }
        // The ranks of a mixed engine wait while one of them computes a prompt. No token comes then.
        if engine.role == .mixed, !hasOutput, shown.ranks.contains(where: { $0.usedTokens > 0 }) { return nil }
        if rank.isEmpty { return .empty }
        let computing = shown.ranks.filter { progress.hasComputed(since: horizon, rank: $0.number) }
        if computing.contains(rank) { return nil }
        if rank.admitsNothing { return .admitsNothing }
        return engine.role == .decode && rank.running > 0 && !computing.isEmpty ? .still : nil
    }
}

/// One late test, with the signs of the engines that have not replied.
struct LateTest {
    struct Side {
        let subject: Subject
        let shown: CanaryAnswer.Side
        let sign: Sign

        var shard: ShardID { subject.engine.shard }

        /// Whether a wait for the partner may explain the sign. Before SGLang 0.5.19, no snapshot is renewed then.
        fileprivate var mayWait: Bool {
            sign == .frozen
                ? shown.signs?.hasRunning == false : [.advances, .waits, .losesTransfers, .still].contains(sign)
        }

        fileprivate var evidence: CanaryFinding.Evidence? {
            switch sign {
            case .advances, .waits, .admitsNothing, .losesTransfers: nil
            case .still: .unexplained
            case .frozen, .stopped: subject.engine.blocked ?? .frozen
            case .empty: .neverScheduled
            case .losesOutput: .alone
            case .silent: .unreachable
            }
        }

        /// Whether nothing tells a long pass from a hang.
        fileprivate var mayBeInPass: Bool {
            guard sign < .frozen else { return false }
            return subject.progress.isBlind || subject.progress.isInPass || shown.signs?.ranks.isEmpty == true
        }
    }

    /// Prefill comes first.
    let sides: [Side]
    let call: CanaryCall
    /// The engines through which a later test has passed, with another partner. Their queues do not hold this one.
    let overtaken: [ShardID]
    /// Whether another prefill group advances. Its prompts may fill the cache of decode.
    let doesOtherPrefillAdvance: Bool

    var advancing: [ShardID] { sides.filter { $0.sign == .advances }.map(\.shard) }
    private var rank: EngineSigns.Rank? { sides.last?.shown.signs?[call.rank] }

    /// The engine whose work explains the wait. Nil if the test stalls.
    var holder: ShardID? {
        guard sides.count == 2 else { return advancing.first }
        guard sides.allSatisfy(\.mayWait) else { return nil }
        let (prefill, decode) = (sides[0], sides[1])
        let (isPrefillBusy, isDecodeBusy) = (prefill.sign == .advances, decode.sign == .advances)
        // Prefill begins only when decode has reserved room. An old snapshot cannot show that.
        let hasRoom = rank.map { $0.held > 0 && $0 != decode.shown.earlier?[call.rank] } == true
        let rows = [
            (holder: decode.shard, fits: rank?.queued != 0 && (isDecodeBusy || doesOtherPrefillAdvance)),
            (holder: prefill.shard, fits: isPrefillBusy),
            (holder: decode.shard, fits: isDecodeBusy && !hasRoom),
        ]
        if let row = rows.first(where: { $0.fits && !overtaken.contains($0.holder) }) { return row.holder }
        // A test that has waited long for room enters the queue of prefill behind later ones.
        return advancing.count == 2 && prefill.shown.signs?.hasQueue == true ? prefill.shard : nil
    }

    /// Whether both engines of a pair advance, and the holder is a prefill engine without a queue. That hardly explains
    /// the wait, so their path may be at fault.
    var lacksQueue: Bool {
        advancing.count == 2 && holder == sides[0].shard && sides[0].shown.signs?.hasQueue == false
    }

    /// The engines of a pair that may only wait for their partner.
    var waiting: [ShardID] {
        guard sides.count == 2 else { return [] }
        return lacksQueue ? [sides[1].shard] : sides.filter { $0.sign != .advances }.map(\.shard)
    }

    /// What is known if the test stalls.
    func failure(at now: Instant) -> TestFailure {
        var failure = TestFailure(symptom: .timeout, sign: sides.map(\.sign).max(), working: advancing)
        let strongest = sides.filter { $0.sign == failure.sign }
        // Of two engines that stand still, the first one has held up the other.
        let suspect =
            strongest.count == 1 || failure.sign == .frozen
            ? strongest.max { $0.subject.progress.stillFor < $1.subject.progress.stillFor } : nil
        if let suspect, let evidence = suspect.evidence { failure.blame = Blame(suspect.shard, evidence) }
        if failure.isDirect {
            // A process may have been stopped only at the end of a long stall.
            failure.age = min(suspect?.subject.progress.stillFor ?? .zero, RouteTest.workMemory * 2)
        } else if call.route.engines.count > sides.count {
            failure.blame = Blame(sides[0].shard, .otherAnswered)
        }
        guard failure.isGuess else { return failure }

        let judged = strongest[0].sign >= .losesTransfers ? strongest : sides
        if judged.contains(where: { $0.subject.processesWork(at: now) }) { failure.work = .processesWork }
        if judged.contains(where: \.mayBeInPass) { failure.work = .unclear }
        failure.isProof = failure.work == nil && judged.allSatisfy(showsNoWork)
        return failure
    }

    /// False if something works, or if a sign is missing that could show work.
    private func showsNoWork(_ side: Side) -> Bool {
        guard side.subject.engine.processWork != nil else { return false }
        // Steps without output may also serve requests that the metrics leave out.
        if side.sign == .losesOutput { return side.shown.signs?.output != nil && rank?.queued == 0 }
        return ![.advances, .silent].contains(side.sign)
    }
}
