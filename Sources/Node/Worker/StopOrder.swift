// The order in which ranks stop. Rank 0 of SGLang finishes its open requests before it ends. It needs the other ranks
// for their collective operations. From version 0.5.21 on, the other ranks end on a message from rank 0 and ignore
// SIGTERM. Therefore, in a healthy generation rank 0 stops first. The others stop once it is gone, or after a time
// limit.
//
// A failed generation stops everywhere at once. Its collective operations are broken, so it cannot answer any request,
// and rank 0 would only hang until it is killed.

import Base
import ClusterState
import Consensus
import Planning
import Profiles
import Supervision
import WireProtocol

/// The shards whose generation is over, and that wait before they stop.
struct StopOrder: Sendable {
    /// Until when each shard waits at most.
    private var limits: [ShardID: Instant] = [:]

    var hasWaitingShards: Bool { !limits.isEmpty }

    func nextDeadline(after now: Instant) -> Instant? { limits.values.filter { $0 > now }.min() }

    mutating func keepOnly(_ shards: [ShardID]) { limits = limits.filter { shards.contains($0.key) } }

    /// Begins or continues the wait of a shard. The first `delay` sets the limit, and nil ends the wait.
    /// - Returns: whether the shard still waits.
    mutating func holdBack(_ shard: ShardID, forAtMost delay: Duration?, at now: Instant) -> Bool {
        guard let delay else {
            limits[shard] = nil
            return false
        }
        let limit = limits[shard] ?? (now + delay)
        let waits = now < limit
        limits[shard] = waits ? limit : nil
        return waits
    }
}

/// Decides how long a shard waits before it stops, and how long it may then take.
struct StopRules: NodePart {
    /// The time for the report of rank 0's end to arrive here, in addition to its grace period.
    private static let propagationTime = Duration.seconds(5)
    /// The time that a balancer gets to notice the router that was started last.
    private static let balancerDelay = Duration.seconds(5)
    /// The grace period of a shard that cannot finish its requests, or whose devices the service needs.
    private static let shortGrace = Duration.seconds(3)

    let view: NodeView

    // MARK: - The grace period

    /// How long a shard may take to end. Only rank 0 of a predecessor that ends as planned finishes its requests. After
    /// a failure, an engine would wait in vain for its requests, and the next load waits for its devices.
    func grace(of shard: ShardID) -> Duration {
        guard let instance = state.instance(shard.id), let cause = instance.endReason else {
            return timing.stopGrace
        }
        let short = min(timing.stopGrace, Self.shortGrace)
        if instance.isDraining, shard.rank == .master {
            let hasLostNode = instance.nodes.contains { isLost($0) }
            if hasLostNode || prolongsOutage(instance) { return short }
            return state.isFallbackThatBlocksService(instance) ? Limits(timing).fallbackDrain : timing.drainTimeout
        }
        let mayHang = cause.kind == .nodeLost || instance.servesSince != nil
        if mayHang, !cause.leavesEngineHealthy { return short }
        let givesWay = cause.kind == .planChanged || cause.kind == .dependency
        if givesWay, isServiceDown { return short }
        return timing.stopGrace
    }

    private var isServiceDown: Bool { state.service.current?.level == .notServing }

    private func prolongsOutage(_ instance: Instance) -> Bool {
        state.service.isUnplannedOutage && state.delaysService(instance)
    }

    private func isLost(_ node: NodeID) -> Bool {
        guard !view.hostAnswers(node), let since = absentSince(node) else { return false }
        return now - since >= timing.stableView
    }

    // MARK: - The wait before the stop

    /// How long a running shard waits at most before it stops. Nil if it has nothing to wait for.
    func longestDelay(of shard: ShardID, in deployment: Deployment?) -> Duration? {
        guard let instance = state.instance(shard.id) else { return nil }
        if shard.group.role == .router, instance.isDraining, case .balancer = deployment?.endpoint {
            return Self.balancerDelay
        }
        guard shard.rank != .master, instance.endReason?.leavesEngineHealthy == true else { return nil }
        let master = ShardID(group: shard.group, generation: shard.generation, rank: .master)
        let masterNode = instance.nodes[0]
        guard mayFinishRequests(instance, on: masterNode), !hasEnded(master, on: masterNode) else { return nil }
        return grace(of: master) + Self.propagationTime
    }

    private func mayFinishRequests(_ instance: Instance, on masterNode: NodeID) -> Bool {
        if absentSince(masterNode) == nil { return true }
        // The requests of a predecessor go on while the agent of rank 0 restarts.
        return instance.isDraining && view.hostAnswers(masterNode)
    }

    /// Whether rank 0 has ended, according to its node's last report.
    private func hasEnded(_ master: ShardID, on node: NodeID) -> Bool {
        guard let report = view.reportOfMaster(on: node) else { return false }
        if let shard = report[master] { return shard.state.isOver }
        // A node without this shard will not start it either if it has applied the end of the generation.
        let endIndex = view.agreed.endings[master.group] ?? .zero
        return report.applied >= endIndex
    }
}
