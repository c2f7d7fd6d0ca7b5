// Requests of operators. Any agent accepts any request. It forwards a proposal to the leader and answers once the
// proposal is committed. It forwards a request for a log to the node that has the log.

import Base
import CBOR
import ClusterState
import Consensus
import Membership
import Planning
import WireProtocol
import YAML

extension NodeMachine {
    mutating func operate(_ id: RequestID, _ request: OperatorRequest) {
        switch request {
        case .apply:
            let wanted = configuration.deployment
            guard state.deployment != wanted else {
                let text = "\(wanted.profileName): agreed already; nothing changes"
                actions.append(.answer(id, .accepted(text)))
                return
            }
            operate(id, .propose(.deploy(wanted)))
        case .members(let order):
            if consensus.role == .leader {
                requests.localDeadlines[id] = now + configuration.requestTimeout
                self.order(order, for: .local(id))
            } else if let leader = consensus.leader {
                forward(.members(order), id, to: leader)
            } else {
                actions.append(.answer(id, noLeader))
            }
        case .propose(let action):
            let command = Command(action, at: wall)
            if consensus.role == .leader {
                requests.localDeadlines[id] = now + configuration.requestTimeout
                propose(command, for: .local(id))
            } else if let leader = consensus.leader {
                forward(.propose(command), id, to: leader)
            } else {
                actions.append(.answer(id, noLeader))
            }
        case .refresh: refreshReports(for: id)
        case .log(let shard, let lastLines, let from):
            readLog(id, shard, lastLines: lastLines, from: from)
        case .examine(let node, let question): examine(id, node, question)
        case .compare(let deployment):
            actions.append(.answer(id, difference(to: deployment)))
        case .confirm:
            if consensus.role == .leader {
                requests.localDeadlines[id] = now + configuration.requestTimeout
                confirm(for: .local(id))
            } else if let leader = consensus.leader {
                forward(.confirm, id, to: leader)
            } else {
                actions.append(.answer(id, noLeader))
            }
        case .inventory(let node):
            if let controller {
                actions.append(.answer(id, controller.sentInventory(of: node)))
            } else if let leader = consensus.leader {
                forward(.inventory(node), id, to: leader)
            } else {
                actions.append(.answer(id, noLeader))
            }
        }
    }

    /// The changes that a deployment would make, or why they cannot be determined. Any node can answer with its own
    /// knowledge.
    private func difference(to deployment: Deployment) -> PeerAnswer {
        do {
            let controller =
                currentController
                ?? Controller(view, term: consensus.term, seed: 0)
            return .document(try controller.difference(to: deployment).json.compact)
        } catch {
            return .refused(.unavailable, "\(deployment.profileName): \(error)")
        }
    }

    private var noLeader: PeerAnswer {
        if let outsideText = directory.outsideText { return .refused(.unavailable, outsideText) }
        let text = "no leader is known: \(report.whyNoLeader ?? "it has just gone")"
        return .refused(.unavailable, text, advice: Advice.missing)
    }

    mutating func propose(_ command: Command, for origin: Requests.Origin) {
        if let refusal = currentController?.refusal(of: command.action) {
            tell(origin, refusal.answer)
            return
        }
        if consensus.role == .leader, consensus.participants.cluster == nil {
            driveConsensus(.form)
            guard consensus.participants.cluster != nil else {
                let text = "the cluster is still forming, and accepts no order yet"
                return tell(origin, .refused(.unavailable, text, advice: Advice.again))
            }
        }
        if case .stop(let group) = command.action, controller != nil {
            let view = view
            perform(controller?.endForgotten(group, seeing: view) ?? [])
        }
        let proposal = requests.newProposal(for: origin)
        driveConsensus(.propose(command.encoded, proposal))
    }

    private mutating func forward(
        _ request: PeerRequest, _ id: RequestID, to node: NodeID, within limit: Duration? = nil
    ) {
        let number = requests.forward(
            id, request, to: node, deadline: now + (limit ?? configuration.requestTimeout))
        send(.request(number, request), to: node)
    }

    /// Handles a request from another node.
    mutating func serve(_ request: PeerRequest, _ id: RequestID, for node: NodeID) {
        switch request {
        // The ledger uses the clock of the leader, so replace the time of the node that received the order.
        case .propose(let command):
            propose(Command(command.action, at: wall), for: .peer(node, id))
        case .log(let shard, let lastLines, let from):
            let lines = min(lastLines, Self.logLinesLimit)
            actions.append(.readLog(.peer(node, id), shard: shard, lastLines: lines, from: from))
        case .members(let order): self.order(order, for: .peer(node, id))
        case .examine(let question):
            actions.append(.examine(.peer(node, id), question.bounded))
        case .inventory(let wanted):
            let text = "\(configuration.local) does not lead any more"
            let answer =
                controller?.sentInventory(of: wanted)
                ?? .refused(.unavailable, text, advice: Advice.again)
            send(.answer(id, answer), to: node)
        case .confirm: confirm(for: .peer(node, id))
        }
    }

