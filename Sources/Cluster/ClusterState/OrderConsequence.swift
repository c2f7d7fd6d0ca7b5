// The reply that an operator gets to an order: what was ordered. It is computed from the state before the order is
// applied. Views/OrderText.swift makes its sentence. Preview.swift tells what happens to the groups.

public import Base
import Planning
import Profiles

/// What follows from an accepted order.
public enum OrderConsequence: Codable, Hashable, Sendable {
    /// The fact that an order asks for, and that holds already.
    public enum Fact: Codable, Hashable, Sendable {
        case deployed(profile: String)
        /// Nil if the node has no cordon.
        case cordon(NodeID, Cordon?)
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
    public func consequence(of order: Order) -> OrderConsequence {
        if let fact = holds(order) { return .unchanged(fact) }
        return switch order {
        case .restart(let name, _): .restart(name, isDeploymentWanted: isWanted)
        case .stop(let name, _): .stop(name)
        case .start(let name): .start(name, isDeploymentWanted: isWanted || name == nil)
        case .apply(let new, _): deploying(new)
        case .scale(let counts, _): deploying(deployment(scaledTo: counts))
        case .cordon(let node, .cordon, _): .cordon(node, keeps: ranks(of: node))
        case .cordon(let node, _, _): .drain(node)
        case .uncordon(let node): .uncordon(node, keeps: ranks(of: node))
        case .members(.add(let new)): .admit(new.node)
        case .members(.remove(let node, _)): .removeNode(node)
        case .members(.promote(let node)): .setVoter(node, mayVote: true)
        case .members(.demote(let node)): .setVoter(node, mayVote: false)
        case .members(.invite(let node, let token)): .invite(node.node, expires: token.expires)
        case .members(.uninvite(let node)): .uninvite(node)
        case .members(.revoke(let node)): .revoke(node)
        case .members(.lead), .record, .maintain, .pause, .resume: .done
        }
    }

    /// The fact that an order asks for, if it holds already.
    public func holds(_ order: Order) -> OrderConsequence.Fact? {
        switch order {
        case .apply(let new, let wanted)
        where new == deployment && (wanted == strategy || provenRevision == revision && !wanted.isAtOnce):
            .deployed(profile: new.profile.name)
        case .scale(let counts, let strategy):
            deployment(scaledTo: counts).flatMap { holds(.apply($0, strategy)) }
        case .cordon(let node, let kind, let strategy) where isCordoned(node, kind, strategy):
            .cordon(node, cordon(of: node))
        case .uncordon(let node) where !taints.contains { $0.node == node }: .cordon(node, nil)
        case .members(.add(let new)) where roster.nodes.contains(new): .member(new)
        case .members(.remove(let node, _))
        where roster.departures.contains(where: { $0.node.node == node }):
            .removed(node)
        case .members(.promote(let node)) where roster.entry(of: node)?.mayVote ?? false:
            .setVoter(node, mayVote: true)
        case .members(.demote(let node)) where !(roster.entry(of: node)?.mayVote ?? true):
            .setVoter(node, mayVote: false)
        case .members(.uninvite(let node))
        where !(roster.credentials[node]?.token?.isPending ?? false):
            .noToken(node)
        default: nil
        }
    }

    /// Another strategy is a new order, as long as the drain has something to move.
    private func isCordoned(_ node: NodeID, _ kind: Cordon, _ strategy: Strategy) -> Bool {
        guard let known = order(for: node), known.cordon >= kind else { return false }
        return !kind.isDraining || known.strategy == strategy || !current.contains { $0.has(node) }
    }

    private func deploying(_ new: Deployment?) -> OrderConsequence {
        .deploy(revision: new == deployment ? revision : revision + 1)
    }
}
