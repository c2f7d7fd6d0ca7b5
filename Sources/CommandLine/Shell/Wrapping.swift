// Wraps lines at words if the terminal is too narrow. The continued text is indented to its column, so that tables and
// lists stay readable.

extension String {
    /// The width on a terminal. Styles take no column, and East Asian characters take two.
    public var columns: Int { glyphs.reduce(0) { $0 + $1.columns } }

    /// Splits the text into lines of at most that width.
    public func fitted(to width: Int) -> [String] {
        split(separator: "\n", omittingEmptySubsequences: false).flatMap { String($0).wrapped(to: width) }
    }

    /// Wraps one line.
    /// - Parameters:
    ///   - width: the width of the terminal.
    ///   - place: the indentation of the continued lines. If nil, they begin below the last column of the line.
    /// - Returns: lines of at most that width.
    public func wrapped(to width: Int, under place: Int? = nil) -> [String] {
        var rest = glyphs[...]
        guard rest.fitting(width) < rest.endIndex else { return [self] }
        let indentation = min(place ?? lastColumn(within: width / 2), width - 1)
        var lines: [String] = []
        while !rest.isEmpty {
            let lead = lines.isEmpty ? 0 : indentation
            let end = rest.placeToBreak(within: max(1, width - lead))
            let text = String(rest[..<end].map(\.text))
            lines.append(String(repeating: " ", count: lead) + text.withoutSpacesAtEnd)
            rest = rest[end...].drop(while: \.isSpace)
        }
        return lines
    }

    /// The start of the last text that follows at least two spaces. In a line without columns, two more than the line's
    /// own indentation.
    private func lastColumn(within limit: Int) -> Int {
        var (place, spaces) = (0, 0)
        var (first, last): (Int?, Int?)
        for glyph in glyphs where glyph.columns > 0 {
            if !glyph.isSpace {
                if first == nil {
                    first = place
                } else if spaces > 1, place <= limit {
                    last = place
                }
            }
            spaces = glyph.isSpace ? spaces + 1 : 0
            place += glyph.columns
        }
        return last ?? (first ?? 0) + 2
    }

    fileprivate var withoutSpacesAtEnd: String {
        String(reversed().drop { $0 == " " }.reversed())
    }

    /// The text as the terminal draws it.
    private var glyphs: [Glyph] {
        var glyphs: [Glyph] = []
        var isStyle = false
        for character in self {
            if character == "\u{1B}" { isStyle = true }
            glyphs.append(Glyph(text: character, columns: isStyle ? 0 : character.columns))
            if isStyle, character == "m" { isStyle = false }
        }
        return glyphs
    }
}

private struct Glyph {
    let text: Character
    let columns: Int

    var isSpace: Bool { text == " " }
}

extension ArraySlice<Glyph> {
    /// The end of the part that fits.
    fileprivate func fitting(_ width: Int) -> Int {
        var left = width
        return firstIndex { glyph in
            left -= glyph.columns
            return left < 0
        } ?? endIndex
    }

    /// The end of the last word that fits. A command in backquotes is not split unless it is too long for a line, so
    /// that people can copy it.
    fileprivate func placeToBreak(within width: Int) -> Int {
        let limit = fitting(width)
        guard limit < endIndex else { return endIndex }
        var (outside, inside): (Int?, Int?)
        var (isQuoted, hasText) = (false, false)
        for index in startIndex...limit {
            if self[index].text == "`" { isQuoted.toggle() }
            if self[index].isSpace, hasText {
                inside = index
                if !isQuoted { outside = index }
            }
            hasText = hasText || !self[index].isSpace
        }
        return outside ?? inside ?? Swift.max(limit, startIndex + 1)
    }
}

extension Character {
    /// The width according to Unicode's East Asian Width, as terminals use it.
    fileprivate var columns: Int {
        guard let scalar = unicodeScalars.first?.value, scalar >= 0x1100 else { return 1 }
        let wide: [ClosedRange<UInt32>] = [
            0x1100...0x115F, 0x2E80...0xA4CF, 0xAC00...0xD7A3, 0xF900...0xFAFF, 0xFE30...0xFE6F,
            0xFF00...0xFF60, 0xFFE0...0xFFE6, 0x1F300...0x1FAFF, 0x20000...0x3FFFD,
        ]
        return wide.contains { $0.contains(scalar) } ? 2 : 1
    }
}
