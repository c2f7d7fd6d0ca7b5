// Real child processes: their output, their exit code and their time limit.

import Ascend
import Base
import EventLoop
import Glibc
import Testing

@testable import Host

@Suite(.serialized)
struct CommandRunnerTests {
    private func run(_ script: String, within limit: Duration = timeout) throws -> Result<CommandResult, Gap> {
        let loop = try Loop()
        let runner = CommandRunner(loop, root: HostRoot(), environment: ["PATH": "/usr/bin:/bin", "WORD": "ß"])
        var answer: Result<CommandResult, Gap>?
        runner.run("/bin/sh", ["-c", script], within: limit) { answer = $0 }
        #expect(answer == nil, "it was answered before it was asked")
        #expect(loop.run(within: timeout) { answer != nil })
        return try #require(answer)
    }

    @Test func `a command returns its output, its errors and its exit code`() throws {
        let result = try run("echo $WORD $LC_ALL; echo to the other >&2; exit 3").get()
        #expect(result.text == "ß C\nto the other\n")
        #expect(result.exit == .exited(code: 3))
    }

    @Test func `a command that hangs is ended together with its child processes`() throws {
        let marker = "4\(getpid())"
        let result = try run("sleep \(marker) & sleep \(marker)", within: .milliseconds(200))
        guard case .failure(let gap) = result else {
            Issue.record("a sleep of hours ended")
            return
        }
        #expect(gap.kind == .timedOut)
        #expect(gap.detail.contains("0.2 s"))
        let loop = try Loop()
        let areGone = loop.run(within: timeout) {
            !ProcessTable().entries.contains { !$0.hasEnded && $0.commandLine == "sleep \(marker)" }
        }
        #expect(areGone)
    }

    @Test func `a closed loop releases the completion of a running command`() throws {
        let loop = try Loop()
        weak var released: CommandRunner?
        do {
            let runner = CommandRunner(loop, root: HostRoot(), environment: [:])
            released = runner
            runner.run("/bin/true", [], within: timeout) { _ in withExtendedLifetime(runner) {} }
        }
        #expect(released != nil)
        loop.close()
        #expect(released == nil)
    }

    @Test func `a command with endless output is ended`() throws {
        let result = try run("yes")
        guard case .failure(let gap) = result else {
            Issue.record("yes ended")
            return
        }
        #expect(gap.kind == .unreadable)
    }

    @Test func `a missing program is reported as not installed`() throws {
        let loop = try Loop()
        let runner = CommandRunner(loop, root: HostRoot(), environment: ["PATH": "/usr/bin:/bin"])
        #expect(runner.find("sh") == "/usr/bin/sh")
        #expect(runner.find("no-such-tool", orAt: ["/no/such/place"]) == nil)
        #expect(runner.find("no-such-tool", orAt: ["/bin/cat"]) == "/bin/cat")
        var answer: Result<CommandResult, Gap>?
        runner.run("/no/such/tool", [], within: .seconds(1)) { answer = $0 }
        loop.run()
        guard case .failure(let gap) = answer else {
            Issue.record("a tool that is not there ran")
            return
        }
        #expect(gap.kind == .notInstalled)
    }
}
