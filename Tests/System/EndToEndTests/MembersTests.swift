// Nodes join and leave while the engines serve.

import Base
import EventLoop
import Glibc
import Testing

extension EndToEnd {
    @Suite struct MembersTests {
        /// Changes the configuration file of the node so that it joins the existing cluster.
        private func joining(_ cluster: TestCluster, _ node: TestNode) throws {
            let text = String(decoding: try Files.read(node.configuration), as: UTF8.self)
            try Files.replace(node.configuration, with: Array("join: true\n\(text)".utf8))
        }

        /// The role of each member by node; nil if the agent does not answer.
        private func roles(_ cluster: TestCluster, _ node: TestNode) -> [String: String]? {
            guard let (code, text) = try? cluster.ask(node, ["members", "--json"]), code == 0,
                let members = try? JSONValue(parsing: text).elements("members")
            else { return nil }
            return Dictionary(uniqueKeysWithValues: members.map { ($0.text("node"), $0.text("role")) })
        }

        @Test func `one node joins and another is removed, and no engine restarts`() throws {
            var settings = ClusterSettings()
            settings.spares = 1
            // The files of the first four nodes name only each other.
            settings.founderCount = 4
            try TestCluster.run(
                settings,
                prepare: { cluster in
                    for node in cluster.nodes.prefix(4) { try cluster.start(node) }
                }
            ) { cluster in
                let before = try cluster.waitUntilReady()
                let (first, new) = (cluster.nodes[0], cluster.nodes[4])
                try joining(cluster, new)
                try cluster.start(new)
                try cluster.wait(for: "node-5 to wait") {
                    let (code, text) = try cluster.ask(new, ["status"])
                    return code == 3 && text.contains("waits to be added to the cluster")
                }
                let (code, text) = try cluster.order("add", new, on: first)
                #expect(code == 0, "\(text)")
                try cluster.wait(for: "node-5 to vote") {
                    roles(cluster, first)?["node-5"] == "voter"
                }
                let again = try cluster.order("add", new, on: first)
                #expect(again.0 == 0 && again.1.contains("nothing changes"), "\(again.1)")
                let elsewhere = try cluster.order("add", new, at: "127.0.0.99", on: first)
                #expect(elsewhere.0 == 1, "\(elsewhere.1)")

                // A node that serves can be removed only by force.
                let held = try cluster.ask(first, ["members", "remove", "node-4"])
                #expect(held.0 == 1)
                let forced = try cluster.ask(new, ["members", "remove", "--force", "node-4"])
                #expect(forced.0 == 0, "\(forced.1)")
                let after = try cluster.wait(for: "decode-0 on node-5") {
                    $0.isReady && $0.group("decode-0")?.ranks.map(\.node).contains("node-5") == true
                }
                #expect(after.group("prefill-0")?.pids == before.group("prefill-0")?.pids)
                try cluster.wait(for: "node-4 to be gone") {
                    roles(cluster, first).map { $0["node-4"] == nil } ?? false
                }
                try cluster.wait(for: "node-4 to know") {
                    let (code, text) = try cluster.ask(cluster.nodes[3], ["status"])
                    return code == 3 && text.contains("was removed from the cluster")
                }
                let known = try KnownAnswers(cluster, on: first)
                try cluster.wait(for: "the router to follow") {
                    known.all.contains(cluster.complete(after))
                }
            }
        }

        @Test func `after most nodes are lost, one node continues alone, and no engine restarts`() throws {
            var settings = ClusterSettings()
            settings.topology = .mixed
            settings.spares = 1
            try TestCluster.run(settings) { cluster in
                let before = try cluster.waitUntilReady()
                let (survivor, reborn) = (cluster.nodes[0], cluster.nodes[1])
                try cluster.lose(cluster.nodes[2])
                try cluster.end(reborn, signal: SIGKILL)
                let recover = ["recover", "--config", survivor.configuration, "--as-only-voter"]
                let early = try cluster.begin(recover)
                #expect(try early.exitCode() == 1)
                #expect(early.errorOutput.contains("Stop it first"), "\(early.errorOutput)")
                #expect(!early.errorOutput.contains("its own directory"))
                try cluster.end(survivor, signal: SIGTERM)
                let warned = try cluster.begin(recover)
                #expect(try warned.exitCode() == 0)
                #expect(warned.output.contains("WARNING"), "\(warned.output)")
                let next = "--accept-loss --config \(survivor.configuration)\n"
                #expect(warned.output.contains(next), "\(warned.output)")
                let done = try cluster.begin(recover + ["--accept-loss"])
                #expect(try done.exitCode() == 0, "\(done.errorOutput)")
                try cluster.start(survivor)
                try cluster.wait(for: "node-1 alone") {
                    roles(cluster, survivor) == ["node-1": "voter"]
                }
                #expect(try cluster.ask(survivor, ["events"]).output.contains("(asked by user "))
                // The other server has lost the cluster's state but still has the record of its engine.
                try Files.removeTree("\(reborn.directory)/consensus")
                try joining(cluster, reborn)
                try cluster.start(reborn)
                let (code, text) = try cluster.order("add", reborn, on: survivor)
                #expect(code == 0, "\(text)")
                let after = try cluster.wait(for: "ready on two") {
                    $0.isReady && $0.groups.first?.pids.contains(nil) == false
                }
                #expect(after.groups.first?.ranks.map(\.node) == ["node-1", "node-2"])
                #expect(after.launches == before.launches)
                // Longer than the stable view time.
                cluster.pause(.seconds(4))
                #expect(try cluster.status(reborn).launches == before.launches)
            }
        }
    }
}
