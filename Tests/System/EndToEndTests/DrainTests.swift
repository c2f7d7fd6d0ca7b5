// Nodes are taken out of service and returned while the other nodes serve.

import Base
import Testing

extension EndToEnd {
    @Suite struct DrainTests {
        @Test func `the rank of a drained node moves to a spare node, and no other group restarts`() throws {
            var settings = ClusterSettings()
            settings.spares = 1
            try TestCluster.run(settings) { cluster in
                let before = try cluster.waitUntilReady()
                // The group has two nodes, so one spare is not enough for a successor beside it.
                let asked = try cluster.ask(cluster.nodes[0], ["drain", "node-4"])
                #expect(asked.code == 1 && asked.output.contains("the time of 1 load"), "\(asked.output)")
                let drain = try cluster.ask(cluster.nodes[0], ["drain", "node-4", "--yes"])
                #expect(drain.code == 0, "\(drain.output)")
                #expect(drain.output.contains("decode-0 loads on node-3, node-5"), "\(drain.output)")
                #expect(drain.output.contains("done: nothing runs on node-4"))

                let after = try cluster.waitUntilReady()
                #expect(after.group("decode-0")?.ranks.map(\.node) == ["node-3", "node-5"])
                #expect(after.group("decode-0")?.generation == 2)
                #expect(after.group("prefill-0") == before.group("prefill-0"))
                #expect(after.router == before.router)
                #expect(cluster.shards(on: cluster.nodes[3]).isEmpty)
                let known = try KnownAnswers(cluster, on: cluster.nodes[0])
                try cluster.wait(for: "the router to follow") {
                    known.all.contains(cluster.complete(after))
                }
                let shown = try cluster.ask(cluster.nodes[2], ["status"]).output
                #expect(shown.contains("alive, drained"), "\(shown)")
                let restart = after.json.elements("groups").last?["last_restart"]
                #expect(restart?.text("asked_by") == "operator", "\(restart?.compact ?? "")")
                #expect(restart?.text("why") == "node-4, which holds rank 1, is drained")

                let back = try cluster.ask(cluster.nodes[3], ["uncordon", "node-4"])
                #expect(back.code == 0, "\(back.output)")
                try cluster.wait(for: "the spare") {
                    $0.json.elements("members")[3]["cordon"] == .null && $0.isReady
                }
                #expect(try cluster.status(cluster.nodes[0]).launches == after.launches)
                let plan = try cluster.ask(cluster.nodes[0], ["plan"])
                #expect(plan.output.contains("spares: node-4"), "\(plan.output)")
            }
        }

        @Test func `both nodes of a group are drained with one load, and without a question`() throws {
            var settings = ClusterSettings()
            settings.spares = 2
            settings.environment = visibleLoad
            try TestCluster.run(settings) { cluster in
                let before = try cluster.waitUntilReady()
                let dry = try cluster.ask(cluster.nodes[0], ["drain", "node-3", "node-4", "--dry-run"])
                let firstStep = dry.output.split(separator: "\n").dropFirst().first
                #expect(firstStep == "1. decode-0 loads on node-5, node-6", "\(dry.output)")
                #expect(try cluster.status(cluster.nodes[0]).launches == before.launches)
                let drain = try cluster.ask(cluster.nodes[0], ["drain", "node-3", "node-4"])
                #expect(drain.code == 0 && drain.output.hasPrefix(dry.output), "\(drain.output)")
                #expect(drain.output.contains("generation 1 on node-3, node-4 serves"), "\(drain.output)")
                #expect(cluster.nodes[2...3].allSatisfy { cluster.shards(on: $0).isEmpty })
                #expect(try cluster.waitUntilReady().group("decode-0")?.generation == 2)
                let log = try cluster.ask(cluster.nodes[0], ["logs", "decode-0.g1.r1"])
                #expect(log.output.contains("decode-node1] Load weight end"), "\(log.output)")
            }
        }

        @Test func `without a spare node a drain is refused, and --force stops the group instead`() throws {
            try TestCluster.run { cluster in
                let before = try cluster.waitUntilReady()
                let refused = try cluster.ask(cluster.nodes[0], ["drain", "node-4"])
                #expect(refused.code == 1)
                #expect(refused.output.contains("no spare can take decode-0 rank 1 of node-4"), "\(refused.output)")
                #expect(refused.output.contains("glm-agent drain node-4 --force"))
                let unknown = try cluster.ask(cluster.nodes[0], ["drain", "node-44"])
                #expect(unknown.code == 2 && unknown.output.contains("did you mean \"node-4\"?"))
                #expect(try cluster.status(cluster.nodes[1]).launches == before.launches)

                let forced = try cluster.ask(cluster.nodes[1], ["drain", "node-4", "--force", "--yes", "--json"])
                #expect(forced.code == 0, "\(forced.output)")
                let report = try JSONValue(parsing: forced.output)
                #expect(report["drained"] == true)
                #expect(report.elements("groups").map { $0.text("state") } == ["waiting"])
                #expect(cluster.shards(on: cluster.nodes[3]).isEmpty)
                let stopped = try cluster.status(cluster.nodes[2])
                #expect(stopped.group("prefill-0") == before.group("prefill-0"))
                #expect(
                    stopped.reasons.first?.contains("3 are usable; node-4 is cordoned") == true, "\(stopped.reasons)")

                _ = try cluster.ask(cluster.nodes[1], ["uncordon", "node-4"])
                let after = try cluster.waitUntilReady()
                #expect(after.group("decode-0")?.ranks.map(\.node) == ["node-3", "node-4"])
            }
        }
    }
}
