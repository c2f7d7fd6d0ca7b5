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
    var unrecorded: UInt64 = 0

    /// A failed request may show in a router and in an engine. So only the largest of the three increases counts.
    mutating func update(_ cluster: ClusterKnowledge) {
        guard due <= cluster.now else { return }
        due = cluster.now + Self.interval
        counted = counted.filter { cluster.state.instance($0.key.id) != nil }
        let leadsFor = cluster.now - cluster.reportTimes.since
        var sums: [UInt64] = [0, 0, 0]
        for metrics in cluster.reports.all.values.flatMap(\.metrics) {
            guard let instance = cluster.state.instance(metrics.shard.id) else { continue }
            // An earlier leader has counted what an older shard has now.
            let isNew = instance.launchedAt.map { cluster.wall - $0 < leadsFor } ?? false
            var known = counted[metrics.shard] ?? (isNew ? .init() : metrics.failures)
            let counters = [\ShardMetrics.Failures.errors, \.aborted, \.transfers]
            for (index, counter) in counters.enumerated()
            where metrics.failures[keyPath: counter] > known[keyPath: counter] {
                sums[index] &+= metrics.failures[keyPath: counter] - known[keyPath: counter]
                known[keyPath: counter] = metrics.failures[keyPath: counter]
            }
            counted[metrics.shard] = known
        }
        unrecorded &+= sums.max() ?? 0
    }
}
