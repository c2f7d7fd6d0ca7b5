// The output of the controller's parts. `NodeMachine` performs the steps in their order.

import Base
import ClusterState
import Consensus
import WireProtocol

/// The steps that the node has not taken yet, and the proposals that are not settled yet.
struct StepQueue: Sendable {
    /// An action that the controller asks its node to take.
    enum Step: Sendable {
        /// Commits the next state. The answer is for the operator whose order it carries out.
        case commit(ReplicatedState, answering: (Recipient, PeerAnswer)?)
        case change(ParticipantsChange)
        case handOver(to: NodeID)
        case act(NodeAction)
    }

    private var steps: [Step] = []
    /// The subjects of the proposals under way. They prevent a second proposal about the same subject.
    private(set) var inFlight: Set<ProposalSubject> = []

    mutating func commit(_ next: ReplicatedState, answering order: (Recipient, PeerAnswer)? = nil) {
        invariant(!inFlight.contains(.state), "the leader proposes a state before its last one is settled")
        inFlight.insert(.state)
        steps.append(.commit(next, answering: order))
    }

    mutating func change(_ change: ParticipantsChange) {
        invariant(!inFlight.contains(.participants), "the leader proposes two changes of the participants at once")
        inFlight.insert(.participants)
        steps.append(.change(change))
    }

    mutating func handOver(to node: NodeID) { steps.append(.handOver(to: node)) }

    mutating func act(_ action: NodeAction) { steps.append(.act(action)) }

    mutating func log(_ level: LogLevel, _ text: String) { act(.log(level, text)) }

    mutating func take() -> [Step] {
        defer { steps.removeAll() }
        return steps
    }

    mutating func settled(_ subject: ProposalSubject) { inFlight.remove(subject) }
}
