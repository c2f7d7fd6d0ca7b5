// Measures the cost of a healthy cluster of any size. The seed determines the numbers of steps and bytes. The caller
// can measure the processor time.

import Base
import ClusterState
import Consensus
import Node
import Planning
import Profiles

@testable import Simulation

/// A cluster without faults.
struct ScaleTrial {
    /// The average cost of one node per simulated second.
    struct Cost {
        let steps: Double
        let bytes: Double
    }

    private(set) var simulation: ClusterSimulation

    /// Makes a profile with prefill groups of one node and decode groups of two nodes. The other nodes are spares.
    init(nodeCount: Int, prefillGroups: Int = 3, decodeGroups: Int = 1) throws {
        let text = """
            profile: scale
            extends: [glm-5.1-w4a8-4p1d-48p-in64k-out1k-prefix90-50ms]
            cards: \(8 * (prefillGroups + 2 * decodeGroups))
            roles:
              prefill:
                groups: \(prefillGroups)
              decode:
                groups: \(decodeGroups)
            """
        let profile = try Profile.parse(text, file: "scale")
        let deployment = Deployment(profile: profile, modelPath: "/models/glm-5.1", engine: .rehearsal)
        var configuration = SimulationConfiguration(seed: 1, nodeCount: nodeCount, deployment: deployment)
        configuration.hangChance = 0
        // MemFabric 1.3.0 allows only two such decode groups.
        if decodeGroups > 2 { configuration.memfabric = "1.1.4" }
        simulation = ClusterSimulation(configuration)
    }

    /// Starts all agents and continues until everything serves.
    /// - Returns: false if this takes longer than a minute.
    mutating func form() -> Bool {
        simulation.start()
        return serves()
    }

    /// Continues until every running node follows the same leader and reports that everything serves.
    mutating func serves() -> Bool {
        simulation.advance(upTo: .seconds(60)) { simulation in
            let leader = simulation.machines.indices.first {
                simulation.machines[$0]?.consensus.role == .leader
            }
            guard let leader, simulation.isReady(leader) else { return false }
            return simulation.machines.indices.allSatisfy {
                simulation.machines[$0] == nil
                    || simulation.machines[$0]?.consensus.leader == simulation.nodes[leader].node
                        && simulation.isReady($0)
            }
        }
    }

    /// Simulates this time and measures its cost.
    mutating func pass(_ duration: Duration) -> Cost {
        let (steps, bytes) = (simulation.steps, simulation.sentBytes)
        simulation.advance(to: simulation.now + duration)
        let seconds = Double(simulation.nodes.count) * duration.inSeconds
        return Cost(
            steps: Double(simulation.steps - steps) / seconds, bytes: Double(simulation.sentBytes - bytes) / seconds)
    }

    /// These nodes lose power at the same moment and do not return.
    mutating func lose(_ indices: some Sequence<Int>) {
        for index in indices {
            simulation.crashHost(index)
        }
    }
}

extension ClusterSimulation {
    fileprivate func isReady(_ index: Int) -> Bool {
        machines[index]?.status(at: now, wall: wall(of: index)).ready == true
    }
}
