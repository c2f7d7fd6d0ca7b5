// The command line of the simulator.

import Base
import EventLoop
import Profiles
import Simulation

struct Options {
    static let help = """
        glm-simulate runs clusters in simulated time under faults drawn from seeds. It checks the
        invariants after every step. The first broken one ends the run with exit code 1.

          --seed N          the first seed (1)
          --seeds N         how many seeds (1), or a range: 1..1000
          --nodes N         how many nodes (what the profile needs, and up to two spares)
          --profile NAME    the profile to deploy (drawn from the seed)
          --scenario FILE   run the scenario in this file instead of a seed
          --hours N         simulate N hours, and check that the memory of the nodes does not grow
          --plain-times     draw no long loads, pauses of operators, or further clock jumps and elections
          --shrink          simplify a failing history, and print its scenario
          --coverage        print which states were reached, and which were not
          --trace           print what happens
          --json            print the results as JSON
        """
    private static let flags = ["--plain-times", "--shrink", "--coverage", "--trace", "--json"]
    private static let withValue = [
        "--seed", "--seeds", "--nodes", "--profile", "--scenario", "--hours",
    ]

    /// The value of each option. A flag has no value.
    private var values: [String: String] = [:]
    private(set) var seeds: ClosedRange<UInt64> = 1...1
    /// The simulated hours. Nil means half a minute of faults, followed by their repair.
    private(set) var hours: Int?

    init(_ arguments: some Collection<String>) throws(PlainError) {
        var words = Array(arguments)[...]
        while let word = words.popFirst() {
            if Self.flags.contains(word) {
                values[word] = ""
            } else if Self.withValue.contains(word), let value = words.popFirst() {
                values[word] = value
            } else {
                throw PlainError("\(word) is not an option, or its value is missing")
            }
        }
        guard let seeds = seedRange else {
            throw PlainError("--seed takes a number, --seeds a number or a range")
        }
        self.seeds = seeds
        if let nodes = self["--nodes"], Int(nodes) ?? 0 < 1 {
            throw PlainError("--nodes takes a positive number")
        }
        guard let words = self["--hours"] else { return }
        hours = Int(words)
        guard let hours, (1...10_000).contains(hours), !has("--scenario"), !has("--shrink") else {
            throw PlainError("--hours takes a number and cannot be used with --scenario or --shrink")
        }
    }

    subscript(option: String) -> String? { values[option] }
    func has(_ option: String) -> Bool { values[option] != nil }

    /// The requested seeds; nil if they are not numbers.
    private var seedRange: ClosedRange<UInt64>? {
        let ends = (self["--seeds"] ?? "1").split(separator: "..").compactMap { UInt64($0) }
        let first = UInt64(self["--seed"] ?? "1")
        if ends.count == 2, ends[0] <= ends[1] { return ends[0]...ends[1] }
        guard let first, ends.count == 1, ends[0] > 0, ends[0] < 1 << 32, first < 1 << 63 else {
            return nil
        }
        return first...(first + ends[0] - 1)
    }

    /// The scenarios to run, in order.
    var scenarios: AnySequence<SimulationConfiguration> {
        get throws(PlainError) {
            do {
                if let file = self["--scenario"] {
                    let text = try Files.text(file)
                    return AnySequence([try SimulationConfiguration(text: text)])
                }
                let (profile, nodes) = (self["--profile"], self["--nodes"].flatMap { Int($0) })
                let isPlain = has("--plain-times") || hours != nil
                let scenario = { (seed: UInt64) throws(UnknownProfile) in
                    let plain = try SimulationConfiguration.scenario(seed: seed, profileName: profile, nodeCount: nodes)
                    return isPlain ? plain : plain.withDrawnTimes()
                }
                // Whether a profile exists does not depend on the seed.
                _ = try scenario(seeds.lowerBound)
                return AnySequence(seeds.lazy.compactMap { try? scenario($0) })
            } catch {
                throw PlainError("\(error)")
            }
        }
    }
}
