// Runs histories in parallel and reports them in order. Stops at the first one that breaks an invariant.

import Base
import Simulation

struct HistoryRun {
    private let options: Options
    private var histories = 0
    private var steps = 0
    private var simulated = Duration.zero
    private var totals: [String: Int] = [:]
    private var coverage = Coverage()

    /// The number of histories that run at the same time, on all cores.
    private static let width = 16
    /// How often a long run reports its progress.
    private static let progressInterval = 500

    /// The output of `--json`.
    private struct Summary: Encodable {
        let seeds: Int
        let steps: Int
        let simulatedSeconds: Double
        let counters: NamedValues<Int>
        let coverage: NamedValues<Int>
    }

    init(_ options: Options) {
        self.options = options
    }

    /// Runs histories up to the first in which an invariant breaks.
    /// - Returns: false if one did; it has been reported.
    mutating func holds(_ scenarios: some Sequence<SimulationConfiguration>) async -> Bool {
        var running: [(SimulationConfiguration, Task<SimulationResult, Never>)] = []
        for scenario in scenarios {
            let options = options
            running.append((scenario, Task.detached { Self.result(of: scenario, options) }))
            guard running.count == Self.width else { continue }
            let (first, task) = running.removeFirst()
            guard holds(first, await task.value) else { return false }
        }
        for (scenario, task) in running {
            guard holds(scenario, await task.value) else { return false }
        }
        return true
    }

    private static func result(of scenario: SimulationConfiguration, _ options: Options) -> SimulationResult {
        var scenario = scenario
        if options.hours != nil { scenario.endures() }
        var simulation = ClusterSimulation(
            scenario, keepsTranscript: options.has("--trace"), keepsCoverage: options.has("--coverage"))
        guard let hours = options.hours else { return simulation.run() }
        return simulation.endure(.seconds(3600 * hours)) { lived in
            guard Int(lived.inSeconds) % 7200 < Int(ClusterSimulation.mixPeriod.inSeconds) else {
                return
            }
            complain("\(Int(lived.inSeconds) / 3600) of \(hours) hours of seed \(scenario.seed)")
        }
    }

    private mutating func holds(_ scenario: SimulationConfiguration, _ result: SimulationResult) -> Bool {
        for line in result.transcript { print(line) }
        histories += 1
        steps += result.steps
        simulated += result.simulated
        totals.merge(result.counters) { $0 + $1 }
        coverage.merge(result.coverage)
        if let violation = result.violation {
            report(violation, in: scenario)
            return false
        }
        if histories.isMultiple(of: Self.progressInterval), histories < options.seeds.count {
            complain("\(histories) of \(options.seeds.count) seeds")
        }
        return true
    }

    private func report(_ violation: String, in scenario: SimulationConfiguration) {
        let hours = options.hours.map { " --hours \($0)" } ?? ""
        complain("\(violation)\n  replay it: \(scenario.replayCommand)\(hours) --trace")
        guard options.has("--shrink") else { return }
        var shrinker = Shrinker(scenario, violation: violation)
        shrinker.run()
        complain(
            "shrunk from \(scenario.faults.count) faults to \(shrinker.smallest.faults.count) in "
                + "\(shrinker.runs) runs: \(shrinker.violation)")
        print(shrinker.smallest.text, terminator: "")
    }

    func show() {
        let reached = Coverage.states.map { (name: $0, value: coverage.count(of: $0)) }
        let counters = totals.sorted { $0.key < $1.key }
        if options.has("--json") {
            let summary = Summary(
                seeds: histories, steps: steps, simulatedSeconds: simulated.inSeconds,
                counters: NamedValues(counters.map { (name: $0.key, value: $0.value) }),
                coverage: NamedValues(reached))
            return print(summary.json.pretty, terminator: "")
        }
        print(
            "\(histories) histories, \((simulated.inSeconds / 36).rounded() / 100) hours of simulated "
                + "time, \(steps) steps: every invariant held\n"
                + counters.map { "\($0.key) \($0.value)" }.joined(separator: ", "))
        guard options.has("--coverage") else { return }
        print("\(reached.filter { $0.value > 0 }.count) of \(reached.count) states reached")
        for (state, count) in reached where count > 0 { print("  \(count) \(state)") }
        for state in coverage.missing { print("  never \(state)") }
    }
}
