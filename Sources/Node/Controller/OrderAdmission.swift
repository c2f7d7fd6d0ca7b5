// Why the leader refuses an operator's order before it proposes it, and what the order would do.

import Base
import CBOR
import ClusterState
import Membership
import Planning
import Profiles
import Supervision
import WireProtocol

/// Checks an order before it is proposed.
struct OrderAdmission: ClusterReader {
    let nodes: SchedulerInput
    let facts: RolloutFacts

    var cluster: ClusterKnowledge { nodes.cluster }

    /// Why this leader cannot propose an order. Nil if it can.
    func refusal(of action: Command.Action) -> Refusal? {
        if let refusal = flaw(of: action) { return refusal }
        guard case .cordon(let node, .drain, _) = action else { return nil }
        return noSpare(for: action, stuck: preview(of: [.cordon(node, .drain)]).stuck)
    }

    /// The preview of orders that are given together, or why one of them would be refused.
    func answer(previewing orders: [Command.Action]) -> PeerAnswer {
        if let refusal = orders.lazy.compactMap(flaw).first { return .refused(refusal) }
        let preview = preview(of: orders)
        let refusal = orders.lazy.compactMap { noSpare(for: $0, stuck: preview.stuck) }.first
        return refusal.map { .refused($0) } ?? .document(Document(preview))
    }

    private func flaw(of action: Command.Action) -> Refusal? {

        if let error = action.validationError { return .state(.invalid(error)) }
        return switch action {
        case .cordon(let node, _, _), .uncordon(let node): Refusal(unknown: node, among: members)
        case .scale(let counts, _):
            tooLarge(action, limitBytes: 2000) ?? state.refusal(toScale: counts).map { .state($0) }
                ?? state.deployment(scaledTo: counts).flatMap { notAllowed($0) ?? mismatch(of: $0) }
        case .apply(let deployment, _):
            tooLarge(action, limitBytes: 256 << 10) ?? notAllowed(deployment)
                ?? mismatch(of: deployment)
        case .record, .admit, .invite: tooLarge(action, limitBytes: 2000)
        case .restart(let group, _), .stop(let group?, _), .start(let group?): unknown(group)
        default: nil
        }
    }

    /// Limits the size of an order, because every node keeps the last orders in its memory and in its snapshot.
    private func tooLarge(_ action: Command.Action, limitBytes: Int) -> Refusal? {
        let bytes = action.encoded.count
        return bytes > limitBytes ? .tooLarge(bytes: bytes, limit: limitBytes) : nil
    }

    func notAllowed(_ deployment: Deployment) -> Refusal? {
        configuration.allowance.objection(to: deployment, on: local).map { .notAllowed($0) }
    }

    /// Refuses a deployment whose plan is invalid, or in which a group does not fit that is new or fits now.
    func mismatch(of deployment: Deployment) -> Refusal? {
        guard let plan = state.plan else { return nil }
        let next = Scheduler.schedule(deployment, on: nodes.candidates(), keeping: nodes.holdings)
        if let error = Command.Action.plan(next).validationError { return .state(.invalid(error)) }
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

    /// What orders would do. The preview assumes that the launch gate finds nothing, and that the routers follow.
    func preview(of orders: [Command.Action]) -> Preview {
        var ideal = RolloutFacts()
        ideal.addressHolder = facts.addressHolder
        ideal.hasFixedWorkers = { [facts, state] router in
            state.groups.contains { $0.name.role == .router && facts.hasFixedWorkers($0) }
        }
        ideal.answers = { [facts, state] in
            state.record(of: $0.id)?.hasServed != true || facts.answers($0) != false
        }
        return Preview(of: orders, in: state, ideal, candidates: nodes.candidates(in:))
    }

    /// Refuses a drain before anything moves if no other node can take a rank.
    private func noSpare(for action: Command.Action, stuck: [GroupName]) -> Refusal? {
        guard case .cordon(let node, .drain, _) = action else { return nil }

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
}
