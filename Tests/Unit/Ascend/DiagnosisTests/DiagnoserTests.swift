// Which rank failed first, shown in small examples.

import Base
import Diagnosis
import Testing

@Suite struct DiagnoserTests {
    private static let nodes = (0..<4).map { NodeID("node-\($0 + 1)") }

    /// A finding of a rank, the given number of milliseconds after the start, with the given uncertainty.
    private func said(
        _ rank: Int, _ kind: String, _ milliseconds: Int64, width: Int64 = 0, die: Int? = nil, accused: Accused? = nil
    ) -> RankFinding {
        let time = TimeSpan(
            earliest: 1_000_000_000 + milliseconds * 1000, latest: 1_000_000_000 + (milliseconds + width) * 1000)
        return RankFinding(
            rank: NodeRank(rank), node: Self.nodes[rank],
            finding: LogFinding(kind: kind, line: "\(kind) of \(rank)", time: time, die: die, accused: accused),
            time: time)
    }

    private func judge(_ findings: [RankFinding], addresses: [String: NodeRank] = [:]) -> FailureDiagnosis? {
        let judged = Diagnoser.diagnose(findings, nodes: Self.nodes, addresses: addresses)
        #expect(
            Diagnoser.diagnose(findings.reversed(), nodes: Self.nodes, addresses: addresses)
                == judged, "the order of the reports must not matter")
        return judged
    }

    @Test(arguments: [("transfer-engine", ["error-line of 0"]), ("space", [])])
    func `a cause is shown with the errors before it only if it is a guess`(kind: String, nearby: [String]) {
        #expect(judge([said(0, "error-line", 100), said(0, kind, 200)])?.context.nearby == nearby)
    }

    @Test func `a cause with a reason counts before the failure of the transfer engine`() {
        let judged = judge([said(0, "software", 100), said(0, "transfer-engine", 100)])
        #expect(judged?.kind == "software")
    }

    @Test func `without any finding there is no diagnosis`() {
        #expect(judge([]) == nil)
    }

    @Test func `the cause is named, and the findings of other ranks are its consequences`() {
        let judged = judge([
            said(0, "peer-closed", 400), said(0, "ended", 600), said(2, "npu-memory", 300, die: 5),
            said(2, "child-failed", 310), said(2, "ended", 350), said(1, "peer-closed", 380),
        ])
        #expect(judged?.kind == "npu-memory" && judged?.rank == NodeRank(2) && judged?.die == 5)
        #expect(judged?.tiedRanks == [])
        #expect(judged?.otherFindings.map(\.rank.value) == [1, 0])
        #expect(judged?.otherFindings.map(\.milliseconds) == [80, 100])
        #expect(judged?.summary == "rank 2 on node-3, die 5: out of memory on the NPU: npu-memory of 2")
    }

    @Test func `if all other ranks report consequences, a rank that ended silently failed first`() {
        let judged = judge([
            said(0, "peer-closed", 250), said(0, "ended", 400), said(1, "ended", 200),
            said(2, "stream-timeout", 390), said(2, "ended", 410),
        ])
        #expect(judged?.kind == "ended" && judged?.rank == NodeRank(1))
        #expect(judged?.summary == "")
    }

    @Test func `a rank that ended silently before others reported a lost peer failed first`() {
        let judged = judge([
            said(3, "ended", 100), said(0, "EI0006", 120_000), said(1, "EI0006", 120_100),
        ])
        #expect(judged?.kind == "ended" && judged?.rank == NodeRank(3))
    }

    @Test func `a rank that others blame is named, together with the rank that reported it`() {
        let accused = Accused(worldRanks: [17], nodeRank: 1, die: 1)
        let judged = judge([
            said(0, "EI0015", 100), said(0, "EI0015", 101, accused: accused),
            said(2, "EI0015", 105),
        ])
        #expect(judged?.rank == NodeRank(1) && judged?.node == Self.nodes[1])
        #expect(judged?.die == 1 && judged?.accuser == NodeRank(0))
    }

    @Test func `an address in a log finding is translated to its rank`() {
        let accused = Accused(worldRanks: [], nodeRank: nil, address: "10.0.0.3", die: 4)
        let seen = [said(0, "heartbeat-lost", 100, accused: accused)]
        let known = judge(seen, addresses: ["10.0.0.3": NodeRank(2)])
        #expect(known?.rank == NodeRank(2) && known?.die == 4)
        #expect(judge(seen)?.rank == NodeRank(0), "an address of nobody")
    }

    @Test(arguments: [-1, 4, 99]) func `a blamed rank that does not exist is ignored`(rank: Int) {
        let accused = Accused(worldRanks: [1], nodeRank: rank)
        #expect(judge([said(0, "EI0015", 1, accused: accused)])?.rank == NodeRank(0))
    }

    @Test func `if the times of two findings overlap, the more decisive one comes first`() {
        let judged = judge([
            said(0, "EI0006", 0, width: 999), said(3, "npu-memory", 500, width: 999),
        ])
        #expect(judged?.rank == NodeRank(3) && judged?.tiedRanks == [])
    }

    /// The kind and time in milliseconds of a finding on rank 0 and of one on rank 1, and the rank with the reason.
    @Test(arguments: [
        (("operator-failed", 0), ("EI0006", 300), 1), (("operator-failed", 0), ("EI0019", 4000), 1),
        (("exception", 0), ("EJ0001", 900), 1), (("remote-error", 0), ("die-exception", 2000), 1),
        (("kernel-timeout", 0), ("EI0019", 412), 1), (("exception", 0), ("EI0006", 2000), 0),
        (("exception", 0), ("EI0019", 60_000), 0), (("ended", 0), ("die-exception", 900), 0),
        (("npu-memory", 0), ("EI0016", 900), 0),
    ])
    func `a report that names the reason wins over an exception shortly before it`(
        one: (String, Int), other: (String, Int), first: Int
    ) {
        let judged = judge([said(0, one.0, Int64(one.1)), said(1, other.0, Int64(other.1))])
        #expect(judged?.rank == NodeRank(first), "\(judged?.kind ?? "")")
    }

    @Test func `of several causes that one rank reports together, the first in the table counts`() {
        let judged = judge([
            said(0, "captured-stream", 0, width: 999), said(0, "npu-memory", 400),
        ])
        #expect(judged?.kind == "npu-memory")
    }

    @Test func `if two causes cannot be ordered, the diagnosis names both`() throws {
        let judged = try #require(judge([said(1, "npu-memory", 0, width: 20), said(3, "npu-memory", 10, width: 20)]))
        #expect(judged.rank == NodeRank(1) && judged.tiedRanks == [NodeRank(3)])
        #expect(judged.caveat.contains("rank 3") && judged.caveat.contains("±11 ms"))
    }

    @Test func `findings from long before the failure are ignored`() {
        let old = said(0, "npu-memory", -50 * 60_000)
        let survived = said(1, "exception", -10 * 60_000)
        let judged = judge([
            old, survived, said(1, "ended", 900), said(2, "exception", 0),
            said(2, "ended", 10),
        ])
        #expect(judged?.kind == "exception" && judged?.rank == NodeRank(2))
    }

    @Test(arguments: ["software", "port-in-use"])
    func `a warning from long before the end is no cause of the failure`(kind: String) {
        let judged = judge([
            said(0, kind, -10 * 60_000), said(0, "ended", 900), said(2, "npu-memory", 0),
            said(2, "ended", 10),
        ])
        #expect(judged?.kind == "npu-memory" && judged?.rank == NodeRank(2))
        #expect(judge([said(0, kind, -100), said(0, "ended", 0)])?.kind == kind)
    }

    @Test func `without a cause, the first consequence is reported`() {
        #expect(judge([said(2, "peer-closed", 5), said(1, "peer-closed", 9)])?.rank == NodeRank(2))
    }

    @Test func `the number of consequences in a diagnosis is limited`() {
        let many = (0..<400).map { said($0 % 4, $0 % 2 == 0 ? "peer-closed" : "EI0006", Int64($0)) }
        #expect((judge(many)?.otherFindings.count ?? 99) <= FailureDiagnosis.otherFindingLimit)
    }

    @Test func `extreme times do not crash the diagnosis`() {
        let wild = TimeSpan(earliest: .min, latest: .max)
        let seen = RankFinding(
            rank: .master, node: Self.nodes[0], finding: LogFinding(kind: "EI0006", line: "", time: wild), time: wild)
        let judged = judge([seen, said(1, "ended", 0), said(2, "peer-closed", 3)])
        #expect(judged != nil)
        _ = judged?.caveat
    }
}
