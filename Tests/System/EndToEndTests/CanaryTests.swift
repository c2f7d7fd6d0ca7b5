// Engines that pass their health checks and answer no request. The leader's test requests tell a hung engine from a
// busy one.

import Base
import HTTP
import Testing

extension EndToEnd {
    @Suite struct CanaryTests {
        private func settings(_ topology: Topology) -> ClusterSettings {
            var settings = ClusterSettings()
            settings.topology = topology
            settings.timing = ["canary_interval": "2s", "unresponsive_after": "10s"]
            settings.environment["GLM_REHEARSAL_TOKEN_SECONDS"] = "0.2"
            return settings
        }

        @discardableResult
        private func post(_ path: String, _ body: JSONValue, to group: String, _ status: Status) throws -> HTTPResponse
        {
            let url = try #require(status.group(group)).url + path
            let response = try HTTPClient.sendAndWait(.json(.post, url, body))
            #expect(response.status == .ok)
            return response
        }

        /// Gives a group a fault, and expects that only this group restarts, for that evidence.
        private func expectRestart(
            of group: String, after fault: String, saying evidence: String, _ cluster: TestCluster
        ) throws {
            let before = try cluster.waitUntilReady()
            // Tests restart nothing until one has passed.
            cluster.pause(.seconds(3))
            try post("/rehearsal/fault", ["fault": .string(fault)], to: group, before)
            let after = try cluster.wait(for: "a new \(group)") {
                $0.isReady && $0.group(group)?.generation == 2
            }
            let restarted = after.groups.filter {
                $0.generation != before.group($0.name)?.generation
            }
            #expect(restarted.map(\.name) == [group])
            let why = try cluster.ask(cluster.nodes[0], ["why", group]).output
            #expect(why.contains("(not-serving)") && why.contains(evidence), "\(why)")
        }

        @Test(arguments: [
            ("prefill-0", "hang-requests", "never reach a scheduler"),
            ("decode-0", "nonsense", "wrong text"),
        ])
        func `only the faulty side of a pair restarts`(group: String, fault: String, evidence: String) throws {
            try TestCluster.run(settings(.onePrefill)) {
                try expectRestart(of: group, after: fault, saying: evidence, $0)
            }
        }

        @Test func `a busy side of a pair does not restart`() throws {
            try TestCluster.run(settings(.onePrefill)) { cluster in
                let before = try cluster.waitUntilReady()
                cluster.pause(.seconds(3))
                try post("/rehearsal/fault", ["fault": "busy"], to: "prefill-0", before)
                cluster.pause(.seconds(25))
                #expect(try cluster.waitUntilReady().launches == before.launches)
            }
        }
    }
}
