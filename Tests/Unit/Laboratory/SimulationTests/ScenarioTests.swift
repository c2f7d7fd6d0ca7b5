// Tests scenarios as text.

import Base
import Planning
import Testing

@testable import Simulation

@Suite struct ScenarioTests {
    @Test(arguments: [5, 7, 42] as [UInt64])
    func `a seed gives the same run, also from its text and while the states are counted`(seed: UInt64) throws {
        let scenario = try SimulationConfiguration.scenario(seed: seed).withDrawnTimes()
        let read = try SimulationConfiguration(text: scenario.text)
        var first = ClusterSimulation(scenario, keepsTranscript: true)
        var second = ClusterSimulation(read, keepsTranscript: true, keepsCoverage: true)
        let (one, other) = (first.run(), second.run())
        #expect(one.steps == other.steps && one.counters == other.counters)
        #expect(!one.transcript.isEmpty && one.transcript.count == other.transcript.count)
        let difference = zip(one.transcript, other.transcript).first { $0 != $1 }
        #expect(difference == nil, "replay it: \(scenario.replayCommand) --trace")
    }

    @Test(arguments: 1...20 as ClosedRange<UInt64>)
    func `a scenario can be written and read again`(seed: UInt64) throws {
        let scenario = try SimulationConfiguration.scenario(seed: seed).withDrawnTimes()
        let read = try SimulationConfiguration(text: scenario.text)
        #expect(read.text == scenario.text)
        #expect(read.faults == scenario.faults)
    }

    @Test(arguments: 1...20 as ClosedRange<UInt64>)
    func `a scenario with one node less keeps its other properties as text`(seed: UInt64) throws {
        var scenario = try SimulationConfiguration.scenario(seed: seed).withDrawnTimes()
        scenario.nodeCount -= 1
        let read = try SimulationConfiguration(text: scenario.text)
        #expect(read.deployment == scenario.deployment)
        #expect(read.obstacleChance == scenario.obstacleChance)
        #expect(read.restartBudget == scenario.restartBudget)
    }

    @Test(arguments: [
        ("seed 1\nnodes 4", 1), ("seed 1\nprofile 3p1d\nnodes 0", 1),
        ("seed 1\nprofile 3p1d\nnodes 5\nat 5 ms: earthquakes", 4),
        ("seed 1\nprofile 3p1d\nnodes 5\n\nat 5: pauses; nodes 1", 5),
        ("seed 1\nprofile 3p1d\nnodes 5\nat 5 ms: pauses; nodes one", 4),
        ("seed 1\nprofile 3p1d\nnodes 5\nplanted nothing", 4),
    ])
    func `the error for an invalid line gives its number`(text: String, line: Int) {
        let error = #expect(throws: ScenarioError.self) {
            try SimulationConfiguration(text: text)
        }
        #expect(error?.line == line)
    }

    @Test func `test requests find the pairs that a lone restart has broken`() throws {
        let text = """
            seed 1
            profile glm-5.1-w4a8-1p1d-32p-in64k-out1k-50ms
            nodes 4
            engine rehearsal
            memfabric 1.1.4
            pairs break
            at 20000 ms: engine kills; for 500 ms; choice 2
            """
        var simulation = ClusterSimulation(try SimulationConfiguration(text: text))
        let result = simulation.run()
        #expect(result.violation == nil)
        #expect(result.counters["failed transfers"] != nil)
    }
}
