// The leader probes rank 0 itself while the agent of that rank cannot tell whether the engine serves.

import Base

/// The leader's own probes of one engine.
struct MasterProbe: Hashable, Sendable {
    private(set) var askedAt: Instant?
    private(set) var answeredAt: Instant?
    /// Nil before the first probe and while one is running.
    private(set) var result: ProbeResult?
    /// Whether the last probe that has a result has failed.
    private(set) var hasFailed = false
    /// Whether rank 0 has accepted that probe, but has not generated its token in time.
    private(set) var isLate = false

    /// A probe without any result is abandoned after this time.
    static func resultLimit(_ policy: SupervisionPolicy) -> Duration { policy.probeLimit * 2 }

    mutating func record(_ result: ProbeResult, at now: Instant) {
        self.result = result
        isLate = result.isLate
        switch result {
        case .answers, .idle:
            answeredAt = now
            hasFailed = false
        case .starting, .failing, .erring, .refused, .unreachable:
            hasFailed = true
        }
    }

    mutating func countAsAnswered(at now: Instant) { answeredAt = now }

    /// - Returns: whether the leader must send a probe now.
    mutating func beginIfDue(_ round: inout GroupRound) -> Bool {
        // An answer is valid for `stableView`, and two probes must fit into that time.
        let interval = min(round.policy.livenessInterval, round.policy.stableView / 2)
        let gap = result == nil ? Self.resultLimit(round.policy) : interval
        if let askedAt, round.waits(until: askedAt + gap) { return false }
        askedAt = round.now
        result = nil
        round.decideAgain(at: round.now + interval)
        return true
    }
}
