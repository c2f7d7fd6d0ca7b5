// Calculations with times that the machines of this module share.

import Base

extension Instant {
    func earlier(by time: Duration) -> Instant { self + (.zero - time) }

    /// The later of the two times. Nil stands for an event that has not happened.
    func notBefore(_ other: Instant?) -> Instant {
        guard let other, other > self else { return self }
        return other
    }
}

extension Optional where Wrapped == Instant {
    /// Keeps the time since which `condition` has held without a break. It is nil while `condition` is false.
    mutating func track(_ condition: Bool, at now: Instant) {
        if !condition {
            self = nil
        } else if self == nil {
            self = now
        }
    }
}
