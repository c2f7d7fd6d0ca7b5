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
        case .members(.lead), .record, .recordFile, .maintain, .pause, .resume: .done
        }
    }

    /// The fact that an order asks for, if it holds already.
    public func holds(_ order: Order) -> OrderConsequence.Fact? {
        switch order {
        case .apply(let new, let strategy):
            return isDeployed(new, with: strategy) ? .deployed(profile: new.profile.name) : nil
        case .scale(let counts, let strategy):
            guard let scaled = deployment(scaledTo: counts) else { return nil }
            return holds(.apply(scaled, strategy))
        case .cordon(let node, let kind, let strategy):
            return isCordoned(node, kind, strategy) ? .cordon(node, cordon(of: node)) : nil
        case .uncordon(let node):
            let isTainted = taints.contains { $0.node == node }
            return isTainted ? nil : .cordon(node, nil)
        case .members(let change): return rosterHolds(change)
        case .stop, .start, .restart, .maintain, .pause, .resume, .record, .recordFile: return nil
        }
    }

    private func rosterHolds(_ order: MembersOrder) -> OrderConsequence.Fact? {
        switch order {
        case .add(let new):
            return roster.nodes.contains(new) ? .member(new) : nil
        case .remove(let node, _):
            let hasDeparted = roster.departures.contains { $0.node.node == node }
            return hasDeparted ? .removed(node) : nil
        case .promote(let node):
            guard let entry = roster.entry(of: node), entry.mayVote else { return nil }
            return .setVoter(node, mayVote: true)
        case .demote(let node):
            guard let entry = roster.entry(of: node), !entry.mayVote else { return nil }
            return .setVoter(node, mayVote: false)
        case .uninvite(let node):
            if let token = roster.credentials[node]?.token, token.isPending { return nil }
            return .noToken(node)
        case .lead, .invite, .revoke: return nil
        }
    }

    /// The same deployment with another strategy is a new order until the rollout is over. After that, only
    /// `--at-once` makes it a new order, or `--no-trial` during a trial.
    private func isDeployed(_ new: Deployment, with wanted: Strategy) -> Bool {
        guard new == deployment, !isRolledBack else { return false }
        if wanted == strategy { return true }
        if wanted.skipsTrial == true, hasTrial { return false }
        return isRolledOut && !wanted.isAtOnce
    }

    /// Another strategy is a new order, as long as the drain has something to move.
    private func isCordoned(_ node: NodeID, _ kind: Cordon, _ strategy: Strategy) -> Bool {
        guard let known = order(for: node), known.cordon >= kind else { return false }
        guard kind.isDraining, known.strategy != strategy else { return true }
        return !current.contains { $0.has(node) }
    }

    private func deploying(_ new: Deployment?) -> OrderConsequence {
        .deploy(revision: new == deployment && !isRolledBack ? revision : revision + 1)
    }
}
