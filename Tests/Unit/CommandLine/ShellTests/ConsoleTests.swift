// What a terminal and a pipe get.

import Testing

@testable import CommandSupport
@testable import Shell

@Suite struct ConsoleTests {
    @Test(arguments: [
        ("fits", ["fits"]),
        ("prose goes on two further in", ["prose goes on two", "  further in"]),
        ("  a list as well as prose", ["  a list as well as", "    prose"]),
        ("ready   no (it waits for one)", ["ready   no (it waits", "        for one)"]),
        ("type `glm-agent why a`", ["type", "  `glm-agent why a`"]),
        ("01234567890123456789x", ["01234567890123456789", "  x"]),
        ("\u{1B}[31mred words are as short\u{1B}[0m", ["\u{1B}[31mred words are as", "  short\u{1B}[0m"]),
        ("内存不足内存不足内存不足", ["内存不足内存不足内存", "  不足"]),
    ])
    func `a line breaks between words and continues below its last column`(line: String, lines: [String]) {
        #expect(line.wrapped(to: 20) == lines)
    }

    @Test func `lines are wrapped only for a terminal`() {
        let line = String(repeating: "word ", count: 30) + "end"
        for terminal in [nil, TerminalSize(columns: 80, rows: 24)] {
            let (console, printed) = testConsole(terminal: terminal)
            console.out(line)
            console.complain(line)
            for text in [printed.out, printed.complaints] {
                let lines = text.split(separator: "\n")
                #expect(terminal == nil ? lines.count == 1 : lines.allSatisfy { $0.count <= 80 })
            }
        }
    }

    @Test func `no command for the terminal passes the console`() {
        let (console, _) = testConsole(terminal: TerminalSize(columns: 80, rows: 24))
        #expect(console.harmless("\u{1B}[2J\u{9B}\r\u{1B}[1mx\n") == "\u{FFFD}[2J\u{FFFD} \u{1B}[1mx\n")
    }
}
