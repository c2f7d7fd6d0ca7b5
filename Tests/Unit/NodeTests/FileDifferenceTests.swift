// Tests the text that describes the differences between two files.

import Planning
import Profiles
import Testing

@testable import Node

@Suite struct FileDifferenceTests {
    private func difference(_ overrides: String) throws -> String {
        let agreed = Deployment(
            profile: ProfileCatalog.published[0], modelPath: "/w", engine: .sglang)
        var own = agreed
        own.profile = try own.profile.applying(ProfileOverrides(overrides, file: "test"))
        return own.difference(from: agreed)
    }

    @Test func `each difference is named by its path, and possible secrets are hidden`() throws {
        #expect(
            try difference(
                "{environment: {HF_TOKEN: a}, arguments: {--seed: 1, --auth-token: a, --url: 'redis://me:a@h'}}"
            )
                == "environment.HF_TOKEN, arguments.--seed: 1 instead of nothing, arguments.--auth-token, arguments.--url"
        )
    }

    @Test func `many differences are counted`() throws {
        let many = (1...7).map { "N\($0): 1" }.joined(separator: ", ")
        #expect(try difference("environment: {\(many)}").hasSuffix(", and 3 more"))
    }
}
