// The signs of an engine that lives and serves badly. `Tests/run signs` compares them with those of real SGLang.

import Base
import EventLoop
import HTTP
import Testing

@testable import RehearsalEngine

@Suite(.serialized) struct HealthSignTests {
    /// A mixed engine on two nodes whose answer depends only on its weights.
    private func mixed(subnet: Int) throws -> LiveDeployment {
        let deployment = try LiveDeployment(subnet: subnet)
        for rank in 0...1 {
            try deployment.launch(
                Published.mixed(deployment.hosts(1...2), rank: rank)
                    .with(environment: "SGLANG_HEALTH_CHECK_TIMEOUT", "2")
                    .with(environment: "GLM_REHEARSAL_TOKEN_SECONDS", "0.05")
                    .with(environment: "GLM_REHEARSAL_ANSWER", "weights"))
        }
        deployment.waitUntilReady(1)
        return deployment
    }

    @Test func `a stopped detokenizer fails the health check only while the engine is idle`() throws {
        let deployment = try mixed(subnet: 120)
        let host = deployment.host(1)
        deployment.engines[0].children.stopped = [ChildProcesses.detokenizerTitle]
        #expect(deployment.get(host, 6688, "/health").status.code == 503)
        _ = deployment.post(host, 6688, "/rehearsal/fault", ["fault": "busy"])
        deployment.wait("health") { deployment.get(host, 6688, "/health").status.code == 200 }
    }

    @Test func `the loads of all ranks stay old until a stopped scheduler continues`() throws {
        let deployment = try mixed(subnet: 121)
        func get(_ path: String) -> HTTPResponse { deployment.get(deployment.host(1), 6688, path) }
        deployment.engines[1].children.stopped = ["sglang::scheduler_DP8_TP16"]
        #expect(get("/health").status.code == 503)
        let old = get("/v1/loads").body
        #expect(try JSONValue(parsing: old)["loads"]?.arrayValue?.count == 16)
        _ = deployment.loop.run(within: .milliseconds(20)) { false }
        #expect(get("/v1/loads").body == old)
        deployment.engines[1].children.stopped = []
        deployment.wait("fresh loads") { get("/v1/loads").body != old }
    }

    @Test func `other weights change the answer, and other nodes do not`() throws {
        func answer(_ deployment: LiveDeployment) -> String {
            deployment.complete(deployment.host(1), 6688, prompt: "a", tokens: 6)
        }
        let right = answer(try mixed(subnet: 122))
        let other = try mixed(subnet: 123)
        #expect(answer(other) == right)
        _ = other.post(other.host(1), 6688, "/update_weights_from_disk", ["model_path": "/other"])
        let wrong = answer(other)
        #expect(wrong != right && wrong.split(separator: " ").count == 6)
    }

    @Test func `one failed write bans one decode rank, whose streams have the status 200`() throws {
        let deployment = try LiveDeployment(subnet: 124)
        let (prefill, decode) = (deployment.host(1), deployment.host(2))
        try deployment.launch(Published.lonePrefill(prefill, bootstrap: 8998, store: prefill))
        try deployment.launch(Published.decode([decode], rank: 0, store: prefill).with("--dp-size", "2"))
        try deployment.launchRouter(prefills: [(prefill, 8998)], decode: decode)
        deployment.waitForRouter()
        _ = deployment.post(prefill, 8000, "/rehearsal/fault", ["fault": "failed-write"])
        let streams = (1...3).map { _ in
            deployment.post(deployment.host(250), 6688, "/v1/completions", ["prompt": "a", "stream": true])
        }
        #expect(streams.map(\.status.code) == [200, 200, 200])
        #expect(streams.map { $0.bodyText.contains("transfer failed") } == [true, false, true])
    }
}
