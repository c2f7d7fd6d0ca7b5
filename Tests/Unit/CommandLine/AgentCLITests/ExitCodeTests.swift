// Tests exit codes and error messages within this process. The program itself only adds the call of `exit`.

import Testing

@testable import AgentCLI
@testable import CommandSupport
@testable import Shell

@Suite struct ExitCodeTests {
    static let nobody = "/nonexistent/glm-agent.sock"

    @Test(arguments: [
        "status", "members", "plan", "logs prefill-0/0", "events", "restart prefill-0", "stop",
        "start", "drain node-1", "apply --revision 1", "apply --undo", "deployment", "wait ready",
        "pause", "pause --for 30m", "resume",
    ])
    func `without an agent the exit code is 4, and the message names the socket`(command: String) {
        let (code, printed) = runLine("\(command) --socket \(Self.nobody)")
        #expect(code == .noAgent)
        #expect(printed.out.isEmpty)
        #expect(printed.complaints.contains("no agent answers at \(Self.nobody)"))
        #expect(printed.complaints.contains("--socket PATH"))
    }

    @Test(arguments: [
        "nonsense", "status --nonsense", "logs", "restart", "help nonsense", "wait", "wait up",
        "wait ready --timeout soon", "--socket x status", "apply --undo agent.yaml", "apply",
        "pause --for soon", "pause --for 500ms", "pause --for 8761h",
    ])
    func `a wrong command line returns 2, and the message names the help`(line: String) {
        let (code, printed) = runLine(line)
        #expect(code == .usage)
        #expect(printed.out.isEmpty)
        #expect(printed.complaints.contains("help"))
    }

    @Test(arguments: [
        "", "help", "help status", "status --help", "--help", "--version", "version", "man",
    ])
    func `commands that need no agent print to standard output and return 0`(line: String) {
        let (code, printed) = runLine(line)
        #expect(code == .success)
        #expect(!printed.out.isEmpty)
        #expect(printed.complaints.isEmpty)
    }

    @Test func `the version can be printed as JSON`() {
        let (_, printed) = runLine("version --json")
        #expect(printed.out == "{\n  \"program\": \"glm-agent\",\n  \"version\": \"\(programVersion)\"\n}\n")
    }

    @Test func `the exit codes do not change, because scripts depend on them`() {
        #expect(ExitCode.allCases.map(\.rawValue) == [0, 1, 2, 3, 4, 5, 6, 7, 8])
    }
}
