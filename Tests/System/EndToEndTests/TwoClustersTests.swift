// While some agents are down, the other nodes lose their disks, form a new cluster and launch the same group.

import Base
import Glibc
import Host
import Testing

extension EndToEnd {
    @Suite struct TwoClustersTests {
        @Test func `an engine that an earlier cluster launched serves until an operator ends it`() throws {
            var settings = ClusterSettings(topology: .mixed)
            settings.spares = 3
            settings.timing = ["plan_grace": "1s"]
            try TestCluster.run(settings) { cluster in
                let before = try cluster.waitUntilReady()
                let holders = before.groups.flatMap(\.ranks).map(\.node)
                let (former, others) = (
                    cluster.nodes.filter { holders.contains($0.name) },
                    cluster.nodes.filter { !holders.contains($0.name) }
                )
                for node in cluster.nodes { try cluster.end(node, signal: SIGKILL) }
                for node in others { try cluster.removeState(of: node) }
                for node in others { try cluster.start(node) }
                try cluster.waitUntilReady(on: others[0])
                let restart = try cluster.ask(others[0], ["restart", "mixed-0", "--yes"])
                #expect(restart.code == 0, "\(restart.output)")

                for node in former { try cluster.start(node) }
                let after = try cluster.wait(for: "one cluster", on: former[0]) { status in
                    status.isReady && status.members.values.allSatisfy { $0 == "alive" }
                        && status.notes.contains { $0.contains("launched by another cluster") }
                }
                #expect(after.group("mixed-0")?.generation == 2)
                let pids = before.launches.flatMap(\.pids).compactMap { $0 }
                let left = former.flatMap(cluster.shards).map(\.processID)
                #expect(pids.allSatisfy(left.contains), "\(cluster.agentLog(former[0]))")

                let again = try cluster.ask(others[0], ["restart", "mixed-0", "--yes"])
                #expect(again.code == 0, "\(again.output)")
                #expect(try cluster.status(others[0]).group("mixed-0")?.generation == 3)
                #expect(pids.allSatisfy(former.flatMap(cluster.shards).map(\.processID).contains))

                let drain = try cluster.ask(former[0], ["drain", former[0].name, "--yes"])
                #expect(drain.code == 0, "\(drain.output)")
                try cluster.wait(for: "the end of the engine") {
                    cluster.shards(on: former[0]).isEmpty
                }
            }
        }

        @Test func `a node that an operator recovered alone stays alone, and no engine ends`() throws {
            var settings = ClusterSettings(topology: .mixed)
            settings.spares = 1
            try TestCluster.run(settings) { cluster in
                let before = try cluster.waitUntilReady()
                let survivor = cluster.nodes[0]
                for node in cluster.nodes { try cluster.end(node, signal: SIGKILL) }
                let recover = try cluster.begin([
                    "recover", "--config", survivor.configuration, "--as-only-voter",
                    "--accept-loss",
                ])
                #expect(try recover.exitCode() == 0)
                try cluster.start(survivor)
                try cluster.start(cluster.nodes[1])
                try cluster.wait(for: "node-2 to be told", on: cluster.nodes[1]) {
                    $0.reasons.contains { $0.contains("was removed from the cluster") }
                }
                // Together the two are a majority of the old cluster. They may elect a leader, and believe only that
                // one.
                try cluster.start(cluster.nodes[2])
                // Longer than a node without such an order stays separate from a larger cluster.
                cluster.pause(.seconds(7))
                #expect(try cluster.status(survivor).members == ["node-1": "alive"])
                let pids = before.launches.flatMap(\.pids).compactMap { $0 }
                let left = cluster.nodes.flatMap(cluster.shards).map(\.processID)
                #expect(pids.allSatisfy(left.contains))
            }
        }
    }
}
