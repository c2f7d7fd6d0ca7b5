// Decides whether this node reads the weights into its page cache. A node that has loaded has them there already. A
// spare would read them from the disk just when the service waits for it.

import Base
import ClusterState
import Planning
import Profiles

/// The weights that an idle spare keeps in its page cache.
public struct WeightWarming: Hashable, Sendable {
    public let modelPath: String
    /// A group loads. It may read from the same file server, which knows nothing of idle priority.
    public let isPaused: Bool
}

extension Worker {
    /// Nil unless this node is an idle spare. A router does not count, because it needs little memory.
    var weightWarming: WeightWarming? {
        guard view.agreed.isCaughtUp, !view.nodes.isRemoved, state.isWanted,
            state.cordon(of: local) == nil,
            let deployment, deployment.engine != .rehearsal, let plan = state.plan
        else { return nil }
        let running = state.running.filter { $0.role.isEngine }
        let groups = plan.groups.filter(\.role.isEngine) + running.map(\.assignment)
        guard !groups.contains(where: { $0.rank(of: local) != nil }),
            !shards.keys.contains(where: { $0.group.role?.isEngine == true })
        else { return nil }
        return WeightWarming(modelPath: deployment.modelPath, isPaused: running.contains { !$0.hasServed })
    }
}

extension NodeMachine {
    /// Nil unless this node is an idle spare.
    public var weightWarming: WeightWarming? { worker.weightWarming }
}
