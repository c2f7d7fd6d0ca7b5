// Engines that pass their health checks and answer no request. The leader's test requests tell a hung engine from a busy one.

import Base
import HTTP
import Testing

extension EndToEnd {
    @Suite struct CanaryTests {
        private func settings(_ topology: Topology) -> ClusterSettings {
            var settings = ClusterSettings()
            settings.topology = topology
            settings.timing = ["canary_interval": "2s", "unresponsive_after": "20s"]
            settings.environment["GLM_REHEARSAL_TOKEN_SECONDS"] = "0.2"
            return settings
        }

        @discardableResult
        private func post(_ path: String, _ body: JSONValue, to group: String, _ status: Status)
            throws -> HTTPResponse
        {
            let url = try #require(status.group(group)).url + path
            let response = try HTTPClient.sendAndWait(.json(.post, url, body))
            #expect(response.status == .ok)
            return response
        }

        /// Lets the requests of a group hang, and expects that only this group restarts.
        private func hang(_ group: String, _ cluster: TestCluster) throws {
            let before = try cluster.waitUntilReady()
            try post("/rehearsal/fault", ["fault": "hang-requests"], to: group, before)
            let after = try cluster.wait(for: "a new \(group)") {
                $0.isReady && $0.group(group)?.generation == 2
            }
            let restarted = after.groups.filter {
                $0.generation != before.group($0.name)?.generation
            }
            #expect(restarted.map(\.name) == [group])
            let why = try cluster.ask(cluster.nodes[0], ["why", group]).output
            #expect(why.contains("(not-serving)") && why.contains("\(group) is to blame"), "\(why)")
        }

        /// Each side has its own cluster, because a hang just after a lone restart fails the check of the pair.
        @Test(arguments: ["prefill-0", "decode-0"])
        func `only the hung side of a pair restarts`(group: String) throws {
            try TestCluster.run(settings(.onePrefill)) { try hang(group, $0) }
        }

        @Test func `a busy side of a pair does not restart`() throws {
            try TestCluster.run(settings(.onePrefill)) { cluster in
                let before = try cluster.waitUntilReady()
                try post("/rehearsal/fault", ["fault": "busy"], to: "prefill-0", before)
                try cluster.wait(for: "a test request that waits") {
                    $0.group("decode-0")?.why.contains("prefill-0 is busy") == true
                }
                cluster.pause(.seconds(12))
                #expect(try cluster.waitUntilReady().launches == before.launches)
            }
        }

        /// Sends one request. The engine numbers its requests, so a gap shows a test request.
        private func requestNumber(_ status: Status) throws -> Int {
            let response = try post(
                "/v1/completions", ["prompt": "a", "max_tokens": 4], to: "mixed-0", status)
            let id = try JSONValue(parsing: response.body).text("id")
            return try #require(Int(id.filter(\.isNumber)))
        }

        @Test func `a mixed group gets no test request under load, and restarts if it hangs`()
            throws
        {
            try TestCluster.run(settings(.mixed)) { cluster in
                let status = try cluster.waitUntilReady()
                // The first round has no earlier reading of the counters.
                let numbers = try (0..<18).map { _ in try requestNumber(status) }
                #expect(numbers[17] - numbers[7] == 10, "\(numbers)")
                try hang("mixed-0", cluster)
            }
        }
    }
}
