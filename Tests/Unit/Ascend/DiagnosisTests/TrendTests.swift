// Problems without a word of error: numbers that stay wrong, and the way in which a log ends.

import Testing

@testable import Diagnosis

@Suite struct TrendTests {
    private func explain(_ lines: [String]) -> LogExplanation {
        LogExplanation([("a", Array(lines.joined(separator: "\n").utf8))])
    }

    /// The kind that these numbers show if they are logged a minute apart.
    private func kind(_ numbers: [String]) -> String? {
        let lines = numbers.enumerated().map {
            "[2026-05-06 07:\(10 + $0):00 TP0] Decode batch, \($1)"
        }
        return explain(lines).first?.kind
    }

    private static let healthy =
        "#running-req: 30, token usage: 0.50, accept len: 2.80, accept rate: 0.60, #prealloc-req: 0, "
        + "#transfer-req: 2, #retracted-req: 0, npu graph: True, gen throughput (token/s): 900.00, #queue-req: 0"

    /// What each kind changes in a healthy line. A later number replaces an earlier one of the same name.
    private static let changes = [
        "transfers-stuck": "#running-req: 1, #transfer-req: 29",
        "handshakes-stuck": "#bootstrap-req: 40",
        "admission-stuck": "#running-req: 1, token usage: 0.02, #queue-req: 50",
        "cache-stays-full": "#running-req: 2, token usage: 0.99, #queue-req: 9",
        "drafts-refused": "accept len: 1.00", "drafts-all-accepted": "accept rate: 1.00",
        "graphs-unused": "npu graph: False", "throughput-fell": "gen throughput (token/s): 80.00",
    ]

    @Test(arguments: FailureKind.all.filter(\.isTrend).map(\.id))
    func `a state of the numbers is a finding when it has lasted, and until it ends`(id: String) throws {
        let bad = "\(Self.healthy), \(try #require(Self.changes[id]))"
        #expect(kind([Self.healthy, bad, bad]) == nil)
        #expect(kind([Self.healthy, bad, bad, bad]) == id)
        #expect(kind([Self.healthy, bad, bad, bad, Self.healthy]) == nil)
    }

    @Test func `many transfers are no finding while some of them end`() {
        #expect(kind([20, 22, 21, 23, 22].map { "#running-req: 1, #transfer-req: \($0)" }) == nil)
    }

    @Test func `a burst within one minute is no finding`() {
        let line = "[2026-05-06 07:10:00 TP0] Decode batch, #running-req: 1, #transfer-req: 20"
        #expect(explain([line, line, line, line]).first == nil)
    }

    @Test func `a log without an error tells the rank that is behind, and the line that repeats`() throws {
        let lines =
            ["TP0] Load weight begin", "TP1] Load weight begin", "TP0] Load weight end"]
            + (1...9).map { "TP1] Waiting for lock \($0)" }
        let ending = try #require(explain(lines.map { "[2026-05-06 07:10:00 \($0)" }).endings.first).ending
        #expect(ending.phase == .memory && ending.behind == ["TP1"])
        #expect(ending.lines.last?.count == 9 && ending.lines.last?.text.hasSuffix("lock 9") == true)
    }
}
