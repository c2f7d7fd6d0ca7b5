// Healthy engines and routers log words of error too. None of them is a failure.

import Testing

@testable import Diagnosis

@Suite struct HealthyLogTests {
    private static let ready = "[2026-05-06 07:09:00] The server is fired up and ready to roll!"
    private static let batch = "[2026-05-06 07:30:00 TP0] Decode batch, #running-req: 1"
    private static let traceback = "Traceback (most recent call last):\n  File \"a.py\", line 1, in f"

    private func first(_ lines: String...) -> String? {
        LogExplanation([("a", Array(lines.joined(separator: "\n").utf8))]).first?.kind
    }

    @Test(arguments: [
        "[2026-05-06 07:10:00] post-warmup freeze_gc failed\n\(traceback)\nTimeoutError: late",
        "Exception in ASGI application\n\(traceback)\nstarlette.requests.ClientDisconnect",
        "[2026-05-06 07:10:00] INFO:     192.0.2.5:1 - \"GET /MemoryError HTTP/1.1\" 404 Not Found",
        "2026-05-06 07:10:00.1 WARN [7-9][SMEM a.cpp:1 Link] the first try failed",
        """
        2026-05-06 07:10:00.1 ERROR [7-9][AccLink a.cpp:1 Accept] Failed to read header from the socket connected \
        from 192.0.2.5:1
        """,
    ])
    func `what a client or an optional step causes is no finding`(text: String) {
        #expect(RecogniserTests.read(text + "\n").isEmpty)
    }

    @Test func `a known fault in a line about a bad request still counts`() {
        #expect(first("[http_server] Error: Too many open files") == "open-files")
    }

    @Test(arguments: ["Failed to find a plugin", "Address already in use", "Connection refused"])
    func `an error after which the engine became ready is no failure`(line: String) {
        #expect(first(line, Self.ready) == nil)
        #expect(first(Self.ready, line) != nil)
    }

    @Test func `an unknown error between batches is a failure only if it repeats`() {
        let line = "[2026-05-06 07:10:00] Failed to do a thing"
        #expect(first(Self.ready, line, Self.batch) == nil)
        #expect(first(Self.ready, line, line, line, Self.batch) == "error-line")
    }

    @Test func `the errors of an ordered shutdown are no failure`() {
        let (signal, end) = ("SIGTERM received.", "\(Self.traceback)\nasyncio.CancelledError")
        #expect(first(Self.ready, signal, end) == nil)
        #expect(first(Self.ready, end, signal) == "child-failed")
        #expect(first(signal, "server_args=ServerArgs()", end) == "child-failed")
    }
}
