// The share of the requests of users that fail. It is told, and it makes the tests more frequent. It ends nothing,
// because a client can cause failures.

public import Base
public import Profiles

/// The recent increases of the counters of routers and engines.
public struct UserFailures: Sendable {
    /// Fewer failures may be chance. The share is well below a tenth, because a short time has few requests.
    private static let leastCount = 3.0
    private static let leastPercent = 5
    /// A node reads the counters, reports them, and the leader adds them. Each step may take an interval.
    private static let counterDelay = MetricsWindow.interval * 3

    private var increases: [(time: Instant, failures: ShardMetrics.Failures)] = []
    private var serving: (shards: [ShardID], since: Instant)?

    public init() {}

    /// `shards` are the groups that serve. When they change, the earlier failures say nothing about the next requests.
    public mutating func add(_ increase: ShardMetrics.Failures, serving shards: [ShardID], at now: Instant) {
        guard let serving, serving.shards == shards else {
            serving = (shards, now)
            increases = []
            return
        }
        increases.removeAll { now - $0.time >= MetricsWindow.length }
        if now - serving.since > Self.counterDelay, increase != .init() { increases.append((now, increase)) }
    }

    /// Nil if few requests fail. `requestsPerSecond` counts those that have ended in an engine, in any way.
    public func percent(requestsPerSecond: Double) -> Int? {
        func sum(_ count: (ShardMetrics.Failures) -> UInt64) -> Double {
            increases.reduce(0) { $0 + Double(count($1.failures)) }
        }
        // SGLang counts a failed transfer also for a request whose client has left.
        let failed = max(sum(\.errors), sum(\.transfers) - sum(\.aborted))
        guard failed >= Self.leastCount else { return nil }
        let percent = Int(100 * failed / max(requestsPerSecond * MetricsWindow.length.inSeconds, failed))
        return percent >= Self.leastPercent ? percent : nil
    }
}
