// The scheduler processes of a shard. SGLang starts one scheduler for each die of the shard on its node. The title of
// the process contains its ranks: `sglang::scheduler_PP1_TP3`. If a scheduler ends, the main process continues and
// still answers health checks. So the agent must know how many schedulers there should be.

import Base

public struct SchedulerLayout: Codable, Hashable, Sendable {
    /// The dies of the shard on its node, in the order in which SGLang assigns them.
    public let dies: [Int]
    /// The number of tensor ranks of one pipeline stage on a node. Nil if the titles do not identify the dies.
    public let tensorPerNode: Int?

    public init(dies: [Int], tensorPerNode: Int?) {
        self.dies = dies
        self.tensorPerNode = tensorPerNode
    }

    enum CodingKeys: VerbatimKey { case dies, tensorPerNode }

    /// The expected number of schedulers.
    public var count: Int { dies.count }

    /// The die of a scheduler, from the ranks in its title (`PP1 TP3`). Nil if the ranks do not identify it. The order
    /// follows SGLang's `_launch_scheduler_processes`.
    public func die(ofRanks title: String) -> Int? {
        guard let tensorPerNode, (1...max(1, count)).contains(tensorPerNode) else { return nil }
        var ranks: [Substring: Int] = [:]
        for word in title.split(whereSeparator: { $0 == " " || $0 == "_" }) {
            let name = word.prefix { $0.isLetter }
            ranks[name] = Int(word.dropFirst(name.count)).flatMap {
                (0...65536).contains($0) ? $0 : nil
            }
        }
        let tensor = ranks["TP"] ?? 0
        let stage = (ranks["PP"] ?? 0) % max(1, count / tensorPerNode)
        let index = stage * tensorPerNode + tensor % tensorPerNode
        return dies.indices.contains(index) ? dies[index] : nil
    }
}

extension Profile {
    /// The schedulers on each node of a group.
    public func schedulers(of role: RoleProfile, group index: Int) -> SchedulerLayout {
        let arguments = arguments(of: role)
        let dies = role.devices.devices(ofGroup: index)
        let hasReplicas = arguments.number(Flag.data) ?? 1 > 1 && !arguments.usesDPAttention
        let stages = max(1, (arguments.number(Flag.pipeline) ?? 1) / max(1, role.nodes))
        return SchedulerLayout(dies: dies, tensorPerNode: hasReplicas ? nil : dies.count / stages)
    }
}
