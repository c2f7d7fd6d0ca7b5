// Logs that are explained without a cluster.

import Base
import Diagnosis
import Testing

@Suite struct LogExplanationTests {
    private func explain(_ logs: String...) -> LogExplanation {
        LogExplanation(logs.enumerated().map { ("\($0).log", Array($1.utf8)) })
    }

    @Test func `the cause is named, even if another rank logs the exception first`() {
        let explanation = explain(
            """
            [2026-05-06 07:10:02 TP1 EP1] Scheduler hit an exception: Traceback (most recent call last):
              File "scheduler.py", line 3100, in run_scheduler_process
            RuntimeError: ACL stream synchronize failed, error code:507034
            [2026-05-06 07:10:02] Received sigquit from a child process. It usually means the child failed.
            """,
            """
            [PID: 4120] 2026-05-06-07:10:03.412.118 Error_Bind_IP_Port(EI0019): Failed to bind the port 60002.
            """)
        #expect(explanation.first?.kind == "EI0019" && explanation.first?.node.name == "1.log")
        #expect(explanation.others.map(\.finding.kind) == ["kernel-timeout"])
        #expect(explanation.consequences == 1)
    }

    @Test func `thousands of consequences are only counted`() {
        let noise = (0..<5000).map { "[2026-05-06 08:\(10 + $0 % 20):09 TP\($0 % 16)] Broken pipe" }
        let log = ["[2026-05-06 08:10:00 TP0] EI0016: tls"] + noise
        let explanation = explain(log.joined(separator: "\n"))
        #expect(explanation.first?.kind == "EI0016")
        #expect(explanation.others.isEmpty && explanation.consequences == 5000)
    }

    @Test func `an error that the engine survived does not explain its end`() {
        let explanation = explain(
            """
            [2026-05-06 07:00:00] ImportError: cannot import an optional module
            [2026-05-06 07:30:00 TP0] EJ0001: [PID: 7] the last process is running
            """)
        #expect(explanation.first?.kind == "EJ0001")
    }

    private static let noMemory = "RuntimeError: Not enough memory. Please try to increase it."
    private static let load = "Load weight begin. avail mem="

    @Test(arguments: [
        ("mem_fraction_static=0.7,\n\(load)9.10 GB\n\(noMemory)", "another process holds"),
        ("mem_fraction_static=0.7,\n\(load)60.8 GB\n\(load)9.10 GB\n\(noMemory)", "is too small"),
        ("\(noMemory) It is mem_fraction_static=0.2.", "is too small"),
        ("EZ9999: a call failed, error code is 507999", "code that glm-agent does not know"),
        ("[rank3]: Traceback (most recent call last):\n[rank3]:   File x\n[rank3]: E: EI0006: late", "no link"),
    ])
    func `the text around an error decides what it means`(log: String, title: String) throws {
        let first = try #require(explain(log).first)
        #expect(FailureKind.named(first.kind, saying: first.line).title.contains(title))
    }

    @Test func `a log without times is read in its order`() {
        let explanation = explain("EI0016: tls\nEI0019: port\nBroken pipe\n")
        #expect(explanation.first?.kind == "EI0016")
    }

    @Test(arguments: ["", "all is well\n"]) func `a log without an error explains nothing`(log: String) {
        #expect(explain(log).first == nil)
    }
}
