// The leader adds the failed requests of routers and engines to the agreed record, so the count survives their
// restarts.

import Base
import ClusterState
import Profiles
import WireProtocol

/// The counters of the shards as they were last added.
struct FailureCount: Sendable {
    private static let interval = Duration.seconds(10)

    private var counted: [ShardID: ShardMetrics.Failures] = [:]
    private var due = Instant.zero
    /// The failed requests that are not in the record yet.
    private(set) var unrecorded: UInt64 = 0

    /// The controller has proposed a state that includes `unrecorded`.
    mutating func markRecorded() { unrecorded = 0 }

    /// A failed request may show in a router and in an engine. So only the largest of the three increases counts.
    mutating func update(_ cluster: ClusterKnowledge) {
        guard due <= cluster.now else { return }
        due = cluster.now + Self.interval
        counted = counted.filter { cluster.state.instance($0.key.id) != nil }
        var added = ShardMetrics.Failures()
        for metrics in cluster.reports.all.values.flatMap(\.metrics) {
            guard let instance = cluster.state.instance(metrics.shard.id) else { continue }
            var known = counted[metrics.shard] ?? Self.baseline(of: metrics, instance, cluster)
            added.errors &+= Self.raise(&known.errors, to: metrics.failures.errors)
            added.aborted &+= Self.raise(&known.aborted, to: metrics.failures.aborted)
            added.transfers &+= Self.raise(&known.transfers, to: metrics.failures.transfers)
            counted[metrics.shard] = known
        }
        unrecorded &+= max(added.errors, added.aborted, added.transfers)
    }

    /// Where the count of a shard begins. If the shard is older than this leadership, an earlier leader has counted the
    /// failures that it reports now.
    private static func baseline(
        of metrics: ShardMetrics, _ instance: Instance, _ cluster: ClusterKnowledge
    ) -> ShardMetrics.Failures {
        guard let launchedAt = instance.launchedAt else { return metrics.failures }
        let isLaunchedInThisTerm = cluster.wall - launchedAt < cluster.leadsFor
        return isLaunchedInThisTerm ? ShardMetrics.Failures() : metrics.failures
    }

    /// Raises `counter` to `reported`, and returns the increase.
    private static func raise(_ counter: inout UInt64, to reported: UInt64) -> UInt64 {
        guard reported > counter else { return 0 }
        let increase = reported - counter
        counter = reported
        return increase
    }
}
