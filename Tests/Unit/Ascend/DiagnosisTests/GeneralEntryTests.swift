// A general entry of the table does not hide what the same line or the next one says.

import Testing

@testable import Diagnosis

@Suite struct GeneralEntryTests {
    private static let traceback = "Traceback (most recent call last):\n  File \"a.py\", line 1, in f"

    /// Each entry of the log gets a prefix, five seconds after the one before.
    private func first(_ entries: String...) throws -> FailureDiagnosis {
        let lines = entries.enumerated().map { "[2026-05-06 07:08:\(10 + 5 * $0) TP0] \($1)\n" }
        return try #require(LogExplanation([("a", Array(lines.joined().utf8))]).first)
    }

    @Test func `a special entry replaces the general one that came before it`() throws {
        let found = try first(
            "KVTransferError: Failed to send", "fine", "fine", "KVTransferError: session 192.0.2.7:9 is not alive")
        #expect(found.kind == "session-barred")
    }

    @Test func `a repetition with other words is shown, and one with other numbers is not`() throws {
        let found = try first("KVTransferError: 1", "KVTransferError: 2", "KVTransferError: new")
        #expect(found.context.message == ["[2026-05-06 07:08:20 TP0] KVTransferError: new"])
    }

    @Test func `an error that is logged and then raised keeps its frames`() throws {
        let text = "Prefill out of memory"
        let found = try first(text, "\(Self.traceback)\nRuntimeError: \(text)")
        #expect(found.context.frames == ["a.py:1 in f"])
    }

    @Test func `the second line of a logged error belongs to it`() throws {
        #expect(try first("Failed to start:\nthe key is old").context.message == ["the key is old"])
    }

    @Test func `the line above a traceback is shown with it, and an earlier unknown one is not`() throws {
        let found = try first("Failed early", "Failed to attach\n\(Self.traceback)\nKeyError: 1")
        #expect(found.context.nearby == ["[2026-05-06 07:08:15 TP0] Failed to attach"])
    }

    @Test func `the status of an answer does not hide the error before it`() throws {
        let found = try first("Failed to do it", "\"POST /x HTTP/1.1\" 500 Internal Server Error")
        #expect(found.line.hasSuffix("Failed to do it"))
    }
}
