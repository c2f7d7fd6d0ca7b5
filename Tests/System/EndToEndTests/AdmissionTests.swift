// An agent with the wrong secret.

import Base
import Testing

extension EndToEnd {
    @Suite struct AdmissionTests {
        @Test func `an agent with another secret cannot join, and the other nodes keep serving`() throws {
            var settings = ClusterSettings()
            settings.spares = 1
            let start = { (cluster: TestCluster) in
                try cluster.setSecret(of: cluster.nodes[4], to: "a secret that no other node of the cluster has")
                try cluster.startAll()
            }
            try TestCluster.run(settings, prepare: start) { cluster in
                let ready = try cluster.waitUntilReady()
                #expect(ready.members["node-5"] != "alive")
                // The agents dial again and again meanwhile, and must not warn each time.
                cluster.pause(.seconds(3))
                for node in cluster.nodes.dropLast() {
                    try cluster.wait(for: "the refusal", on: node) {
                        $0.isReady && $0.members["node-5"] == "dead"
                    }
                    let told = cluster.agentLog(node).split(separator: "\n").filter {
                        $0.contains("warning") && $0.contains("node-5")
                    }
                    #expect((1...3).contains(told.count), "\(told)")
                }
                let outside = try cluster.wait(for: "the reason", on: cluster.nodes[4]) {
                    $0.reasons.first?.contains("all other agents reject the secret") == true
                }
                #expect(!outside.hasQuorum && outside.groups.isEmpty)
                try cluster.wait(for: "the note") { $0.notes.contains { $0.contains("node-5") } }
            }
        }
    }
}
