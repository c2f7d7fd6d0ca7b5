// A changed configuration file is compared, rolled out group by group, and undone.

import Base
import EventLoop
import Glibc
import Testing

private let shortTrial = ["settle_after": "2s"]

extension EndToEnd {
    @Suite struct RolloutTests {
        /// A copy of the node's configuration file with one changed value for decode.
        private func changedFile(_ cluster: TestCluster) throws -> String {
            let path = "\(cluster.nodes[0].directory)/changed.yaml"
            let text = String(decoding: try Files.read(cluster.nodes[0].configuration), as: UTF8.self)
            let changed = text.replacing(
                "overrides:\n", with: "overrides:\n  roles: {decode: {environment: {GLM_REHEARSAL_MARK: \"7\"}}}\n")
            try Files.replace(path, with: Array(changed.utf8))
            return path
        }

        @Test func `a change is shown exactly and restarts only the groups that it concerns`() throws {
            var settings = ClusterSettings(timing: shortTrial)
            settings.hasOwnStore = true
            try TestCluster.run(settings) { cluster in
                let before = try cluster.waitUntilReady()
                let file = try changedFile(cluster)
                let shown = try cluster.ask(cluster.nodes[1], ["apply", "--dry-run", file])
                #expect(shown.code == 0, "\(shown.output)")
                for part in [
                    "prefill-0 is unchanged", "decode-0 changes (generation 2)",
                    "+ GLM_REHEARSAL_MARK=7",
                    "roles.decode.environment.GLM_REHEARSAL_MARK: nothing -> 7",
                    "decode-0 loads on node-3, node-4", "no router starts or ends",
                    "the time of 1 load",

                ] {
                    #expect(shown.output.contains(part), "\(part): \(shown.output)")
                }
                #expect(try cluster.status(cluster.nodes[0]).launches == before.launches)

                let asked = try cluster.ask(cluster.nodes[2], ["apply", file])
                #expect(asked.code == 1, "\(asked.output)")
                for part in ["nothing was done", "the time of 1 load"] {
                    #expect(asked.output.contains(part), "\(part): \(asked.output)")
                }
                #expect(try cluster.status(cluster.nodes[0]).launches == before.launches)

                #expect(asked.output.contains(/^cluster end-to-end on node-1.*\n.* ->/), "\(asked.output)")
                let applied = try cluster.ask(cluster.nodes[2], ["apply", file, "--yes"])
                #expect(applied.code == 0, "\(applied.output)")
                #expect(applied.output.contains("done: every group runs the wanted deployment"))
                let after = try cluster.waitUntilReady()
                #expect(after.group("decode-0")?.generation == 2)
                #expect(after.group("prefill-0") == before.group("prefill-0"))
                #expect(after.group("store")?.pids == before.group("store")?.pids)
                let known = try KnownAnswers(cluster, on: cluster.nodes[0])
                try cluster.wait(for: "the router to follow") {
                    known.all.contains(cluster.complete(after))
                }
                // The nodes' own files still contain the old values. This does not undo the change.
                cluster.pause(.seconds(5))
                let calm = try cluster.status(cluster.nodes[1])
                #expect(calm.launches == after.launches)
                #expect(!calm.notes.contains { $0.contains("differs from") }, "\(calm.notes)")
                let again = try cluster.ask(cluster.nodes[1], ["apply", "--dry-run", file])
                #expect(again.output.contains("no group starts or ends"))
                let compare = ["apply", "--dry-run", "--exit-code", file]
                #expect(try cluster.ask(cluster.nodes[1], compare).code == 0)

                let undone = try cluster.ask(cluster.nodes[3], ["apply", "--undo", "--yes"])
                #expect(undone.code == 0, "\(undone.output)")
                let back = try cluster.waitUntilReady()
                #expect(back.group("decode-0")?.generation == 3)
                #expect(back.group("prefill-0") == before.group("prefill-0"))
                let changed = try cluster.ask(cluster.nodes[1], compare)
                #expect(changed.code == 3)
                #expect(changed.output.contains("+ GLM_REHEARSAL_MARK=7"), "\(changed.output)")
            }
        }

