// Why the leader refuses an operator's order before it proposes it, and what the order would do.

import Base
import CBOR
import ClusterState
import Consensus
import Membership
import Planning
import Profiles
import Supervision
import WireProtocol

/// Checks an order before it is proposed.
struct OrderAdmission: ClusterReader {
    let cluster: ClusterKnowledge
    let nodes: SchedulerInput

    /// Why this leader cannot propose an order. Nil if it can.
    func refusal(of order: Order, _ consensus: Raft) -> Refusal? {
        if case .members(let change) = order,
            let refusal = MemberAdmission(cluster: cluster).refusal(of: change, consensus)
        {
            return refusal
        }
        if let refusal = flaw(of: order) { return refusal }
        guard case .cordon(let node, .drain, _) = order else { return nil }
        return noSpare(for: order, stuck: preview(of: [.cordon(node, .drain)]).stuck)
    }

    /// The preview of orders that are given together, or why one of them would be refused.
    func answer(previewing orders: [Order]) -> PeerAnswer {
        if let refusal = orders.lazy.compactMap(flaw).first { return .refused(refusal) }
        let preview = preview(of: orders)
        let refusal = orders.lazy.compactMap { noSpare(for: $0, stuck: preview.stuck) }.first
        return refusal.map { .refused($0) } ?? .document(Document(preview))
    }

    private func flaw(of order: Order) -> Refusal? {

        if let error = order.validationError { return .state(.invalid(error)) }
        return switch order {
        case .cordon(let node, _, _), .uncordon(let node): Refusal(unknown: node, among: members)
        case .scale(let counts, _):
            tooLarge(order, limitBytes: 2000) ?? state.refusal(toScale: counts).map { .state($0) }
                ?? state.deployment(scaledTo: counts).flatMap { notAllowed($0) ?? mismatch(of: $0) }
        case .apply(let deployment, _):
            tooLarge(order, limitBytes: 256 << 10) ?? notAllowed(deployment) ?? mismatch(of: deployment)
        case .maintain: tooLarge(order, limitBytes: 256 << 10)
        case .record, .members: tooLarge(order, limitBytes: 2000)
        case .restart(let group, _), .stop(let group?, _), .start(let group?): unknown(group)
        default: nil
        }
    }

    /// Limits the size of an order, because every node keeps the last deployments and events in its memory and in its
    /// snapshot.
    private func tooLarge(_ order: Order, limitBytes: Int) -> Refusal? {
        let bytes = order.encoded.count
        return bytes > limitBytes ? .tooLarge(bytes: bytes, limit: limitBytes) : nil
    }

    func notAllowed(_ deployment: Deployment) -> Refusal? {
        state.orders(within: configuration.allowance).refusal(to: deployment, on: local).map {
            .notAllowed($0)
        }
    }

    /// Refuses a deployment with too many decode ranks or an invalid plan, or in which a group does not fit that is new
    /// or fits now.
    func mismatch(of deployment: Deployment) -> Refusal? {
        guard let plan = state.plan, !state.keepsFallback(deployment) else { return nil }
        if let refusal = Refusal(decodeRanksOf: deployment.profile, in: state) { return refusal }
        let next = nodes.plan(for: deployment)
        if let error = next.validationError { return .state(.invalid(error)) }
        // A fallback may end for any deployment that can serve.
        let missing = nodes.holdings.missingRoles(in: next, of: deployment.profile)
        return next.unplaced.first {
            state.isFallback ? missing.contains($0.role) : plan.unplaced($0.name) == nil
        }.map {
            .doesNotFit($0.name, $0.reason)
        }
    }

    private func unknown(_ group: GroupName) -> Refusal? {
        guard state.plan?.contains(group) != true else { return nil }
        let known = (state.plan?.names ?? []).map(\.name)
        return .unknownName(.group, group.name, known: known)
    }

    /// What orders would do.
    private func preview(of orders: [Order]) -> Preview { Preview(of: orders, in: nodes) }

    /// Refuses a drain before anything moves if no other node can take a rank.
    private func noSpare(for order: Order, stuck: [GroupName]) -> Refusal? {
        guard case .cordon(let node, .drain, _) = order else { return nil }

        let left = state.ranks(of: node).filter { stuck.contains($0.group) }
        guard let plan = state.plan, !left.isEmpty else { return nil }
        return .noSpare(node, left, nodes.rejectedSpares(for: node, in: plan))
    }
}

extension Refusal {
    /// Nil if the node is one of these nodes.
    init?(unknown node: NodeID, among nodes: [ConfiguredNode]) {
        let known = nodes.map(\.node.name)
        guard !known.contains(node.name) else { return nil }
        self = .unknownName(.node, node.name, known: known)
    }

    /// Nil if the running MemFabric can connect the decode ranks of the profile, or if as many are ordered already.
    init?(decodeRanksOf profile: Profile, in state: ReplicatedState) {
        let ranks = profile.decodeRanks
        guard ranks > state.deployment?.profile.decodeRanks ?? 0,
            let rule = state.running.compactMap(\.pairing.rule).first(where: {
                ranks > $0.decodeRankLimit ?? Int.max
            }), let limit = rule.decodeRankLimit
        else { return nil }
        self = .tooManyDecodeRanks(ranks, limit: limit, memfabric: rule.version)
    }
}

extension Profile {
    /// MemFabric counts one rank for each device.
    fileprivate var decodeRanks: Int {
        guard let decode = role(.decode) else { return 0 }
        let devices = (0..<decode.groups).map { decode.devices.devices(ofGroup: $0).count }
        return decode.nodes * devices.reduce(0, +)
    }
}
