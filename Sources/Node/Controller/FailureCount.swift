// The leader adds the failed requests of routers and engines to the agreed record, so the count survives their
// restarts.

import Base
import ClusterState
import Profiles
import Supervision
import WireProtocol

/// The counters of the shards as they were last added.
struct FailureCount: Sendable {
    private static let interval = MetricsWindow.interval

    private var counted: [ShardID: ShardMetrics.Failures] = [:]
    /// The instances of earlier leaders. Those have counted the failures that such a shard reports first.
    private var inherited: [InstanceID]?
    private var due = Instant.zero
    /// The failed requests that are not in the record yet.
    private(set) var unrecorded: UInt64 = 0
    private var recent = UserFailures()
    /// When tests have failed in their transfer. Decode counts those too, and has not reported them yet.
    private var failedTests: [Instant] = []
    /// See ``UserFailures/percent(requestsPerSecond:)``.
    private(set) var percent: Int?

    /// The controller has proposed a state that includes `unrecorded`.
    mutating func markRecorded() { unrecorded = 0 }

    mutating func note(_ answer: CanaryAnswer, at now: Instant) {
        if answer.generator.isOwnError == false, !answer.call.route.isEntry { failedTests.append(now) }
    }

    /// A failed request may show in a router and in an engine. So only the largest of the three increases counts.
    mutating func update(_ cluster: ClusterKnowledge, _ seen: Observations) {
        let added = increase(cluster)
        unrecorded &+= max(added.errors, added.aborted, added.transfers)
        let serving = cluster.state.instances.filter { $0.takesTraffic && seen[$0].verdict.answers != .no }
        recent.add(added, serving: serving.map { $0.shard(.master) }, at: cluster.now)
        let rates = serving.filter { [.decode, .mixed].contains($0.role) }.compactMap { instance -> Double? in
            let metrics = cluster.reports[instance.nodes[0]]?.metrics.first { $0.shard.id == instance.id }
            return if case .summary(let summary) = metrics?.reading { summary[.requests] } else { nil }
        }
        let isServing = cluster.state.service.current?.level != .notServing
        percent = isServing && !rates.isEmpty ? recent.percent(requestsPerSecond: rates.reduce(0, +)) : nil
        // A new leader has no counts of its own yet.
        if isServing, cluster.leadsFor < MetricsWindow.length { percent = percent ?? cluster.state.failedPercent }
    }

    private mutating func increase(_ cluster: ClusterKnowledge) -> ShardMetrics.Failures {
        guard due <= cluster.now else { return ShardMetrics.Failures() }
        due = cluster.now + Self.interval
        inherited = inherited ?? cluster.state.instances.map(\.id)
        counted = counted.filter { cluster.state.instance($0.key.id) != nil }
        var added = ShardMetrics.Failures()
        for metrics in cluster.reports.all.values.flatMap(\.metrics) {
            guard let instance = cluster.state.instance(metrics.shard.id) else { continue }
            let isOwnLaunch = instance.launchedAt != nil && inherited?.contains(instance.id) == false
            var known = counted[metrics.shard] ?? (isOwnLaunch ? ShardMetrics.Failures() : metrics.failures)
            added.errors &+= Self.raise(&known.errors, to: metrics.failures.errors)
            added.aborted &+= Self.raise(&known.aborted, to: metrics.failures.aborted)
            added.transfers &+= Self.raise(&known.transfers, to: metrics.failures.transfers)
            counted[metrics.shard] = known
        }
        failedTests.removeAll { cluster.now - $0 > MetricsWindow.length }
        let own = min(added.transfers, UInt64(failedTests.count))
        failedTests.removeFirst(Int(own))
        added.transfers -= own
        return added
    }

    /// Raises `counter` to `reported`, and returns the increase.
    private static func raise(_ counter: inout UInt64, to reported: UInt64) -> UInt64 {
        guard reported > counter else { return 0 }
        let increase = reported - counter
        counter = reported
        return increase
    }
}
