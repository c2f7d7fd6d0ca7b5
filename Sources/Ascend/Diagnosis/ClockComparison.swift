// Estimates how far the clocks of other nodes are ahead. Every answer to a SWIM ping contains the clock of the
// answering node. The node read its clock at some time between the ping and the arrival of its answer, so the round
// trip time limits the error, as in NTP (RFC 5905). Of the recent answers, the one with the shortest round trip is the
// most accurate.

public import Base

/// The clocks of other nodes, as one node estimates them.
public struct ClockComparison: Hashable, Sendable {
    /// The number of answers to keep for each node.
    static let kept = 8
    /// The assumed drift of a clock. It makes an old answer less accurate than a new one.
    static let driftPartsPerMillion: Int64 = 50

    private struct Sample: Hashable, Sendable {
        /// How far the other clock is ahead, in microseconds.
        let ahead: TimeSpan
        let at: Instant

        /// The estimate at a later time. Its uncertainty grows with its age.
        func span(at now: Instant) -> TimeSpan {
            let age = max(0, (now - at).nanoseconds / 1000)
            let drift = age / 1_000_000 * ClockComparison.driftPartsPerMillion
            return TimeSpan(earliest: ahead.earliest.addingClamped(-drift), latest: ahead.latest.addingClamped(drift))
        }
    }

    private struct Question: Hashable, Sendable {
        let sequence: UInt64
        let at: Instant
        let wall: WallTime
    }

    private var open: [NodeID: Question] = [:]
    private var samples: [NodeID: [Sample]] = [:]

    public init() {}

    /// Records that a ping was sent. An earlier unanswered ping to the same node is forgotten.
    public mutating func asked(_ node: NodeID, _ sequence: UInt64, at now: Instant, wall: WallTime) {
        open[node] = Question(sequence: sequence, at: now, wall: wall)
    }

    /// Records the answer to the ping with that sequence number, and the other node's clock.
    public mutating func answered(_ node: NodeID, _ sequence: UInt64, clock: WallTime, at now: Instant) {
        guard let question = open[node], question.sequence == sequence, now >= question.at else {
            return
        }
        open[node] = nil
        let trip = (now - question.at).nanoseconds / 1000
        // The other node sends its clock in whole milliseconds, rounded down. This adds an error of one millisecond in
        // each direction.
        let ahead = microseconds(clock).subtractingClamped(microseconds(question.wall))
        let span = TimeSpan(earliest: ahead.subtractingClamped(trip + 1000), latest: ahead.addingClamped(1000))
        // An older answer that contradicts this one shows that one of the clocks was set since.
        samples[node]?.removeAll { sample in
            let old = sample.span(at: now)
            return old.latest < span.earliest || span.latest < old.earliest
        }
        samples[node, default: []].append(Sample(ahead: span, at: now))
        samples[node] = samples[node]?.suffix(Self.kept)
    }

    /// How far the node's clock is ahead of our own, as a range in microseconds. Nil if the node has not answered yet.
    public func ahead(of node: NodeID, at now: Instant) -> TimeSpan? {
        samples[node]?.map { $0.span(at: now) }.min {
            ($0.width, $0.earliest) < ($1.width, $1.earliest)
        }
    }

    private func microseconds(_ wall: WallTime) -> Int64 {
        let (product, overflows) = wall.millisecondsSinceEpoch.multipliedReportingOverflow(by: 1000)
        return overflows ? (wall.millisecondsSinceEpoch > 0 ? .max : .min) : product
    }
}
