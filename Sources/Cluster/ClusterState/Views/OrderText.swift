// The sentences that tell an operator what follows from an order, or why the state refuses it.

import Profiles
import Base

private let watch = "Watch: glm-agent status"
private let watchMembers = "Watch: glm-agent members"

extension OrderConsequence {
    public var text: String {
        switch self {
        case .done: "agreed"
        case .unchanged(let fact): "\(fact.text); nothing changes"
        case .restart(let group, let outage):
            "\(group.name): restart agreed; \(group.restartText(outage))"
        case .stop(let group, let outage): "\(group.name): stop agreed; \(group.stopText(outage))"
        case .start(let group): "\(group.name): start agreed; \(group.startText)"
        case .stopAll(let running):
            "the deployment: stop agreed; what runs of it ends\(running.isEmpty ? "" : " (\(running.list))"), "
                + "and nothing is launched until: glm-agent start"
        case .startAll:
            "the deployment: start agreed; every group that does not run is launched. \(watch)"
        case .noRestart: "agreed; no group restarts"
        case .deploy(let profile, atOnce: true, _, let outage):
            "\(profile): agreed; the changed groups restart all at once\(outage.clause). \(watch)"
        case .deploy(let profile, atOnce: false, let owner, let outage):
            "\(profile): agreed; the changed groups restart one at a time, each when the previous group serves"
                + (owner.map { $0.sharersText(after: "; if \($0.name) is among them, ") } ?? "")
                + "\(outage.clause). \(watch)"
        case .cordon(let node, let kept):
            "\(node): cordon agreed; it gets no rank until: glm-agent uncordon \(node)"
                + (kept.isEmpty ? "" : "; it keeps \(kept.text) as long as it serves")
        case .drain(let node, let moving, let ending, let restarts, let stops):
            "\(node): drain agreed; \(Self.drainText(node, moving, ending, restarts, stops)), "
                + "and \(node) gets no rank until: glm-agent uncordon \(node)"
        case .uncordon(let node, let kept):
            "\(node): uncordon agreed; \(kept.isEmpty ? "it is a spare" : "it keeps \(kept.text)") while it is there"
        case .admit(let node):
            "\(node): added. It gets the log as soon as its agent runs (with `join: true` in its "
                + "file). Then it becomes a voter, if there are fewer than five. \(watchMembers)"
        case .removeNode(let node):
            "\(node): removed; it loses its vote, stops its engines and is notified. \(watchMembers)"
        case .setVoter(let node, mayVote: true):
            "\(node): may vote; it does once it has the log. \(watchMembers)"
        case .setVoter(let node, mayVote: false):
            "\(node): is a learner from now on. \(watchMembers)"
        case .invite(let node, let expires):
            "\(node): may join once with this token, until \(expires). Write the token into "
                + "its secret file, and start its agent. A new node also needs `join: true` in its file"
        case .revoke(let node):
            "\(node): revoked and removed; its engines are not stopped. A group with a rank on it ends, and "
                + "waits for a spare. See what it has ordered: glm-agent events"
        case .handedOver: "leadership was handed over. \(watchMembers)"
        }
    }

    private static func drainText(
        _ node: NodeID, _ moving: [HeldRank], _ ending: [HeldRank]?, _ restarts: Outage?,
        _ stops: Outage?
    ) -> String {
        var parts: [String] = []
        if !moving.isEmpty {
            let caveat = ending == nil ? ", and a group whose rank no spare can take ends" : ""
            parts.append("\(moving.text) moves to a spare\(caveat)\(restarts.clause)")
        }
        if let ending, !ending.isEmpty {
            let verbs = ending.count == 1 ? "ends and starts" : "end and start"
            parts.append(
                "no spare can take \(ending.text), so \(ending.map(\.group).list) \(verbs) again once a spare can, "
                    + "or \(node) is uncordoned\(stops.clause)")
        }
        return parts.isEmpty ? "it holds no rank" : parts.joined(separator: "; ")
    }
}

extension OrderConsequence.Fact {
    fileprivate var text: String {
        switch self {
        case .deployed(let profile): "\(profile): agreed already"
        case .cordon(let node, nil): "\(node) is not cordoned"
        case .cordon(let node, .cordon?): "\(node) is cordoned already"
        case .cordon(let node, .drain?): "\(node) is drained already, or being drained"
        case .cordon(let node, .force?): "\(node) is drained by force already, or being drained"
        case .member(let node): "\(node.node) is a node of the cluster already, at \(node.address)"
        case .removed(let node): "\(node) was removed already"
        case .setVoter(let node, let mayVote):
            "\(node) \(mayVote ? "may vote" : "is a learner") already"
        case .leader(let node): "\(node) leads already"
        }
    }
}