        @Test func `the printed deployment can be edited and applied, and a revision restored`() throws {
            try TestCluster.run(ClusterSettings(topology: .mixed)) { cluster in
                let before = try cluster.waitUntilReady()
                let (node, path) = (cluster.nodes[1], "\(cluster.nodes[1].directory)/new.yaml")
                func apply(_ text: String) throws -> String {
                    try Files.replace(path, with: Array(text.utf8))
                    return try cluster.ask(node, ["apply", path]).output
                }
                let printed = try cluster.ask(node, ["deployment"]).output
                #expect(try apply(printed).contains("nothing changes"))
                let json = try cluster.ask(node, ["deployment", "--json"]).output
                #expect(try apply(json).contains("nothing changes"))
                let edited = printed.replacing("load_limit: \"1m\"", with: "load_limit: 2m")
                #expect(try apply(edited).contains("no group starts or ends"))
                #expect(try cluster.ask(node, ["apply", "--revision", "1"]).code == 0)
                #expect(try cluster.ask(node, ["deployment"]).output == printed)
                let history = try cluster.ask(node, ["deployment", "--history"]).output
                for part in ["the file on", "timing.load_limit: 1m -> 2m", "back to revision 1"] {
                    #expect(history.contains(part), "\(part): \(history)")
                }
                #expect(try cluster.ask(node, ["apply"]).code == 2)
                #expect(try cluster.waitUntilReady().launches == before.launches)
            }
        }

        @Test func `a router gives its port to the mixed group that replaces its workers`() throws {
            try TestCluster.run(ClusterSettings(timing: shortTrial)) { cluster in
                try cluster.waitUntilReady()
                let (node, path) = (cluster.nodes[1], "\(cluster.nodes[1].directory)/new.yaml")
                let text = String(decoding: try Files.read(node.configuration), as: UTF8.self)
                    .replacing(Topology.onePrefill.rawValue, with: Topology.mixed.rawValue)
                try Files.replace(path, with: Array("\(text)\ngroups: {mixed: 2, router: 1}\n".utf8))
                let applied = try cluster.ask(node, ["apply", path, "--yes"])
                #expect(applied.code == 0, "\(applied.output)")
                #expect(
                    try cluster.waitUntilReady().launches.map(\.group) == [
                        "mixed-0", "mixed-1", "router",
                    ])
            }
        }

        @Test
        func `a change whose group does not start is rolled back, and the old groups keep serving`() throws {
            var settings = ClusterSettings(timing: shortTrial)
            settings.hasOwnStore = true
            settings.spares = 2
            try TestCluster.run(settings) { cluster in
                let before = try cluster.waitUntilReady()
                let path = "\(cluster.nodes[0].directory)/broken.yaml"
                let text = String(decoding: try Files.read(cluster.nodes[0].configuration), as: UTF8.self)
                // A misspelt argument of the engine is refused before anything changes.
                let misspelt = "overrides:\n  roles: {decode: {arguments: {--mem-fraction-statik: 0.8}}}\n"
                try Files.replace(path, with: Array(text.replacing("overrides:\n", with: misspelt).utf8))
                let refused = try cluster.ask(cluster.nodes[2], ["apply", path, "--yes"])
                #expect(refused.code == 2, "\(refused.output)")
                #expect(refused.output.contains("--mem-fraction-static"), "\(refused.output)")
                #expect(try cluster.status(cluster.nodes[2]).launches == before.launches)
                let engine = try cluster.begin([
                    "rehearsal-engine", "python3", "-m", "sglang.launch_server", "--model-path",
                    "/m", "--tp-sise", "2",
                ])
                #expect(try engine.exitCode() == 2)
                #expect(engine.output.contains("unrecognized arguments: --tp-sise"))

                let broken = text.replacing(
                    "  environment:\n", with: "  environment:\n    GLM_REHEARSAL_FAULT: \"crash-at-start\"\n")
                try Files.replace(path, with: Array(broken.utf8))
                let applied = try cluster.ask(cluster.nodes[2], ["apply", path])
                #expect(applied.code == 1, "\(applied.output)")
                for part in ["revision 2 is rolled back", "What failed first", "logs decode-0.g2."] {
                    #expect(applied.output.contains(part), "\(part): \(applied.output)")
                }
                #expect(try cluster.status(cluster.nodes[2]).notes.contains { $0.hasPrefix("revision 2 is rolled") })
                let undo = try cluster.ask(cluster.nodes[3], ["apply", "--undo"])
                #expect(undo.code == 0 && undo.output.contains("agreed"), "\(undo.output)")
                let after = try cluster.status(cluster.nodes[3])
                #expect(after.isReady && after.launches == before.launches)
                #expect(!after.notes.contains { $0.hasPrefix("revision 2 is rolled back") }, "\(after.notes)")
                let why = try cluster.ask(cluster.nodes[3], ["why", "decode-0"])
                #expect(why.output.contains("Generation 2 ended"), "\(why.output)")
                let log = try cluster.ask(cluster.nodes[3], ["logs", "decode-0.g2.r0"])
                #expect(log.code == 0 && !log.output.isEmpty, "\(log.output)")
            }
        }

