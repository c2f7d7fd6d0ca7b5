// Tests the question before a command interrupts the service for users.

import Testing

@testable import AgentCLI
@testable import CommandSupport
@testable import Shell

@Suite struct ConfirmationTests {
    @Test func `a question fits the terminal and breaks lines only between words`() throws {
        let (console, printed) = testConsole(terminal: TerminalSize(columns: 80, rows: 24))
        let invocation = Invocation(arguments: try ArgumentParser.glmAgent.parse(["stop"]), console: console)
        let warning = "this stops every group: " + String(repeating: "nothing is answered ", count: 9)
        #expect(try invocation.confirms(warning) { "yes" })
        let lines = printed.out.split(separator: "\n")
        #expect(lines.count == 4 && lines.allSatisfy { $0.count <= 80 }, "\(lines)")
        let words = Set(lines.flatMap { $0.split(separator: " ") })
        #expect(words.isSuperset(of: ["nothing", "answered"]) && !words.contains("answ"))
    }

    @Test func `without a terminal nothing is done unless --yes is given`() throws {
        func invocation(_ words: String...) throws -> Invocation {
            Invocation(arguments: try ArgumentParser.glmAgent.parse(words), console: testConsole().0)
        }
        #expect(try invocation("stop", "--yes").confirms("all ends"))
        let refusal = #expect(throws: CommandFailure.self) {
            try invocation("stop").confirms("all ends")
        }
        #expect(refusal?.description == "nothing was done: all ends\n  To do it from a script: --yes")
    }
}
