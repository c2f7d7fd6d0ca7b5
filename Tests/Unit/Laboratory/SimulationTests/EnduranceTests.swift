// Tests a short version of the long simulations, and the check for growing memory.

import Base
import Testing

@testable import Simulation

@Suite struct EnduranceTests {
    /// A small machine whose memory grows, to show that the check detects it.
    private struct Machine {
        struct Known {
            var names: [String] = []
        }

        var open: [Int: Int] = [:]
        var known: Known? = Known()
        var bytes: [UInt8] = []

        var sizes: Sizes {
            var sizes = Sizes()
            sizes.add(self, at: "")
            return sizes
        }
    }

    @Test func `after twenty minutes of faults no memory has grown`() throws {
        var scenario = try SimulationConfiguration.scenario(seed: 3, nodeCount: 5)
        scenario.endures()
        var simulation = ClusterSimulation(scenario)
        var lived: [Duration] = []
        let result = simulation.endure(.seconds(1200), period: .seconds(120)) { lived.append($0) }
        #expect(result.violation == nil, "\(result.violation ?? "") \(scenario.replayCommand) --hours 1")
        #expect(lived.count == 10 && result.simulated > .seconds(1200))
        let lives = simulation.hosts.map(\.runID)
        for index in scenario.survivors { #expect(lives[index] == 1) }
        #expect(lives.max() ?? 0 > 10)
        #expect(result.counters["collections and texts watched"] ?? 0 > 100)
    }

    @Test func `a collection that grows with time is reported with its path`() {
        var watch = GrowthWatch(samples: 24, bounds: [:])
        var machine = Machine()
        for hour in 1..<24 {
            machine.open[hour] = hour
            machine.known?.names = ["one", "two"]
            #expect(watch.sample(machine.sizes) == nil, "hour \(hour)")
        }
        let sentence = watch.sample(machine.sizes)
        #expect(sentence?.hasPrefix("open has grown from 2 to 23") == true, "\(sentence ?? "")")
    }

    @Test func `a text that grows inside a list is reported too`() {
        var watch = GrowthWatch(samples: 24, bounds: [:])
        var machine = Machine()
        var sentence: String?
        for hour in 1...24 {
            machine.known?.names = ["short", String(repeating: "and so on ", count: hour * 4)]
            sentence = watch.sample(machine.sizes)
        }
        #expect(sentence?.hasPrefix("known.names[] has grown") == true, "\(sentence ?? "")")
    }

    @Test func `no growth is reported for temporary data or below a known limit`() {
        var watch = GrowthWatch(samples: 24, bounds: ["open": 24])
        var machine = Machine()
        var sentence: String?
        for hour in 1...24 {
            machine.open[hour] = hour
            machine.known?.names = Array(repeating: "name", count: hour % 3 * 20)
            machine.bytes = Array(repeating: 7, count: hour * 100)
            sentence = watch.sample(machine.sizes)
        }
        #expect(sentence == nil)
    }

    @Test func `orders of one period do not excuse failures in the next one`() throws {
        var invariants = ClusterSimulation(try .scenario(seed: 1)).invariants
        invariants.operatorTouched(nil)
        invariants.drains(NodeID("node-1"))
        invariants.excusesNothingMore()
        #expect(!invariants.everythingTouched && invariants.maintenance.drained.isEmpty)
    }
}
