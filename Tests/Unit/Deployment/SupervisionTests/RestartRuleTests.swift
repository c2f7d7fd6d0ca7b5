// Tests which rule follows from a series of failed starts.

import Base
import Diagnosis
import Supervision
import Testing

@Suite struct RestartRuleTests {
    private static let (first, second) = (NodeID("node-1"), NodeID("node-2"))
    private static let (mayHeal, ofNode, ofCommand) = (
        kind(.mayHeal), kind(.needsOtherNode), kind(.needsChange)
    )

    private static func kind(_ outlook: FailureKind.Outlook) -> String {
        FailureKind.all.first { $0.role == .cause && $0.outlook == outlook && !$0.samples.isEmpty }?
            .id ?? "the table has no such kind"
    }

    /// The ranks 0 and 1 are on node-1 and node-2. `others` are the ranks that log the same.
    private static func failure(_ kind: String, rank: Int = 1, others: [Int] = []) -> EndCause {
        let time = TimeSpan(earliest: 0, latest: 0)
        let findings = ([rank] + others).map {
            RankFinding(
                rank: NodeRank($0), node: rankPlace($0).node,
                finding: LogFinding(kind: kind, line: "a line", time: time), time: time)
        }
        return EndCause(.crash, diagnosis: Diagnoser.diagnose(findings, nodes: [first, second]))
    }

    @Test(
        arguments: [
            ([], .served),
            ([failure(mayHeal)], .retry(failedStarts: 1, budget: 4)),
            ([failure(mayHeal), failure("exception")], .retry(failedStarts: 2, budget: 4)),
            ([failure(mayHeal), failure(mayHeal)], .noOtherNode(than: second, isRepeated: true)),
            (
                [failure(mayHeal), failure("exception"), failure(mayHeal)],
                .noOtherNode(than: second, isRepeated: true)
            ),
            ([failure(mayHeal), failure(mayHeal, rank: 0)], .repeated),
            (Array(repeating: failure("exception", others: [0]), count: 2), .repeated),
            ([failure(ofNode)], .noOtherNode(than: second, isRepeated: false)),
            ([failure(ofNode, others: [0])], .cannotHeal),
            ([failure(ofCommand)], .cannotHeal),
            (
                Array(repeating: failure("process-killed"), count: 3),
                .retry(failedStarts: 3, budget: 4)
            ),
            (Array(repeating: failure("process-killed"), count: 4), .budgetUsed(failedStarts: 4)),
        ] as [([EndCause], RestartRule)])
    func `the causes of the failed starts decide on the next one`(
        causes: [EndCause], rule: RestartRule
    ) {
        var starts = FailedStarts()
        for cause in causes { starts.add(cause, isEngine: true) }
        #expect(starts.rule(on: [Self.first, Self.second], budget: 4) == rule)
    }

    @Test(arguments: ["child-killed", "node-lost", "agent-away", "not-serving"])
    func `a fault from outside is not the same failure twice`(kind: String) {
        let starts = FailedStarts(count: 2, causes: [Self.failure(kind), Self.failure(kind)])
        #expect(starts.rule(on: [Self.second], budget: 5) == .retry(failedStarts: 2, budget: 5))
    }

    @Test func `a serving group leaves a node only for a repeated fault of that node`() {
        let (ofNode, other) = (Self.failure(Self.ofNode), Self.failure(Self.mayHeal))
        #expect(ofNode.faultyNode(after: ofNode) == Self.second)
        #expect(ofNode.faultyNode(after: other) == nil && other.faultyNode(after: other) == nil)
        #expect(ofNode.faultyNode(after: Self.failure(Self.ofNode, rank: 0)) == nil)
    }

    @Test func `only the budget limits the starts of a router`() {
        var starts = FailedStarts()
        for _ in 1...2 { starts.add(Self.failure(Self.ofCommand), isEngine: false) }
        #expect(starts.rule(on: [Self.first], budget: 3) == .retry(failedStarts: 2, budget: 3))
    }

    @Test func `a better diagnosis changes the rule`() {
        let (old, new) = (Self.failure("process-exited"), Self.failure(Self.ofCommand))
        var starts = FailedStarts(count: 1, causes: [old])
        starts.replace(old, by: new)
        #expect(starts.rule(on: [Self.first], budget: 5) == .cannotHeal)
    }
}
