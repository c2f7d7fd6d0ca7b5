// What `install` and `config push` write to a node, and what they show.

import Base
import Testing

@testable import AgentCLI

@Suite struct SharedConfigurationTests {
    @Test func `a node keeps its join token, and no other node gets it`() throws {
        let text = ConfigurationText("secret_file: /secret", origin: "")
        let joined = SharedConfiguration(
            text: text, named: ["secret_file": NodeFile("glm-join-1".utf8)])
        let member = SharedConfiguration(
            text: text, named: ["secret_file": NodeFile("shared".utf8)])
        #expect(try member.files(replacing: joined)["/secret"]?.text == "glm-join-1")
        #expect(member.differences(of: joined).isEmpty)
        var pushed = joined
        try pushed.complete(from: [joined, member])
        #expect(try pushed.files(replacing: member)["/secret"]?.text == "shared")
    }

    @Test func `a node without the API key gets that of another node, and no difference shows it`()
        throws
    {
        let text = ConfigurationText("api_key_file: /key", origin: "")
        let old = SharedConfiguration(text: text, named: ["api_key_file": NodeFile("PRIVATE".utf8)])
        let new = SharedConfiguration(text: text)
        var pushed = new
        try pushed.complete(from: [new, old])
        let file = try #require(try pushed.files(replacing: new)["/key"])
        #expect(file.text == "PRIVATE" && file.isSecret)
        #expect(pushed.differences(of: new) == ["the API key is different"])
        #expect(pushed.differences(of: old).isEmpty)
    }

    @Test(arguments: ["KEY: PRIVATE-1", "--api-key: two PRIVATE", "URL: http://me:PRIVATE@h"])
    func `config show marks each place where it has hidden a secret`(line: String) {
        let shown = ConfigurationText(line, origin: "").shownLines.text
        #expect(shown.contains("<secret>") && !shown.contains("PRIVATE"), "\(shown)")
    }

    @Test func `a list of keys is hidden in a difference, and the lines keep their numbers`() {
        let old = "--api-keys:\n  - PRIVATE-1\n  - PRIVATE-2\nport: 1\n"
        let changed = changedLines(
            from: old, to: old.replacing("2", with: "3").replacing(": 1", with: ": 4"))
        #expect(changed.count == 4 && changed.last == "+ 4: port: 4")
        #expect(!changed.text.contains("PRIVATE"))
    }
}
