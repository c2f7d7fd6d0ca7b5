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
    private var now = Instant.zero

    public init() {}

    /// `shards` are the groups that serve. When they change, the earlier failures say nothing about the next requests.
    public mutating func add(_ increase: ShardMetrics.Failures, serving shards: [ShardID], at now: Instant) {
        self.now = now
        if serving?.shards != shards { serving = (shards, now) }
        increases.removeAll { now - $0.time >= MetricsWindow.interval + MetricsWindow.length }
        guard increase != .init() else { return }
        increases.append((now, increase))
        removeCancelled()
    }

    /// For a request whose client has left, the master counts an abort, and any node may count a failed transfer.
    /// The abort may come some readings earlier, or one later.
    private mutating func removeCancelled() {
        for recent in increases.indices where now - increases[recent].time < MetricsWindow.interval * 2 {
            for other in increases.indices {
                let count = min(increases[recent].failures.transfers, increases[other].failures.aborted)
                increases[recent].failures.transfers -= count
                increases[other].failures.aborted -= count
            }
        }
    }

    /// Nil if few requests fail. `requestsPerSecond` counts those that have ended in an engine, in any way.
    public func percent(requestsPerSecond: Double) -> Int? {
        let transfers = sum(\.transfers, leastAge: MetricsWindow.interval)
        // An idle master is read less often. Until its next reading, it shows neither aborts nor ended requests.
        let ended = requestsPerSecond * MetricsWindow.length.inSeconds
        let failed = max(sum(\.errors, leastAge: .zero), min(transfers, ended))
        guard failed >= Self.leastCount else { return nil }
        let percent = Int(100 * failed / max(ended, failed))
        return percent >= Self.leastPercent ? percent : nil
    }

    /// The increase in the window that ended `leastAge` ago. Only the present groups count.
    private func sum(_ counter: (ShardMetrics.Failures) -> UInt64, leastAge: Duration) -> Double {
        guard let serving else { return 0 }
        let ages = leastAge..<leastAge + MetricsWindow.length
        return increases.filter { ages.contains(now - $0.time) && $0.time - serving.since > Self.counterDelay }
            .reduce(0) { $0 + Double(counter($1.failures)) }
    }
}
