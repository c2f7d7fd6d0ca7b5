// Tests the answers of the control API before and after a change of the deployment.

import Base
import ClusterState
import HTTP
import Node
import Planning
import Testing
import WireProtocol

@Suite struct RolloutRequestTests {
    @Test func `earlier revisions and their history are available`() throws {
        let bench = try ControlBench()
        let path = "/v1/deployment?before=true"
        for (name, refusal) in [("first", "no deployment"), ("second", "nothing to go back to")] {
            let none = try bench.send(.get, path)
            #expect(none.status == .notFound && none.bodyText.contains(refusal))
            let deployment = Deployment(profile: .named(name), modelPath: "/w", engine: .rehearsal)
            bench.agent.state.apply(.apply(deployment), RememberingAgent.stamp)
        }
        #expect(try JSONValue(parsing: bench.send(.get, path).body)["profile"] == "first")

        let first = try bench.send(.get, "/v1/deployment?revision=1")
        #expect(try JSONValue(parsing: first.body)["profile"] == "first")
        #expect(try bench.send(.get, "/v1/deployment?revision=3").status == .notFound)
        let history = try JSONValue(parsing: bench.send(.get, "/v1/revisions").body)
        #expect(history["revisions"]?[1]?["changes"] == [["setting": "profile", "old": "first", "new": "second"]])
    }

    @Test func `a dry run answers with the preview, and proposes nothing`() throws {
        let bench = try ControlBench()
        let response = try bench.send(.post, "/v1/drain", body: #"{"nodes": ["a", "b"], "dry_run": true}"#)
        #expect(try JSONValue(parsing: response.body)["preview"]?["interrupts"] == false)
        #expect(bench.agent.previewed == [[.cordon(NodeID("a"), .drain), .cordon(NodeID("b"), .drain)]])
        #expect(bench.agent.asked.isEmpty)
    }

    @Test func `an order that interrupts is refused with its preview, unless that is accepted`() throws {
        let bench = try ControlBench()
        bench.agent.preview = .object(
            (bench.agent.preview.objectValue ?? []).map {
                $0.name == "interrupts" ? .init($0.name, true) : $0
            })
        let refused = try bench.send(.post, "/v1/drain", body: #"{"nodes": ["a", "b"]}"#)
        #expect(refused.status == .conflict && bench.agent.asked.isEmpty)
        #expect(try JSONValue(parsing: refused.body)["preview"]?["interrupts"] == true)
        let accepted = try bench.send(.post, "/v1/drain", body: #"{"nodes": ["a", "b"], "interrupt": true}"#)
        #expect(accepted.status == .ok)
        #expect(bench.agent.asked == ["a", "b"].map { .propose(.cordon(NodeID($0), .drain)) })
    }

    @Test func `a deployment without a key needs the word keyless, unless the cluster has had it`() throws {
        let bench = try ControlBench()
        bench.agent.givesUpKey = false
        let deployment = Deployment(profile: .named("open"), modelPath: "/w", engine: .rehearsal)
        func apply(_ more: String = "") throws -> HTTPResponse {
            try bench.send(.post, "/v1/apply", body: #"{"deployment": \#(deployment.json.compact)\#(more)}"#)
        }
        let refused = try apply()
        #expect(refused.status == .badRequest && refused.bodyText.contains("api_key_file: none"))
        #expect(bench.agent.asked.isEmpty)
        #expect(try apply(#", "keyless": true"#).status == .ok)
        bench.agent.state.apply(.apply(deployment), RememberingAgent.stamp)
        #expect(try apply().status == .ok)
    }

    @Test(arguments: ["/v1/apply", "/v1/diff"], ["{}", #"{"deployment": {}}"#])
    func `an order without a deployment is refused`(path: String, body: String) throws {
        #expect(try ControlBench().send(.post, path, body: body).status == .badRequest)
    }
}
