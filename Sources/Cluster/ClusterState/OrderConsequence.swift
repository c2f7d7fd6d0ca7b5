// The reply that an operator gets to an order: what was ordered and what happens next. It is computed from the state
// before the order is applied. Views/OrderText.swift makes its sentence.

public import Base
import Planning
import Profiles

/// What follows from an accepted order.
public enum OrderConsequence: Codable, Hashable, Sendable {
    /// The fact that an order asks for, and that holds already.
    public enum Fact: Codable, Hashable, Sendable {
        case deployed(profile: String)
        /// Nil if the node has no cordon.
        case cordon(NodeID, Cordon.Kind?)
        case member(ConfiguredNode)
        case removed(NodeID)
        case setVoter(NodeID, mayVote: Bool)
        case leader(NodeID)
    }

    /// A group before an order about it.
    public struct Group: Codable, Hashable, Sendable {
        public let name: GroupName
        /// The newest generation.
        public let generation: Generation
        public let runs: Bool
        public let hasFailedForGood: Bool
        public let isStoppedByOperator: Bool
        public let isDeploymentWanted: Bool
        /// The running groups that share its transfer store. They restart with it.
        public let sharers: [GroupName]
    }

    /// There is nothing more to tell.
    case done
    case unchanged(Fact)
    case restart(Group, Outage?)
    case stop(Group, Outage?)
    case start(Group)
    case stopAll(running: [GroupName])
    case startAll
    case deploy(profile: String, atOnce: Bool, storeOwner: Group?, Outage?)
    /// The new deployment changes no group that runs and stays.
    case noRestart
    case cordon(NodeID, keeps: [HeldRank])
    /// No spare can take the ranks in `ending`. It is nil if this is not known. `restarts` is the outage while the
    /// other ranks move, and `stops` is the outage because of the groups that end.
    case drain(NodeID, moving: [HeldRank], ending: [HeldRank]?, restarts: Outage?, stops: Outage?)
    case uncordon(NodeID, keeps: [HeldRank])
    case admit(NodeID)
    case removeNode(NodeID)
    case setVoter(NodeID, mayVote: Bool)
    case invite(NodeID, expires: WallTime)
    case revoke(NodeID)
    case handedOver
}

extension ReplicatedState {
    /// What follows if the state accepts this order, or finds it redundant.
    /// - Parameters:
    ///   - action: the order.
    ///   - unmoved: for a forced drain, the groups whose ranks on that node no spare can take; nil if unknown.
    /// - Returns: `done` for commands that no operator gives.
    public func consequence(
        of action: Command.Action, unmoved: [GroupName]? = nil
    ) -> OrderConsequence {
        if let fact = holds(action) { return .unchanged(fact) }
        return switch action {
        case .restart(let name, _): .restart(group(name), outage(restarting: name))
        case .stop(let name?, _): .stop(group(name), outage(stopping: name))
        case .start(let name?): .start(group(name))
        case .stop(nil, _): .stopAll(running: groups.filter { $0.phase == .running }.map(\.name))
        case .start(nil): .startAll

        case .apply(let new, let strategy): rollingOut(new, atOnce: strategy.isAtOnce)
        case .cordon(let node, .cordon, _): .cordon(node, keeps: ranks(of: node))
        case .cordon(let node, .drain, _): draining(node, unmoved: [])
        case .cordon(let node, .force, _): draining(node, unmoved: unmoved)
        case .uncordon(let node): .uncordon(node, keeps: ranksAfterUncordon(of: node))
        case .admit(let new): .admit(new.node)
        case .removeNode(let node): .removeNode(node)
        case .setVoter(let node, let mayVote): .setVoter(node, mayVote: mayVote)
        case .invite(let node, let token): .invite(node.node, expires: token.expires)
        case .revoke(let node): .revoke(node)
        case .seed, .plan, .launch, .adopt, .end, .settle, .elected, .joined, .lost, .serves,
            .amend,
            .initializeRoster, .recoverAlone, .record, .identify, .fallBack, .pairsChecked,
            .rollOut,
            .service:
            .done
        }
    }

    /// The fact that an order asks for, if it holds already.
    public func holds(_ action: Command.Action) -> OrderConsequence.Fact? {
        switch action {
        case .apply(let new, let wanted)
        where new == deployment
            && (wanted == strategy || provenRevision == revision && !wanted.isAtOnce):
            .deployed(profile: new.profile.name)
        case .cordon(let node, let kind, _) where isCordoned(node, asMuchAs: kind):
            .cordon(node, cordon(of: node)?.kind)
        case .uncordon(let node)
        where cordon(of: node) == nil && !lostNodes.contains { $0.node == node }: .cordon(node, nil)
        case .admit(let new) where roster.nodes.contains(new): .member(new)
        case .removeNode(let node) where roster.departures.contains(where: { $0.node.node == node }):
            .removed(node)
        case .setVoter(let node, let mayVote) where roster.entry(of: node)?.mayVote == mayVote:
            .setVoter(node, mayVote: mayVote)
        default: nil
        }
    }

    private func group(_ name: GroupName) -> OrderConsequence.Group {
        let record = record(of: name)
        let hasFailed = if case .failed = record.phase { true } else { false }
        return OrderConsequence.Group(
            name: name, generation: record.generation, runs: record.phase == .running,
            hasFailedForGood: hasFailed, isStoppedByOperator: record.isStoppedByOperator,
            isDeploymentWanted: isWanted, sharers: sharers(ofStoreIn: name).filter(running.contains)
        )
    }

    private func rollingOut(_ new: Deployment, atOnce: Bool) -> OrderConsequence {
        let changed = running.filter { name in
            guard let launched = record(of: name).launched else { return false }
            guard new.profile.hasCommand(for: launched) else {
                return new.profile.role(launched.role) == nil && launched.role.isEngine
            }
            return !new.keeps(launched)
        }
        guard !changed.isEmpty else { return .noRestart }
        return .deploy(
            profile: new.profile.name, atOnce: atOnce,
            storeOwner: plan?.storeOwner.flatMap {
                sharesStore && changed.contains($0) ? group($0) : nil
            },
            outage(restarting: changed))
    }

    private func draining(_ node: NodeID, unmoved: [GroupName]?) -> OrderConsequence {
        let held = ranks(of: node)
        let moving = held.filter { unmoved?.contains($0.group) != true }
        return .drain(
            node, moving: moving,
            ending: unmoved.map { unmoved in held.filter { unmoved.contains($0.group) } },
            restarts: outage(restarting: moving.map(\.group)),
            stops: running.outage(ending: unmoved ?? [], isStop: true))
    }

    private func ranksAfterUncordon(of node: NodeID) -> [HeldRank] {
        ranks(of: node)
    }
}
