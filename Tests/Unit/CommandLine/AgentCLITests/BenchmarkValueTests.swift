// Tests the values of a benchmark: the number of requests, the result of bench_serving, and the outcome.

import Base
import Profiles
import Testing

@testable import AgentCLI
@testable import Shell

@Suite struct BenchmarkValueTests {
    @Test(arguments: ProfileCatalog.published.filter { $0.benchmark != nil })
    func `every published benchmark has a number of requests and a target`(profile: Profile) {
        let count = { (requests: Int?) in
            RepairedBenchmark(profile, .init(requests: requests), resultFile: nil).requestCount
        }
        let prompts = profile.benchmark?.arguments.first { $0.flag == "--num-prompts" }
        #expect(count(nil).map { [String($0)] } == prompts?.values ?? [])
        #expect(count(7) == 7)
        #expect(profile.published?.targetMilliseconds != nil)
    }

    @Test func `the last line of the result file is used`() throws {
        let line = { (tpot: String) in
            "{\"completed\": 4.0, \"duration\": 2.5, \"total_input_tokens\": 40, "
                + "\"total_output_tokens\": 20, \"mean_tpot_ms\": \(tpot), \"median_tpot_ms\": 3, "
                + "\"p99_tpot_ms\": 4, \"mean_ttft_ms\": 1, \"accept_length\": null}\n"
        }
        let metrics = try BenchmarkMetrics(resultFile: line("7.5") + line("2.5"))
        #expect(metrics.completed == 4 && metrics.outputTokens == 20)
        #expect(metrics.perOutputToken == LatencySummary(mean: 2.5, median: 3, p99: 4))
        #expect(metrics.firstToken == nil, "without its median")
        #expect(metrics.throughput(metrics.outputTokens) == 8)
        for text in ["", "\n", "{}", "[]", "{\"completed\": -1, \"duration\": 1}", "no JSON"] {
            #expect(throws: CommandFailure.self) { try BenchmarkMetrics(resultFile: text) }
        }
    }

    // MARK: - The outcome

    private func profile(_ name: String) throws -> Profile {
        try #require(ProfileCatalog.published.first { $0.name.hasSuffix(name) })
    }

    @Test func `each deployment is judged by the target of its own profile`() throws {
        let measured = LatencySummary(mean: 30, median: 1, p99: 1)
        let fast = BenchmarkOutcome(measured, of: try profile("in64k-out1k-20ms"), refusal: nil)
        let slow = BenchmarkOutcome(measured, of: try profile("1p1d-32p-in64k-out1k-50ms"), refusal: nil)
        #expect(fast == .missed(measured: 30, target: 20))
        #expect(slow == .met(measured: 30, target: 50))
        let equal = LatencySummary(mean: 20, median: 1, p99: 1)
        #expect(BenchmarkOutcome(equal, of: try profile("in64k-out1k-20ms"), refusal: nil).word == "met")
    }

    @Test func `a refused comparison is not judged, but the target is still shown`() throws {
        let outcome = BenchmarkOutcome(
            LatencySummary(mean: 1, median: 1, p99: 1), of: try profile("in64k-out1k-20ms"),
            refusal: "rehearsal: figures say nothing about NPUs")
        #expect(outcome.sentence == "rehearsal: figures say nothing about NPUs; target (20 ms) not judged")
        #expect(outcome.word == "not judged")
    }

    @Test(arguments: [
        ("20ms", 20.0), ("25.5 ms", 25.5), ("50ms (TTFT 3s)", nil), ("", nil), ("ms", nil),
    ])
    func `a target is found only in a text that contains one`(text: String, expected: Double?) {
        #expect(AgentCLI.milliseconds(text) == expected)
    }
}
