// What `apply` writes to a node, and what it shows.

import Base
import Testing
import Planning
import Profiles

@testable import Fleet
@testable import Shell

@Suite struct SharedConfigurationTests {
    @Test func `a node keeps its join token, and no other node gets it`() throws {
        let text = ConfigurationText("secret_file: /secret", origin: "")
        let joined = SharedConfiguration(text: text, named: ["secret_file": NodeFile("glm-join-1".utf8)])
        let member = SharedConfiguration(text: text, named: ["secret_file": NodeFile("shared".utf8)])
        #expect(member.files(replacing: joined)["/secret"]?.text == "glm-join-1")
        #expect(joined.secret == nil)
    }

    @Test(arguments: ["KEY: PRIVATE-1", "--api-key: two PRIVATE", "URL: http://me:PRIVATE@h"])
    func `a difference marks each place where it has hidden a secret`(line: String) {
        let shown = ConfigurationText(line, origin: "").shownLines.text
        #expect(shown.contains("<secret>") && !shown.contains("PRIVATE"), "\(shown)")
    }

    private static let file = """
        cluster: test
        nodes: [10.0.0.1, 10.0.0.2, 10.0.0.3, 10.0.0.4]
        secret_file: secret
        profile: glm-5.1-w4a8-1p1d-32p-in64k-out1k-50ms
        fallback: [glm-5.1-w4a8-16p-in3k5-out1k5-50ms]
        model_path: /data/old
        """

    private func allowance(_ text: ConfigurationText) throws -> Allowance {
        try #require(SharedConfiguration(text: text).allowance, "\(text.lines.text)")
    }

    @Test(arguments: [
        file.replacing("/data/old", with: "/mnt/nvme/new"), file + "\napi_key_file: api-key",
    ])
    func
        `the file for the nodes also allows the former deployment and its fallback, and nothing more`(
            new: String
        ) throws
    {
        let old = try allowance(ConfigurationText(Self.file, origin: "")).deployments[0]
        let text = ConfigurationText(new, origin: "")
        var changed = old
        changed.profile = old.profile.scaled(to: [.prefill: 2])
        let allowed = try [old, #require(old.fallingBack(to: 0)), changed].map { deployment in
            try [[], [old]].map {
                try allowance(text.forNodes(allowing: $0)).refusal(to: deployment, on: NodeID("a")) == nil
            }
        }
        #expect(allowed == [[false, true], [false, true], [false, false]])
    }

    @Test
    func
        `comments, the deployment and the lines of one node are no settings that all nodes must get`()
        throws
    {
        let text = ConfigurationText(Self.file, origin: "")
        let same = ConfigurationText("# new\njoin: true\n" + Self.file.replacing("old", with: "new"), origin: "")
        #expect(try same.nodeSettings == text.forNodes(allowing: []).nodeSettings)
        #expect(ConfigurationText(Self.file + "\nfirewall: apply", origin: "").nodeSettings != text.nodeSettings)
    }

    @Test func `a list of keys is hidden in a difference, and the lines keep their numbers`() {
        let old = "--api-keys:\n  - PRIVATE-1\n  - PRIVATE-2\nport: 1\n"
        let changed = changedLines(from: old, to: old.replacing("2", with: "3").replacing(": 1", with: ": 4"))
        #expect(changed.count == 4 && changed.last == "+ 4: port: 4")
        #expect(!changed.text.contains("PRIVATE"))
    }
}
