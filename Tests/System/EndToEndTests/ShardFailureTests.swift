// An engine fails, hangs or does not start. All agents are healthy.

import Base
import EventLoop
import Glibc
import HTTP
import Host
import Testing

extension EndToEnd {
    @Suite struct ShardFailureTests {
        @Test func `a killed shard restarts its whole group and no other group`() throws {
            // The other ranks of the group fail shortly after it.
            try TestCluster.run { cluster in
                let before = try cluster.waitUntilReady()
                let known = try KnownAnswers(cluster, on: cluster.nodes[0])
                try cluster.checkAnswers(before, known)
                let killed = try #require(before.group("decode-0"))
                try cluster.kill(killed.pids[1])
                // The record of the restart is complete shortly after the engine answers.
                let after = try cluster.wait(for: "decode-0 ready again") {
                    $0.isReady && $0.group("decode-0")?.generation == 2
                        && $0.json.elements("groups").last?["repairs"]?.number("count") == 1
                }
                #expect(Set(killed.pids).isDisjoint(with: after.group("decode-0")?.pids ?? []))
                #expect(after.group("prefill-0")?.generation == 1)
                #expect(after.group("prefill-0")?.pids == before.group("prefill-0")?.pids)
                #expect(after.router?.pids == before.router?.pids)
                try cluster.wait(for: "the router to follow") {
                    known.all.contains(cluster.complete(after))
                }
                try cluster.checkAnswers(after, known)
                // A log finding that arrives late adds the event `diagnosed`.
                let told = try cluster.events(cluster.nodes[3])
                    .filter { $0.text("group") == "decode-0" && $0.text("kind") != "diagnosed" }
                #expect(
                    told.map { $0.text("kind") } == [
                        "launched", "ready", "ended", "launched", "ready",
                    ])
                #expect(told[2].text("text").contains("rank 1 on node-4"), "\(told[2].compact)")
                let group = after.json.elements("groups").last
                let failure = group?["last_failure"]
                #expect(failure?.text("node") == "node-4" && failure?.number("rank") == 1)
                #expect(failure?.number("generation") == 1)
                #expect(group?.number("restarts") == 1)
                let restart = group?["last_restart"]
                #expect(restart?.text("cause") == "failure" && restart?.number("rank") == 1)
                #expect(restart?.text("asked_by").hasPrefix("leader node-") == true)
                for part in ["detect", "stop", "start", "ready"] {
                    let seconds = restart?["seconds"]?[part]?.numberValue ?? -1
                    #expect(seconds >= 0, "\(part): \(restart?.compact ?? "")")
                }
                #expect(group?["repairs"]?.number("count") == 1)
                let table = try cluster.ask(cluster.nodes[1], ["events", "--restarts"]).output
                #expect(table.contains("MEAN TIME TO REPAIR"), "\(table)")
                #expect(table.contains("node-4/1"), "\(table)")
                #expect(told[4]["restart"] == restart)
                let shown = try cluster.ask(cluster.nodes[2], ["status"]).output
                #expect(shown.contains("last failure: generation 1, rank 1 on node-4 ended"), "\(shown)")
            }
        }

        @Test
        func `a killed scheduler restarts its group even though all main processes still run`() throws {
            try TestCluster.run { cluster in
                let before = try cluster.waitUntilReady()
                let known = "\(cluster.nodes[3].directory)/shards/decode-0.g1.r1/schedulers.json"
                try cluster.wait(for: "the agent to know them") {
                    let file = try? JSONValue(parsing: Files.read(known))
                    return file?.elements("schedulers").count == 16
                }
                let main = try #require(before.group("decode-0")?.pids[1])
                let schedulers = ProcessTable().descendants(of: main).filter { $0.title.hasPrefix("sglang::scheduler") }
                #expect(schedulers.count == 16)
                let victim = try #require(schedulers.first { $0.title.contains("_TP19_") })
                victim.identity.send(signal: SIGKILL)
                let after = try cluster.wait(for: "decode-0 ready again") {
                    $0.isReady && $0.group("decode-0")?.generation == 2
                }
                #expect(after.group("prefill-0")?.pids == before.group("prefill-0")?.pids)
                let ended = try cluster.events(cluster.nodes[0])
                    .first { $0.text("kind") == "ended" && $0.text("group") == "decode-0" }
                let text = ended?.text("text") ?? ""
                for part in ["rank 1 on node-4 has lost", "TP19", "(die 3)", "15 of 16 run"] {
                    #expect(text.contains(part), "\(text)")
                }
            }
        }

