// Adds up the time in which facts speak against one generation, and ends it at the limit.

import Base
import Profiles

struct BadTimeJudge: Hashable, Sendable {
    /// The nodes read their logs and save the stacks when they hear of a finding. They get this time before the end.
    private static let evidenceTime = Duration.seconds(10)

    private(set) var badTime: BadTime
    let beganAt: Instant
    private var judgedAt: Instant
    /// A period may be told again, and must count only once.
    private var countedUntil: Instant?
    /// Since when the bad time is above zero. An agreed one has been so for long.
    private var badSince: Instant?
    /// A new leader takes the first silence that it sees for the agreed one.
    private var wasSilent = true

    init(_ agreed: BadTime, at now: Instant) {
        badTime = agreed
        beganAt = now
        judgedAt = now
        badSince = agreed.time > .zero ? now.earlier(by: Self.evidenceTime) : nil
    }

    /// `silentSince` is set while a host is silent, and the engine has not answered since.
    /// - Returns: nil unless the generation must end.
    mutating func judge(_ decision: GroupDecision, silentSince: Instant?, _ round: inout GroupRound) -> EndCause? {
        let view = round.view
        defer {
            judgedAt = round.now
            wasSilent = !round.silent.isEmpty && (wasSilent || decision.condition == .down)
        }
        if decision.condition == .down, let silentSince, let lost = round.silent.first, view.isEngine {
            noteSilence(of: lost.node)
            // Before its short doubt, the group has counted as serving.
            let start = silentSince.notBefore(judgedAt.earlier(by: round.policy.doubtLimit))
            count(start...round.now, limit: round.silenceLimit, at: round.now)
            // Perhaps only the agent is silent. Without earlier bad time, `AbsenceJudge` awaits the open probe.
            if case .nodeAbsent(_, .probing) = decision.reason, let badSince, badSince >= silentSince { return nil }
            return round.waits(until: round.now + badTime.remaining) ? nil : EndCause(.nodeLost(lost.place))
        }
        noteAnswers(decision, view.health)
        guard case .failing(let finding, let period?) = view.health, !finding.isGuess,
            let limit = view.limit(for: finding, provenFor: period.provenFor, round.policy.timing)
        else {
            if badTime.finding?.answers ?? .yes == .yes { badTime.drain(for: round.now - judgedAt) }
            badSince.track(badTime.time > .zero, at: round.now)
            if badTime.time > .zero { round.decideAgain(at: round.now + max(badTime.timeUntilNextLevel, .seconds(1))) }
            return nil
        }
        count(period.span, limit: limit, at: round.now)
        let evidenceDue = (badSince ?? round.now) + min(Self.evidenceTime, round.policy.unresponsiveAfter)
        return badTime.remaining == .zero && round.now >= evidenceDue ? view.end(for: finding) : nil
    }

    private mutating func count(_ span: ClosedRange<Instant>, limit: Duration, at now: Instant) {
        badTime.drain(for: max(span.lowerBound - judgedAt, .zero))
        badTime.add(max(span.upperBound - span.lowerBound.notBefore(countedUntil), .zero), limit: limit)
        countedUntil = span.upperBound.notBefore(countedUntil)
        badSince.track(true, at: now)
    }

    private mutating func noteSilence(of node: NodeID) {
        let earlier = badTime.silence?.node == node ? badTime.silence : nil
        let isRepeated = earlier.map { $0.isRepeated || $0.isOver || !wasSilent } ?? false
        badTime.silence = BadTime.Silence(node: node, isRepeated: isRepeated)
    }

    private mutating func noteAnswers(_ decision: GroupDecision, _ health: Health) {
        guard health != .unknown || decision.answers == .yes else { return }
        badTime.finding = health.toldFinding
        if badTime.finding?.answers ?? .yes == .yes { badTime.silence?.isOver = true }
    }
}

extension GroupView {
    /// The limit of the bad time for a fact, and of the unbroken time for a guess. The weaker the evidence, the higher
    /// it is. It is highest without a proof, and nil if the finding ends nothing.
    func limit(for finding: CanaryFinding, provenFor age: Duration?, _ timing: Timing) -> Duration? {
        let limits = Limits(timing, load: load)
        if finding.isSlow { return takesTraffic ? nil : limits.slowness }
        guard let age else { return limits.hangWithoutProof }
        if finding.isStall, finding.isPartial == true { return limits.hangWithoutProof }
        // TCP needs time after the return of a node.
        if finding.silentNode != nil, age < limits.hang { return limits.hangWithoutProof }
        // A path that seems blocked may open again. Another load on the same nodes would only delay that.
        if repeatsRestart, [.unexplained, .unreachable].contains(finding.evidence) { return limits.hangWithoutProof }
        let isHang = finding.symptom == .timeout || finding.evidence == .unreachable
        return isHang ? limits.hang : timing.unresponsiveAfter
    }

    func end(for finding: CanaryFinding) -> EndCause? {
        if case .blocked(let place, _) = finding.evidence { return EndCause(.canaryFailed(place, finding)) }
        return ranks.first.map { EndCause(.canaryFailed($0.place, finding)) }
    }
}
