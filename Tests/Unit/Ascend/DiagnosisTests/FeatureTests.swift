// The frames of an error name the feature that was in use.

import Testing

@testable import Diagnosis

@Suite struct FeatureTests {
    private func first(_ lines: [String]) throws -> FailureDiagnosis {
        try #require(LogExplanation([("a", Array(lines.joined(separator: "\n").utf8))]).first)
    }

    private func traceback(_ functions: [String], _ exception: String) -> [String] {
        ["Traceback (most recent call last):"]
            + functions.map { "  File \"/src/sglang/srt/a.py\", line 7, in \($0)" } + [exception]
    }

    @Test func `a frame far from the error still names its feature, and how to avoid it`() throws {
        let functions = ["retract_decode"] + (0..<20).map { "helper\($0)" }
        let found = try first(traceback(functions, "TypeError: odd"))
        #expect(found.context.frames.count == 6)
        #expect(found.context.frames.last == "sglang/srt/a.py:7 in retract_decode")
        #expect(found.known.meaning.contains("KV cache is full"))
        #expect(found.known.remedy.contains("--max-running-requests"))
    }

    @Test func `the callers of an unknown feature are shown, without those of every stack`() throws {
        let found = try first(traceback(["event_loop_normal", "new_thing", "get"], "KeyError: 1"))
        #expect(found.context.frames.dropFirst() == ["sglang/srt/a.py:7 in new_thing"])
    }

    @Test func `a rank that only lost its peer blames no feature`() throws {
        let found = try first(traceback(["draft"], "RuntimeError: Connection closed by peer"))
        #expect(!found.known.remedy.contains("speculative"))
    }

    @Test func `a batch that hangs is told with the frames that py-spy saw`() throws {
        let found = try first([
            "[2026-05-06 07:08:09 TP0] Pyspy dump for PID 7:", "Thread 7 (active): \"MainThread\"",
            "    0xffff01 (libc.so.6)", "    wait (torch/a.py:3)", "    load (hiradix_cache.py:9)",
            "Thread 8 (idle): \"Thread-1\"", "    sleep (b.py:1)",
            "[2026-05-06 07:08:10 TP0] Scheduler watchdog timeout",
        ])
        #expect(found.kind == "watchdog")
        #expect(found.context.frames == ["torch/a.py:3 in wait", "hiradix_cache.py:9 in load"])
    }
}
