// A simple terminal for tests. It converts the output into rows of characters.

/// A screen with the ECMA-48 sequences that a live view uses.
struct ScreenModel {
    private(set) var rows: [[Character]]
    /// The number of characters written beyond the last column. It must stay 0, because a live view does not wrap
    /// lines.
    private(set) var overwritten = 0
    /// The number of lines that scrolled off the top of the screen.
    private(set) var scrolledAway = 0
    private let columns: Int
    private var (row, column) = (0, 0)
    private var wraps = true

    init(columns: Int, rows: Int) {
        self.columns = columns
        self.rows = Array(repeating: [], count: rows)
    }

    /// The visible text without the empty rows at the end.
    var text: String {
        let lines = rows.map { String($0) }
        return lines.prefix((lines.lastIndex { !$0.isEmpty } ?? -1) + 1).joined(separator: "\n")
    }

    mutating func write(_ text: String) {
        var rest = text[...]
        while let character = rest.popFirst() {
            switch character {
            case "\u{1B}":
                let end = rest.firstIndex(where: \.isLetter) ?? rest.startIndex
                obey(rest[end], parameter: String(rest[..<end].dropFirst()))
                rest = rest[end...].dropFirst()
            case "\n": feedLine()
            default: put(character)
            }
        }
    }

    private mutating func put(_ character: Character) {
        if column == columns, wraps { feedLine() }
        if column == columns {
            overwritten += 1
            column -= 1
        }
        while rows[row].count < column { rows[row].append(" ") }
        rows[row].removeSubrange(column...)
        rows[row].append(character)
        column += 1
    }

    private mutating func feedLine() {
        column = 0
        row += 1
        guard row == rows.count else { return }
        row -= 1
        rows.removeFirst()
        rows.append([])
        scrolledAway += 1
    }

    private mutating func obey(_ command: Character, parameter: String) {
        switch (command, parameter) {
        case ("F", _):
            row = max(0, row - (Int(parameter) ?? 1))
            column = 0
        case ("H", _): (row, column) = (0, 0)
        case ("J", _): for index in row..<rows.count { rows[index] = [] }
        case ("l", "?7"): wraps = false
        case ("h", "?7"): wraps = true
        default: break
        }
    }
}
