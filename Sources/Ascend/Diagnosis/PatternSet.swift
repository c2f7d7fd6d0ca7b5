// Searches for many texts in one pass. A busy engine logs thousands of lines, and almost none of them matches. So one
// table lookup per byte rules out most positions.

/// A list of literal texts with a value for each. If a line contains several, the first one in the list wins. In a
/// text, ` … ` stands for anything.
struct PatternSet<Value: Sendable>: Sendable {
    private struct Pattern: Sendable {
        let text: [UInt8]
        /// Texts that must follow later in the line, in this order.
        let later: [[UInt8]]
        let index: Int
        let value: Value

        /// Whether the pattern matches at this position. If it ends with a digit, the next byte must not be a digit:
        /// EI0006 does not match EI00061.
        func matches(in line: [UInt8], at start: Int) -> Bool {
            guard line[start...].starts(with: text) else { return false }
            var end = start + text.count
            for part in later {
                let next = (end..<line.count).first { line[$0...].starts(with: part) }
                guard let next else { return false }
                end = next + part.count
            }
            guard let last = (later.last ?? text).last, last.isDigit, end < line.count else {
                return true
            }
            return !line[end].isDigit
        }
    }

    /// The patterns, grouped by their first byte.
    private let byFirst: [[Pattern]]

    init(_ patterns: [(String, Value)]) {
        var byFirst = [[Pattern]](repeating: [], count: 256)
        for (index, (text, value)) in patterns.enumerated() {
            let parts = text.split(separator: " … ").map { Array($0.utf8) }
            guard let start = parts.first, let first = start.first else { continue }
            byFirst[Int(first)].append(
                Pattern(text: start, later: Array(parts.dropFirst()), index: index, value: value))
        }
        self.byFirst = byFirst
    }

    /// The first pattern of the list that occurs in the line.
    func first(in line: [UInt8]) -> (index: Int, value: Value)? {
        var best: Pattern?
        for start in line.indices {
            for pattern in byFirst[Int(line[start])] where pattern.index < (best?.index ?? .max) {
                if pattern.matches(in: line, at: start) { best = pattern }
            }
        }
        return best.map { ($0.index, $0.value) }
    }
}
