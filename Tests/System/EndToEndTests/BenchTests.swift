// `glm-agent bench`: the published benchmark runs where SGLang is installed.

import Base
import EventLoop
import Testing

extension EndToEnd {
    @Suite struct BenchTests {
        @Test func `nothing is measured without SGLang, or if the deployment is not ready`() throws {
            try TestCluster.run { cluster in
                try cluster.waitUntilReady()
                let without = try cluster.ask(cluster.nodes[0], ["bench"])
                #expect(without.code == 1)
                #expect(without.output.contains("sglang is not installed"), "\(without.output)")
                _ = try cluster.ask(cluster.nodes[0], ["stop", "decode-0", "--yes"])
                let (code, text) = try cluster.ask(cluster.nodes[0], ["bench"])
                #expect(code == 3)
                #expect(text.contains("the deployment is not ready"), "\(text)")
            }
        }

        @Test
        func `the published benchmark runs with corrected arguments and is judged by its target`() throws {
            let directory = try TestCluster.makeDirectory()
            defer { try? Files.removeTree(directory) }
            let python = try StandInPython(in: "\(directory)/python")
            var settings = ClusterSettings()
            settings.engine = "sglang"
            settings.launchGate = "off"
            settings.profileFile = python.profile(extending: settings.topology.rawValue)
            try TestCluster.run(settings) { cluster in
                try cluster.waitUntilReady()
                let node = cluster.nodes[0]
                let (code, text) = try cluster.ask(node, ["bench"])
                #expect(code == 0, "\(text)")
                let arguments = python.benchmarkArguments
                #expect(arguments.starts(with: ["-m", "sglang.bench_serving", "--dataset-name"]))
                let pairs = zip(arguments, arguments.dropFirst()).map { "\($0) \($1)" }
                for pair in [
                    "--dataset-name random", "--tokenizer \(ClusterSettings.modelPath)",
                    "--host \(node.address)", "--port 6688", "--random-input-len 65536",
                ] { #expect(pairs.contains(pair), "\(pair): \(arguments)") }
                for part in [
                    "Starting benchmark", "# benchmark argument --tokenizer",
                    "asks Hugging Face for a tokenizer of the served name",
                    "target met: mean TPOT 12.50 ms, published 20 ms",
                ] { #expect(text.contains(part), "\(part): \(text)") }

                try python.setTPOT("31.25")
                let missed = try cluster.begin(["bench", "--json", "--socket", node.socket])
                #expect(try missed.exitCode() == 5)
                let report = try JSONValue(parsing: missed.output)
                #expect(report["verdict"] == "missed" && report["ok"] == true)
                #expect(report["client"] == "sglang.bench_serving 0.5.12")
                #expect(report["tpot_ms"]?["mean"] == .number(31.25))
                #expect(missed.errorOutput.contains("Starting benchmark"))

                // Only the published load is compared with the target.
                let (shortCode, short) = try cluster.ask(node, ["bench", "--requests", "1"])
                #expect(shortCode == 0)
                #expect(short.contains("target (20 ms) not judged"), "\(short)")

                // The stand-in completes one request.
                let (failedCode, failed) = try cluster.ask(node, ["bench", "--requests", "3"])
                #expect(failedCode == 1 && failed.contains("1 of 3 answered"), "\(failed)")
            }
        }
    }
}
