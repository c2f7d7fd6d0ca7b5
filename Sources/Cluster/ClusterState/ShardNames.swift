// Finds the newest shard of a rank by its short name, such as `prefill-0/1` or `router`.

public import Base
public import Planning
import Profiles

extension ReplicatedState {
    /// The newest shard of the rank with that short name. Nil if the rank was never launched, or if this is not the
    /// short name of a rank.
    public func newestShard(_ name: String) -> ShardID? {
        for record in groups {
            guard let rank = instance(record.id)?.assignment.rank(of: name) else {
                continue
            }
            return ShardID(group: record.name, generation: record.generation, rank: rank)
        }
        return nil
    }

    /// The ranks that people see for a group: those that run, else the planned ones, else those of its last launch.
    public func shownGroup(_ name: GroupName) -> Assignment? {
        current(of: name)?.assignment ?? plan?.group(name) ?? latest(of: name)?.assignment
    }

    /// Whether the plan has a rank with that short name.
    public func plansShard(_ name: String) -> Bool {
        guard let plan else { return false }
        return plan.groups.contains { $0.rank(of: name) != nil }
    }

    /// The group of a rank or a shard with that name, if the plan no longer has the group and its processes are gone.
    public func removedGroup(of name: String) -> GroupName? {
        let group = GroupName(String(name.prefix { $0 != "/" && $0 != "." }))
        guard group.role != nil, let plan, !plan.contains(group) else { return nil }
        let mayHaveProcesses = instances.contains { $0.name == group && $0.mayHaveProcesses }
        return mayHaveProcesses ? nil : group
    }

    /// The short names of all ranks of the plan.
    public var shardNames: [String] {
        (plan?.names ?? []).compactMap(shownGroup).flatMap { group in
            group.ranks.indices.map { "\(group.name)/\($0)" }
        }
    }

    /// The node on which the rank was launched. The name may be short or complete.
    public func nodeOfShard(_ name: String) -> NodeID? {
        guard let shard = newestShard(name) ?? ShardID(directoryName: name) else { return nil }
        let launchedOn = instance(shard.id)?.nodes ?? recordedNodes(of: shard.id)
        guard let nodes = launchedOn ?? latest(of: shard.group)?.nodes else { return nil }
        return nodes.indices.contains(shard.rank.value) ? nodes[shard.rank.value] : nil
    }

    /// The nodes of a generation that has no record any more. The event list has the plan that it was launched with.
    private func recordedNodes(of id: InstanceID) -> [NodeID]? {
        var nodes: [NodeID]?
        for event in events {
            switch event.content {
            case .planned(_, let groups): nodes = groups.first { $0.group == id.group }?.nodes
            case .launched(id.group, id.generation, _): return nodes
            default: break
            }
        }
        return nil
    }
}

extension Assignment {
    public func rank(of name: String) -> NodeRank? {
        if ranks.count == 1, name == self.name.name { return NodeRank(0) }
        return ranks.indices.first { name == "\(self.name)/\($0)" }.map { NodeRank($0) }
    }
}