        @Test func `a trial goes on without its command, and the old group returns when the new one dies`() throws {
            var settings = ClusterSettings()
            settings.spares = 2
            try TestCluster.run(settings) { cluster in
                let before = try cluster.waitUntilReady().group("decode-0")?.pids
                let (node, path) = (cluster.nodes[0], try changedFile(cluster))
                let unwaited = try cluster.ask(node, ["apply", path, "--yes", "--no-wait"])
                #expect(unwaited.code == 0 && unwaited.output.contains("goes on by itself"), "\(unwaited.output)")
                let late = try cluster.ask(node, ["apply", path, "--yes", "--timeout", "1s"])
                #expect(late.code == 8 && late.output.contains("goes on by itself"), "\(late.output)")

                let waits = try (0..<2).map { _ in try cluster.begin(["apply", path, "--yes", "--socket", node.socket])
                }
                try cluster.wait(for: "the trial") {
                    waits.allSatisfy { $0.output.contains("on trial in decode-0 until") }
                }
                try waits[0].process.kill(SIGTERM)
                try cluster.wait(for: "the last words") { waits[0].errorOutput.contains("only the waiting has ended") }
                try cluster.kill(try cluster.status(node).group("decode-0")?.ranks.first?.pid)
                #expect(try waits[1].exitCode() == 1, "\(waits[1].output)")
                try cluster.wait(for: "the old group") { $0.isReady && $0.group("decode-0")?.pids == before }
            }
        }

        @Test(arguments: ["apply", "scale"])
        func `a change fails if a second operator undoes it during its wait`(name: String) throws {
            var settings = ClusterSettings(timing: shortTrial)
            settings.spares = 2
            settings.environment = ["GLM_REHEARSAL_LOAD_SECONDS": "8"]
            try TestCluster.run(settings) { cluster in
                try cluster.waitUntilReady()
                let change = name == "apply" ? try changedFile(cluster) : "prefill=2"
                let first = try cluster.begin([name, change, "--yes", "--socket", cluster.nodes[0].socket])
                try cluster.wait(for: "a new group that starts") { first.output.contains(" starting") }
                let undone = try cluster.ask(cluster.nodes[1], ["apply", "--undo", "--yes"])
                #expect(undone.code == 0, "\(undone.output)")
                #expect(try first.exitCode() == 1, "\(first.output)")
                #expect(first.errorOutput.contains("revision 3 has replaced this change"), "\(first.errorOutput)")
            }
        }

        @Test func `scale starts and ends only the difference`() throws {
            var settings = ClusterSettings(timing: shortTrial)
            settings.spares = 2
            try TestCluster.run(settings) { cluster in
                let before = try cluster.waitUntilReady()
                let node = cluster.nodes[1]
                let tooMany = try cluster.ask(node, ["scale", "prefill=3"])
                #expect(tooMany.code == 1 && tooMany.output.contains("would not fit"), "\(tooMany.output)")
                #expect(try cluster.ask(node, ["scale", "prefil=2"]).code == 2)
                #expect(try cluster.ask(node, ["scale", "prefill=1", "prefill=2"]).code == 2)
                #expect(try cluster.ask(node, ["scale", "router=2"]).code == 0)
                #expect(try cluster.ask(node, ["scale", "router=1"]).code == 0)
                let more = try cluster.ask(node, ["scale", "prefill=2"])
                #expect(more.code == 0, "\(more.output)")
                #expect(try cluster.status(node).group("prefill-1")?.state == "ready")
                let fewer = try cluster.ask(node, ["scale", "prefill=1", "decode=1"])
                #expect(fewer.code == 0, "\(fewer.output)")
                #expect(cluster.nodes[4...5].allSatisfy { cluster.shards(on: $0).isEmpty })
                #expect(try cluster.status(node).launches == before.launches)
            }
        }
    }
}
