// Tests the text that describes the differences between two files.

import Planning
import Testing

@testable import Node

@Suite struct FileDifferenceTests {
    private func deployment(_ yaml: String, name: String = "ours") -> Deployment {
        Deployment(profileName: name, profileYAML: yaml, modelPath: "/w", engine: .sglang)
    }

    private let agreed = """
        environment: {HF_TOKEN: old-secret}
        router: {arguments: {--api-key: old-secret}}
        roles: {decode: {arguments: {--tp-size: 32, --dtype: bfloat16, --cuda-graph-bs: [1, 2]}}}
        """

    @Test func `each difference is named by its path, and possible secrets are hidden`() {
        let own = agreed.replacing("old-secret", with: "new-secret")
            .replacing("32, --dtype: bfloat16", with: "16").replacing("[1, 2]", with: "[1]")
        #expect(
            deployment(own).difference(from: deployment(agreed))
                == "environment.HF_TOKEN, router.arguments.--api-key, "
                + "roles.decode.arguments.--tp-size: 16 instead of 32, "
                + "roles.decode.arguments.--cuda-graph-bs: [1] instead of [1, 2], and 1 more")
    }

    @Test func `a token and a URL with a password are hidden too`() {
        let own = deployment("arguments: {--auth-token: a, --redis-url: 'redis://me:a@h'}")
        #expect(
            own.difference(from: deployment("{}"))
                == "arguments.--auth-token, arguments.--redis-url")
    }

    @Test func `for another profile the text names it, and for many differences their number`() {
        #expect(
            deployment("a: 1", name: "theirs").difference(from: deployment(agreed))
                == "profile: theirs instead of ours")
        let many = (1...7).map { "n\($0): 1\n" }.joined()
        #expect(deployment(many).difference(from: deployment("{}")).hasSuffix(", and 3 more"))
    }
}
