// Tests simulations with many different seeds on all processor cores. `Tests/run histories` runs more.
// A failure prints the command that repeats it.

import Planning
import Profiles
import Testing

@testable import Simulation

@Suite struct SeedTests {
    @Test(arguments: UInt64(61)...66) func `a simulation breaks no invariant`(seed: UInt64) throws {
        Self.result(of: try SimulationConfiguration.scenario(seed: seed).withDrawnTimes())
    }

    /// `Tests/run thorough` and `Tests/run simulation` run this test.
    @Test func `sixty simulations reach every fault and state without a broken invariant`() async throws {
        // Preemptions are rare. One of the last two seeds has one.
        let scenarios = try (Array(1...58 as ClosedRange<UInt64>) + [159, 160]).map {
            let plain = try SimulationConfiguration.scenario(seed: $0, drawsSecondGroups: $0 <= 58)
            return $0 <= 58 ? plain.withDrawnTimes() : plain
        }
        var counters: [String: Int] = [:]
        var coverage = Coverage()
        await withTaskGroup(of: SimulationResult.self) { group in
            for scenario in scenarios {
                group.addTask { Self.result(of: scenario) }
            }
            for await result in group {
                counters.merge(result.counters) { $0 + $1 }
                coverage.merge(result.coverage)
            }
        }
        let events = [
            "test requests", "nodes stay lost", "lost nodes flap",
            "preemptions", "fallbacks", "commits during pauses", "loads that lengthen a wait",
            "loads that reach a limit", "ends by a boot", "elections during waits", "clock jumps during loads",
        ]
        let missing = (Fault.Kind.allCases.map(\.rawValue) + events).filter { counters[$0] == nil }
        #expect(missing.isEmpty, "sixty seeds without \(missing)")
        #expect(Set(scenarios.map(\.deployment.profile.name)).count == SimulationConfiguration.profileNames.count)
        let needed = Coverage.states.filter {
            $0.hasPrefix("node ") || $0 == "ended decode nodeLost" || $0 == "shard decode exited"
        }
        for state in needed where coverage.count(of: state) == 0 {
            Issue.record("sixty seeds without \(state)")
        }
        #expect(coverage.count(of: "shard mixed nonsense") == 0)
    }

    /// Runs the scenario. A failure is reported with the command that repeats it.
    @discardableResult
    private static func result(of scenario: SimulationConfiguration) -> SimulationResult {
        var simulation = ClusterSimulation(scenario, keepsCoverage: true)
        let result = simulation.run()
        if let violation = result.violation {
            Issue.record("\(violation)\nreplay it: \(scenario.replayCommand) --trace")
        }
        return result
    }

    /// Additional seeds that once showed a bug. `Tests/run thorough` and `Tests/run simulation` run them.
    @Test(
        arguments: [
            26, 60, 163, 233, 266, 407, 424, 540, 574, 628, 675, 746, 755, 826, 1157, 1186, 1194,
            1669,
            1714, 1716, 1854, 2025, 2154, 2239, 2522, 2629, 2969, 3616, 3996, 4039, 4163, 4193, 4226,
            4334, 4645, 5081, 5176, 5237, 5330, 5365, 6073, 6358, 6375, 6669, 6729, 6833, 7857,
            8247, 8670, 8808, 9240, 9623, 9913,
            84, 284, 700141, 700481, 700552, 700582, 700615, 700840, 701446,
        ] as [UInt64])
    func `seeds that once showed a bug break no invariant any more`(seed: UInt64) throws {
        Self.result(of: try .scenario(seed: seed, drawsSecondGroups: false))
    }

    @Test(arguments: [1714, 4055, 5642, 6159, 6392, 7932] as [UInt64])
    func `seeds that once failed as glm-simulate draws them break no invariant any more`(seed: UInt64) throws {
        Self.result(of: try SimulationConfiguration.scenario(seed: seed).withDrawnTimes())
    }

    @Test(arguments: [360, 515, 597, 670, 1004, 1441, 2277, 2585, 3108, 4882, 9869] as [UInt64])
    func `seeds that once failed with drawn times break no invariant any more`(seed: UInt64) throws {
        Self.result(of: try SimulationConfiguration.scenario(seed: seed, drawsSecondGroups: false).withDrawnTimes())
    }

    @Test func `different seeds give different runs`() throws {
        let transcripts = try [1, 2].map { (seed: UInt64) in
            var scenario = try SimulationConfiguration.scenario(seed: 1)
            scenario.seed = seed
            var simulation = ClusterSimulation(scenario, keepsTranscript: true)
            return simulation.run().transcript
        }
        #expect(transcripts[0] != transcripts[1])
    }
}
