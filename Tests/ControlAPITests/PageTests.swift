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
        let root = #filePath.split(separator: "/").dropLast(3).joined(separator: "/")
        return String(decoding: try Files.read("/\(root)/Protocols/\(name)"), as: UTF8.self)
    }

    @Test func `the OpenAPI description has exactly the routes of the server`() throws {
        let description = try YAMLNode(parsing: protocolFile("openapi.yaml"), file: "openapi.yaml")
        let described = (description["paths"]?.members ?? []).flatMap { path in
            (path.value.members ?? []).map { "\($0.name) \(path.name)" }
        }
        let different = Set(try ControlBench().server.routes).symmetricDifference(described)
        #expect(different.isEmpty)
    }

    @Test func `a missing quorum fails no probe, and an outage fails only readiness`() throws {
        let bench = try ControlBench(takesOrders: false)
        func codes(serving: Bool?) throws -> [Int] {
            bench.agent.serving = serving
            return try ["/healthz", "/readyz", "/readyz?local=1"].map { try bench.send(.get, $0).status.code }
        }
        let withoutPlan = try codes(serving: nil)
        #expect(withoutPlan == [200, 503, 503])
        bench.agent.launch(generation: 1)
        let found = try [true, nil, false].map(codes)
        #expect(found == [[200, 200, 503], [200, 200, 503], [200, 503, 503]])
    }

    @Test func `each recorded status has its problems`() throws {
        let table: KeyValuePairs<String, [String]> = [
            "ready": [], "recovered": [],
            "backoff": ["error: prefill-0 is backoff"],
            "gated": [], "no-quorum": [], "unwatched": [], "unplanned": [],
            "stopped": ["warning: The deployment is stopped"],
        ]
        for (name, expected) in table {
            var status = try ClusterStatus(json: JSONValue(parsing: protocolFile("vectors/status/\(name).json")))
            // Every sample has the same unhealthy die.
            if name != "backoff" { status.members[1].inventory = nil }
            let found = ProblemsAnswer(status, ReplicatedState()).problems.map { "\($0.severity): \($0.title)" }
            #expect(found == expected, "\(name)")
        }
    }
}
