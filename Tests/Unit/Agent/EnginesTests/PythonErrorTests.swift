// The errors of the real Python, from the log of a shard.

import Diagnosis
import Planning
import Testing

@testable import Engines

extension EnginesTests {
    @Suite struct PythonErrorTests {
        /// A program, and the deciding line and the innermost function of its error.
        @Test(arguments: [
            ("try: {}[1]\nexcept KeyError: json.loads('')", "json.decoder.JSONDecodeError", "raw_decode"),
            ("ctypes.string_at(0)", "Fatal Python error: Segmentation fault", "string_at"),
            (
                "try: json.loads('')\nexcept ValueError as e: error = e\nraise ExceptionGroup('g', [error])",
                "json.decoder.JSONDecodeError", "raw_decode"
            ),
        ])
        func `a chain, a crash and a group are each one finding`(
            program: String, line: String, function: String
        ) throws {
            let bench = try Workbench()
            let start = "import ctypes, json, resource; resource.setrlimit(resource.RLIMIT_CORE, (0, 0))\n"
            let spec = bench.spec(["python3", "-X", "faulthandler", "-c", start + program])
            bench.host.launch(bench.shard, spec, .command([]))
            #expect(bench.runToEnd())
            let directory = ShardDirectory(state: bench.state, shard: bench.shard)
            let found = LogReading(directory, processID: nil).continued().account.findings
            try #require(found.count == 1, "\(found)")
            #expect(found[0].line.hasPrefix(line) && found[0].context.message.isEmpty, "\(found)")
            #expect(found[0].context.frames.first?.hasSuffix(function) == true, "\(found)")
        }
    }
}
