// The leader sends its view of the cluster to every node: after each change, and once in each report interval.

import Consensus
import Base
import ClusterState
import Planning
import Supervision
import WireProtocol

/// Makes the leader's view, and sends it.
struct ViewPublisher: Sendable {
    /// The minimum time between two views. Changes within this time are sent together.
    private static let viewInterval = Duration.milliseconds(200)

    /// When to send the view next even if it did not change.
    private(set) var nextDeadline: Instant
    /// The earliest time to send the next change of the view.
    private var nextViewAt: Instant
    private var lastView: LeaderView?
    /// The leader's view of the cluster. Every node shows it in its status.
    private(set) var shownView: LeaderView?

    private var lossCosts: (basis: LossBasis, costs: [LossCost])?

    /// What the costs of a loss depend on. They take long to compute, and this changes seldom.
    private struct LossBasis: Equatable {
        let epoch: Epoch
        let instances: [Instance]
        let taints: [Taint]
        let absent: Set<NodeID>
        /// The voters without which no majority is left.
        let neededVoters: [NodeID]
        let isPaused: Bool
    }

    init(at now: Instant) {
        nextDeadline = now
        nextViewAt = now
    }

    /// Computes what the loss of each node would cost, unless `lossCosts` is still valid.
    mutating func forecast(_ cluster: ClusterKnowledge, _ seen: Observations) {
        let state = cluster.state
        // The costs during a load would be outdated at once. During a rollout, each preview would also run all its
        // steps, and that can take longer than the election timeout. A preview never repairs a group that is down.
        let isSettled = state.running.allSatisfy {
            $0.hasLoaded && state.change(of: $0) == nil && seen.instances[$0.id]?.verdict.answers != .no
        }
        guard isSettled, state.retired.isEmpty else {
            lossCosts = nil
            return
        }
        let voters = cluster.view.votersHere
        let hasSpareVoter = (voters.count - 1) * 2 > cluster.view.participants.voters.count
        let basis = LossBasis(
            epoch: state.epoch, instances: state.instances, taints: state.taints, absent: Set(seen.absences.keys),
            neededVoters: hasSpareVoter ? [] : voters, isPaused: state.pause != nil)
        guard basis != lossCosts?.basis else { return }
        let nodes = SchedulerInput(state, seen, at: cluster.stamp)
        let costs = LossCost.all(in: nodes) { !basis.neededVoters.contains($0) }
        lossCosts = (basis: basis, costs: costs)
    }

    mutating func step(
        _ cluster: ClusterKnowledge, conditions: Conditions, withheld: [ClusterEvent], address: AddressVerdict?,
        steps: inout StepQueue
    ) {
        let now = cluster.now
        let configuration = cluster.configuration
        var view = LeaderView(
            groups: conditions.all,
            reports: awaitedReports(cluster), voters: cluster.view.votersHere.count,
            settings: configuration.settings)
        view.digest = cluster.view.agreed.digest
        view.lossCosts = lossCosts?.costs ?? []
        view.withheld = withheld
        view.address = address
        shownView = view
        if view != lastView { nextDeadline = min(nextDeadline, max(now, nextViewAt)) }
        guard nextDeadline <= now else { return }
        nextViewAt = now + Self.viewInterval
        nextDeadline = now + configuration.reportInterval
        lastView = view
        let frame = WireMessage.view(view).frame
        for node in cluster.view.presentContacts where node != cluster.local {
            steps.act(.send(frame, to: node))
        }
    }

    /// The reports of the nodes with rank 0 of an ending group. Other ranks wait for them (Worker/StopOrder.swift).
    private func awaitedReports(_ cluster: ClusterKnowledge) -> [NodeReport] {
        let ending = cluster.state.instances.filter { $0.endReason?.leavesEngineHealthy == true }
        let masters = ending.map { $0.nodes[0] }
        return masters.uniqued.compactMap { cluster.reports[$0].map(cluster.view.relevantPart) }
    }
}
