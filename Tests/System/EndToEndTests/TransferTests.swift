// The version of MemFabric decides which groups restart together.

import Base
import EventLoop
import Testing

extension EndToEnd {
    @Suite struct TransferTests {
        /// Kills rank 0 of a group, and waits until the groups have these generations and answer a request.
        @discardableResult
        private func kill(_ group: String, of cluster: TestCluster, prefill: Int, decode: Int) throws -> Status {
            let before = try cluster.wait(for: "the processes") {
                $0.isReady
            }
            try cluster.kill(before.group(group)?.pids[0])
            let after = try cluster.wait(for: "generations \(prefill) and \(decode)") {
                $0.isReady && $0.groups.map(\.generation) == [prefill, decode]
            }
            let known = try KnownAnswers(cluster, on: cluster.nodes[0])
            try cluster.wait(for: "an answer") { known.all.contains(cluster.complete(after)) }
            return after
        }

        private func endings(of group: String, _ cluster: TestCluster) throws -> [String] {
            try cluster.events(cluster.nodes[0])
                .filter { $0.text("kind") == "ended" && $0.text("group") == group }.map {
                    $0.text("text")
                }
        }

        @Test func `each group restarts alone, until prefill would meet its 65th decode rank`() throws {
            try TestCluster.run { cluster in
                try kill("prefill-0", of: cluster, prefill: 2, decode: 1)
                try kill("decode-0", of: cluster, prefill: 2, decode: 2)
                try kill("decode-0", of: cluster, prefill: 3, decode: 3)
                let reason = try endings(of: "prefill-0", cluster).last ?? ""
                #expect(reason.contains("only 64 decode ranks"), "\(reason)")
                let events = try cluster.events(cluster.nodes[0])
                    .map { "\($0.text("group")) \($0.number("generation")) \($0.text("kind"))" }
                let expected = ["prefill-0 2 ended", "decode-0 3 ready"]
                #expect(events.filter(expected.contains) == expected)
            }
        }

        @Test
        func
            `if two lone restarts do not mend the only pair, all groups restart, and nothing is remembered`()
            throws
        {
            var settings = ClusterSettings()
            settings.environment["GLM_REHEARSAL_FAULT"] = "stale-partners"
            try TestCluster.run(settings) { cluster in
                try cluster.checkAnswers(cluster.waitUntilReady(), KnownAnswers(cluster, on: cluster.nodes[0]))
                try kill("prefill-0", of: cluster, prefill: 4, decode: 2)
                try kill("prefill-0", of: cluster, prefill: 7, decode: 3)
                let reasons = try endings(of: "decode-0", cluster)
                #expect(
                    reasons.map { $0.hasPrefix("prefill-0 has restarted alone") } == [
                        true, true,
                    ],
                    "\(reasons)")
            }
        }

        @Test func `a shared store moves when its node is lost`() throws {
            try TestCluster.run(ClusterSettings(topology: .fourPrefills, memfabric: "1.0.8")) {
                cluster in
                let before = try cluster.waitUntilReady()
                try cluster.lose(cluster.node(before.group("prefill-0")?.ranks[0].node))
                let after = try cluster.wait(for: "four groups with a new store") {
                    $0.groups.count { $0.state == "ready" && $0.generation == 2 } == 4 && $0.router?.state == "ready"
                }
                let known = try KnownAnswers(cluster, on: cluster.nodes[1], without: ["prefill-0"])
                try cluster.wait(for: "an answer") { known.all.contains(cluster.complete(after)) }
            }
        }

        @Test
        func `if the group with a shared store fails, the groups that use it restart too`() throws {
            try TestCluster.run(ClusterSettings(memfabric: "1.0.8")) { cluster in
                let before = try cluster.waitUntilReady()
                try cluster.kill(before.group("prefill-0")?.pids[1])
                let after = try cluster.wait(for: "both groups ready again") {
                    $0.isReady && $0.group("prefill-0")?.generation == 2 && $0.group("decode-0")?.generation == 2
                }
                #expect(after.router?.pids == before.router?.pids)
                let events = try cluster.events(cluster.nodes[0])
                let ended = events.first {
                    $0.text("kind") == "ended" && $0.text("group") == "decode-0"
                }
                let text = ended?.text("text") ?? ""
                #expect(text == "shares the transfer store of prefill-0, whose generation 1 ended")
                let launched = events.filter {
                    $0.text("kind") == "launched" && $0.number("generation") == 2
                }
                #expect(launched.map { $0.text("group") } == ["prefill-0", "decode-0"])
                let known = try KnownAnswers(cluster, on: cluster.nodes[0])
                try cluster.wait(for: "the router to follow") {
                    known.all.contains(cluster.complete(after))
                }
            }
        }

        @Test
        func `a separate transfer store survives engine failures, but its failure restarts all`() throws {
            var settings = ClusterSettings()
            settings.hasOwnStore = true
            try TestCluster.run(settings) { cluster in
                let before = try cluster.waitUntilReady()
                let known = try KnownAnswers(cluster, on: cluster.nodes[0])
                try cluster.checkAnswers(before, known)
                try cluster.kill(before.group("prefill-0")?.pids[1])
                let after = try cluster.wait(for: "prefill-0 ready again") {
                    $0.isReady && $0.group("prefill-0")?.generation == 2
                }
                #expect(after.group("decode-0")?.pids == before.group("decode-0")?.pids)
                #expect(after.group("store")?.pids == before.group("store")?.pids)
                try cluster.wait(for: "the router to follow") {
                    known.all.contains(cluster.complete(after))
                }

                try cluster.kill(after.group("store")?.pids[0])
                let again = try cluster.wait(for: "all that shared it ready again") { status in
                    status.isReady && status.group("store")?.generation == 2
                        && status.group("prefill-0")?.generation == 3
                        && status.group("decode-0")?.generation == 2
                }
                try cluster.wait(for: "the router to follow again") {
                    known.all.contains(cluster.complete(again))
                }
            }
        }

        @Test
        func `the status warns of an SGLang that is too old, and of a MemFabric that differs`() throws {
            let directory = try TestCluster.makeDirectory()
            defer { try? Files.removeTree(directory) }
            let python = try StandInPython(in: "\(directory)/python")
            try python.installMemFabric("1.1.4")
            var settings = ClusterSettings(engine: "sglang", launchGate: "off")
            settings.profileFile = python.profile(extending: settings.topology.rawValue)
            try TestCluster.run(settings) { cluster in
                let warning = "SGLang 0.5.12 announces the transfer port 0 with MemFabric 1.1.4"
                let notes = try cluster.wait(for: "the warning") {
                    $0.isReady && $0.notes.contains { $0.hasPrefix(warning) }
                }.notes
                #expect(notes.count { $0.hasPrefix(warning) } == 1, "\(notes)")
                try python.installMemFabric("1.0.8")
                try cluster.kill(cluster.status(cluster.nodes[2]).group("decode-0")?.pids[0])
                try cluster.wait(for: "the note") {
                    $0.notes.contains {
                        $0.hasPrefix("the MemFabric of decode-0 shares a transfer store")
                    }
                }
            }
        }
    }
}
