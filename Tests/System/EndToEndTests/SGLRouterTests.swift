// The profile is written for sglang_router, but only sgl-router is installed. Tests/Support/StandInRouter replaces it.

import Base
import EventLoop
import Glibc
import Testing

extension EndToEnd {
    @Suite struct SGLRouterTests {
        @Test
        func `sgl-router serves, shows its breakers and restarts only for another list of workers`() throws {
            let directory = try TestCluster.makeDirectory()
            defer { try? Files.removeTree(directory) }
            let python = try StandInPython(in: "\(directory)/python", hasRouter: false)
            try python.installSGLRouter()
            var settings = ClusterSettings()
            settings.engine = "sglang"
            settings.launchGate = "off"
            settings.spares = 1
            settings.profileFile =
                python.profile(extending: settings.topology.rawValue)
                + "  arguments: {--policy: cache_aware, --cb-timeout-duration-secs: 2}\n"
                // This Python has no MemFabric, so the agents assume the oldest one.
                + "environment: {GLM_REHEARSAL_MEMFABRIC: 1.0.8}\n"
            try TestCluster.run(settings) { cluster in
                let first = try cluster.waitUntilReady()
                let node = try cluster.node(first.router?.ranks.first?.node)
                let known = try KnownAnswers(cluster, on: node)
                try cluster.checkAnswers(first, known)
                let (_, log) = try cluster.ask(node, ["logs", "router"])
                #expect(log.contains("GET /readyz") && !log.contains("POST /workers"), "\(log)")
                try cluster.wait(for: "the warning about the policy", on: cluster.nodes[4]) {
                    $0.notes.contains { $0.contains("With the policy cache_aware") }
                }

                // A new agent adopts the router. A worker ends and returns at the same address.
                try cluster.end(node, signal: SIGKILL)
                try cluster.start(node)
                try cluster.waitUntilReady(on: node)
                _ = try cluster.ask(node, ["stop", "decode-0", "--yes"])
                try cluster.wait(for: "the open breaker") {
                    _ = cluster.complete(first)
                    return $0.notes.contains { $0.contains("router: requests to decode-0 at") }
                }
                _ = try cluster.ask(node, ["start", "decode-0"])
                let second = try cluster.wait(for: "the closed breaker") {
                    $0.isReady && !$0.notes.contains { $0.contains("breaker") }
                }
                #expect(second.router?.pids == first.router?.pids)
                try cluster.wait(for: "an answer") { known.all.contains(cluster.complete(second)) }

                // A worker moves to another address.
                try cluster.lose(cluster.node(second.group("decode-0")?.ranks.first?.node))
                let third = try cluster.wait(for: "a router with the new list") {
                    $0.isReady && $0.router?.generation == 2 && $0.router?.state == "ready"
                }
                let moved = try KnownAnswers(cluster, on: node)
                try cluster.wait(for: "an answer") { moved.all.contains(cluster.complete(third)) }

                // It cannot demand a key, so the router without a key stays.
                let line = "api_key_file: \(ClusterSettings.modelPath)/key"
                let text = try Files.text(node.configuration).replacing("api_key_file: none", with: line)
                let file = "\(node.directory)/new.yaml"
                try Files.replace(file, with: Array(text.utf8))
                _ = try cluster.ask(node, ["apply", file, "--yes", "--no-wait"])
                let held = try cluster.wait(for: "the refusal", on: node) {
                    $0.json.compact.contains("it cannot demand a key")
                }
                #expect(held.router?.pids == third.router?.pids)
            }
        }
    }
}
