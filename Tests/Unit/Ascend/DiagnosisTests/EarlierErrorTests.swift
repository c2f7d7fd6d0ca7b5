// When an earlier error explains a later one: a native library's first reason does, and a survived error does not.

import Base
import Testing

@testable import Diagnosis

private func line(_ time: String, _ text: String) -> String {
    "[2026-05-06 07:\(time) TP0] \(text)"
}
private func batch(_ time: String) -> String { line(time, "Prefill batch, #new-seq: 1") }
private func ready(_ time: String) -> String {
    line(time, "The server is fired up and ready to roll!")
}
private func native(_ time: String, _ text: String) -> String {
    "2026-05-06 07:\(time).100200 ERROR [7-9][SMEM a.cpp:1 Open] \(text)"
}
private func cann(_ time: String, _ text: String) -> String {
    "[ERROR] RUNTIME(7,):2026-05-06-07:\(time).100.200 [a.cc:1] \(text)"
}
private func crash(_ time: String, _ text: String) -> String {
    line(time, "Scheduler hit an exception: Traceback (most recent call last):\n")
        + "  File \"a.py\", line 1, in f\nRuntimeError: \(text)"
}
private func bytes(_ lines: [String]) -> [UInt8] {
    Array((lines.joined(separator: "\n") + "\n").utf8)
}
private func explained(_ logs: [String]...) throws -> FailureDiagnosis {
    try #require(LogExplanation(logs.enumerated().map { ("\($0)", bytes($1)) }).first)
}

@Suite struct NativeErrorTests {
    @Test(
        arguments: [
            native("10:00", "the key is odd"), cann("10:00", "the key is odd"),
            "E0506 07:10:00.100200 7 a.cpp:1] the key is odd",
            "2026-05-06 07:10:00.100200 error 7 pid[7] [BM a.cpp:1] the key is odd",
        ], ["Transfer Engine initialization failed", "could not register"])
    func `the first error of a library explains the general line after it`(first: String, general: String) throws {
        let found = try explained([
            first, native("10:00", "the call failed"), crash("10:01", general),
        ])
        #expect(found.context.origin == first)
        #expect(found.known.meaning.contains("\"the key is odd\""))
        #expect(!found.withoutEngineText.known.meaning.contains("the key is odd"))
    }

    @Test(arguments: [
        [native("10:00", "odd"), crash("10:30", "x")],
        [native("10:00", "odd"), batch("10:01"), crash("10:02", "x")],
        [native("10:00", "odd"), crash("10:00", "NPU out of memory")],
        ["W0506 07:10:00.100200 7 a.cpp:1] an error", crash("10:00", "x")],
    ])
    func `an old error or a warning explains nothing, and a known cause needs no reason`(log: [String]) throws {
        #expect(try explained(log).context.origin == nil)
    }

    @Test
    func `an error of the setup explains failed transfers, unless the engine has served since`() throws {
        let start = [native("01:00", "no mapping"), ready("02:00")]
        let end = [
            batch("20:00"), native("20:01", "no session"), line("20:01", "KVTransferError: 1"),
        ]
        #expect(try explained(start + end).context.origin == start[0])
        #expect(try explained(start + [batch("03:00")] + end).context.origin == end[1])
    }
}

@Suite struct SurvivalTests {
    private let old = cann("05:00", "ret=107030")

    @Test(arguments: [
        (ready("05:01"), "exception"), (batch("05:20"), "exception"),
        (batch("05:02"), "captured-stream"),
        (line("06:00", "\"POST /generate HTTP/1.1\" 200 OK"), "captured-stream"),
    ])
    func `an error explains a crash only if the engine has not worked since`(sign: String, kind: String) throws {
        let rest = [sign, crash("20:00", "x")]
        #expect(try explained([old] + rest).kind == kind)
        #expect(try explained([old], rest).kind == kind)
    }

    @Test func `a survived error is only mentioned if the log does not show why it ends`() {
        let error = line("05:00", "RuntimeError: NPU out of memory. Tried to allocate 2.00 GiB")
        let explanation = LogExplanation([("0", bytes([ready("01:00"), error, batch("20:00"), "Killed"]))])
        #expect(explanation.first == nil)
        #expect(explanation.others.map(\.finding.line) == [error])
    }

    @Test func `an engine can die of an error that it has survived before`() throws {
        let again = cann("05:30", "ret=107030")
        #expect(try explained([old, batch("05:20"), again, crash("05:31", "x")]).line == again)
    }

    @Test func `the batches of other schedulers do not excuse one that has crashed`() throws {
        let log = [crash("05:00", "x"), batch("05:30"), line("05:40", "Broken pipe")]
        #expect(try explained(log).kind == "exception")
    }

    @Test(arguments: [("05:00", false), ("20:00", true)])
    func `an old report of CANN in a new exception is not its cause`(time: String, isCause: Bool) throws {
        let found = try explained([
            ready("06:00"), crash("20:00", "x"),
            "EE9999[PID: 7] 2026-05-06-07:\(time).100.200 (EE9999): no copy",
            "    no copy, result = 107030", "    no event, result = 507011",
        ])
        #expect(found.kind == (isCause ? "captured-stream" : "graph-failed"))
    }

    @Test func `the leader does not blame a kill on an error after which another rank has worked`() throws {
        let always = TimeSpan(earliest: 0, latest: .max / 2)
        var reader = EngineLogReader()
        reader.read(bytes([old, batch("06:00")]), within: always)
        #expect(reader.findings.count == 1 && reader.findingsSinceWork.isEmpty)
        let time = try #require(reader.survivedUntil)
        let end = LogFinding(kind: "process-killed", line: "", time: TimeSpan(earliest: time, latest: time))
        let all = [LogFinding(phase: .ready, survivedUntil: time), end] + reader.findings
        let nodes = ["a", "b", "c"].map { NodeID($0) }
        let findings = all.enumerated().map {
            RankFinding(rank: NodeRank($0), node: nodes[$0], finding: $1, time: $1.time)
        }
        #expect(Diagnoser.diagnose(findings, nodes: nodes)?.kind == "process-killed")
    }
}
