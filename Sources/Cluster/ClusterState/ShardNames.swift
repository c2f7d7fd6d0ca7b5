// Finds the newest shard of a rank by its short name, such as `prefill-0/1` or `router`.

public import Base
public import Planning

extension ReplicatedState {
    /// The newest shard of the rank with that short name. Nil if the rank was never launched, or if this is not the
    /// short name of a rank.
    public func newestShard(_ name: String) -> ShardID? {
        for record in groups {
            guard let launched = record.launched, let rank = launched.rank(of: name) else {
                continue
            }
            return ShardID(group: record.name, generation: record.generation, rank: rank)
        }
        return nil
    }

    /// The ranks that people see for a group: those that run, else the planned ones, else those of its last launch.
    public func shownGroup(_ name: GroupName) -> Assignment? {
        let record = record(of: name)
        return record.phase == .running ? record.launched : plan?.group(name) ?? record.launched
    }

    /// Whether the plan has a rank with that short name.
    public func plansShard(_ name: String) -> Bool {
        plan?.groups.contains { $0.rank(of: name) != nil } ?? false
    }

    /// The short names of all ranks of the plan.
    public var shardNames: [String] {
        (plan?.names ?? []).compactMap(shownGroup).flatMap { group in
            group.ranks.indices.map { "\(group.name)/\($0)" }
        }
    }

    /// The node on which the rank was last launched. The name may be short or complete.
    public func nodeOfShard(_ name: String) -> PlannedRank? {
        guard let shard = newestShard(name) ?? ShardID(directoryName: name),
            let ranks = record(of: shard.group).launched?.ranks,
            ranks.indices.contains(shard.rank.value)
        else { return nil }
        return ranks[shard.rank.value]
    }
}

extension Assignment {
    public func rank(of name: String) -> NodeRank? {
        if ranks.count == 1, name == self.name.name { return NodeRank(0) }
        return ranks.indices.first { name == "\(self.name)/\($0)" }.map { NodeRank($0) }
    }
}
