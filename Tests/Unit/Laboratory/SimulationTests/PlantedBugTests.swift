// Tests that the invariants detect bugs. Each planted bug in the environment must break a matching invariant within a
// few simulations. A scenario that fails in this way must be reduced to a small one.

import Testing

@testable import Simulation

@Suite struct PlantedBugTests {
    /// Parts of the messages that identify each bug. One of them must occur.
    static let sentences: [PlantedBug: [String]] = [
        .losesVote: ["is gone from its disk"],
        .losesDisk: ["agreed before", "another entry", "nobody agreed on the end"],
        .losesLastEntry: ["agreed before", "another entry", "nobody agreed on the end"],
        .corruptsEntry: ["another entry"],
        .copiesDisk: ["agreed before", "another entry", "nobody agreed on the end"],
        .confirmsBeforeFlush: [
            "agreed before", "another entry", "its disk ends at", "its disk does not hold",
        ],
        .stopIsNoStop: [
            "while it still runs", "runs on a node that the leader hears", "which is there",
        ],
        .forgetsEndedShards: ["was launched twice"],
        .enginesDieWithAgent: ["no agent had asked for it"],
        .startsBeforeCatchingUp: ["was launched twice"],
        .wedgedEnginePasses: ["not converged"],
    ]

    /// A bug may first break another invariant, so several simulations may be necessary.
    @Test(arguments: PlantedBug.allCases)
    func `the invariants detect every planted bug`(bug: PlantedBug) throws {
        let sentences = try #require(Self.sentences[bug])
        var others: [String] = []
        for seed in 1...60 as ClosedRange<UInt64> {
            var scenario = try SimulationConfiguration.scenario(seed: seed)
            scenario.plantedBug = bug
            scenario.convergenceLimit = .seconds(30)
            var simulation = ClusterSimulation(scenario)
            guard let violation = simulation.run().violation else { continue }
            if sentences.contains(where: violation.contains) { return }
            others.append("seed \(seed): \(violation.prefix(150))")
        }
        Issue.record("\(bug) is not found in 60 seeds, but \(others)")
    }

    @Test(arguments: [PlantedBug.enginesDieWithAgent, .forgetsEndedShards])
    func `a failing scenario is simplified until a person can read it`(bug: PlantedBug) throws {
        var failing: (scenario: SimulationConfiguration, violation: String)?
        for seed in 1...60 as ClosedRange<UInt64> where failing == nil {
            var scenario = try SimulationConfiguration.scenario(seed: seed)
            scenario.plantedBug = bug
            scenario.convergenceLimit = .seconds(20)
            var simulation = ClusterSimulation(scenario)
            if let violation = simulation.run().violation { failing = (scenario, violation) }
        }
        let found = try #require(failing)
        var shrinker = Shrinker(found.scenario, violation: found.violation, runLimit: 80)
        shrinker.run()
        let small = shrinker.smallest
        #expect(small.faults.count <= 8, "\(small.text)")
        #expect((small.neededNodeCount...found.scenario.nodeCount).contains(small.nodeCount))
        var replayed = ClusterSimulation(try SimulationConfiguration(text: small.text))
        #expect(replayed.run().violation == shrinker.violation)
    }
}
