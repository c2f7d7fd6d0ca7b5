// Removes what clients have sent or got from the log lines of engines and routers. They print requests in too many
// forms for a deny-list. So only known phrases stay, and a marker with its length replaces all other text.
//
// No line depends on another one, because a tail may begin in the middle of a prompt.

import Base

public enum Redaction {
    /// What may stand between two phrases that follow each other.
    private static let separators: Set<UInt8> = Set(" \t,;:.|()[]".utf8)
    /// A few of these stay between known phrases.
    private static let punctuation: Set<UInt8> = separators.union("'\"=/-!{}".utf8)
    private static let punctuationLimit: Int = 4
    private static let indentLimit: Int = 16

    /// What stands in the place of so many bytes.
    public static func marker(bytes: Int) -> String { "<cut:\(bytes)>" }

    /// A progress bar ends its lines with a carriage return. Each of them becomes a line.
    public static func log(_ text: String) -> String {
        text.utf8.split(omittingEmptySubsequences: false) { $0 == 0x0a || $0 == 0x0d }
            .map { line(String(decoding: $0, as: UTF8.self)) }.joined(separator: "\n")
    }

    public static func line(_ text: String) -> String {
        let whole: [UInt8] = LogLine.withoutColours(Array(text.utf8))
        let known: [Bool] = knownBytes(of: whole)
        var shown: [UInt8] = []
        var start: Int = 0
        while start < whole.count {
            let end: Int = known[start...].firstIndex(of: !known[start]) ?? whole.count
            let run: ArraySlice<UInt8> = whole[start..<end]
            shown += known[start] ? Array(run) : replacement(of: run, isWholeLine: run.count == whole.count)
            start = end
        }
        return String(decoding: shown, as: UTF8.self)
    }

    /// For each byte, whether a program has written it.
    private static func knownBytes(of whole: [UInt8]) -> [Bool] {
        let book: PhraseBook = PhraseBook.standard
        let line: [UInt8] = book.beforeRequest(Array(whole.prefix(LogLines.limitBytes)))
        var known: [Bool] = Array(repeating: false, count: whole.count)
        func keep(_ ranges: [Range<Int>]) {
            for index in ranges.joined() { known[index] = true }
        }
        keep(book.codes(in: line))
        keep(book.sampleWords(in: line))
        var follows: Bool = true
        for index in line.indices {
            keep(book.phrases(in: line, at: index, follows: follows))
            follows = known[index] || follows && separators.contains(line[index])
        }
        return known
    }

    /// Indentation and a separator stay, so that `explain` still finds the structure of a traceback.
    private static func replacement(of run: ArraySlice<UInt8>, isWholeLine: Bool) -> [UInt8] {
        let space: UInt8 = UInt8(ascii: " ")
        let signs: Int = run.count { $0 != space }
        if !isWholeLine, run.count <= indentLimit, signs <= punctuationLimit, run.allSatisfy(punctuation.contains) {
            return Array(run)
        }
        let closers: Int = run.startIndex == 0 ? 0 : run.prefix(2).prefix { "]):,.".utf8.contains($0) }.count
        let spaces: Int = run.dropFirst(closers).prefix(indentLimit).prefix { $0 == space }.count
        let before: Int = spaces > 0 ? closers + spaces : 0
        let after: Int = run.count > before && run.last == space ? 1 : 0
        let hidden: Int = run.count - before - after
        return Array(run.prefix(before)) + (hidden > 0 ? Array(marker(bytes: hidden).utf8) : []) + run.suffix(after)
    }
}
