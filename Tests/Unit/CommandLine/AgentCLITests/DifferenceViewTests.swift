// Tests the text that an operator reads before a changed file is rolled out.

import Base
import Node
import Testing

@testable import AgentCLI

@Suite struct DifferenceViewTests {
    /// The first paragraph for groups with these changes.
    private func summary(_ changes: [(String, String)]) throws -> [String] {
        let groups = changes.map {
            ["group": $0.json, "change": $1.json, "ranks": []] as JSONValue
        }
        let answer: JSONValue = [
            "profile": "b", "from": "b", "groups": .array(groups), "restart_with_the_store": [],
            "settings": [],
        ]
        let text = DifferenceView(answer: try DeploymentDifference(json: answer))
            .text
        let lines = text.split(separator: "\n", omittingEmptySubsequences: false).map(String.init)
        return lines.split(whereSeparator: \.isEmpty).first.map { Array($0) } ?? []
    }

    @Test func `if the only group of a role restarts, the service is interrupted`() throws {
        #expect(
            try summary([("prefill-0", "none"), ("decode-0", "restarts"), ("router", "none")]) == [
                "would restart one at a time, each when the previous group serves: decode-0",
                "would go on without a restart: prefill-0, router",
                "decode-0 is the only decode group that runs: no request is answered while it restarts and loads",
            ])
    }

    @Test func `if another group of the role keeps running, the service continues`() throws {
        let changes = [("prefill-0", "restarts"), ("prefill-1", "none"), ("decode-0", "none")]
        #expect(try summary(changes).count == 2)
        #expect(try summary([("prefill-0", "restarts"), ("prefill-1", "ends")]).count == 2)
        #expect(try summary([("decode-0", "none")]) == ["nothing that runs would restart"])
    }
}
