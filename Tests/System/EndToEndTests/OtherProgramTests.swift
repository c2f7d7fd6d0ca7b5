// The agents of one cluster may have different tables and rules, as during an upgrade.

import Base
import EventLoop
import Glibc
import Testing

extension EndToEnd {
    @Suite struct OtherProgramTests {
        /// A copy of the program, for which the fault `sizes` may heal.
        private func patchedProgram(in cluster: TestCluster) throws -> String {
            let script = """
                LC_ALL=C sed '/title: a size cannot be divided/,/outlook/s/needsChange/mayHeal    /' "$0" >"$1" &&
                chmod +x "$1" && ! cmp -s "$0" "$1"
                """
            let copy = "\(cluster.directory)/glm-agent"
            let shell = try ChildProcess(
                cluster.loop,
                ChildSpecification(
                    executable: "/bin/sh", arguments: ["-c", script, Command.program, copy],
                    descriptors: [.null, .null, .null])
            ) { _ in }
            try cluster.wait(for: "the copy") { shell.exit != nil }
            try cluster.check(shell.exit == .exited(code: 0), "the copy was not changed")
            return copy
        }

        @Test
        func `a follower with another table of faults has the same state, and starts its rank`() throws {
            let directory = try TestCluster.makeDirectory()
            defer { try? Files.removeTree(directory) }
            let engine = """
                #!/bin/sh
                [ -e \(directory)/repaired ] && exec \(Command.program) rehearsal-engine "$@"
                printf 'Traceback (most recent call last):\\nAssertionError: 20 is not divisible by 16\\n'
                exit 1

                """
            try Files.replace("\(directory)/engine", with: Array(engine.utf8), permissions: 0o700)
            let settings = ClusterSettings(topology: .mixed, spares: 2, engine: "{command: [\(directory)/engine]}")
            try TestCluster.run(settings) { cluster in
                // The copy would not give up after one start.
                let failed = try cluster.wait(for: "failed") { $0.groups.first?.state == "failed" }
                #expect(failed.groups.first?.generation == 1)
                try Files.replace("\(directory)/repaired", with: [])
                #expect(try cluster.ask(cluster.nodes[0], ["start"]).code == 0)
                try cluster.waitUntilReady()
                #expect(try cluster.ask(cluster.nodes[0], ["restart", "mixed-0", "--yes"]).code == 0)
                let before = try cluster.wait(for: "generation 3") {
                    $0.isReady && $0.groups[0].generation == 3
                }

                let follower = try cluster.node(before.groups[0].ranks.map(\.node).first { $0 != before.leader })
                try cluster.end(follower, signal: SIGTERM)
                try cluster.start(follower, program: patchedProgram(in: cluster))
                for node in cluster.nodes {
                    #expect(try cluster.waitUntilReady(on: node).launches == before.launches, "\(node.name)")
                }
                try cluster.kill(before.groups[0].pids[0])
                let after = try cluster.wait(for: "generation 4") {
                    $0.isReady && $0.groups[0].generation == 4
                }
                #expect(after.groups[0].ranks.contains { $0.node == follower.name })
                try cluster.checkAnswers(after, KnownAnswers(cluster, on: follower))
                #expect(!cluster.agentLog(follower).contains("the agreed state differed"))
            }
        }
    }
}
