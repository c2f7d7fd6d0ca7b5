// Tests `glm-agent explain` with error codes, log lines and log files.

import EventLoop
import Testing

@testable import AgentCLI
@testable import CommandSupport
@testable import Shell

@Suite struct ExplainCommandTests {
    @Test(arguments: [
        ("EI0006", "no link to a rank"), ("ei0019", "a host port of HCCL is taken"),
        ("507011", "the execution of a graph failed"), ("npu-memory", "out of memory on the NPU"),
        ("Exception: NPU out of memory. Tried", "out of memory on the NPU"),
        ("error code is 507999", "an error code that glm-agent does not know"),
    ])
    func `a code or a log line is explained with its remedy`(words: String, title: String) {
        let (code, printed) = runLine("explain \(words)")
        #expect(code == .success)
        #expect(printed.out.hasPrefix(title), "\(printed.out)")
        #expect(printed.out.contains("What to do: "))
    }

    @Test func `an unknown word is an error`() {
        let (code, printed) = runLine("explain nonsense")
        #expect(code == .usage && printed.out.isEmpty)
        #expect(printed.complaints.contains("\"nonsense\""))
    }

    @Test func `the logs of several ranks are explained together`() throws {
        let directory = try TemporaryDirectory()
        let (one, other) = ("\(directory.path)/one.log", "\(directory.path)/other.log")
        try Files.replace(
            one, with: Array("[2026-05-06 07:08:09 TP0] ACL stream synchronize failed, error code:507034\n".utf8)
        )
        try Files.replace(other, with: Array("[2026-05-06 07:08:10 TP8] (EI0019): port 60002 is bound\n".utf8))
        let (code, printed) = runLine("explain \(one) \(other)")
        #expect(code == .success)
        #expect(
            printed.out.hasPrefix(
                "What failed first: \(other), rank 8 of the world: a host port of HCCL is taken (EI0019)"
            ),
            "\(printed.out)")
        #expect(runLine("explain --json \(one)").1.out.contains("\"kernel-timeout\""))
    }
}
