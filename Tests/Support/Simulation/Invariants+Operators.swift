// Invariants about the requests of operators and their answers.

import Base
import ClusterState
import Consensus
import Node
import Planning
import WireProtocol

extension Invariants {
    mutating func operatorTouched(_ group: GroupName?) {
        guard let group else {
            everythingTouched = true
            return
        }
        touched.insert(group)
    }

    /// The cluster has converged. Earlier orders no longer explain later events.
    mutating func excusesNothingMore() {
        touched = []
        everythingTouched = false
        orderedDeployments = []
        isApplyOrdered = false
        maintenance.drained = []
        maintenance.everClosed = []
    }

    /// A node posts an event to the webhooks.
    mutating func posts(_ event: ClusterEvent) {
        if !posted.insert(event).inserted { broken("event \(event.sequence) is posted twice") }
    }

    /// An operator drains a node.
    mutating func drains(_ node: NodeID) { maintenance.drained.insert(node) }

    mutating func asked(_ id: RequestID, _ request: OperatorRequest, of node: NodeID, at now: Instant) {
        questions[id] = Question(node: node, askedAt: now, request: request, after: highestAgreed)
        switch request {
        case .propose(.apply(_, let strategy)), .propose(.scale(_, let strategy)),
            .propose(.restart(_, let strategy)),
            .propose(.cordon(_, .drain, let strategy)), .propose(.cordon(_, .force, let strategy)):
            isInterruptionAccepted = isInterruptionAccepted || strategy.mayInterrupt || strategy.isAtOnce
            isInterruptionRefused = isInterruptionRefused || !strategy.mayInterrupt
        default: break
        }
        if case .propose(.scale) = request { (isScaleOrdered, isApplyOrdered) = (true, true) }
        guard case .propose(.apply(let deployment, _)) = request else { return }
        orderedDeployments.append(deployment)
        isApplyOrdered = true
    }

    /// A paused agent cannot answer. The time limit of its open requests counts from the end of the pause.
    mutating func paused(_ node: NodeID, until end: Instant) {
        for (id, question) in questions where question.node == node {
            questions[id]?.askedAt = end
        }
    }

    /// Each request must get one answer, and the answer must belong to it.
    mutating func answered(_ id: RequestID, _ answer: PeerAnswer) {
        guard let question = questions.removeValue(forKey: id) else {
            broken("request \(id.value) is answered twice")
            return
        }
        switch (question.request, answer) {
        case (_, .refused): break
        case (.log(let shard, _, _), .log(let text, _)):
            let group = shard.prefix { $0 != "/" }
            guard !text.hasPrefix("log of \(group)") else { return }
            broken("request \(id.value) for the log of \(shard) is answered with another: \(text)")
        case (.propose(let action), .accepted):
            if case .restart(let group, _) = action, !plans.values.contains(where: { $0.group(group) != nil }) {
                broken("request \(id.value) to restart \(group) is answered as accepted")
            }
            checkCommitted(action, id, question)
        case (.members(.lead), .accepted): break
        case (.members(let order), .accepted): checkCommitted(.members(order), id, question)
        case (.examine, .document), (.inventory, .document),
            (.preview, .document), (.compare, .document), (.refresh, .accepted):
            break
        case (.confirm, .confirmed(let index)):
            guard index < question.after else { return }
            broken(
                "request \(id.value) is confirmed up to \(index), and \(question.after) was agreed on "
                    + "when it was asked")
        case (.log, _), (.propose, _), (.examine, _), (.inventory, _), (.preview, _), (.compare, _),
            (.members, _), (.confirm, _), (.refresh, _):
            broken("request \(id.value) gets the answer to another request")
        }
    }

    mutating func noteFulfilledOrders(_ state: ReplicatedState) {
        for (id, question) in questions where !question.isFulfilled {
            questions[id]?.isFulfilled =
                switch question.request {
                case .propose(.apply(let new, _)): state.deployment == new
                case .propose(.cordon(let node, let kind, _)):
                    state.cordon(of: node).map { $0 >= kind } ?? !state.roster.contains(node)
                case .propose(.uncordon(let node)): state.cordon(of: node) == nil
                case .members(.add(let node)): state.roster.nodes.contains(node)
                case .members(.remove(let node, _)): !state.roster.contains(node)
                default: true
                }
        }
    }

    /// An accepted order must have been committed after it was given.
    private mutating func checkCommitted(_ action: Order, _ id: RequestID, _ question: Question) {
        // These orders always leave an event. The others may change nothing, but are committed all the same.
        let event: ClusterEvent.Content? =
            switch action {
            case .restart(let group, _): .restarted(group)
            case .stop(let group, _): .wanted(group, false)
            case .start(let group): .wanted(group, true)
            default: nil
            }
        let isCommitted = committed.values.contains { entry in
            guard entry.index > question.after, entry.transaction != nil else { return false }
            return event == nil || (entry.rows(of: "event") as [ClusterEvent]).contains { $0.content == event }
        }
        if !isCommitted || !question.isFulfilled {
            broken("request \(id.value) is answered as accepted, but is not committed")
        }
    }

    mutating func runEnded(_ node: NodeID) {
        questions = questions.filter { $0.value.node != node }
    }
}
