// Determines when to poll the schedulers of a shard. A poll takes a moment on another thread. If a scheduler ends
// during a poll, that poll has missed it, and the next one must not be delayed.

import Base

/// The poll times of a shard's schedulers.
struct PollSchedule {
    /// The interval while some schedulers are unknown, or while the kernel cannot report when they end. It starts
    /// shorter, as some engines start fast.
    static let searchInterval = Duration.seconds(3)
    static let firstInterval = Duration.milliseconds(250)
    static let checkInterval = Duration.seconds(5)
    /// The delay between the end of one scheduler and the next poll. With this delay, the end of the whole engine is
    /// reported as one event.
    static let settleTime = Duration.milliseconds(100)

    private var interval = firstInterval
    private var isPolling = false
    /// `settleTime` after a scheduler has ended, when a poll is due. Nil if no such poll is pending.
    private var settles: Instant?

    /// Whether a poll may start now. It may not while another one is running.
    mutating func begins(at now: Instant) -> Bool {
        guard !isPolling else { return false }
        isPolling = true
        if let settles, settles <= now { self.settles = nil }
        return true
    }

    /// A scheduler has ended.
    /// - Returns: when to poll.
    mutating func ended(at now: Instant) -> Instant {
        let due = settles ?? now + Self.settleTime
        settles = due
        return due
    }

    /// A poll has finished.
    /// - Parameters:
    ///   - isSteady: whether all schedulers are known and the kernel reports when they end.
    ///   - now: the time.
    /// - Returns: when to poll next.
    mutating func polled(isSteady: Bool, at now: Instant) -> Instant {
        isPolling = false
        let next = now + (isSteady ? Self.checkInterval : interval)
        interval = min(interval * 2, Self.searchInterval)
        return min(next, settles ?? next)
    }
}
