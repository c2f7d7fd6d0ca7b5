// Timers. libuv counts whole milliseconds on a clock that it updates once per iteration. This file hides both. A timer
// never fires before its deadline on `Loop.now`, and at most two milliseconds later on an idle loop. Timers with the
// same deadline fire in the order in which they were armed. A deadline in the past counts as the time of arming.

public import Base
import CLibuv

/// A timer that can be armed repeatedly. Dropping it cancels it.
public final class LoopTimer {
    private let handle: Handle?
    private var interval: Duration?

    /// A timer that is not armed yet.
    public init(_ loop: Loop, onFire: @escaping () -> Void) {
        handle = try? Handle(uv_timer_t.self, loop: loop, "create a timer") {
            uv_timer_init($0, $1)
        }
        handle?.owner = self
        if !loop.isClosed { handle?.onFire = onFire }
    }

    /// Fires once at that time, or immediately if it has passed. Replaces an earlier deadline.
    public func arm(at deadline: Instant) {
        interval = nil
        start(at: deadline)
    }

    /// Fires once after that time. Replaces an earlier deadline.
    public func arm(after delay: Duration) {
        arm(at: Loop.now + delay)
    }

    /// Fires repeatedly at this interval until cancelled. If the loop is late, the later times shift; missed ones are
    /// not repeated.
    public func arm(every interval: Duration) {
        self.interval = interval
        start(at: Loop.now + interval)
    }

    /// Cancels the deadline. The timer may be armed again.
    public func cancel() {
        interval = nil
        if let raw = handle?.raw(as: uv_timer_t.self) { uv_timer_stop(raw) }
    }

    /// Whether a deadline is set.
    public var isArmed: Bool {
        handle?.raw(as: uv_handle_t.self).map { uv_is_active($0) != 0 } ?? false
    }

    private func start(at deadline: Instant) {
        guard let raw = handle?.raw(as: uv_timer_t.self), let rawLoop = raw.pointee.loop else {
            return
        }
        // `Loop.now` and libuv use the same clock, so the cached time needs no update. It must not be updated, and a
        // delay must not be zero. libuv runs timers until none is due, so a timer that arms itself again at once would
        // block all sockets.
        let due = max(0, (deadline.nanoseconds + 999_999) / 1_000_000)
        let current = Int64(uv_now(rawLoop))
        let delayMilliseconds = UInt64(max(1, due - current))
        uv_timer_start(raw, { Handle.owner(of: $0, as: LoopTimer.self)?.fired() }, delayMilliseconds, 0)
    }

    private func fired() {
        if let interval { start(at: Loop.now + interval) }
        handle?.onFire?()
    }
}

extension Loop {
    /// Calls back once after that time, unless the timer is cancelled or dropped first.
    public func after(_ delay: Duration, _ onFire: @escaping () -> Void) -> LoopTimer {
        let timer = LoopTimer(self, onFire: onFire)
        timer.arm(after: delay)
        return timer
    }

    /// Calls back repeatedly at this interval until the timer is cancelled or dropped.
    public func every(_ interval: Duration, _ onFire: @escaping () -> Void) -> LoopTimer {
        let timer = LoopTimer(self, onFire: onFire)
        timer.arm(every: interval)
        return timer
    }
}
