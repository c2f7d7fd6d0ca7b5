// A text that is redrawn in place. The output above it stays, and so does the last text when the program ends. Each
// redraw is one write, so the screen does not flicker.

import Base
import EventLoop
import Glibc
import Node
import Shell

/// A part of the terminal that is updated. Without a terminal, the texts are printed one after the other.
final class LiveView {
    private let console: Console
    private var drawn: (lines: Int, columns: Int)?
    /// All lines of the last text, and how many of them are scrolled out at the top.
    private var lines: [String] = []
    private var scrolled = 0

    init(_ console: Console) {
        self.console = console
    }

    /// Replaces the previous text. A line that has scrolled away cannot be replaced, so the text must fit into the
    /// terminal. If it is too high, `brief` is used, then `sorted`, which has its most important lines first. If that
    /// is still too high, empty lines are removed, and the user can scroll through the rest.
    func draw(_ text: String, brief: String? = nil, sorted: String? = nil) {
        guard let terminal = console.terminal else { return console.show(text) }
        let room = max(2, terminal.rows - 1)
        lines = wrap(text, terminal)
        for shorter in [brief, sorted] where lines.count > room {
            if let shorter { lines = wrap(shorter, terminal) }
        }
        if lines.count > room { lines.removeAll(where: \.isEmpty) }
        redraw()
    }

    /// Waits for about this time. The user can scroll meanwhile, if the text is too high.
    /// - Returns: what the user has typed. Without `readsKeys`, keys are read only while the text is too high.
    @discardableResult func wait(_ duration: Duration, readsKeys: Bool = false) -> String {
        let end = currentInstant() + duration
        var typed = ""
        while currentInstant() < end {
            guard readsKeys || lines.count > drawn?.lines ?? 0 else {
                usleep(20_000)
                continue
            }
            let keys = String(decoding: readKeys(), as: UTF8.self)
            if !keys.isEmpty { scroll(by: keys) }
            typed += keys
        }
        return typed
    }

    /// Scrolls by the arrow keys, Page Up and Page Down, as the terminal sends them.
    func scroll(by keys: String) {
        let page = (drawn?.lines ?? 1) - 1
        let distances = ["[A": -1, "OA": -1, "[B": 1, "OB": 1, "[5~": -page, "[6~": page]
        for key in keys.split(separator: "\u{1B}") { scrolled += distances[String(key)] ?? 0 }
        redraw()
    }

    private func redraw() {
        guard let terminal = console.terminal else { return }
        let room = max(2, terminal.rows - 1)
        let hidden = lines.count > room ? lines.count - room + 1 : 0
        scrolled = min(max(0, scrolled), hidden)
        var lines = Array(lines.dropFirst(scrolled).dropLast(hidden - scrolled))
        if hidden > 0 {
            let note =
                "  … \(hidden) more lines: scroll with the arrow keys"
                + (scrolled > 0 ? " (\(scrolled) above)" : "")
            lines += note.wrapped(to: terminal.columns).prefix(1)
        }
        // ECMA-48: move to the first line and clear from there (CPL, ED). If the width of the terminal has changed, the
        // lines may have moved, so the whole screen is cleared (CUP).
        let back =
            switch drawn {
            case nil, (0, _)?: ""
            case (let lines, terminal.columns)?: "\u{1B}[\(lines)F"
            default: "\u{1B}[H"
            }
        // Turn off the terminal's own wrapping (DECAWM), as it may count the width of a character differently.
        let body = lines.text
        console.control("\(back)\u{1B}[J\u{1B}[?7l\(body)\u{1B}[?7h")
        drawn = (lines.count, terminal.columns)
    }

    /// Draws the most complete form of a status that fits.
    func draw(_ status: ClusterStatus, below head: String = "") {
        let whole = StatusView(status: status, screen: console.screen)
        let brief = StatusView(status: status, screen: console.screen, isBrief: true)
        draw(head + whole.text, brief: head + brief.text, sorted: head + brief.sortedText)
    }

    private func wrap(_ text: String, _ terminal: TerminalSize) -> [String] {
        let lines = console.harmless(text).fitted(to: terminal.columns)
        return lines.last == "" ? lines.dropLast() : lines
    }
}
