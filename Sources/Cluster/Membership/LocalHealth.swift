// The local health score of Lifeguard (§IV-A). A slow node declares healthy members dead. So signs of its own slowness
// lengthen its probe timeouts, and successful probes shorten them again.
//
// Unlike in Lifeguard, silence alone is not such a sign. There, an isolated node receives no nack, believes that it is
// slow itself, and is the last to notice its isolation.

import Base

/// The local health multiplier.
struct LocalHealth: Hashable, Sendable {
    /// 0 is healthy.
    private(set) var score = 0
    private let limit: Int
    private let spacing: Duration
    private var worsenedAt: Instant?

    /// Several signs of slowness within `spacing` count as one.
    init(limit: Int, spacing: Duration) {
        self.limit = limit
        self.spacing = spacing
    }

    mutating func worsen(at now: Instant) {
        if let worsenedAt, now - worsenedAt < spacing { return }
        worsenedAt = now
        score = min(score + 1, limit)
    }

    mutating func improve() {
        score = max(score - 1, 0)
    }

    /// The timeout to use in place of `timeout`. Each point of the score adds half of `timeout`.
    func stretched(_ timeout: Duration) -> Duration {
        timeout * (2 + score) / 2
    }
}
