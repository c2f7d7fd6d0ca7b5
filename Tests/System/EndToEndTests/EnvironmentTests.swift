// The environment in which engines start, and what every agent reports about every node. The agents run on pretend
// nodes, and the engine writes its environment to a file.

import Base
import EventLoop
import PretendNode
import Testing

extension EndToEnd {
    @Suite struct EnvironmentTests {
        /// Variables in the environment of the agents.
        private static let leaked = ["LD_LIBRARY_PATH": "/of/the/agent", "GLM_TEST_LEAK": "1"]

        /// A cluster on these hosts, with one mixed group. Its engines write their environment to a directory.
        private func run(on hosts: [PretendNode], _ body: (TestCluster, String) throws -> Void) throws {
            let directory = try TestCluster.makeDirectory()
            defer { try? Files.removeTree(directory) }
            var settings = ClusterSettings()
            settings.topology = .mixed
            settings.engine = "{command: [\(try writeEngine(in: directory))]}"
            settings.hostRoots = hosts.map(\.directory)
            try TestCluster.run(
                settings,
                prepare: { cluster in
                    for node in cluster.nodes { try cluster.start(node, environment: Self.leaked) }
                }
            ) { try body($0, directory) }
        }

        private func writeEngine(in directory: String) throws -> String {
            let script = "\(directory)/engine"
            let text = """
                #!/bin/sh
                env -0 > "\(directory)/$GLM_AGENT_SHARD.env"
                exec \(Command.program) rehearsal-engine "$@"

                """
            try Files.replace(script, with: Array(text.utf8), permissions: 0o700)
            return script
        }

        private func environment(_ path: String) throws -> [String: String] {
            let text = String(decoding: try Files.read(path), as: UTF8.self)
            let pairs = text.split(separator: "\0").compactMap { entry -> (String, String)? in
                let parts = entry.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
                return parts.count == 2 ? (String(parts[0]), String(parts[1])) : nil
            }
            return Dictionary(pairs, uniquingKeysWith: { $1 })
        }

        @Test
        func `engines start with the environment that the vendor's scripts set in a clean shell`() throws {
            let hosts = try [
                PretendNode(["server": "1", "layout": "cann"]),
                PretendNode(["server": "2", "layout": "toolkit"]),
            ]
            try run(on: hosts) { cluster, directory in
                let ready = try cluster.waitUntilReady()
                try cluster.checkAnswers(ready, KnownAnswers(cluster, on: cluster.nodes[0]))
                for rank in 0..<2 {
                    let found = try environment("\(directory)/mixed-0.g1.r\(rank).env")
                    let home = try #require(found["ASCEND_HOME_PATH"], "rank \(rank)")
                    #expect(home.contains(rank == 0 ? "/cann-" : "/ascend-toolkit/"))
                    #expect(found["ATB_FOUND_CANN"] == home, "NNAL's script came after CANN's")
                    #expect(found["GLM_TEST_LEAK"] == nil)
                    #expect(
                        found["LD_LIBRARY_PATH"]?.split(separator: ":").map(String.init) == [
                            "/usr/local/Ascend/nnal/atb/latest/atb/cxx_abi_1/lib",
                            "\(home)/lib64", "/usr/local/Ascend/driver/lib64/driver",
                        ])
                    // The variables of the profile are added to it.
                    #expect(found["HCCL_BUFFSIZE"] != nil && found["GLM_REHEARSAL_LOAD_SECONDS"] != nil)
                }
                #expect(hosts.map(\.sourced.count) == [2, 2], "each script is sourced once")
            }
        }

        @Test
        func `without vendor scripts, engines inherit the agent's environment, and status says so`() throws {
            let hosts = try (1...2).map { try PretendNode(["server": "\($0)", "scripts": "0"]) }
            try run(on: hosts) { cluster, directory in
                _ = try cluster.waitUntilReady()
                let found = try environment("\(directory)/mixed-0.g1.r0.env")
                #expect(found["GLM_TEST_LEAK"] == "1" && found["LD_LIBRARY_PATH"] == "/of/the/agent")
                let document = try document(cluster, ["status", "--json"])
                let notes = Status(json: document).notes
                for node in cluster.nodes {
                    #expect(
                        notes.contains {
                            $0.prefix { $0 != ":" }.contains("\(node.name)")
                                && $0.contains("set_env.sh")
                                && $0.contains("inherit the environment of the agent")
                        }, "\(notes)")
                }
            }
        }

        @Test func `every agent shows the inventory of every node, even without a leader`() throws {
            let hosts = try (1...3).map { try PretendNode(["server": "\($0)"]) }
            try hosts[1].set(["alarm": "5"])
            var settings = ClusterSettings(topology: .mixed, spares: 1)
            settings.hostRoots = hosts.map(\.directory)
            try TestCluster.run(settings) { cluster in
                _ = try cluster.waitUntilReady()
                func inventories() throws -> [JSONValue] {
                    try document(cluster, ["members", "--json"]).elements("members")
                        .compactMap { $0["inventory"] }.filter { $0 != .null }
                }
                try cluster.wait(for: "all inventories") { try inventories().count == 3 }
                let told = try inventories()
                #expect(told.map { $0.number("dies") } == [16, 16, 16])
                #expect(told.map { $0.number("server_index") } == [1, 2, 3])
                #expect(told.map { $0["unhealthy_dies"] } == [[], [5], []])
                for name in ["software", "environment", "kernel"] {
                    #expect(Set(told.map { $0.text(name) }).count == 1, "\(name)")
                }
                for node in cluster.nodes.dropFirst() { try cluster.end(node, signal: 9) }
                try cluster.wait(for: "their death") {
                    $0.members.values.count { $0 == "dead" } == 2
                }
                #expect(try inventories() == told, "what they told last")
            }
        }

        private func document(_ cluster: TestCluster, _ words: [String]) throws -> JSONValue {
            let command = try cluster.begin(words + ["--socket", cluster.nodes[0].socket])
            _ = try command.exitCode()
            return try JSONValue(parsing: command.output)
        }
    }
}
