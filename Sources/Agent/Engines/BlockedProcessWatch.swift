// Detects processes that hang. One observation is not enough: a process that reads a file is in the kernel for a
// moment, and a debugger stops a process to read its stack. So a process counts as hanging only if it was in the same
// state for several seconds and used no CPU time.

import Base
import Host

/// Collects repeated observations of processes.
struct BlockedProcessWatch {
    /// It must be longer than two poll intervals, and longer than a debugger needs to read a stack.
    static let limit = Duration.seconds(3)

    /// One observation of a process.
    struct Sample: Hashable, Sendable {
        /// The kernel's letter for the state.
        let state: String
        let ticksUsed: UInt64
    }

    private struct Observation {
        let isStopped: Bool
        let ticksUsed: UInt64
        let since: Instant
    }

    private var observations: [ProcessIdentity: Observation] = [:]

    /// Adds an observation. Processes that are not in it are forgotten.
    mutating func saw(_ samples: [ProcessIdentity: Sample], at now: Instant) {
        let before = observations
        observations = [:]
        for (identity, sample) in samples {
            let isStopped = sample.state == "T" || sample.state == "t"
            guard isStopped || sample.state == "D" else { continue }
            let observation = before[identity]
            let isSame = observation?.isStopped == isStopped && observation?.ticksUsed == sample.ticksUsed
            observations[identity] = Observation(
                isStopped: isStopped, ticksUsed: sample.ticksUsed, since: isSame ? observation?.since ?? now : now)
        }
    }

    /// True if the process is stopped, false if it hangs in the kernel, nil if it runs.
    func isStopped(_ identity: ProcessIdentity, at now: Instant) -> Bool? {
        guard let observation = observations[identity], now - observation.since >= Self.limit else {
            return nil
        }
        return observation.isStopped
    }
}
