// SGLang is installed but its router is not. The launch gate names the package.

import Base
import EventLoop
import Testing

extension EndToEnd {
    @Suite struct MissingRouterTests {
        @Test func `the router waits until its package is installed, and status says so`() throws {
            let directory = try TestCluster.makeDirectory()
            defer { try? Files.removeTree(directory) }
            let python = try StandInPython(in: "\(directory)/python", hasRouter: false)
            var settings = ClusterSettings()
            settings.engine = "sglang"
            settings.launchGate = "off"
            settings.profileFile = python.profile(extending: settings.topology.rawValue)
            try TestCluster.run(settings) { cluster in
                let node = cluster.nodes[0]
                try cluster.wait(for: "the gate to close") {
                    $0.router?.why.contains("the package sglang-router is not installed") ?? false
                }
                let (_, shown) = try cluster.ask(node, ["status"])
                #expect(shown.contains("pip install sglang-router"), "\(shown)")
                #expect(try cluster.status(node).router?.generation == 0)

                try python.installRouter()
                let ready = try cluster.waitUntilReady()
                try cluster.checkAnswers(ready, KnownAnswers(cluster, on: node))
            }
        }
    }
}
