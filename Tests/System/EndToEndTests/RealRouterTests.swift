// The router of the published deployments, sglang-router from PyPI, runs between real agents and rehearsal engines.
// `Tests/run` installs it in a Python environment. Without that environment the suite is skipped.

import Base
import EventLoop
import HTTP
import Testing

extension EndToEnd {
    @Suite(.enabled(if: PythonEnvironment.hasRouter, "Tests/run makes .build/venv"))
    struct RealRouterTests {
        @Test
        func `the real router drops a failed prefill group and gets it back after its restart`() throws {
            try run(.fourPrefills, apiKey: "key-of-the-router") { cluster, known in
                let before = try cluster.waitUntilReady()
                let url = try #require(before.group("prefill-1")?.url)
                #expect(try workers(before, of: cluster).contains(url))
                try cluster.kill(before.group("prefill-1")?.pids[0])
                try cluster.wait(for: "the router to be told that it is gone") {
                    try !workers(before, of: cluster).contains(url)
                }
                let after = try cluster.wait(for: "prefill-1 to be back") {
                    $0.isReady && $0.group("prefill-1")?.generation == 2
                }
                #expect(after.router?.pids == before.router?.pids, "the router is left alone")
                try cluster.wait(for: "the router to be told that it is back") {
                    try workers(after, of: cluster).contains(url)
                }
                try cluster.checkAnswers(after, known, times: 8)
            }
        }

        /// The prefill groups are killed one after the other while a client sends requests. Some of the four groups
        /// always serve.
        @Test func `the real router keeps answering while prefill groups are killed in turn`() throws {
            try run(.fourPrefills) { cluster, known in
                let ready = try cluster.waitUntilReady()
                var asked = 0
                var failed: [String] = []
                let ask = {
                    let answer = cluster.complete(ready)
                    asked += 1
                    if !known.all.contains(answer) { failed.append(answer) }
                }
                for round in 0..<4 {
                    let name = "prefill-\(round)"
                    let status = try cluster.status(cluster.nodes[5])
                    try cluster.kill(status.group(name)?.pids[0])
                    try cluster.wait(for: "\(name) to be back") {
                        ask()
                        return try cluster.status(cluster.nodes[5]).isReady
                            && cluster.status(cluster.nodes[5]).group(name)?.generation == 2
                    }
                }
                print("kill storm: \(failed.count) of \(asked) requests failed: \(failed)")
                #expect(asked > failed.count)
                #expect(failed.count <= 4, "at most what a killed shard had in hand: \(failed)")
                let after = try cluster.waitUntilReady()
                try cluster.checkAnswers(after, known, times: 8)
            }
        }

        @Test func `a real router that was killed restarts with all its workers`() throws {
            try run(.onePrefill) { cluster, known in
                let before = try cluster.waitUntilReady()
                let listed = try workers(before, of: cluster)
                try cluster.kill(before.router?.pids[0])
                let after = try cluster.wait(for: "the router to be back") {
                    $0.isReady && $0.router?.generation == 2
                }
                #expect(try workers(after, of: cluster).sorted() == listed.sorted())
                #expect(after.group("prefill-0")?.pids == before.group("prefill-0")?.pids)
                try cluster.checkAnswers(after, known)
            }
        }

        @Test
        func `if its node is lost, the real router runs on another node with all its workers`() throws {
            try run(.onePrefill, spares: 1) { cluster, _ in
                let before = try cluster.waitUntilReady()
                let lost = try cluster.node(before.router?.ranks.first?.node)
                try cluster.lose(lost)
                let after = try cluster.wait(for: "all to serve without the lost node") {
                    $0.isReady && $0.epoch > before.epoch
                }
                let now = try cluster.node(after.router?.ranks.first?.node)
                #expect(now != lost && after.router?.pids != before.router?.pids)
                let engines = ["prefill-0", "decode-0"].compactMap { after.group($0)?.url }
                #expect(engines.count == 2)
                #expect(try workers(after, of: cluster).sorted() == engines.sorted())
                let known = try KnownAnswers(cluster, on: now)
                try cluster.wait(for: "the router to follow") {
                    known.all.contains(cluster.complete(after))
                }
                try cluster.checkAnswers(after, known, times: 4)
            }
        }

