// Ends a generation for a guess only if that guess has held without a break for its whole limit. Nothing adds up here.

import Base

enum StallJudge {
    /// The numbers of the two waits: that of every guess, and that of a guess which each examination proves.
    private static let anyGuess: UInt64 = 1
    private static let proven: UInt64 = 2

    /// Tells `decision` when the generation ends if the guess lasts, and ends it then. A wait from before `beganAt`
    /// comes from another leader.
    static func judge(_ decision: inout GroupDecision, beganAt: Instant, _ round: inout GroupRound) {
        let (view, timing) = (round.view, round.policy.timing)
        guard case .failing(let finding, let period) = view.health, finding.isGuess, decision.end == nil,
            let longest = view.limit(for: finding, provenFor: nil, timing)
        else { return }
        var waits = [(since: round.since(.finding, progress: Self.anyGuess), limit: longest)]
        if let age = period?.provenFor, let limit = view.limit(for: finding, provenFor: age, timing) {
            waits.append((round.since(.finding, progress: Self.proven), limit))
        } else if round.now - beganAt < timing.unresponsiveAfter {
            // A new leader needs time for its own proof.
            round.keep(.finding, progress: Self.proven)
        }
        guard let period else { return }
        // One finding may span the stalls of several routes. Each of them counts alone.
        let seenAt = period.span.upperBound
        let ends = waits.map {
            ($0.since > beganAt ? max($0.since, seenAt.earlier(by: period.age)) : $0.since) + $0.limit
        }
        if case .failsTests = decision.reason { decision.until = ends.min() }
        if ends.contains(where: { $0 <= seenAt }) { decision.end = view.end(for: finding) }
    }
}