        @Test func `a group whose shard never starts is given up until an operator restarts it`() throws {
            var settings = ClusterSettings()
            settings.timing = ["backoff_initial": "1s"]
            let start = { (cluster: TestCluster) in
                for node in cluster.nodes.dropLast() { try cluster.start(node) }
                try cluster.start(
                    cluster.nodes[3],
                    environment: [
                        "GLM_REHEARSAL_FAULT": "crash-at-start@\(cluster.nodes[3].address)/decode"
                    ])
            }
            try TestCluster.run(settings, prepare: start) { cluster in
                let given = try cluster.wait(for: "failed") {
                    $0.group("decode-0")?.state == "failed"
                }
                let why = given.group("decode-0")?.why ?? ""
                for part in ["repeated failures on node-4", "rank 1 on node-4"] {
                    #expect(why.contains(part), "\(why)")
                }
                #expect(!why.contains("told to crash at start"), "a log is no reason: \(why)")
                #expect("\(given.json)".contains("told to crash at start"), "its tail has it")
                #expect(given.group("prefill-0")?.generation == 1)
                #expect(given.group("decode-0")?.generation == 2)

                try cluster.end(cluster.nodes[3], signal: 15)
                try cluster.start(cluster.nodes[3])
                try cluster.wait(for: "node-4") { $0.members["node-4"] == "alive" }
                // The agent of this node may have led. Then orders are refused until a new leader is elected.
                try cluster.wait(for: "the restart to be agreed on") {
                    try cluster.ask(cluster.nodes[0], ["restart", "decode-0"]).code == 0
                }
                let after = try cluster.waitUntilReady()
                #expect(after.group("decode-0")?.generation == 3)
            }
        }

        @Test func `a rank whose loading makes no progress is stopped early and named`() throws {
            var settings = ClusterSettings()
            settings.timing = [
                "load_stall": "3s", "backoff_initial": "10m", "backoff_limit": "10m",
            ]
            let start = { (cluster: TestCluster) in
                for node in cluster.nodes.dropLast() { try cluster.start(node) }
                try cluster.start(
                    cluster.nodes[3],
                    environment: [
                        "GLM_REHEARSAL_FAULT": "hang-in-load@\(cluster.nodes[3].address)/decode"
                    ])
            }
            try TestCluster.run(settings, prepare: start) { cluster in
                try cluster.wait(for: "backoff") { $0.group("decode-0")?.state == "backoff" }
                let ended = try cluster.events(cluster.nodes[0])
                    .first { $0.text("kind") == "ended" && $0.text("group") == "decode-0" }
                let text = ended?.text("text") ?? ""
                #expect(text.contains("rank 1 on node-4 is stuck while loading: weights"), "\(text)")
                #expect(text.contains("load_stall"))
            }
        }

        @Test func `an engine that hangs is detected, and its group restarts`() throws {
            try TestCluster.run(ClusterSettings(timing: ["unresponsive_after": "2s"])) { cluster in
                let before = try cluster.waitUntilReady()
                let url = before.group("decode-0")?.url ?? ""
                let order = HTTPClientRequest.json(
                    .post, "\(url)/rehearsal/fault", ["fault": "wedge"], timeout: timeout)
                #expect(try HTTPClient.sendAndWait(order).status == .ok)
                let after = try cluster.wait(for: "decode-0 ready again") {
                    $0.isReady && $0.group("decode-0")?.generation == 2
                }
                #expect(after.group("prefill-0")?.pids == before.group("prefill-0")?.pids)
                let ended = try cluster.events(cluster.nodes[0])
                    .first { $0.text("kind") == "ended" && $0.text("group") == "decode-0" }
                #expect(ended?.text("node") == "node-3", "\(ended as Any)")
                let known = try KnownAnswers(cluster, on: cluster.nodes[0])
                try cluster.wait(for: "the router to follow") {
                    known.all.contains(cluster.complete(after))
                }
            }
        }
    }
}
