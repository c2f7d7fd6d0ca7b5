// The open requests of operators, and the proposals that wait for their commit. Each request gets one answer. If its
// time runs out, the answer is a refusal.

import Base
import ClusterState
import Consensus
import Planning
import WireProtocol

/// Everything on this node that waits for an answer.
struct Requests: Sendable {
    /// What the node must do for a request.
    enum Output: Sendable {
        case act(NodeAction)
        /// This node leads, so it executes the request.
        case serve(PeerRequest, RequestID, by: String?)
        /// The request needs a leader, and none is known.
        case lacksLeader(RequestID)
        /// The operator asks what this deployment would change. Any node can answer with its own knowledge.
        case compare(Deployment, RequestID)
        /// A proposal of the controller was committed or refused.
        case settled(ProposalSubject, isRefused: Bool)
    }

    /// The receiver of a proposal's result.
    enum Origin: Hashable, Sendable {
        case controller(ProposalSubject)
        case asker(Recipient)
    }

    private struct Proposal: Sendable {
        let id: ProposalID
        let origin: Origin
        /// The operator whose order it carries out, and the answer for the case that it is committed.
        let order: (asker: Recipient, answer: PeerAnswer)?
        var index: LogIndex?
        var term: Term?
    }

    /// A request of an operator on this node.
    private struct Open: Sendable {
        enum Wait: Equatable, Sendable {
            case forConsensus
            /// The request was forwarded to this node under this number.
            case forPeer(NodeID, RequestID)
            /// This node must apply the log up to this index.
            case forIndex(LogIndex)
        }

        let id: RequestID
        let request: PeerRequest
        let deadline: Instant
        var wait: Wait
    }

    /// The reports of other nodes that this node has requested while another node leads.
    var reader = ReportReader()
    /// The number of examinations and reads of logs that run for each other node.
    var working: [NodeID: Int] = [:]
    /// Those of the examinations that begin when this node has applied the log up to an index.
    var postponed: [(index: LogIndex, action: NodeAction)] = []
    private var open: [Open] = []
    private var proposals: [Proposal] = []
    /// The requests that wait until a majority confirms this leader.
    private var reads: [ReadID: Recipient] = [:]
    /// The number of the last proposal or read.
    private var lastNumber: UInt64 = 0
    /// Starts at a random number, so that a late answer to an earlier run of this node matches no request.
    private var lastForwarded: UInt64

    init(lastForwarded: UInt64) {
        self.lastForwarded = lastForwarded
    }

    var nextDeadline: Instant? { open.reduce(reader.deadline) { earlier($0, $1.deadline) } }

    // MARK: - Requests

    /// Opens a request that `node` executes. This may be the local node.
    mutating func ask(
        _ node: NodeID, _ request: PeerRequest, _ id: RequestID, within limit: Duration? = nil,
        by name: String? = nil, seeing view: NodeView
    ) -> [Output] {
        let deadline = view.now + (limit ?? view.configuration.requestTimeout)
        guard node != view.configuration.local else {
            open.append(Open(id: id, request: request, deadline: deadline, wait: .forConsensus))
            return [.serve(request, id, by: name)]
        }
        lastForwarded += 1
        let number = RequestID(lastForwarded)
        open.append(Open(id: id, request: request, deadline: deadline, wait: .forPeer(node, number)))
        return [.act(.send(WireMessage.request(number, request, by: name).frame, to: node))]
    }

    /// Gives the answer, unless the deadline has passed and the request was already refused.
    mutating func answer(_ recipient: Recipient, _ answer: PeerAnswer) -> [Output] {
        guard case .local(let id) = recipient else { return [.act(recipient.receive(answer))] }
        return close { $0.id == id ? answer : nil }
    }

    /// Handles the answer of another node. A confirmation waits until this node has applied the leader's index.
    mutating func answered(_ number: RequestID, _ answer: PeerAnswer, by node: NodeID, applied: LogIndex) -> [Output] {
        if case .confirmed(let index) = answer, index > applied,
            let place = open.firstIndex(where: { $0.wait == .forPeer(node, number) })
        {
            open[place].wait = .forIndex(index)
        }
        return close { $0.wait == .forPeer(node, number) ? answer : nil }
    }

