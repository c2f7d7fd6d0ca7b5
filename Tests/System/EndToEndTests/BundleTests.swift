// An engine prints what a client has sent, and fails. Its text reaches the diagnosis, the status, the events and the
// logs of the agents. A bundle has it only on request.

import Base
import EventLoop
import Testing

extension EndToEnd {
    @Suite struct BundleTests {
        private static let log = """
            the end of a prompt about Quixby
            [$(date '+%F %T') TP0] Scheduler debug info:
            scheduler.cur_batch_for_debug.reqs=[Req(rid=Quixby, input_ids=[140017, 98765], output_ids=[140018])]
            [$(date '+%F %T') TP0] Hit invalid regex: key_string='Quixby(', e=RuntimeError()
            [$(date '+%F %T')] Failed to parse '病历' as number, treating as string
            [$(date '+%F %T') TP0] Scheduler hit an exception: Traceback (most recent call last):
              File "/opt/sglang/srt/managers/scheduler.py", line 811, in run_batch
              File "/home/Quixby/pay.py", line 3, in Quixby
            RuntimeError: Quixby: NPU function error: call aclnnMatmul failed, error code is 207001
            病历 of Quixby
            """
        private static let planted = ["Quixby", "140017", "98765", "140018", "病历"]

        @Test func `a bundle has the cause and nothing of a client, unless the raw logs are asked for`() throws {
            let directory = try TestCluster.makeDirectory()
            defer { try? Files.removeTree(directory) }
            let script = """
                #!/bin/sh
                [ "$GLM_AGENT_SHARD" = mixed-0.g1.r0 ] || exec \(Command.program) rehearsal-engine "$@"
                cat <<END
                \(Self.log)
                END
                sleep 1
                exit 1

                """
            try Files.replace("\(directory)/engine", with: Array(script.utf8), permissions: 0o700)
            var settings = ClusterSettings()
            settings.topology = .mixed
            settings.engine = "{command: [\(directory)/engine]}"
            try TestCluster.run(settings) { cluster in
                let node = cluster.nodes[0]
                func bundle(_ options: String...) throws -> (advice: String, text: String) {
                    let path = "\(directory)/bundle"
                    let (code, advice) = try cluster.ask(node, ["why", "mixed-0", "--output", path] + options)
                    try cluster.check(code == 0, advice)
                    return (advice, try Files.text(path))
                }
                try cluster.wait(for: "the diagnosis, and the next generation to serve") {
                    try $0.isReady && cluster.ask(node, ["why", "mixed-0"]).output.contains("207001")
                }
                let (advice, text) = try bundle()
                for part in Self.planted + ["not available: "] {
                    #expect(!text.contains(part), "\(part) is in\n\(text)")
                }
                let why = text.split(separator: "\n===== ")[1]
                for part in ["(npu-memory)", "aclnnMatmul failed, error code is 207001", "py:811 in run_batch"] {
                    #expect(why.contains(part), "\(part) is missing in\n\(why)")
                }
                #expect(text.contains("TP0] Hit invalid regex: key_string=<cut:") && text.contains("starts with key"))
                #expect(advice.contains("--raw-logs") && text.prefix(400).contains("--raw-logs"))

                let raw = try bundle("--raw-logs")
                #expect(Self.planted.allSatisfy { raw.text.contains($0) }, "\(raw.text)")
                #expect(raw.advice.contains("may have prompts") && raw.text.prefix(400).contains("may have prompts"))
                #expect(try cluster.ask(node, ["why", "mixed-0", "--raw-logs"]).code == 2)
            }
        }
    }
}
