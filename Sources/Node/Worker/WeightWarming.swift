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
    public let yieldsToLoad: Bool
}

extension WeightWarming {
    /// Nil unless the node of `shards` is an idle spare. A router does not count, because it needs little memory.
    init?(beside shards: LocalShards) {
        let view = shards.view
        let state = view.agreed.state
        let local = view.configuration.local
        guard view.agreed.isCaughtUp, state.isWanted, let plan = state.plan else { return nil }
        guard !view.nodes.isRemoved, state.cordon(of: local) == nil else { return nil }
        guard let deployment = shards.deployments.current, deployment.engine != .rehearsal else { return nil }

        let running = state.running.filter { $0.role.isEngine }
        let groups = plan.groups.filter(\.role.isEngine) + running.map(\.assignment)
        let hasRank = groups.contains { $0.rank(of: local) != nil }
        guard !hasRank, !shards.hasEngine else { return nil }
        let isAnyLoading = running.contains { !$0.hasLoaded }
        self.init(modelPath: deployment.modelPath, yieldsToLoad: isAnyLoading)
    }
}

extension NodeMachine {
    /// Nil unless this node is an idle spare.
    public var weightWarming: WeightWarming? { WeightWarming(beside: worker.shards) }
}
