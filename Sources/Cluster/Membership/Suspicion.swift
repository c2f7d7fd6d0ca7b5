// The suspicion timeout. It begins at the maximum, and each independent accuser shortens it: `max - (max - min) * log(c
// + 1) / log(k + 1)` (Lifeguard §IV-B).
//
// `k` is the number of accusers that can be expected. This node computes it anew each time, as dead members cannot
// accuse. The library memberlist fixes `k` at the start and counts dead members. In a cluster of four, it needs four
// times as long for the third failure as for the first.

import Base

/// The suspicion of one member as this node sees it.
struct Suspicion: Hashable, Sendable {
    private(set) var startedAt: Instant
    /// The nodes that suspect the member, in order of arrival.
    private(set) var accusers: [NodeID]

    init(startedAt: Instant, accuser: NodeID) {
        self.startedAt = startedAt
        accusers = [accuser]
    }

    /// Adds an accuser.
    /// - Returns: false if the accuser is known already.
    mutating func accuse(by accuser: NodeID) -> Bool {
        guard !accusers.contains(accuser) else { return false }
        accusers.append(accuser)
        return true
    }

    /// Restarts the timeout, because this node was not running and may have missed a refutation.
    mutating func restart(at now: Instant) {
        startedAt = now
    }

    /// When the suspect is declared dead unless it refutes. `witnesses` is the number of live members other than this
    /// node and the suspect.
    func deadline(witnesses: Int, memberCount: Int, configuration: SwimConfiguration) -> Instant {
        let expected = min(configuration.confirmationCount, witnesses)
        let share = Self.share(confirmations: accusers.count - 1, expected: expected)
        let longest = configuration.suspicionMaximum
        let saved = (longest - configuration.suspicionMinimum) * share
        return startedAt + (longest - saved) * SwimConfiguration.stretch(for: memberCount)
    }

    /// The part of the variable time that confirmations remove, 0 to 1: `log(c + 1) / log(k + 1)`. If no other node can
    /// confirm, the suspicion lasts the maximum.
    static func share(confirmations: Int, expected: Int) -> Double {
        guard expected > 0 else { return 0 }
        guard confirmations < expected else { return 1 }
        return logarithm(confirmations + 1) / logarithm(expected + 1)
    }

    /// The base-2 logarithm of a small whole number, interpolated between powers of two. The error is below 9 %. The
    /// pure modules link no mathematics library.
    private static func logarithm(_ number: Int) -> Double {
        let whole = SwimConfiguration.doublings(of: number) - 1
        let power = 1 << whole
        return Double(whole) + Double(number - power) / Double(power)
    }
}