    mutating func applied(_ applied: LogIndex) -> [Output] {
        let examinations = postponed.filter { $0.index <= applied }.map { Output.act($0.action) }
        postponed.removeAll { $0.index <= applied }
        return examinations
            + close {
                guard case .forIndex(let index) = $0.wait, index <= applied else { return nil }
                return .confirmed(applied)
            }
    }

    /// Answers the open examinations of a node that is gone, so that nobody waits until the time limit.
    mutating func lost(_ node: NodeID) -> [Output] {
        close {
            guard case .forPeer(node, _) = $0.wait, case .examine = $0.request else { return nil }
            return .refused(.silent(node, .lost))
        }
    }

    /// Refuses the requests whose time has run out.
    mutating func expire(seeing view: NodeView) -> [Output] {
        let refusals = close { late in
            guard late.deadline <= view.now else { return nil }
            let isOrder = late.request.isOrder
            guard case .forPeer(let node, _) = late.wait else {
                return .refused(.noMajority(missing: view.missingVoters, isOrder: isOrder))
            }
            return .refused(.noAnswer(node, isOrder: isOrder))
        }
        return refusals + answerReaders(at: view.now)
    }

    /// Closes each open request for which there is an answer.
    private mutating func close(_ answer: (Open) -> PeerAnswer?) -> [Output] {
        var outputs: [Output] = []
        for request in open {
            guard let answer = answer(request) else { continue }
            open.removeAll { $0.id == request.id }
            reads = reads.filter { $0.value != .local(request.id) }
            outputs.append(.act(.answer(request.id, answer)))
        }
        return outputs
    }

    // MARK: - Proposals and reads

    mutating func newProposal(for origin: Origin, answering order: (Recipient, PeerAnswer)? = nil) -> ProposalID {
        lastNumber += 1
        proposals.append(Proposal(id: ProposalID(lastNumber), origin: origin, order: order))
        return ProposalID(lastNumber)
    }

    mutating func newRead(for recipient: Recipient) -> ReadID {
        lastNumber += 1
        reads[ReadID(lastNumber)] = recipient
        return ReadID(lastNumber)
    }

    /// Handles what Raft says about a proposal or a read.
    mutating func receive(_ effect: RaftAction, applied: LogIndex) -> [Output] {
        switch effect {
        case .proposed(let id, let index, let term):
            guard let place = proposals.firstIndex(where: { $0.id == id }) else { return [] }
            proposals[place].index = index
            proposals[place].term = term
            return []
        case .refused(let id, let refusal):
            return settle { $0.id == id ? .refused(.raft(refusal)) : nil }
        case .transferred(let id):
            return settle { $0.id == id ? .accepted(.handedOver) : nil }
        case .readable(let read): return settle(read, .confirmed(applied))
        case .unreadable(let read, let refusal):
            return settle(read, .refused(.raft(refusal)))
        default: return []
        }
    }

    /// The entry is committed. A proposal with its index and another term is lost.
    mutating func committed(_ entry: LogEntry, hasEffect: Bool) -> [Output] {
        settle { proposal in
            guard proposal.index == entry.index else { return nil }
            let isState = proposal.origin == .controller(.state)
            guard proposal.term == entry.term && (hasEffect || !isState) else {
                return .refused(.deposed(mayBeAgreed: false))
            }
            return proposal.order?.answer ?? .accepted(.done)
        }
    }

    /// A snapshot replaced the log up to this index. The results of the proposals in that part are unknown.
    mutating func replacedBySnapshot(upTo last: LogIndex) -> [Output] {
        settle { proposal in
            guard let index = proposal.index, index <= last else { return nil }
            return .refused(.deposed(mayBeAgreed: true))
        }
    }

    private mutating func settle(_ read: ReadID, _ result: PeerAnswer) -> [Output] {
        guard let recipient = reads.removeValue(forKey: read) else { return [] }
        return answer(recipient, result)
    }

    /// Ends each proposal for which there is a result.
    private mutating func settle(_ result: (Proposal) -> PeerAnswer?) -> [Output] {
        var outputs: [Output] = []
        for proposal in proposals {
            guard let result = result(proposal) else { continue }
            proposals.removeAll { $0.id == proposal.id }
            if let asker = proposal.order?.asker { outputs += answer(asker, result) }
            switch proposal.origin {
            case .asker(let recipient): outputs += answer(recipient, result)
            case .controller(let subject):
                let isRefused = if case .refused = result { true } else { false }
                outputs.append(.settled(subject, isRefused: isRefused))
            }
        }
        return outputs
    }
}
