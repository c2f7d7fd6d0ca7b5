// An operator injects common faults, and the program measures the recovery.

import Base
import EventLoop
import Testing

extension EndToEnd {
    @Suite struct DrillTests {
        private func report(_ cluster: TestCluster, _ words: [String]) throws -> JSONValue {
            let asked = try cluster.ask(cluster.nodes[0], ["drill"] + words + ["--json"])
            try cluster.check(asked.code == 0, "\(words): \(asked.code) \(asked.output)")
            return try JSONValue(parsing: asked.output)
        }

        @Test func `a drill with a frozen shard reports the duration of each recovery step`() throws {
            try TestCluster.run(ClusterSettings(timing: ["unresponsive_after": "2s"])) { cluster in
                let before = try cluster.waitUntilReady()
                let drill = try report(cluster, ["freeze-shard", "decode-0/1", "--yes", "--timeout", "60"])
                #expect(drill["passed"] == true, "\(drill.compact)")
                #expect(drill.text("node") == "node-4")
                #expect(drill.elements("restarted") == ["decode-0"], "\(drill.compact)")
                let restart = drill["restart"]
                #expect(restart?.number("generation") == 2)
                for part in ["detect", "stop", "start", "ready"] {
                    let seconds = restart?["seconds"]?[part]?.numberValue ?? -1
                    #expect(seconds >= 0, "\(part): \(drill.compact)")
                }
                #expect(drill["injection_to_detect_seconds"]?.numberValue ?? 0 > 1)
                let after = try cluster.waitUntilReady()
                #expect(after.group("prefill-0") == before.group("prefill-0"))
                let known = try KnownAnswers(cluster, on: cluster.nodes[0])
                try cluster.wait(for: "the router to follow") {
                    known.all.contains(cluster.complete(after))
                }
            }
        }

        @Test
        func `a drill names a killed shard as the first failure, and does nothing without --yes`() throws {
            // Rank 0 must not end so soon that a busy machine sees its end first.
            let settings = ClusterSettings(environment: ["GLM_REHEARSAL_PEER_LOSS_SECONDS": "5"])
            try TestCluster.run(settings) { cluster in
                let before = try cluster.waitUntilReady()
                #expect(try cluster.ask(cluster.nodes[0], ["pause"]).code == 0)
                let timid = try cluster.ask(cluster.nodes[0], ["drill", "kill-shard", "decode-0/1"])
                #expect(timid.code == 1 && timid.output.contains("--yes"), "\(timid.output)")
                #expect(timid.output.contains("the repairs are paused"), "\(timid.output)")
                #expect(try cluster.ask(cluster.nodes[0], ["resume"]).code == 0)
                let unknown = try cluster.ask(cluster.nodes[0], ["drill", "kill-shard", "decod-0/1"])
                #expect(
                    unknown.code == 2 && !unknown.output.contains("--yes")
                        && unknown.output.contains("decode-0"), "\(unknown.output)")
                let lost = try cluster.ask(cluster.nodes[0], ["drill", "kill-shard", "decode-0/7", "--yes"])
                #expect(lost.code == 2, "\(lost.output)")
                #expect(try cluster.status(cluster.nodes[1]).launches == before.launches)
                let drill = try report(cluster, ["kill-shard", "decode-0/1", "--yes", "--timeout", "60"])
                #expect(drill["passed"] == true && drill["named_right"] == true, "\(drill.compact)")
                #expect(drill["restart"]?["seconds"]?["detect"]?.numberValue != nil)
                let help = try cluster.begin(["drill"])
                #expect(try help.exitCode() == 0)
                #expect(help.output.contains("freeze-agent"))
            }
        }

        @Test func `a drill with the second router restarts only that router`() throws {
            var settings = ClusterSettings()
            settings.profileFile = "{profile: two, extends: [\(settings.topology.rawValue)], router: {groups: 2}}"
            try TestCluster.run(settings) { cluster in
                try cluster.waitUntilReady()
                let drill = try report(cluster, ["kill-shard", "router-1", "--yes", "--timeout", "60"])
                #expect(drill["passed"] == true && drill.elements("restarted") == ["router-1"], "\(drill.compact)")
            }
        }

        @Test func `a drill that kills or freezes an agent restarts no engine`() throws {
            try TestCluster.run { cluster in
                let before = try cluster.waitUntilReady()
                let node = cluster.nodes[3]
                let drill = try cluster.begin([
                    "drill", "kill-agent", node.name, "--yes", "--json", "--timeout", "60",
                    "--socket", cluster.nodes[0].socket,
                ])
                try cluster.wait(for: "the agent's end") { cluster.agents[node]?.exit != nil }
                // If the killed agent led, the next leader reports the event.
                try cluster.wait(for: "the others to say so") {
                    try cluster.events(cluster.nodes[1]).contains { $0.text("kind") == "lost" }
                }
                try cluster.start(node)
                #expect(try drill.exitCode() == 0, "\(drill.output)")
                let killed = try JSONValue(parsing: drill.output)
                #expect(killed["passed"] == true && killed.elements("restarted").isEmpty)
                #expect(killed["seconds"]?["detect"]?.numberValue != nil, "\(drill.output)")

                let frozen = try report(cluster, ["freeze-agent", node.name, "--for", "6", "--yes", "--timeout", "60"])
                #expect(frozen["passed"] == true, "\(frozen.compact)")
                #expect(frozen["seconds"]?["detect"]?.numberValue != nil, "\(frozen.compact)")
                let after = try cluster.waitUntilReady()
                #expect(after.launches == before.launches)
            }
        }
    }
}
