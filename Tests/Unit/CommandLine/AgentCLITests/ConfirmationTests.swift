// Tests the question before a command interrupts the service for users.

import Base
import ClusterState
import Testing

@testable import AgentCLI
@testable import ControlAPI

@Suite struct ConfirmationTests {
    @Test(
        arguments: [
            (["prefill": [2, 1], "decode": [3]], "3 requests in flight"),
            (["decode": [1]], "1 request in flight"),
            (["prefill": [nil], "decode": [4]], "At least 4 requests in flight"),
            (
                ["mixed": [nil]],
                "It is not known how many requests are in flight: no engine reports it"
            ),
            ([:], "It is not known how many requests are in flight: no engine reports it"),
        ] as [([String: [Int64?]], String)])
    func `the running requests are counted once, and an unknown number is named as such`(
        requests: [String: [Int64?]], text: String
    ) {
        #expect(Impact(requests: requests, load: .seconds(900)).text.hasPrefix("\(text). "))
    }

    @Test func `the last loading time is that of the slowest group`() {
        let events = [
            (0, LedgerEvent.Kind.launched, "decode-0"), (0, .launched, "prefill-0"),
            (600, .ready, "prefill-0"), (900, .ready, "decode-0"), (1000, .launched, "decode-0"),
            (1300, .ready, "decode-0"), (2000, .launched, "router"), (4000, .ready, "router"),
        ].map { second, kind, group in
            EventDocument(
                sequence: 1,
                time: WallTime(millisecondsSinceEpoch: 1_795_547_100_000 + Int64(second) * 1000),
                kind: kind, node: nil, group: GroupName(group), generation: nil, text: "")
        }
        #expect(Impact.lastLoad(events) == .seconds(600))
        #expect(Impact.lastLoad([]) == nil)
    }

    @Test func `a question fits the terminal and breaks lines only between words`() throws {
        let (console, printed) = testConsole(terminal: TerminalSize(columns: 80, rows: 24))
        let invocation = Invocation(
            arguments: try ArgumentParser.glmAgent.parse(["stop"]), console: console)
        let warning =
            "this stops every group: " + String(repeating: "nothing is answered ", count: 9)
        #expect(try invocation.confirms(warning) { "yes" })
        let lines = printed.out.split(separator: "\n")
        #expect(lines.count == 4 && lines.allSatisfy { $0.count <= 80 }, "\(lines)")
        let words = Set(lines.flatMap { $0.split(separator: " ") })
        #expect(words.isSuperset(of: ["nothing", "answered"]) && !words.contains("answ"))
    }

    @Test func `without a terminal nothing is done unless --yes is given`() throws {
        func invocation(_ words: String...) throws -> Invocation {
            Invocation(
                arguments: try ArgumentParser.glmAgent.parse(words), console: testConsole().0)
        }
        #expect(try invocation("stop", "--yes").confirms("all ends"))
        let refusal = #expect(throws: CommandFailure.self) {
            try invocation("stop").confirms("all ends")
        }
        #expect(
            refusal?.description == "nothing was done: all ends\n  To do it from a script: --yes")
    }
}