    private mutating func examine(_ id: RequestID, _ node: NodeID, _ question: NodeQuestion) {
        if node == configuration.local {
            actions.append(.examine(.local(id), question))
        } else if view.absentSince(node) != nil {
            let how =
                directory.membership.state(of: node) == .left ? "was stopped" : "does not answer"
            // The doctor names the node itself.
            let name = if case .inject = question { "\(node): " } else { "" }
            actions.append(
                .answer(
                    id,
                    .refused(
                        .unavailable, "\(name)its agent \(how)",
                        advice: Advice.missing)))
        } else {
            // The preflight imports SGLang, which takes long.
            let factor = if case .preflight = question { 3 } else { 1 }
            forward(
                .examine(question), id, to: node, within: configuration.examinationTimeout * factor)
        }
    }

    /// The answer must fit into one frame.
    private static let logLinesLimit = 10_000

    /// Handles the answer of another node.
    mutating func answered(_ id: RequestID, _ answer: PeerAnswer, by node: NodeID) {
        guard let request = requests.forwarded[id], request.node == node else { return }
        requests.forwarded[id] = nil
        if case .confirmed(let index) = answer, index > agreed.index {
            requests.localDeadlines[request.local] = request.deadline
            requests.awaited[request.local] = index
        } else {
            actions.append(.answer(request.local, answer))
        }
    }

    // MARK: - Confirmed answers

    /// A replaced leader may not know yet that it no longer leads. Therefore a majority must confirm this leader.
    private mutating func confirm(for origin: Requests.Origin) {
        let read = requests.newRead(for: origin)
        driveConsensus(.read(read))
    }

    mutating func readable(_ read: ReadID) {
        guard let origin = requests.reads.removeValue(forKey: read) else { return }
        tell(origin, .confirmed(agreed.index))
    }

    mutating func unreadable(_ read: ReadID, _ refusal: RaftRefusal) {
        guard let origin = requests.reads.removeValue(forKey: read) else { return }
        tell(origin, .refused(.unavailable, "\(refusal)"))
    }

    /// Answers the requests that waited until this node had applied the leader's index.
    mutating func settleAwaited() {
        for id in requests.awaited.filter({ $0.value <= agreed.index }).map(\.key).sorted() {
            requests.awaited[id] = nil
            tell(.local(id), .confirmed(agreed.index))
        }
    }

    // MARK: - Results of proposals

    mutating func tell(_ origin: Requests.Origin, _ answer: PeerAnswer) {
        switch origin {
        case .leader(let subject):
            let isRefused = if case .refused = answer { true } else { false }
            controller?.settled(subject, isRefused: isRefused, at: now)
        case .local(let id):
            // If the deadline has passed, the request was already answered.
            guard requests.localDeadlines.removeValue(forKey: id) != nil else { return }
            actions.append(.answer(id, answer))
        case .peer(let node, let id): send(.answer(id, answer), to: node)
        }
    }

    mutating func refused(_ proposal: ProposalID, _ refusal: RaftRefusal) {
        guard let known = requests.proposals.removeValue(forKey: proposal) else { return }
        tell(known.origin, .refused(.unavailable, "\(refusal)"))
    }

    mutating func transferred(_ proposal: ProposalID) {
        guard let known = requests.proposals.removeValue(forKey: proposal) else { return }
        if known.origin == .leader(.succession) { handedOverAt = now }
        tell(known.origin, .accepted("leadership was handed over. Watch: glm-agent members"))
    }

    /// The entry at this index is committed. A proposal with this index and term is done. A proposal with this index
    /// and another term is lost.
    mutating func settled(
        _ index: LogIndex, _ term: Term, refusal: String?, consequence: String?
    ) {
        let here = requests.proposals.filter { $0.value.index == index }
        for (proposal, known) in here.sorted(by: { $0.key.value < $1.key.value }) {
            requests.proposals[proposal] = nil
            if known.term != term {
                let text = "another leader took over"
                tell(known.origin, .refused(.unavailable, text, advice: Advice.again))
            } else if let refusal {
                // The state has changed since the leader checked this proposal.
                tell(known.origin, .refused(.unsafe, refusal))
            } else {
                tell(known.origin, .accepted(consequence ?? "agreed"))
            }
        }
    }

