// Tables with columns as wide as their widest cell. Cells may contain text from logs or other processes, so control
// characters are replaced.

import Base
import Shell

/// A table for people.
struct Table {
    /// One cell.
    struct Cell: CustomStringConvertible {
        let text: String
        let style: Style

        init(_ text: String, _ style: Style = .plain) {
            self.text = text.printable
            self.style = style
        }

        var description: String { text }
    }

    private let titles: [String]
    /// The columns with numbers, which are aligned to the right.
    private let numeric: Set<Int>
    private var rows: [Row] = []

    private enum Row {
        case cells([Cell])
        /// A separate line that does not widen any column.
        case note(String)
    }

    /// - Parameter titles: one per column. A `#` at the end, which is not shown, marks a column of numbers.
    init(_ titles: String...) { self.init(titles: titles) }

    init(titles: [String]) {
        self.titles = titles.map { $0.hasSuffix("#") ? String($0.dropLast()) : $0 }
        numeric = Set(titles.indices.filter { titles[$0].hasSuffix("#") })
    }

    /// Adds a row. A value is plain text unless it is a `Cell`. Nil and missing cells are empty.
    mutating func add(_ cells: (any CustomStringConvertible)?...) { add(row: cells) }

    mutating func add(row cells: [(any CustomStringConvertible)?]) {
        invariant(cells.count <= titles.count, "a row of \(cells.count) cells is too wide")
        rows.append(.cells(cells.map { $0 as? Cell ?? Cell($0?.description ?? "") }))
    }

    /// Adds a line about the row above.
    mutating func addNote(_ text: String) {
        rows.append(.note(text.printable))
    }

    /// Formats the table.
    /// - Parameters:
    ///   - colour: whether cells are coloured.
    ///   - width: the width of the terminal; nil for no limit. Columns that do not fit go on additional lines below
    ///     each row.
    /// - Returns: the lines, indented by two columns and without spaces at their ends.
    func lines(colour: Bool, width: Int? = nil) -> [String] {
        let header = titles.map { Cell($0, .heading) }
        let all = [.cells(header)] + rows
        let widths = titles.indices.map { column in
            all.map { row in
                guard case .cells(let cells) = row, column < cells.count else { return 0 }
                return cells[column].text.columns
            }.max() ?? 0
        }
        let parts = parts(of: widths, within: width ?? .max)
        return all.flatMap { row -> [String] in
            switch row {
            case .cells(let cells):
                return parts.flatMap { part in
                    line(of: cells, part, widths: widths, colour: colour, within: width)
                }
            case .note(let text):
                let line = "    \(text)"
                return width.map { line.wrapped(to: $0) } ?? [line]
            }
        }
    }

    /// The columns on one line.
    private struct Part {
        var columns: Range<Int>
        let indentation: Int
    }

    /// Splits the columns into lines. The last column may be wider than the terminal, as it is wrapped, but it must
    /// begin in the left half.
    private func parts(of widths: [Int], within width: Int) -> [Part] {
        var parts = [Part(columns: 0..<0, indentation: 2)]
        var place = 2
        for column in widths.indices {
            let isWrapped = column == widths.count - 1 && place <= width / 2
            if column > 0, place + widths[column] > width, !isWrapped {
                parts.append(Part(columns: column..<column, indentation: 6))
                place = 6
            }
            parts[parts.count - 1].columns = parts[parts.count - 1].columns.lowerBound..<column + 1
            place += widths[column] + 2
        }
        return parts
    }

    /// Empty if all cells of the part are empty.
    private func line(of cells: [Cell], _ part: Part, widths: [Int], colour: Bool, within width: Int?) -> [String] {
        var line = ""
        var (place, end) = (part.indentation, 0)
        for column in part.columns {
            let cell = column < cells.count ? cells[column] : Cell("")
            let size = cell.text.columns
            let begin = place + (numeric.contains(column) ? widths[column] - size : 0)
            place += column == part.columns.last ? 0 : widths[column] + 2
            guard !cell.text.isEmpty else { continue }
            line += String(repeating: " ", count: begin - end)
            line += colour ? cell.style.applied(to: cell.text) : cell.text
            end = begin + size
        }
        guard !line.isEmpty else { return [] }
        return width.map { line.wrapped(to: $0, under: place) } ?? [line]
    }
}
