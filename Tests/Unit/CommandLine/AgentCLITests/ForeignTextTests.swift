// Tests text from logs and other programs in our output. It must stay on its line, must not control the terminal, and
// must not lose its important part.

import Base
import Supervision
@testable import ClusterState
@testable import CommandSupport
@testable import Node
import Testing

@testable import AgentCLI
@testable import ControlAPI
@testable import Doctor
@testable import Shell

@Suite struct ForeignTextTests {
    private let hostile = "one\ntwo\u{1B}[2Jthree\u{9B}31m"
    private let tamed = "one two\u{FFFD}[2Jthree\u{FFFD}31m"

    @Test func `control characters in a table cell or note have no effect`() {
        var table = Table("A", "B")
        table.add(Table.Cell(hostile), "x")
        table.addNote(hostile)
        #expect(Array(table.lines(colour: false).dropFirst()) == ["  \(tamed)  x", "    \(tamed)"])
    }

    @Test func `a status with control characters from a log has the usual number of lines`() {
        var status = StatusSamples.backoff
        let plain = StatusView(status: status, screen: Screen(colour: false, now: StatusSamples.now)).text
        status.groups[0].why = hostile
        status.reasons = [hostile, hostile]
        status.notes = [.init(severity: .error, text: hostile)]
        let text = StatusView(status: status, screen: Screen(colour: false, now: StatusSamples.now)).text
        #expect(!text.contains("\u{1B}") && !text.contains("\u{9B}"))
        // The notes and the reasons, each with an empty line and a title above.
        #expect(
            text.split(separator: "\n", omittingEmptySubsequences: false).count
                == plain.split(separator: "\n", omittingEmptySubsequences: false).count + 7)
        #expect(text.contains("NOT READY BECAUSE\n  \(tamed)\n"))
    }

    @Test func `control characters are also removed from events, reasons and findings`() {
        let event = EventDocument(
            sequence: 1, time: StatusSamples.start, kind: .ended, node: nil, group: nil, generation: nil, text: hostile)
        #expect(EventView().text(of: event).hasSuffix(tamed))
        #expect(text(of: why(.failed, saying: hostile)).contains(": \(tamed)\n"))
        var diagnosis = DoctorReport()
        diagnosis.report(.holders, .error, nil, hostile)
        #expect(DoctorView(doctorReport: diagnosis).text.contains(tamed))
    }

    private func text(of answer: WhyAnswer) -> String {
        WhyView(answer: answer, screen: Screen(colour: false, now: StatusSamples.now), showsEvidence: true).text
    }

    private func why(
        _ state: GroupCondition, saying why: String = "", _ failure: ClusterStatus.Failure? = nil,
        restart: RestartRecord? = nil, ranks: [WhyAnswer.Rank] = []
    ) -> WhyAnswer {
        WhyAnswer(
            group: "a", state: state, generation: 2, why: why, waitsFor: nil, serving: nil,
            nextLaunch: nil, restarts: 0, lastFailure: failure,
            lastRestart: restart.map(RestartSummary.init), ranks: ranks)
    }

    @Test func `a bundle has neither addresses nor secrets, and keeps other text`() {
        let unchanged = "07:08:09 c10::Error #new-token: 12, max_tokens=5 CANN 8.5.1 remote=[127.0.0.1]"
        let table = [
            "192.0.2.1:80 192.0.2.11, 192.0.2.1.": "<address-1>:80 <address-2>, <address-1>.",
            "[2001:db8::7]:80 0A:1b:2c:3d:4e:5f": "[<address-1>]:80 <address-2>",
            "npu7.example is gone": "<address-1> is gone",
            "http://me:word@proxy.example:3128/": "http://<secret>@<address-1>:3128/",
            "api_key='a b', port=1": "api_key=<secret>, port=1",
            "--api-key abcdefgh is abcdefgh": "--api-key <secret> is <secret>",
            "--admin-api-key: abc": "--admin-api-key: <secret>",
            "\"HF_TOKEN\": \"abc\"": "\"HF_TOKEN\": <secret>",
            "Authorization: Bearer abc": "Authorization: Bearer <secret>",
            "\"--api-key\": \"abc\"": "\"--api-key\": \"<secret>",
            "--api-key: {value: abc, after: --port}": "--api-key: <secret>",
            "token=abc X_SK=abc": "token=<secret> X_SK=<secret>",
            "rank_192.0.2.1_60000": "rank_<address-1>_60000",
            unchanged: unchanged,
        ]
        for (text, expected) in table {
            #expect(redacted(text, hosts: ["npu7.example:7600"]) == expected)
        }
    }

    @Test func `a bundle keeps versions that look like addresses`() {
        let versions = ["7.8.0.2.212", "5.10.0-216.0.0.115.oe2203sp4", "110.0.0.1.5"]
        let text = "\(versions[0]) \(versions[1]) 10.0.0.1 10.0.0.2"
        #expect(
            redacted(text, hosts: ["10.0.0.1"], versions: versions)
                == "\(versions[0]) \(versions[1]) <address-1> <address-2>")
    }

    @Test func `why shows the complete lines of the other ranks`() {
        let line = String(repeating: "x", count: 200) + " the reason"
        var failure = StatusSamples.failure
        failure.diagnosis = StatusSamples.diagnosis(others: line)
        #expect(text(of: why(.failed, failure)).contains("    | \(line)\n"))
    }

    @Test func `why shows the last lines of a log if no line of it is known`() {
        var failure = StatusSamples.failure
        failure.logTail = [hostile]
        failure.diagnosis = StatusSamples.diagnosis(kind: "ended", line: "exit code 1")
        let text = text(of: why(.failed, failure))
        #expect(text.contains("(all: glm-agent logs a.g3.r1):\n  | \(tamed)\n"), "\(text)")
    }

    @Test func `why shows the current problems of the ranks before earlier failures`() {
        let rank = WhyAnswer.Rank(rank: 1, node: "node-2", state: .ready, why: hostile)
        let text = text(of: why(.ready, ranks: [rank]))
        #expect(text.hasPrefix("a is ready (generation 2)\nRank 1 on node-2 is ready: \(tamed)\n\nNo gen"), "\(text)")
    }

    @Test(arguments: [GroupCondition.ready, .starting])
    func `why does not explain a failure from before an ordered restart`(state: GroupCondition) {
        var failure = StatusSamples.failure
        failure.diagnosis = StatusSamples.diagnosis()
        let restart = RestartRecord(
            number: 1, group: GroupName("a"), ended: Generation(4), epoch: Epoch(1),
            reason: .restarted,
            isOrdered: true, leader: nil,
            failedAt: nil, detectedAt: StatusSamples.start)
        let text = text(of: why(state, failure, restart: restart))
        #expect(text.contains("last restart: generation 4, restarted by the operator"), "\(text)")
        #expect(!text.contains("What failed first") && !text.contains("OTHER RANKS"), "\(text)")
    }

    @Test(arguments: [
        (GroupCondition.backoff, false, true), (.ready, true, true), (.waiting, false, true),
        (.waiting, true, false), (.degraded, true, false), (.stopped, false, false),
    ])
    func `why explains the last failure only if it is the reason for the current state`(
        state: GroupCondition, hasServed: Bool, isReason: Bool
    ) {
        var failure = StatusSamples.failure
        failure.diagnosis = StatusSamples.diagnosis()
        let restart = RestartRecord(
            number: 1, group: GroupName("a"), ended: Generation(3), epoch: Epoch(1),
            reason: .rankFailed(RankProblem(RankPlace(.master, on: NodeID("a")), .exited, nil)),
            isOrdered: false, leader: nil, failedAt: nil,
            detectedAt: StatusSamples.start, readyAt: hasServed ? StatusSamples.start : nil)
        let text = text(of: why(state, failure, restart: restart))
        #expect(text.contains("What failed first") == isReason, "\(text)")
        #expect(text.contains("Generation 3 ended") == isReason, "\(text)")
    }

    @Test func `without a plan the output has no table and no epoch`() {
        let plan = PlanAnswer(epoch: .none, profile: nil, groups: [], spares: [], explanation: ["nobody leads"])
        #expect(PlanView(plan: plan).text == "no plan yet\nnobody leads\n")
    }

    @Test func `a group that does not serve has no address in the output`() {
        var status = StatusSamples.stopped
        status.groups[0].state = .starting
        status.routers[0].state = .stopped
        let text = StatusView(status: status, screen: Screen(colour: false, now: StatusSamples.now)).text
        #expect(!text.contains("http://"))
        #expect(text.contains("stopped by the operator"))
    }
}
