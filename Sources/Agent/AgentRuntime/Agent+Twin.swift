// Two agents with the same node name, for example after a machine or a state directory was copied. Neither knows the
// Raft votes and entries of the other. Peers keep the one that started first and refuse the other, which then ends.

import Base
import ClusterState
import EventLoop
import Node
import Transport

extension Agent {
    /// How long a peer must refuse this agent before this agent ends. After a machine was replaced, peers may refuse
    /// the new machine until they notice that the old one is silent.
    private static let twinPatience = Duration.seconds(5)

    /// A peer refuses this agent, as another one with the same name is connected to it.
    func refused(asTwinBy node: NodeID, _ reason: String) {
        let since = refusedSince[node] ?? loop.now
        refusedSince[node] = since
        // One peer that lies must not end an agent that the others accept.
        guard loop.now - since >= Self.twinPatience,
            refusedSince.count > transport?.connected.count ?? 0
        else { return }
        fail(
            AgentError(
                "another agent runs as node \(own.node): \(reason). This agent ends, and its engines "
                    + "continue to run. If this machine or its state directory is a copy, give it its own "
                    + "node name, address and empty state directory", kind: .twin))
    }
}
