// Loading a model takes long. Every node shows the progress.

import Base
import EventLoop
import Glibc
import PretendNode
import Testing

extension EndToEnd {
    @Suite struct LoadingTests {
        @Test func `every node shows how far each rank has loaded its weights`() throws {
            var settings = ClusterSettings()
            settings.topology = .mixed
            settings.environment = ["GLM_REHEARSAL_LOAD_SECONDS": "60"]
            try TestCluster.run(settings) { cluster in
                for node in cluster.nodes {
                    try cluster.wait(for: "\(node.name) to see both ranks under way", on: node) {
                        let ranks = $0.json.elements("groups").first?.elements("ranks") ?? []
                        return ranks.count == 2
                            && ranks.allSatisfy {
                                let fraction = $0["progress"]?["fraction"]?.numberValue ?? 0
                                return $0["progress"]?.text("phase") == "weights" && fraction > 0 && fraction < 1
                            }
                    }
                }
                let shown = try cluster.ask(cluster.nodes[1], ["status"]).output
                #expect(shown.contains("loads: weights "), "\(shown)")
            }
        }

        @Test
        func `a spare is warm, a failed start loses its compile cache, and why tells the starts`() throws {
            let hosts = try (1...3).map { try PretendNode(["server": "\($0)"]) }
            let directory = try TestCluster.makeDirectory()
            defer { try? Files.removeTree(directory) }
            var settings = ClusterSettings()
            (settings.topology, settings.spares, settings.engine) = (.mixed, 1, "sglang")
            settings.profileFile = try StandInPython(in: "\(directory)/python")
                .profile(extending: Topology.mixed.rawValue)
            (settings.weights, settings.hostRoots) = ("/data/glm-5.1", hosts.map(\.directory))
            settings.environment = ["GLM_REHEARSAL_LOAD_SECONDS": "3"]
            // The second generation must be killed during its load.
            try Files.replace("\(directory)/python/endless-load-2", with: [])
            try TestCluster.run(settings) { cluster in
                let ready = try cluster.waitUntilReady()
                let ranks = ready.json.elements("groups").first?.elements("ranks") ?? []
                #expect(ranks.map { $0["progress"] } == [.null, .null])
                try checkSpare(of: cluster)
                let caches = try (1...3).map { try cache(ofGeneration: $0, in: cluster) }
                #expect(caches[0] == caches[1] && caches[1] != caches[2], "\(caches)")
                #expect(caches.map(Files.exists) == [false, false, true])
                try cluster.waitUntilReady()
                try checkReports(of: cluster)
            }
        }

        private func checkSpare(of cluster: TestCluster) throws {
            func notes() throws -> Int {
                try cluster.ask(cluster.nodes[0], ["status"]).output
                    .ranges(of: "weights in the page cache: 100 % of ").count
            }
            try cluster.wait(for: "a warm spare") { _ in (try? notes()) == 1 }
            #expect(try cluster.ask(cluster.nodes[0], ["cordon", "node-3"]).code == 0)
            try cluster.wait(for: "the end of the warming") { _ in (try? notes()) == 0 }
        }

        /// Kills the first generation while it serves, and the second one while it loads. Each time another node is
        /// first, so that the group stays on its nodes.
        private func cache(ofGeneration number: Int, in cluster: TestCluster) throws -> String {
            let status = try cluster.wait(for: "generation \(number) to run") {
                let group = $0.json.elements("groups").first
                return group?["generation"]?.numberValue == Double(number)
                    && (number != 2
                        ? $0.isReady
                        : group?.elements("ranks").allSatisfy {
                            $0["progress"]?.text("phase") == "weights"
                        } == true)
            }
            let rank = status.json.elements("groups").first?.elements("ranks").first
            let pid = Int32(try #require(rank?["pid"]?.numberValue))
            let variable = try Files.text("/proc/\(pid)/environ").split(separator: "\0")
                .first { $0.hasPrefix("SGLANG_CACHE_DIR=") }
            if number < 3 { try cluster.kill(status.groups.first?.pids[number - 1]) }
            return String(try #require(variable).drop { $0 != "/" })
        }

        private func checkReports(of cluster: TestCluster) throws {
            // The history is in a file.
            try cluster.end(cluster.nodes[1], signal: SIGTERM)
            try cluster.start(cluster.nodes[1])
            let asked = cluster.nodes[2]
            try cluster.wait(for: "the starts of both nodes", on: asked) { _ in
                let text = try? cluster.ask(asked, ["why", "mixed-0", "--json"]).output
                let starts = (try? JSONValue(parsing: text ?? ""))?["starts"]?.elements("nodes") ?? []
                return starts.map { $0.text("outcome") }
                    == ["served", "served", "failed", "failed", "served", "served"]
                    && starts.suffix(2).allSatisfy {
                        $0["seconds"]?["weights"]?.numberValue ?? 0 >= 2.9
                    }
            }
            // A status has only the digests. The leader gets the documents later.
            for node in cluster.nodes {
                try cluster.wait(for: "the inventory of \(node.name)") {
                    try cluster.ask(asked, ["inventory", node.name]).code == 0
                }
            }
            let path = "\(cluster.directory)/bundle"
            let command = try cluster.begin(["why", "mixed-0", "--output", path, "--socket", asked.socket])
            _ = try command.exitCode()
            let bundle = try Files.text(path)
            for part in [
                "THE LAST STARTS", "===== versions on node-2\nkernel: ", "\nfirmware: 7.",
                "\nsglang: ", "===== doctor\n", "node-2 of cluster end-to-end starts with key",
            ] {
                #expect(bundle.contains(part), "\(part) is missing in\n\(bundle)")
            }
            #expect(!bundle.contains("\nnot available: "), "\(bundle)")
        }

        @Test func `a long absence of an agent does not interrupt the loading of its engine`() throws {
            var settings = ClusterSettings()
            settings.environment = ["GLM_REHEARSAL_LOAD_SECONDS": "20"]
            try TestCluster.run(settings) { cluster in
                let loading = try cluster.wait(for: "both ranks of decode to load") { status in
                    let ranks =
                        status.json.elements("groups")
                        .first { $0.text("name") == "decode-0" }?.elements("ranks") ?? []
                    return ranks.count == 2 && ranks.allSatisfy { $0["progress"]?.text("phase") == "weights" }
                }
                let decode = loading.json.elements("groups").first { $0.text("name") == "decode-0" }
                let name = decode?.elements("ranks").last?.text("node") ?? ""
                let node = try cluster.node(name)
                let witness = try #require(cluster.nodes.first { $0 != node })
                try cluster.end(node, signal: SIGKILL)
                let waits = try cluster.wait(for: "the word that it is waited for", on: witness) {
                    $0.json.elements("groups").contains {
                        $0.text("why").contains("the agent of \(name) is gone, but its host answers")
                    }
                }
                let why = waits.json.elements("groups").map { $0.text("why") }.joined()
                #expect(why.contains("while it makes progress, until 20"), "\(why)")
                // Three times the stable view time, and longer than the limit for an unresponsive engine.
                cluster.pause(.seconds(6))
                try cluster.start(node)
                let ready = try cluster.waitUntilReady(on: witness)
                #expect(ready.launches.allSatisfy { $0.generation == 1 }, "\(ready.launches)")
            }
        }
    }
}
