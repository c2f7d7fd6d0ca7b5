// The reply that an operator gets to an order: what was ordered. It is computed from the state before the order is
// applied. Views/OrderText.swift makes its sentence. Rollout/Preview.swift tells what happens to the groups.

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
        case noToken(NodeID)
    }

    /// There is nothing more to tell.
    case done
    case unchanged(Fact)
    case restart(GroupName, isDeploymentWanted: Bool)
    /// Nil means all groups.
    case stop(GroupName?)
    case start(GroupName?, isDeploymentWanted: Bool)
    case deploy(revision: UInt64)
    case cordon(NodeID, keeps: [HeldRank])
    case drain(NodeID)

    case uncordon(NodeID, keeps: [HeldRank])
    case admit(NodeID)
    case removeNode(NodeID)
    case setVoter(NodeID, mayVote: Bool)
    case invite(NodeID, expires: WallTime)
    case uninvite(NodeID)
    case revoke(NodeID)
    case handedOver
}

extension ReplicatedState {
    /// What follows if the state accepts this order, or finds it redundant.
    /// - Returns: `done` for commands that no operator gives.
    public func consequence(of action: Command.Action) -> OrderConsequence {
        if let fact = holds(action) { return .unchanged(fact) }
        return switch action {
        case .restart(let name, _): .restart(name, isDeploymentWanted: isWanted)
        case .stop(let name, _): .stop(name)
        case .start(let name): .start(name, isDeploymentWanted: isWanted || name == nil)
        case .apply(let new, _): deploying(new)
        case .scale(let counts, _): deploying(deployment(scaledTo: counts))
        case .cordon(let node, .cordon, _): .cordon(node, keeps: ranks(of: node))
        case .cordon(let node, _, _): .drain(node)
        case .uncordon(let node): .uncordon(node, keeps: ranks(of: node))

        case .admit(let new): .admit(new.node)
        case .removeNode(let node): .removeNode(node)
        case .setVoter(let node, let mayVote): .setVoter(node, mayVote: mayVote)
        case .invite(let node, let token): .invite(node.node, expires: token.expires)
        case .uninvite(let node): .uninvite(node)
        case .revoke(let node): .revoke(node)
        case .seed, .plan, .launch, .adopt, .end, .settle, .elected, .joined, .lost, .serves,
            .amend, .giveUp,
            .initializeRoster, .recoverAlone, .record, .identify, .fallBack, .undo, .pairsChecked,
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
        case .scale(let counts, let strategy):
            deployment(scaledTo: counts).flatMap { holds(.apply($0, strategy)) }
        case .cordon(let node, let kind, _) where isCordoned(node, asMuchAs: kind):
            .cordon(node, cordon(of: node)?.kind)
        case .uncordon(let node)
        where cordon(of: node) == nil && !lostNodes.contains { $0.node == node } && !isAvoided(node):
            .cordon(node, nil)
        case .admit(let new) where roster.nodes.contains(new): .member(new)
        case .removeNode(let node) where roster.departures.contains(where: { $0.node.node == node }):
            .removed(node)
        case .setVoter(let node, let mayVote) where roster.entry(of: node)?.mayVote == mayVote:
            .setVoter(node, mayVote: mayVote)
        case .uninvite(let node) where roster.credentials[node]?.token?.isPending != true:
            .noToken(node)
        default: nil
        }
    }

    private func deploying(_ new: Deployment?) -> OrderConsequence {
        .deploy(revision: new == deployment ? revision : revision + 1)
    }
}