    /// A snapshot replaced the log up to this index. The results of this node's proposals in that part are therefore
    /// unknown.
    mutating func overtaken(upTo index: LogIndex) {
        let there = requests.proposals.filter { $0.value.index.map { $0 <= index } ?? false }
        for (proposal, known) in there.sorted(by: { $0.key.value < $1.key.value }) {
            requests.proposals[proposal] = nil
            tell(
                known.origin, .refused(.timedOut, "another leader took over; it may be agreed"))
        }
    }

    mutating func expireRequests() {
        let late = requests.forwarded.filter { $0.value.deadline <= now }
        for (id, request) in late.sorted(by: { $0.key < $1.key }) {
            requests.forwarded[id] = nil
            let name = request.isExamination && !request.isOrder ? "" : "\(request.node) "
            let silence = "\(name)did not answer in time"
            let text = request.isOrder ? "\(silence); \(Self.mayStillBe)" : silence
            actions.append(.answer(request.local, .refused(.timedOut, text)))
        }
        for id in requests.localDeadlines.filter({ $0.value <= now }).map(\.key).sorted() {
            requests.localDeadlines[id] = nil
            let quorum = consensus.quorum
            let missing = quorum.voters.filter { !view.votersHere.contains($0) }
            let why =
                missing.isEmpty ? "the voters are slow to answer" : "\(missing.names) do not answer"
            let text =
                requests.stopsWaiting(id)
                ? "not confirmed in time: \(why)"
                : "not committed in time: \(why); \(Self.mayStillBe)"
            actions.append(.answer(id, .refused(.timedOut, text)))
        }
    }

    /// A warning for operators: if they repeat the order, it may be executed twice.
    private static let mayStillBe = "it may still be done"

    /// Answers the open examinations of a node that is gone, so that nobody waits until the time limit.
    mutating func giveUpExaminations(of node: NodeID) {
        let open = requests.forwarded.filter { $0.value.node == node && $0.value.isExamination }
        for (id, request) in open.sorted(by: { $0.key < $1.key }) {
            requests.forwarded[id] = nil
            let text =
                (request.isOrder ? "\(node): " : "") + "its agent went away before it answered"
            actions.append(
                .answer(request.local, .refused(.unavailable, text, advice: Advice.missing)))
        }
    }

    // MARK: - Logs

    private mutating func readLog(
        _ id: RequestID, _ name: String, lastLines: Int, from: UInt64?
    ) {
        guard let (shard, node) = resolve(name) else {
            let known = state.groups.compactMap(\.launched).flatMap { group in
                group.ranks.indices.map { "\(group.name)/\($0)" }
            }
            let text = unknown("shard", name, known: known)
            actions.append(.answer(id, .refused(.notFound, text, advice: Advice.groups)))
            return
        }
        if node == configuration.local {
            actions.append(
                .readLog(.local(id), shard: shard, lastLines: lastLines, from: from))
        } else {
            forward(.log(shard: shard, lastLines: lastLines, from: from), id, to: node)
        }
    }

    /// Finds the full name and the node of a shard from `prefill-0/1`, `router` or `prefill-0.g3.r1`.
    private func resolve(_ name: String) -> (shard: String, node: NodeID)? {
        for record in state.groups {
            guard let group = record.launched else { continue }
            for (index, planned) in group.ranks.enumerated() {
                let shard = ShardID(
                    group: record.name, generation: record.generation, rank: NodeRank(index))
                let isShort =
                    name == "\(record.name)/\(index)"
                    || (group.ranks.count == 1 && name == record.name.name)
                if isShort { return (shard.description, planned.node) }
                // The name may have any generation of this rank, as long as its log is kept.
                let parts = name.split(separator: ".g")
                if parts.count == 2, parts[0] == record.name.name,
                    parts[1].hasSuffix(".r\(index)")
                {
                    return (name, planned.node)
                }
            }
        }
        return nil
    }

    mutating func deliver(_ answer: PeerAnswer, to reader: Recipient) {
        switch reader {
        case .local(let id): actions.append(.answer(id, answer))
        case .peer(let node, let id): send(.answer(id, answer), to: node)
        }
    }
}

extension NodeQuestion {
    /// Limits a request from another node. Even the largest cluster needs less than these limits.
    fileprivate var bounded: NodeQuestion {
        switch self {
        case .facts, .speed, .preflight: self
        case .inject(.freezeAgent(let seconds)):
            .inject(.freezeAgent(seconds: min(seconds, InjectedFault.longestFreeze)))
        case .inject: self
        case .reach(let dials, let pings):
            .reach(dials: Array(dials.prefix(1000)), pings: Array(pings.prefix(128)))
        }
    }
}
