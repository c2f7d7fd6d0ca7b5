// The open requests: proposals that wait for their commit, and requests that wait for another node. Each request gets
// an answer. If its time runs out, the answer is a refusal.

import Base
import Consensus
import WireProtocol

struct Requests: Sendable {
    /// The receiver of a proposal's result.
    enum Origin: Hashable, Sendable {
        case leader(Controller.Subject)
        case local(RequestID)
        case peer(NodeID, RequestID)
    }

    struct Proposal: Sendable {
        let origin: Origin
        var index: LogIndex?
        var term: Term?
    }

    /// A request that was forwarded to another node on behalf of a local one.
    struct Forwarded: Sendable {
        let local: RequestID
        let node: NodeID
        let isExamination: Bool
        /// Whether the request may be executed even if no answer arrives.
        let isOrder: Bool
        let deadline: Instant
    }

    private var lastProposal: UInt64 = 0
    /// Starts at a random number, so that a late answer to an earlier run of this node matches no request.
    private var lastForwarded: UInt64
    var proposals: [ProposalID: Proposal] = [:]
    var forwarded: [RequestID: Forwarded] = [:]
    /// When each local request is refused because its time has run out.
    var localDeadlines: [RequestID: Instant] = [:]
    private var lastRead: UInt64 = 0
    /// The requests that wait until a majority confirms this leader.
    var reads: [ReadID: Origin] = [:]
    /// Local requests that wait until this node has applied this index.
    var awaited: [RequestID: LogIndex] = [:]

    init(lastForwarded: UInt64) {
        self.lastForwarded = lastForwarded
    }

    var nextDeadline: Instant? {
        earlier(forwarded.values.lazy.map { $0.deadline }.min(), localDeadlines.values.min())
    }

    mutating func newProposal(for origin: Origin) -> ProposalID {
        lastProposal += 1
        let proposal = ProposalID(lastProposal)
        proposals[proposal] = Proposal(origin: origin)
        return proposal
    }

    mutating func newRead(for origin: Origin) -> ReadID {
        lastRead += 1
        let read = ReadID(lastRead)
        reads[read] = origin
        return read
    }

    /// Discards a local request.
    /// - Returns: whether it waited for a confirmation.
    mutating func stopsWaiting(_ id: RequestID) -> Bool {
        let asked = reads.filter { $0.value == .local(id) }.map(\.key)
        for read in asked { reads[read] = nil }
        return awaited.removeValue(forKey: id) != nil || !asked.isEmpty
    }

    mutating func proposed(_ proposal: ProposalID, at index: LogIndex, in term: Term) {
        proposals[proposal]?.index = index
        proposals[proposal]?.term = term
    }

    mutating func forward(
        _ local: RequestID, _ request: PeerRequest, to node: NodeID, deadline: Instant
    ) -> RequestID {
        let isExamination = if case .examine = request { true } else { false }
        let isOrder =
            switch request {
            case .propose, .members, .examine(.inject): true
            case .log, .examine, .inventory, .confirm: false
            }
        lastForwarded += 1
        let id = RequestID(lastForwarded)
        forwarded[id] = Forwarded(
            local: local, node: node, isExamination: isExamination, isOrder: isOrder,
            deadline: deadline)
        return id
    }
}
