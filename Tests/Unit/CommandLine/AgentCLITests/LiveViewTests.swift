// Tests text that replaces earlier text on a terminal, and events in columns.

import Base
import ClusterState
import Node
import Supervision
import Testing

@testable import AgentCLI
@testable import CommandSupport
@testable import ControlAPI
@testable import Shell

@Suite struct LiveViewTests {
    @Test func `a new text replaces only the previous one`() {
        let (console, printed) = testConsole(terminal: TerminalSize(columns: 80, rows: 24))
        let view = LiveView(console)
        console.out("a step")
        view.draw("one\ntwo\n")
        #expect(printed.out == "a step\n\u{1B}[J\u{1B}[?7lone\ntwo\n\u{1B}[?7h")
        printed.out = ""
        view.draw("three\n")
        #expect(printed.out == "\u{1B}[2F\u{1B}[J\u{1B}[?7lthree\n\u{1B}[?7h")
    }

    @Test func `a text that is too high is cut, because it could not be replaced`() {
        let (console, printed) = testConsole(terminal: TerminalSize(columns: 80, rows: 4))
        let view = LiveView(console)
        view.draw("1\n2\n3\n4\n5\n")
        #expect(printed.out.contains("1\n2\n  … 3 more lines: scroll with the arrow keys\n"))
        #expect(!printed.out.contains("4"))
    }

    @Test(arguments: [("[B", "2\n3\n"), ("[6~\u{1B}[6~", "4\n5\n"), ("[A", "1\n2\n")])
    func `keys scroll a high text up to its ends, and the next text keeps the position`(keys: String, shown: String) {
        let (console, printed) = testConsole(terminal: TerminalSize(columns: 80, rows: 4))
        let view = LiveView(console)
        view.draw("a\nb\nc\nd\ne\n")
        view.scroll(by: "\u{1B}" + keys)
        view.draw("1\n2\n3\n4\n5\n")
        #expect(printed.out.contains("\(shown)  … 3 more lines"))
    }

    @Test func `empty lines are removed first if a text is too high`() {
        let (console, printed) = testConsole(terminal: TerminalSize(columns: 80, rows: 4))
        LiveView(console).draw("1\n\n2\n\n3\n")
        #expect(printed.out.contains("1\n2\n3\n"))
    }

    @Test func `the brief form is used if a text is too high`() {
        let (console, printed) = testConsole(terminal: TerminalSize(columns: 80, rows: 4))
        let view = LiveView(console)
        view.draw("1\n2\n3\n", brief: "1\n")
        #expect(printed.out.contains("1\n2\n3\n"))
        printed.out = ""
        view.draw("1\n2\n3\n4\n", brief: "1 and more\n")
        #expect(printed.out.contains("1 and more\n\u{1B}") && !printed.out.contains("2"))
        let status = StatusSamples.recovered
        let texts = [false, true].map { isBrief in
            StatusView(status: status, screen: Screen(colour: false, now: StatusSamples.now), isBrief: isBrief).text
        }
        #expect(texts[0].contains("last failure: ") && !texts[1].contains("last failure: "))
    }

    @Test func `a small terminal first shows one line per group, the worst state first`() throws {
        let size = TerminalSize(columns: 80, rows: 24)
        let (console, printed) = testConsole(terminal: size)
        var status = StatusSamples.backoff
        let reason = "prefill-1 is failed: " + String(repeating: "a long reason ", count: 20)
        status.reasons += Array(repeating: reason, count: 9)
        var failed = status.groups[0]
        (failed.name, failed.state, failed.why) = ("prefill-1", .failed, reason)
        status.groups += [failed]
        let view = StatusView(
            status: status, screen: Screen(colour: false, width: size.columns, now: StatusSamples.now), isBrief: true)
        LiveView(console).draw(view.text, brief: view.text, sorted: view.sortedText)
        let lines = printed.out.split(separator: "\n").map(String.init)
        #expect(lines.count <= 24 && lines.allSatisfy { $0.columns <= 80 }, "\(printed.out)")
        let shown = lines.map { $0.split(separator: " ").first.map(String.init) ?? "" }
        let title = try #require(shown.firstIndex(of: "GROUP"))
        #expect(shown[(title + 1)...].prefix(4) == ["prefill-1", "prefill-0", "decode-0", "router"], "\(printed.out)")
        #expect(shown.contains("GROUPS"), "the details follow: \(printed.out)")
    }

    /// Common sizes of terminals, and a very small one.
    static let sizes = [(80, 24), (200, 60), (132, 43), (40, 12)].map(TerminalSize.init)

    @Test(arguments: StatusSamples.all.map(\.name), sizes)
    func `every status fits the terminal, and each text replaces the previous one`(
        name: String, size: TerminalSize
    ) throws {
        let sample = try #require(StatusSamples.all.first { $0.name == name })
        var screen = ScreenModel(columns: size.columns, rows: size.rows)
        let (console, printed) = testConsole(terminal: size)
        let view = LiveView(console)
        var seen: [String] = []
        for _ in 0..<3 {
            view.draw(
                StatusView(
                    status: sample.status, screen: Screen(colour: true, width: size.columns, now: StatusSamples.now)
                ).text)
            screen.write(printed.out)
            printed.out = ""
            seen.append(screen.text)
        }
        #expect(screen.overwritten == 0 && screen.scrolledAway == 0)
        #expect(seen[0].hasPrefix("serving   ") && seen[2] == seen[0], "\(seen)")
    }

    @Test func `the text is replaced correctly after the terminal has become narrower`() {
        var size = TerminalSize(columns: 20, rows: 5)
        var screen = ScreenModel(columns: 20, rows: 5)
        let console = Console(hasColour: false, size: { _ in size }, write: { text, _ in screen.write(text) })
        let view = LiveView(console)
        view.draw("one\ntwo\n")
        size.columns = 10
        view.draw("three\n")
        #expect(screen.text == "three")
    }

    @Test func `without a terminal the texts follow one another`() {
        let (console, printed) = testConsole()
        let view = LiveView(console)
        view.draw("one\n")
        view.draw("two\n")
        #expect(printed.out == "one\ntwo\n")
    }
}

@Suite struct EventViewTests {
    private func event(_ kind: ClusterEvent.Kind, _ group: String?, _ node: String?, _ text: String, log: [String] = [])
        -> EventDocument
    {
        EventDocument(
            sequence: 1, time: WallTime(millisecondsSinceEpoch: 1_795_547_128_120), kind: kind,
            node: node.map { NodeID($0) }, group: group.map { GroupName($0) },
            generation: group.map { _ in Generation(3) }, text: text, logTail: log)
    }

    @Test func `events are shown in columns, with the last log lines below`() {
        let view = EventView()
        let long = String(repeating: "x", count: 300)
        let lines = [
            event(.deployed, nil, nil, "deployment a"),
            event(.ended, "prefill-0", "node-2", "rank 1 ended", log: ["one", long]),
            event(.settled, "prefill-0", nil, "prefill-0 serves"),
        ]
        .flatMap { view.text(of: $0).split(separator: "\n").map(String.init) }
        #expect(
            lines == [
                "2026-11-24T19:05:28.120Z  deployed                 deployment a",
                "2026-11-24T19:05:28.120Z  ended      prefill-0.g3 node-2  rank 1 ended",
                "      | one", "      | " + String(repeating: "x", count: 159) + "…",
                "2026-11-24T19:05:28.120Z  settled    prefill-0.g3         prefill-0 serves",
            ])
    }
}
