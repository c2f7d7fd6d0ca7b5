// Finds the newest shard of a rank by its short name, such as `prefill-0/1` or `router`.

import Base
import ClusterState
import Planning

extension ReplicatedState {
    /// The newest shard of the rank with that short name. Nil if the rank was never launched, or if this is not the
    /// short name of a rank.
    func newestShard(_ name: String) -> ShardID? {
        for record in groups {
            guard let launched = record.launched, let rank = launched.rank(of: name) else {
                continue
            }
            return ShardID(group: record.name, generation: record.generation, rank: rank)
        }
        return nil
    }

    /// Whether the plan has a rank with that short name.
    func plansShard(_ name: String) -> Bool {
        plan?.groups.contains { $0.rank(of: name) != nil } ?? false
    }

    /// The short names of all ranks of the plan.
    var shardNames: [String] {
        (plan?.groups ?? []).flatMap { group in group.ranks.indices.map { "\(group.name)/\($0)" } }
    }

    /// The node on which the rank was last launched. The name may be short or complete.
    func nodeOfShard(_ name: String) -> PlannedRank? {
        for group in groups.compactMap(\.launched) {
            if let rank = group.rank(of: name) { return group.ranks[rank.value] }
            for index in group.ranks.indices
            where name.hasPrefix("\(group.name).g") && name.hasSuffix(".r\(index)") {
                return group.ranks[index]
            }
        }
        return nil
    }
}

extension PlannedGroup {
    func rank(of name: String) -> NodeRank? {
        if ranks.count == 1, name == self.name.name { return NodeRank(0) }
        return ranks.indices.first { name == "\(self.name)/\($0)" }.map { NodeRank($0) }
    }
}
