// The requests of the page and of probes. `Tests/run page` tests the page itself in a browser.

import Base
import ClusterState
import EventLoop
import HTTP
import Node
import Testing
import YAML

@testable import ControlAPI

@Suite struct PageTests {
    private func protocolFile(_ name: String) throws -> String {
        let root = #filePath.split(separator: "/Tests/").dropLast().joined(separator: "/Tests/")
        return String(decoding: try Files.read("\(root)/Protocols/\(name)"), as: UTF8.self)
    }

    @Test func `the OpenAPI description has exactly the routes and roles of the server`() throws {
        let description = try YAMLNode(parsing: protocolFile("openapi.yaml"), file: "openapi.yaml")
        let described = (description["paths"]?.members ?? []).flatMap { path in
            (path.value.members ?? []).map {
                "\($0.name) \(path.name) \($0.value["x-role"]?.scalarText ?? "")"
            }
        }
        let routes = withExtendedLifetime(try ControlBench()) { $0.server.routes }
        let different = Set(routes).symmetricDifference(described)
        #expect(different.isEmpty)
    }

    @Test func `a missing quorum fails no probe, and an outage fails only readiness`() throws {
        let bench = try ControlBench(as: .monitor)
        func codes(serving: Bool?) throws -> [Int] {
            bench.agent.serving = serving
            return try ["/healthz", "/readyz"].map {
                try bench.send(.get, $0).status.code
            }
        }
        let withoutPlan = try codes(serving: nil)
        #expect(withoutPlan == [200, 503])
        bench.agent.launch(generation: 1)
        let found = try [true, nil, false].map(codes)
        #expect(found == [[200, 200], [200, 200], [200, 503]])
    }

    @Test func `each recorded status has its problems`() throws {
        let table: KeyValuePairs<String, [String]> = [
            "ready": [], "recovered": [],
            "backoff": [
                "error: prefill-0 is down until its next launch",
                "warning: node-2 has an unhealthy die",
            ],
            "gated": ["warning: prefill-0 is waiting"],
            "no-quorum": [
                "error: node-2 has no leader", "error: No contact with 2 nodes",
                "warning: Late answers from node-4",
            ],
            "unwatched": ["warning: prefill-0 is degraded"],
            "unplanned": ["error: node-1 has no leader"],
            "stopped": ["warning: decode-0 is stopped"],
        ]
        for (name, expected) in table {
            var status = try ClusterStatus(json: JSONValue(parsing: protocolFile("vectors/status/\(name).json")))
            // Every sample has the same unhealthy die.
            if name != "backoff" { status.members[1].inventory = nil }
            let found = ProblemsAnswer(status).problems.map {
                "\($0.severity): \($0.title)"
            }
            #expect(found == expected, "\(name)")
        }
    }
}
