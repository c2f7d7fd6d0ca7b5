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
            let deployment = Deployment(
                profile: .named(name), modelPath: "/w", engine: .rehearsal)
            bench.agent.state.apply(
                Command(.apply(deployment), at: WallTime(millisecondsSinceEpoch: 1)))
        }
        #expect(try JSONValue(parsing: bench.send(.get, path).body)["profile"] == "first")

        let first = try bench.send(.get, "/v1/deployment?revision=1")
        #expect(try JSONValue(parsing: first.body)["profile"] == "first")
        #expect(try bench.send(.get, "/v1/deployment?revision=3").status == .notFound)
        let history = try JSONValue(parsing: bench.send(.get, "/v1/revisions").body)
        #expect(
            history["revisions"]?[1]?["changes"]
                == [["setting": "profile", "old": "first", "new": "second"]])
    }

    @Test(arguments: ["/v1/apply", "/v1/diff"], ["{}", #"{"deployment": {}}"#])
    func `an order without a deployment is refused`(path: String, body: String) throws {
        #expect(try ControlBench().send(.post, path, body: body).status == .badRequest)
    }
}
