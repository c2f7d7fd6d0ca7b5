// Tests the answers of the control API before and after a change of the deployment.

import Base
import ClusterState
import HTTP
import Node
import Planning
import Testing
import WireProtocol

@Suite struct RolloutRequestTests {
    @Test func `the previous deployment is available, and it can be compared with the own file`()
        throws
    {
        let bench = try ControlBench()
        let path = "/v1/deployment?before=true"
        let none = try bench.send(.get, path)
        #expect(none.status == .notFound && none.bodyText.contains("nothing to go back to"))
        for name in ["first", "second"] {
            let deployment = Deployment(
                profile: .named(name), modelPath: "/w", engine: .rehearsal)
            bench.agent.state.apply(
                Command(.apply(deployment, atOnce: false), at: WallTime(millisecondsSinceEpoch: 1)))
        }
        #expect(try JSONValue(parsing: bench.send(.get, path).body)["profile"] == "first")

        bench.agent.answer = .document(Document(JSONValue.null))
        #expect(try bench.send(.post, "/v1/diff", body: "{}").status == .ok)
        #expect(bench.agent.asked == [.compare(bench.agent.ownDeployment)])
        #expect(
            try bench.send(.post, "/v1/diff", body: #"{"deployment": {}}"#).status == .badRequest)
    }
}