extension OrderConsequence.Group {
    fileprivate func restartText(_ outage: Outage?) -> String {
        let ends = runs ? "generation \(generation) ends, " : ""
        return isDeploymentWanted
            ? "\(ends)generation \(generation.next) follows\(sharersText())\(outage.clause). \(watch)"
            : "\(ends)the whole deployment is stopped, so generation \(generation.next) waits for: glm-agent start"
    }

    /// Connected engines keep working without the store. They restart only when the owner comes back with a new store.
    fileprivate func stopText(_ outage: Outage?) -> String {
        let ends = runs ? "generation \(generation) ends" : "no generation of it runs"
        return "\(ends), and none is launched until: glm-agent start \(name)\(outage.clause)"
            + sharersText(after: "; then ")
    }

    fileprivate var startText: String {
        guard isDeploymentWanted else {
            return "the whole deployment is stopped, so it waits for: glm-agent start"
        }
        if hasFailedForGood { return "it had failed too often, and starts again. \(watch)" }
        guard runs else { return "generation \(generation.next) follows\(sharersText()). \(watch)" }
        return isStoppedByOperator
            ? "generation \(generation) goes on if it has not been ended. \(watch)"
            : "generation \(generation) runs and goes on"
    }

    fileprivate func sharersText(after lead: String = "; ") -> String {
        guard !sharers.isEmpty else { return "" }
        let verbs = sharers.count == 1 ? "restarts too: it shares" : "restart too: they share"
        return "\(lead)\(sharers.list) \(verbs) its transfer store"
    }
}

extension Outage {
    public var text: String {
        let outage = "no request is answered"
        guard let role = groups.first?.role, role.isEngine else {
            return "\(outage) \(isStop ? "without the router" : "while the router restarts")"
        }
        let names = groups.map(\.name).joined(separator: " and ")
        return groups.count == 1
            ? "\(names) is the only \(role.rawValue) group that runs: \(outage) "
                + (isStop ? "until it serves again" : "while it restarts and loads")
            : "\(names) are the only groups of their roles that run: \(outage) "
                + (isStop ? "until they serve again" : "while one restarts and loads")
    }
}

extension Outage? {
    fileprivate var clause: String { map { "; \($0.text)" } ?? "" }
}

extension CommandRefusal {
    public var text: String {
        switch self {
        case .invalid(let error): error.text
        case .redundant: "the state is already as the order says"
        case .wrongPlan(let epoch): "the order does not fit the plan of epoch \(epoch)"
        case .wrongGeneration(let group, let generation):
            "the order does not fit generation \(generation) of \(group)"
        case .unknownGroup(let group): "the plan has no group \(group) any more"
        case .cordoned(let node, let held):
            "\(node) is cordoned, and would get rank \(held.rank) of \(held.group)"
        case .noRoster: "the nodes of the cluster are not agreed on yet"
        case .invalidRoster: "a cluster begins with nodes of different names"
        case .notMember(let node): "\(node) is not a node of the cluster"
        case .revoked(let node):
            "\(node) is revoked. It can come back only with a new key and a token: glm-agent members join-token \(node)"
        case .conflict(let new, let member) where new.node == member.node:
            "\(new.node) is a node of the cluster already, at \(member.address)"
                + (new.superPod == member.superPod ? "" : member.podText)
                + "; to change this, remove it first: glm-agent members remove \(new.node)"
        case .conflict(let new, let member):
            "\(new.address) is the address of \(member.node), a node of the cluster; "
                + "if \(new.node) replaces it, first run: glm-agent members remove \(member.node)"
        case .lastNode(let node): "\(node) is the last node of the cluster"
        case .lastVoter(let node):
            "no other node than \(node) may vote: promote one first (glm-agent members promote NODE)"
        }
    }
}

extension ConfiguredNode {
    fileprivate var podText: String {
        superPod.map { " in super pod \($0)" } ?? " without a super pod"
    }
}

extension [HeldRank] {
    public var text: String { map { "\($0.group) rank \($0.rank)" }.joined(separator: ", ") }
}

extension [GroupName] {
    fileprivate var list: String { map(\.name).joined(separator: ", ") }
}