        @Test func `real routers in front of mixed groups follow their number without a restart`() throws {
            try run(.mixed, spares: 2) { cluster, _ in
                let node = cluster.nodes[0]
                func scale(_ groups: Int) throws -> Status {
                    let text =
                        try Files.read(node.configuration)
                        + Array("\ngroups: {mixed: \(groups), router: 2}\n".utf8)
                    try Files.replace("\(node.directory)/new.yaml", with: text)
                    let applied = try cluster.ask(
                        node, ["apply", "\(node.directory)/new.yaml", "--yes", "--step-back", "--no-wait"])
                    #expect(applied.code == 0, "\(applied.output)")
                    let status = try cluster.wait(for: "\(groups) groups") {
                        $0.isReady && $0.groups.count == groups && $0.json.elements("routers").count == 2
                    }
                    try cluster.wait(for: "the router to know them") {
                        try Set(workers(status, of: cluster)) == Set(status.groups.map(\.url))
                    }
                    try cluster.checkAnswers(status, KnownAnswers(cluster, on: node), times: 4)
                    return status
                }
                let (one, two, back) = (try scale(1), try scale(2), try scale(1))
                #expect(two.launches.filter { $0.group != "mixed-1" } == one.launches)
                #expect(back.launches == one.launches)
            }
        }

        @Test(arguments: [true, false])
        func `the real router and the rehearsal router count the same failed requests`(isReal: Bool) throws {
            func check(_ cluster: TestCluster) throws {
                let ready = try cluster.waitUntilReady()
                let failed = { (status: Status) in status.json["service"]?["failed_requests"] }
                try cluster.wait(for: "the first reading") { failed($0) == 0 }
                #expect(try cluster.ask(cluster.nodes[0], ["stop", "decode-0", "--yes"]).code == 0)
                // The agent's own health checks fail too from now on.
                try cluster.wait(for: "the router to miss decode") {
                    $0.router?.state == "degraded"
                }
                for _ in 0..<3 { #expect(cluster.complete(ready).hasPrefix("HTTP 503")) }
                try cluster.wait(for: "three failed requests") { failed($0) == 3 }
            }
            guard isReal else { return try TestCluster.run(ClusterSettings()) { try check($0) } }
            try run(.onePrefill) { cluster, _ in try check(cluster) }
        }

        /// A cluster with rehearsal engines and the real router.
        private func run(
            _ topology: Topology, spares: Int = 0, apiKey: String? = nil,
            _ body: (TestCluster, KnownAnswers) throws -> Void
        ) throws {
            let directory = try TestCluster.makeDirectory()
            defer { try? Files.removeTree(directory) }
            let command = "\(directory)/engine"
            let script = """
                #!/bin/sh
                # Of the published words the first is the interpreter.
                if [ "$3" = sglang_router.launch_router ]; then
                    shift
                    # Without compiled modules, each start of the router takes two seconds of processor time.
                    unset PYTHONDONTWRITEBYTECODE
                    # By default the metrics port is opened on all addresses, also on those of other tests.
                    host=$(echo "$*" | sed 's/.* --host \\([^ ]*\\).*/\\1/')
                    exec \(PythonEnvironment.python) "$@" --prometheus-host "$host"
                fi
                exec \(Command.program) rehearsal-engine "$@"

                """
            try Files.replace(command, with: Array(script.utf8), permissions: 0o700)
            var settings = ClusterSettings()
            settings.topology = topology
            settings.spares = spares
            // If one group owned the store, its failure would stop all four groups.
            settings.hasOwnStore = topology == .fourPrefills
            settings.engine = "{command: [\(command)]}"
            settings.profileFile = """
                profile: with-the-real-router
                extends: [\(topology.rawValue)]
                source: []
                \(apiKey.map { "router: {arguments: {--api-key: \($0)}}" } ?? "")
                """
            settings.apiKey = apiKey
            try TestCluster.run(settings) { cluster in
                try cluster.wait(for: "ready") { $0.isReady }
                try body(cluster, try KnownAnswers(cluster, on: cluster.nodes[0]))
            }
        }

        /// The URLs of the router's workers. Only the record of its launch has the key for that list.
        private func workers(_ status: Status, of cluster: TestCluster) throws -> [String] {
            let url = status.router?.url ?? ""
            var request = HTTPClientRequest(.get, "\(url)/workers", timeout: timeout)
            let node = try cluster.node(status.router?.ranks.first?.node)
            let record = try Files.text(
                "\(node.directory)/shards/router.g\(status.router?.generation ?? 0).r0/launch.json")
            let key = record.split(separator: ":admin:").last?.prefix { $0.isHexDigit } ?? ""
            request.headers.append("Authorization", "Bearer \(key)")
            let response = try HTTPClient.sendAndWait(request)
            return try JSONValue(parsing: response.body).elements("workers").map { $0.text("url") }
        }
    }
}

/// The Python interpreter with the packages of Tests/Support/requirements.txt.
enum PythonEnvironment {
    static let python = repository + "/.build/venv/bin/python"

    static let hasRouter: Bool = {
        let libraries = repository + "/.build/venv/lib"
        let versions = (try? Files.list(libraries)) ?? []
        return versions.contains {
            Files.exists("\(libraries)/\($0.name)/site-packages/sglang_router")
        }
    }()
}
