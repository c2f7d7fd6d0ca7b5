// Tests clusters with many nodes. `Tests/run scale` prints the table in Tests/Benchmarks/README.md.

import Base
import ClusterState
import Consensus
import Glibc
import Membership
import Node
import Planning
import Testing

@testable import Simulation

@Suite struct ScaleTests {
    @Test func `a node has as much work among a hundred nodes as among sixteen`() throws {
        let costs = try [16, 100].map { nodeCount in
            var trial = try ScaleTrial(nodeCount: nodeCount)
            let isFormed = trial.form()
            #expect(isFormed, "\(trial.simulation.missing)")
            _ = trial.pass(.seconds(5))
            return trial.pass(.seconds(20))
        }
        #expect(costs[1].steps < 2 * costs[0].steps, "\(costs)")
        #expect(costs[1].bytes < 2 * costs[0].bytes, "\(costs)")
    }

    /// The number of groups is that of ten deployments, each with three prefill groups and one decode group.
    @Test(.enabled(if: getenv("GLM_TEST_SCALE") != nil))
    func `forty groups on 300 nodes survive the loss of thirty nodes at the same time`() throws {
        var trial = try ScaleTrial(nodeCount: 300, prefillGroups: 30, decodeGroups: 10)
        let isFormed = trial.form()
        #expect(isFormed, "\(trial.simulation.missing.prefix(2000))")
        let plan = trial.simulation.newestMachine?.state.plan
        let holders = (plan?.groups ?? []).flatMap(\.ranks).compactMap {
            trial.simulation.indexOfNode[$0.node]
        }
        #expect(Set(holders).count == 50)
        // Some of these nodes have ranks, one may be the leader, and most are spares.
        let lost = Set(stride(from: 2, to: 300, by: 10))
        #expect(lost.count == 30 && !lost.isDisjoint(with: holders))
        trial.lose(lost.sorted())
        // In a larger cluster a suspicion lasts longer.
        _ = trial.pass(.seconds(10))
        let names = Set(lost.map { trial.simulation.nodes[$0].node })
        let unaware = trial.simulation.machines.compactMap { $0 }.filter { machine in
            Set(machine.membership.members.filter { $0.state == .dead }.map(\.node)) != names
        }
        #expect(unaware.isEmpty, "\(unaware.map(\.configuration.local.name))")
        let serves = trial.serves()
        #expect(serves, "\(trial.simulation.missing.prefix(2000))")
        #expect(trial.simulation.invariants.violation == nil)
    }

    @Test(.enabled(if: getenv("GLM_TEST_SCALE") != nil))
    func `a node costs about the same processor time in every size`() throws {
        let sizes = getenv("GLM_TEST_SCALE").map { String(cString: $0) } ?? ""
        print("| nodes | formation: processor time | per node and second: processor time | steps | bytes |")
        print("|---|---|---|---|---|")
        var times: [Double] = []
        for size in sizes.split(separator: ",").compactMap({ Int($0) }) {
            var trial = try ScaleTrial(nodeCount: size)
            let start = clock()
            let isFormed = trial.form()
            #expect(isFormed, "\(trial.simulation.missing.prefix(2000))")
            _ = trial.pass(.seconds(5))
            let formed = clock()
            let seconds = 30
            let cost = trial.pass(.seconds(seconds))
            let microseconds = Double(clock() - formed) / Double(size * seconds)
            times.append(microseconds)
            print(
                "| \(size) | \((formed - start) / 1000) ms | \(Int(microseconds.rounded())) µs "
                    + "| \(Int(cost.steps.rounded())) | \(Int(cost.bytes.rounded())) |")
        }
        #expect(times.allSatisfy { $0 < 2 * times[0] })
    }
}
