// Agents end, and the engines that they supervise keep running.

import Base
import EventLoop
import Glibc
import Host
import Testing

extension EndToEnd {
    @Suite struct AgentFailureTests {
        @Test func `if the leader's agent is killed, another node leads and no shard restarts`() throws {
            try TestCluster.run { cluster in
                let before = try cluster.waitUntilReady()
                let known = try KnownAnswers(cluster, on: cluster.nodes[0])
                let leader = try cluster.node(before.leader)
                let witness = cluster.nodes[leader == cluster.nodes[0] ? 1 : 0]
                try cluster.end(leader, signal: SIGKILL)
                let next = try cluster.wait(for: "a leader", on: witness) {
                    ![nil, leader.name].contains($0.leader)
                }
                #expect(next.term > before.term)
                #expect(next.hasQuorum)
                // Longer than the stable view time, after which the leader would declare the node lost.
                try cluster.checkAnswers(before, known, for: .seconds(4))
                let calm = try cluster.status(witness)
                expectSameGenerations(calm, before)
                try expectAlive(before, cluster)

                try cluster.start(leader)
                let after = try cluster.wait(for: "adopted", on: leader) {
                    $0.isReady && $0.members.values.allSatisfy { $0 == "alive" }
                }
                #expect(after.launches == before.launches)
            }
        }

        @Test
        func `an agent that is stopped leaves its shards running, and the next agent adopts them`() throws {
            try TestCluster.run { cluster in
                let before = try cluster.waitUntilReady()
                let node = cluster.nodes[2]
                try cluster.end(node, signal: SIGTERM)
                #expect(!Files.exists(node.socket))
                try cluster.wait(for: "the goodbye") { $0.members[node.name] == "left" }
                // This agent supervises decode's rank 0. Without it the leader itself must probe the engine.
                let known = try KnownAnswers(cluster, on: cluster.nodes[0])
                try cluster.checkAnswers(before, known, for: .seconds(5))
                try expectAlive(before, cluster)
                try cluster.start(node)
                let after = try cluster.wait(for: "adopted", on: node) {
                    $0.isReady && $0.members[node.name] == "alive"
                }
                #expect(after.launches == before.launches)
            }
        }

        @Test func `a killed agent without its state directory adopts its running engine`() throws {
            try TestCluster.run { cluster in
                let before = try cluster.waitUntilReady()
                let node = cluster.nodes[3]
                try cluster.end(node, signal: SIGKILL)
                try cluster.removeState(of: node)
                try cluster.start(node)
                let after = try cluster.wait(for: "its agent", on: node) {
                    $0.isReady && $0.members[node.name] == "alive"
                }
                #expect(after.launches == before.launches)
                let known = try KnownAnswers(cluster, on: node)
                try cluster.checkAnswers(after, known)
            }
        }

        @Test func `all agents report the same status, and an agent without a quorum says so`() throws {
            try TestCluster.run { cluster in
                let before = try cluster.waitUntilReady()
                try cluster.wait(for: "one story from all") {
                    let stories = try cluster.nodes.map { story(try cluster.status($0)) }
                    return Set(stories).count == 1
                }
                let last = cluster.nodes[3]
                for node in cluster.nodes.dropLast() { try cluster.end(node, signal: SIGKILL) }
                let isolated = try cluster.wait(for: "no quorum", on: last) { !$0.hasQuorum }
                #expect(try cluster.ask(last, ["status"]).code == 3)
                #expect(isolated.reasons.first?.contains("no quorum") == true, "\(isolated.reasons)")
                try cluster.wait(for: "age", on: last) { ($0.ageSeconds ?? 0) > 3 }
                expectSameGenerations(isolated, before)
                try expectAlive(before, cluster)
                let known = try KnownAnswers(cluster, on: last)
                try cluster.checkAnswers(before, known)
                let (code, text) = try cluster.ask(cluster.nodes[0], ["status"])
                #expect(code == 4, "\(text)")
                #expect(text.contains("no agent answers"), "\(text)")
                let stop = try cluster.ask(last, ["stop", "--yes"])
                #expect(stop.code == 1, "\(stop.output)")
            }
        }

        /// The status without the parts that each node observes itself, and without the age of its data.
        private func story(_ status: Status) -> [JSONValue?] {
            [
                "cluster", "term", "leader", "epoch", "profile", "wanted", "groups", "router",
                "ready",
            ]
            .map { key in
                guard let groups = status.json[key]?.arrayValue else {
                    return status.json[key].map(Self.withoutAge)
                }
                return .array(groups.map(Self.withoutAge))
            }
        }

        private static func withoutAge(_ value: JSONValue) -> JSONValue {
            guard case .object(let members) = value else { return value }
            return .object(members.filter { $0.name != "age_seconds" })
        }

        private func expectSameGenerations(_ status: Status, _ before: Status) {
            #expect(status.launches.map(\.generation) == before.launches.map(\.generation))
        }

        private func expectAlive(_ before: Status, _ cluster: TestCluster) throws {
            for launch in before.launches {
                for pid in launch.pids {
                    let process = try #require(pid.flatMap { ProcessEntry(processID: $0) })
                    #expect(
                        process.environment.contains("GLM_AGENT_GROUP=\(launch.group)"),
                        "process \(process.processID) is no shard of \(launch.group)")
                }
            }
        }
    }
}
