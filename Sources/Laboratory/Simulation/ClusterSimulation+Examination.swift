// The answers of nodes to the examination before a launch.

import Base
import ClusterState
import Doctor
import Node
import Supervision
import WireProtocol

extension ClusterSimulation {
    /// Examines the nodes of a group. This takes a moment, or longer if a tool is slow.
    mutating func examine(
        _ group: GroupName, _ names: [NodeID], reaching served: [DialTarget], round: UInt64,
        for index: Int
    ) {
        count("examinations")
        for target in served {
            note("for \(group) \(target.endpoint) of \(target.node) is dialled")
        }
        var findings = names.flatMap { name in
            (indexOfNode[name].map { hosts[$0].obstacles } ?? []).map {
                GateFinding(.blocks, .holders, node: name, evidence: $0)
            }
        }
        for name in names where names.count > 1 {
            guard let misfit = indexOfNode[name].flatMap({ hosts[$0].misfit }) else { continue }
            findings.append(GateFinding(.blocks, .versions, node: name, evidence: misfit))
        }
        if generator.chance(configuration.obstacleChance),
            let node = names.randomElement(using: &generator)
        {
            findings.append(
                GateFinding(.blocks, .holders, node: node, evidence: "memory is not back yet"))
        }
        let isSlow = generator.chance(configuration.slowExaminationChance)
        let delay = generator.duration(
            in: isSlow ? .seconds(1)...(.seconds(8)) : .milliseconds(5)...(.milliseconds(400)))
        after(delay, on: index) { [findings] in
            guard let record = $0.machines[index]?.state.record(of: group) else { return }
            // If the group is running, only its new nodes are examined.
            if findings.isEmpty, record.phase != .running {
                $0.invariants.foundClean(group, after: record.generation)
            }
            $0.give(.groupExamined(group, round: round, findings), to: index)
        }
    }

    mutating func findSGLang(_ shard: ShardID, on index: Int) {
        note("\(nodes[index].node) looks for the SGLang of \(shard)")
        guard let finding = hosts[index].sglang ?? configuration.sglang else { return }
        later(.sglangFound(shard, finding), index)
    }
}
