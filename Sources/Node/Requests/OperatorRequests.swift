// Any agent accepts any request of an operator. This file finds the node that executes it: the leader for an order, and
// the node with the shard for a log.

public import Base
import ClusterState
import Membership
import Planning
import WireProtocol

extension Requests {
    mutating func operate(
        _ id: RequestID, _ request: OperatorRequest, by name: String? = nil, seeing view: NodeView
    ) -> [Output] {
        let forLeader: PeerRequest
        switch request {
        case .propose(let order): forLeader = .propose(order)
        case .members(.revoke(let node)):
            if let refusal = view.refusal(toRevoke: node) {
                return [.act(.answer(id, .refused(refusal)))]
            }
            forLeader = .propose(.members(.revoke(node)))
        case .members(let order): forLeader = .propose(.members(order))
        case .preview(let orders): forLeader = .preview(orders)
        case .confirm: forLeader = .confirm
        case .inventory(let node): forLeader = .inventory(node)
        case .compare(let deployment): return [.compare(deployment, id)]
        case .refresh: return refreshReports(for: id, seeing: view)
        case .examine(let node, let question):
            return examine(id, node, question, by: name, seeing: view)
        case .log(let name, let lastLines, let from):
            return readLog(id, name, lastLines: lastLines, from: from, seeing: view)
        }
        guard let leader = view.leader?.node else { return [.lacksLeader(id)] }
        return ask(leader, forLeader, id, by: name, seeing: view)
    }

    private mutating func examine(
        _ id: RequestID, _ node: NodeID, _ question: NodeQuestion, by name: String?, seeing view: NodeView
    ) -> [Output] {
        guard node != view.configuration.local else {
            return [.act(.examine(.local(id), question.bounded))]
        }
        let request = PeerRequest.examine(question)
        guard view.absentSince(node) == nil else {
            let hasLeft = view.nodes.memberships[node]?.state == .left
            return [.act(.answer(id, .refused(.silent(node, hasLeft ? .stopped : .unreachable))))]
        }
        let limit = question.timeout(view.configuration)
        return ask(node, request, id, within: limit, by: name, seeing: view)
    }

    /// The number of examinations and reads of logs that may run at once for one other node.
    static let workLimit = 32

    /// Starts an examination or a read of a log. Each may start a process, so another node gets only a few at a time.
    mutating func work(_ action: NodeAction, for asker: Recipient) -> NodeAction {
        guard case .peer(let node, _) = asker else { return action }
        guard working[node, default: 0] < Self.workLimit else {
            return asker.receive(.refused(.tooManyQuestions(of: node)))
        }
        working[node, default: 0] += 1
        return action
    }

    /// The agent has finished an examination or a read of a log.
    mutating func found(_ answer: PeerAnswer, for asker: Recipient) -> NodeAction {
        if case .peer(let node, _) = asker { working[node]? -= 1 }
        return asker.receive(answer)
    }

    /// The name is `prefill-0/1`, `router` or `prefill-0.g3.r1`. The last form can name any generation with a log.
    /// `agent/node-1` is the log of that agent.
    private mutating func readLog(
        _ id: RequestID, _ name: String, lastLines: Int, from: UInt64?, seeing view: NodeView
    ) -> [Output] {
        let state = view.agreed.state
        let agent = view.contacts.everyone.first { $0.node.agentLogName == name }
        guard let node = agent?.node ?? state.nodeOfShard(name) else {
            return [
                .act(.answer(id, .refused(.unknownName(.shard, name, known: state.shardNames))))
            ]
        }
        let shard = state.newestShard(name)?.description ?? name
        return node == view.configuration.local
            ? [.act(.readLog(.local(id), shard: shard, lastLines: lastLines, from: from))]
            : ask(node, .log(shard: shard, lastLines: lastLines, from: from), id, seeing: view)
    }
}

extension NodeID {
    /// The name by which an operator asks for the log of this node's agent.
    public var agentLogName: String { "agent/\(name)" }
}

extension Recipient {
    /// The action that delivers an answer.
    func receive(_ answer: PeerAnswer) -> NodeAction {
        switch self {
        case .local(let id): .answer(id, answer)
        case .peer(let node, let id): .send(WireMessage.answer(id, answer).frame, to: node)
        }
    }
}

extension PeerRequest {
    /// Whether the request may change something even if no answer arrives.
    var isOrder: Bool {
        switch self {
        case .propose, .examine(.inject, _): true
        case .log, .examine, .inventory, .confirm, .preview: false
        }
    }
}

extension NodeQuestion {
    /// Limits a request from another node. Even the largest cluster needs less than these limits.
    var bounded: NodeQuestion {
        switch self {
        case .facts, .software, .preflight: self
        case .inject(.freezeAgent(let seconds)):
            .inject(.freezeAgent(seconds: min(seconds, InjectedFault.longestFreeze)))
        case .inject: self
        case .reach(let dials, let pings):
            .reach(dials: Array(dials.prefix(1000)), pings: Array(pings.filter { $0.address.isSafeName }.prefix(128)))
        }
    }
}
