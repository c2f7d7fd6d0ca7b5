// A simulated cluster of four nodes that serves. It is a value, so every input gets a fresh copy.

import Base
import ClusterState
import Consensus
import WireProtocol

@testable import ControlAPI
@testable import Node
@testable import Simulation

struct ServingCluster {
    var simulation: ClusterSimulation
    /// The indexes of the nodes. The first one led at the start.
    let order: [Int]

    nonisolated(unsafe) static let start: ServingCluster = {
        do { return try ServingCluster() } catch { fatalError("\(error)") }
    }()

    private init() throws {
        var configuration = try SimulationConfiguration.scenario(
            seed: 1, profileName: "glm-5.1-w4a8-1p1d-32p-in64k-out1k-50ms", nodeCount: 4, asPublished: true)
        configuration.newcomerCount = 0
        configuration.logLimit = 32
        var simulation = ClusterSimulation(configuration)
        simulation.start()
        guard simulation.advance(upTo: .seconds(60), until: { $0.hasConverged }),
            let leader = simulation.machines.firstIndex(where: { $0?.consensus.role == .leader })
        else { throw PlainError("the simulated cluster does not serve: \(simulation.missing)") }
        // The invariants hold only among honest nodes. After the first violation the simulator checks no more.
        simulation.invariants.broken("a node lies")
        self.simulation = simulation
        order = simulation.nodes.indices.map { (leader + $0) % simulation.nodes.count }
    }

    /// The machine of a node whose agent runs.
    func machine(_ node: Int) throws -> NodeMachine {
        guard let machine = simulation.machines[order[node]] else {
            throw PlainError("the agent does not run")
        }
        return machine
    }

    /// Lets time pass. The simulator itself would stop at the violation.
    mutating func pass(_ duration: Duration) {
        let end = simulation.now + duration
        while let next = simulation.queue.next(until: end) {
            simulation.now = next.due
            next.event(&simulation)
        }
        simulation.now = end
    }

    mutating func give(_ input: NodeInput, to node: Int) { simulation.give(input, to: order[node]) }

    mutating func send(_ frame: [UInt8], from sender: Int, to node: Int) {
        give(.frame(frame, from: simulation.nodes[order[sender]].node), to: node)
    }

    /// Starts the agent of a node again, with its own disk or with the given one.
    mutating func restart(_ node: Int, with disk: DurableState? = nil) {
        simulation.crashAgent(order[node])
        if let disk { simulation.hosts[order[node]].disk = disk }
        simulation.startAgent(order[node])
    }

    /// Makes what operators and the agent ask of each machine.
    func askEverything() {
        for index in order {
            guard let machine = simulation.machines[index] else { continue }
            let status = machine.status(at: simulation.now, wall: simulation.wall(of: index))
            _ = ProblemsAnswer(status)
            _ = RestartsAnswer(machine.state.restartHistory)
            _ = machine.planExplanation?.sentences
            _ = machine.hostPlan()
            _ = machine.metricsSources
        }
    }
}
