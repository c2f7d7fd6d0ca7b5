// Tests the parts of `glm-agent bench` that need no agent: the arguments, the corrections and the dry run.

import Base
import Profiles
import Testing

@testable import AgentCLI
@testable import CommandSupport
@testable import Shell

@Suite struct BenchCommandTests {
    private static let shared = "glm-5.1-w4a8-4p1d-48p-in64k-out1k-prefix90-50ms"

    @Test(arguments: ["", "--profile "])
    func `a dry run prints the corrected command and the reason of each correction`(option: String) {
        let (code, printed) = runLine("bench \(option)\(rehearsedByDefault) --dry-run --model /data/glm-5.1")
        #expect(code == .success, "\(printed.complaints)")
        let lines = printed.out.split(separator: "\n").map(String.init)
        #expect(
            lines[0]
                == "python3 -m sglang.bench_serving --dataset-name random --backend sglang "
                + "--host 127.0.0.1 --port 6688 --max-concurrency 1 --random-input-len 65536 "
                + "--random-output-len 1024 --num-prompts 1 --random-range-ratio 1 "
                + "--tokenizer /data/glm-5.1")
        #expect(lines.contains("# benchmark argument --tokenizer"))
        #expect(lines.contains("#   ours: /data/glm-5.1"))
        #expect(lines.contains("# benchmark command"))
        #expect(printed.complaints.contains("--dataset FILE names a copy"))
    }

    @Test func `a dry run without an agent leaves unknown values open`() throws {
        let (code, printed) = runLine("bench glm-5.1-w4a8-16p-in3k5-out1k5-50ms --dry-run --json")
        #expect(code == .success)
        let json = try JSONValue(parsing: printed.out)
        let argv = json["argv"]?.arrayValue ?? []
        #expect(argv.contains("<node of rank 0>") && argv.contains("<model>"), "\(argv)")
        let places = (json["deviations"]?.arrayValue ?? []).map { $0["where"] }
        #expect(places.contains("benchmark argument --host"))
    }

    @Test func `the number of requests with a shared prefix is a product`() {
        let (_, printed) = runLine("bench \(Self.shared) --dry-run --requests 7")
        for part in [
            "--gsp-num-groups 1 ", "--gsp-prompts-per-group 7 ", "--num-prompts 7 ",
        ] { #expect(printed.out.contains(part), "\(part): \(printed.out)") }
        #expect(!printed.complaints.contains("ShareGPT"), "it needs no download")
    }

    @Test func `an operator's own data set is not downloaded`() {
        let (_, printed) = runLine("bench \(rehearsedByDefault) --dry-run --dataset /d/share.json")
        #expect(printed.out.contains("--dataset-path /d/share.json"))
        #expect(!printed.complaints.contains("ShareGPT"))
    }

    @Test(arguments: [
        "bench --requests 0", "bench --requests many", "bench glm-5.2 --dry-run",
        "bench \(rehearsedByDefault) --profile x.yaml", "bench --profile /no/such.yaml --dry-run",
        "bench --nonsense",
    ])
    func `a wrong command line is refused`(line: String) {
        #expect(runLine(line).0 == .usage)
    }

    @Test(arguments: ["bench", "bench --dry-run"])
    func `without an agent the benchmark does not start`(line: String) {
        let (code, printed) = runLine("\(line) --socket \(ExitCodeTests.nobody)")
        #expect(code == .noAgent)
        #expect(printed.complaints.contains("no agent answers at"))
    }
}
