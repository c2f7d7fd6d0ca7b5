// Tests the text and JSON output of the status against recorded files. Another check compares the JSON with the schema.

import Doctor
import Base
import ClusterState
import Membership
import Supervision
@testable import CommandSupport
@testable import Node
import GoldenFiles
import Testing

@testable import AgentCLI
@testable import ControlAPI

@Suite struct StatusViewTests {
    @Test(arguments: StatusSamples.all.map(\.name))
    func `the text output of a status is as recorded`(name: String) throws {
        let sample = try #require(StatusSamples.all.first { $0.name == name })
        let view = StatusView(status: sample.status, screen: Screen(colour: false, now: StatusSamples.now))
        expectGolden(view.text, "Tests/Support/Golden/status-\(name).txt")
    }

    @Test func `a spare is marked, a taint has its cause and its end, and a cordon appears once`() {
        var status = StatusSamples.ready
        status.members[0].isSpare = true
        status.members[0].taints = [
            .init(
                cause: .failures, effect: .preferNoSchedule, why: "it crashes",
                until: StatusSamples.now + .seconds(600))
        ]
        status.members[1].cordon = .cordoned
        status.members[1].taints = [.init(cause: .order, effect: .noSchedule, why: "an order")]
        let screen = Screen(colour: false, now: StatusSamples.now)
        let text = StatusView(status: status, screen: screen).text
        #expect(text.contains("alive, spare") && text.contains("alive, cordoned"), "\(text)")
        let note = "avoided for 10 min more: it crashes; to end that: glm-agent uncordon node-1"
        #expect(text.contains(note) && !text.contains("an order"), "\(text)")
    }

    @Test func `a pause is the third line, and does not make the short status longer`() {
        var status = StatusSamples.ready
        let screen = Screen(colour: false, now: StatusSamples.now)
        let rows = StatusView(status: status, screen: screen).sortedText.count { $0.isNewline }
        status.pause = ClusterStatus.Pause(
            since: StatusSamples.now, until: StatusSamples.now + .seconds(600), by: nil, wouldDo: []
        )
        let view = StatusView(status: status, screen: screen)
        for text in [view.text, view.sortedText] {
            let line = text.split(separator: "\n")[2]
            #expect(line.hasPrefix("paused    nothing is repaired for 10 min more"))
        }
        let pausedRows = view.sortedText.count { $0.isNewline }
        #expect(pausedRows == rows)
        #expect(ProblemsAnswer(status).problems.first?.title == "Repairs are paused")
    }

    @Test func `a launch obstacle of several nodes is one line`() {
        var status = StatusSamples.ready
        status.groups[0].gate = ["node-1", "node-2"].map {
            .init(.blocks, .holders, node: NodeID($0), evidence: "held", remedy: "end it")
        }
        #expect(StatusView(status: status).text.contains("check 1: node-1, node-2: held; end it\n"))
    }

    @Test func `only an error among the notes is a problem, and a suspicion is none`() {
        var status = StatusSamples.ready
        for index in status.members.indices { status.members[index].inventory = nil }
        status.members[0].taints = [
            .init(cause: .failures, effect: .preferNoSchedule, why: "it crashes")
        ]
        status.notes = [
            .init(severity: .warning, text: "a clock"), .init(severity: .info, text: "swap"),
        ]
        #expect(ProblemsAnswer(status).text(on: Screen()) == "No problem is known.\n")
        status.notes.append(.init(severity: .error, nodes: ["a", "b"], text: "no engine can start"))
        #expect(
            ProblemsAnswer(status).text(on: Screen(colour: false, now: StatusSamples.now))
                == "error: a, b need an operator\n  no engine can start\n")
    }

    private func answer(_ members: [ClusterStatus.Member]) -> MembersAnswer {
        MembersAnswer(members: members, leader: nil)
    }

    @Test func `the text output of the members is as recorded`() {
        let view = MembersView(
            answer: answer(StatusSamples.ready.members), screen: Screen(colour: false, now: StatusSamples.now))
        expectGolden(view.text, "Tests/Support/Golden/members.txt")
    }

    @Test func `nodes with the same file differences share one line`() {
        let members = [("a", "still the old file"), ("b", nil), ("c", "still the old file")].map {
            ClusterStatus.Member(
                node: $0, address: "10.0.0.1", state: .alive, since: StatusSamples.start, fileDifferences: $1)
        }
        let text = MembersView(answer: answer(members), screen: Screen(colour: false, now: StatusSamples.now)).text
        #expect(text.hasSuffix("\na, c: still the old file\n"), "\(text)")
    }

    /// Protocols/check_status.py checks these files against the schema.
    @Test(arguments: StatusSamples.all.map(\.name))
    func `the JSON output of a status is as recorded`(name: String) throws {
        let sample = try #require(StatusSamples.all.first { $0.name == name })
        expectGolden(sample.status.json.pretty, "Protocols/vectors/status/\(name).json")
        #expect(try ClusterStatus(json: sample.status.json) == sample.status)
    }

    @Test func `the schema has exactly the members of the status`() throws {
        let schema = try JSONValue(parsing: readText("\(repository)/Protocols/status.schema.json"))
        let status = StatusSamples.ready.json
        let definitions = schema["$defs"]
        let pairs: [(JSONValue?, JSONValue?)] = [
            (schema, status),
            (schema["properties"]?["quorum"], status["quorum"]),
            (schema["properties"]?["service"], status["service"]),
            (definitions?["member"], status["members"]?[0]),
            (definitions?["inventory"], status["members"]?[0]?["inventory"]),
            (definitions?["group"], status["groups"]?[0]),
            (definitions?["rank"], status["groups"]?[0]?["ranks"]?[0]),
            (definitions?["router"], status["routers"]?[0]),
            (definitions?["failure"], StatusSamples.recovered.json["groups"]?[0]?["last_failure"]),
        ]
        for (definition, value) in pairs {
            let known = definition?["properties"]?.objectValue?.map(\.name)
            let required = definition?["required"]?.arrayValue?.compactMap(\.stringValue)
            let written = value?.objectValue?.map(\.name)
            #expect(written != nil)
            #expect(known == written)
            #expect(required == written)
            #expect(definition?["additionalProperties"] == false)
        }
    }

    @Test(arguments: [GroupCondition.ready, .degraded])
    func `a group that nobody observes is shown as unwatched`(state: GroupCondition) {
        var group = StatusSamples.ready.groups[0]
        group.state = state
        group.availability = ClusterStatus.Availability(isStale: true)
        #expect(Table.Cell.state(of: group).text == "unwatched")
    }

    @Test func `colour only adds escape sequences`() {
        let status = StatusSamples.backoff
        let plain = StatusView(status: status, screen: Screen(colour: false, now: StatusSamples.now)).text
        let coloured = StatusView(status: status, screen: Screen(colour: true, now: StatusSamples.now)).text
        #expect(!plain.contains("\u{1B}"))
        #expect(coloured.contains("\u{1B}[31mexited\u{1B}[0m"))
        #expect(coloured.replacing(/\u{1B}\[[0-9;]*m/, with: "") == plain)
    }
}
