// The secrets of a launch. `Tests/run access` plants secrets in a real cluster.

import Base
import Planning
import Profiles
import Testing

@testable import Engines

@Suite struct SecretsTests {
    @Test func `keys and tokens are secret, and numbers of tokens are not`() {
        let open = ["python3", "-m", "m", "--max-prefill-tokens", "12345678"]
        var spec = LaunchSpec(
            node: NodeID("a"), group: GroupName("g"), role: .mixed, rank: NodeRank(0),
            environment: [NamedValue("HF_TOKEN", "hf-value"), NamedValue("HOME", "/home/user")],
            unset: [], source: [], argv: open, host: .none)
        #expect(spec.concealed == nil)
        spec.argv += ["--api-key", "key-value", "--port", "1", "--admin-api-key=admin-value"]
        #expect(spec.words.open == open + ["--port", "1"])
        #expect(spec.secrets == ["key-value", "admin-value", "hf-value"])
    }

    @Test func `a secret is replaced wherever the output is divided`() {
        let output = Array("a ababac, abac-long and ab".utf8)
        for cut in output.indices {
            var filter = SecretFilter(["abac", "abac-long"])
            let passed = filter.pass(Array(output[..<cut])) + filter.pass(Array(output[cut...]))
            let text = String(decoding: passed + filter.held, as: UTF8.self)
            #expect(text == "a ab<secret>, <secret> and ab")
        }
    }
}
