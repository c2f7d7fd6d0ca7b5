// A text that is redrawn in place. The output above it stays, and so does the last text when the program ends. Each
// redraw is one write, so the screen does not flicker.

import Node

/// A part of the terminal that is updated. Without a terminal, the texts are printed one after the other.
final class LiveView {
    private let console: Console
    private var drawn: (lines: Int, columns: Int)?

    init(_ console: Console) {
        self.console = console
    }

    /// Replaces the previous text. A line that has scrolled away cannot be replaced, so the text must fit into the
    /// terminal. If it is too high, `brief` is used, then `sorted`, which has its most important lines first. If that
    /// is still too high, empty lines are removed, and then the end is cut.
    func draw(_ text: String, brief: String? = nil, sorted: String? = nil) {
        guard let terminal = console.terminal else { return console.outRaw(text) }
        let room = max(2, terminal.rows - 1)
        var lines = lines(of: text, terminal)
        for shorter in [brief, sorted] where lines.count > room {
            if let shorter { lines = self.lines(of: shorter, terminal) }
        }
        if lines.count > room { lines.removeAll(where: \.isEmpty) }
        if lines.count > room {
            let note = "  … \(lines.count - room + 1) more lines: a taller terminal shows them"
            lines = Array(lines.prefix(room - 1)) + note.wrapped(to: terminal.columns).prefix(1)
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
        console.outRaw("\(back)\u{1B}[J\u{1B}[?7l\(body)\u{1B}[?7h")
        drawn = (lines.count, terminal.columns)
    }

    /// Draws the most complete form of a status that fits.
    func draw(_ status: ClusterStatus, below head: String = "") {
        let whole = StatusView(status: status, screen: console.screen)
        let brief = StatusView(status: status, screen: console.screen, isBrief: true)
        draw(head + whole.text, brief: head + brief.text, sorted: head + brief.sortedText)
    }

    private func lines(of text: String, _ terminal: TerminalSize) -> [String] {
        let lines = text.fitted(to: terminal.columns)
        return lines.last == "" ? lines.dropLast() : lines
    }
}

@available(*, unavailable) extension LiveView: Sendable {}
