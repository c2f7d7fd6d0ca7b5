// A text that a program prints, with slots for its values: `error code is {n}`. phrases.yaml explains the slots.

/// Matches at one position of a line, without backtracking.
struct Phrase: Sendable {
    private enum Slot: String, Sendable {
        case number = "n"
        case hex, time, ip, name, call, exception, file, path
    }

    private enum Part: Sendable {
        case text([UInt8])
        case slot(Slot)
        /// The text follows anywhere later in the line. What stands before it is not known.
        case later([UInt8])
    }

    /// The end of a part, and the bytes of it that may be shown.
    private typealias Match = (end: Int, known: [Range<Int>])

    /// Longer numbers are no sizes or counts, and may be accounts.
    private static let digitLimit: Int = 12
    private static let pathLimit: Int = 300
    private static let endings: [String] = [".py", ".c", ".cc", ".cpp", ".h", ".hpp"]

    private let parts: [Part]

    /// A text of the fault table. It has no slots, and ` … ` stands for anything.
    init(literal: String) {
        parts = literal.split(separator: " … ").enumerated().map {
            $0 == 0 ? .text(Array($1.utf8)) : .later(Array($1.utf8))
        }
    }

    /// Braces around anything but the name of a slot are text.
    init(_ template: String) {
        var parts: [Part] = []
        for (index, piece) in template.split(separator: "{", omittingEmptySubsequences: false).enumerated() {
            let name: Substring = piece.prefix { $0 != "}" }
            var text: Substring = index == 0 ? piece : "{" + piece
            if index > 0, name.count < piece.count, let slot: Slot = Slot(rawValue: String(name)) {
                parts.append(.slot(slot))
                text = piece.dropFirst(name.count + 1)
            }
            if !text.isEmpty { parts.append(.text(Array(text.utf8))) }
        }
        self.parts = parts
    }

    /// Nil if the phrase begins with a slot.
    var firstByte: UInt8? {
        if case .text(let text)? = parts.first { text.first } else { nil }
    }

    /// The bytes that may be shown. Empty if the phrase does not begin at this position.
    func known(in line: [UInt8], at start: Int, names: CodeNames) -> [Range<Int>] {
        var whole: Match = (start, [])
        for part in parts {
            guard let next: Match = Self.match(part, in: line, at: whole.end, names: names) else { return [] }
            whole = (next.end, whole.known + next.known)
        }
        return whole.known
    }

    private static func match(_ part: Part, in line: [UInt8], at start: Int, names: CodeNames) -> Match? {
        switch part {
        case .text(let text):
            return line[start...].starts(with: text) ? (start + text.count, [start..<start + text.count]) : nil
        case .later(let text): return line[start...].firstRange(of: text).map { ($0.upperBound, [$0]) }
        case .slot(let slot): return match(slot, in: line, at: start, names: names)
        }
    }

    private static func match(_ slot: Slot, in line: [UInt8], at start: Int, names: CodeNames) -> Match? {
        func value(until end: Int?) -> Match? { end.map { ($0, [start..<$0]) } }
        func name(if fits: (ArraySlice<UInt8>) -> Bool) -> Match? {
            let name: ArraySlice<UInt8> = CodeNames.name(in: line, at: start)
            return !name.isEmpty && fits(name) ? (name.endIndex, names.known(in: name)) : nil
        }
        switch slot {
        case .number:
            let sign: Int = line[start...].first == UInt8(ascii: "-") ? 1 : 0
            let point: Int? = endOfDigits(in: line, at: start + sign)
            return value(until: point.map { endOfDigits(in: line, behindDotAt: $0) ?? $0 })
        case .ip:
            let first: Int? = endOfDigits(in: line, at: start)
            return value(
                until: (0..<3).reduce(first) { end, _ in end.flatMap { endOfDigits(in: line, behindDotAt: $0) } })
        case .hex:
            guard line[start...].starts(with: "0x".utf8) else { return nil }
            let digits: ArraySlice<UInt8> = line[(start + 2)...].prefix { $0.isDigit || "abcdef".utf8.contains($0) }
            return value(until: (1...16).contains(digits.count) ? digits.endIndex : nil)
        case .time:
            var cursor: Cursor = Cursor(line, at: start)
            guard LocalTime(&cursor) != nil else { return nil }
            // MemFabric writes its microseconds as one group.
            return value(until: endOfDigits(in: line, behindDotAt: cursor.index) ?? cursor.index)
        case .name: return name { _ in true }
        case .call: return name { $0.contains(UInt8(ascii: "_")) || $0.dropFirst().contains(where: \.isUppercase) }
        case .exception: return name { LineShape.isCertainException(String(decoding: $0, as: UTF8.self)) }
        case .file: return name { name in endings.contains { name.suffix($0.count).elementsEqual($0.utf8) } }
        case .path:
            let path: ArraySlice<UInt8> = line[start...].prefix(pathLimit).prefix { !" \":".utf8.contains($0) }
            return names.insidePackage(path).map { (path.endIndex, names.known(in: $0)) }
        }
    }

    private static func endOfDigits(in line: [UInt8], at start: Int) -> Int? {
        let count: Int = line[start...].prefix(digitLimit + 1).prefix(while: \.isDigit).count
        return (1...digitLimit).contains(count) ? start + count : nil
    }

    private static func endOfDigits(in line: [UInt8], behindDotAt dot: Int) -> Int? {
        line[dot...].first == UInt8(ascii: ".") ? endOfDigits(in: line, at: dot + 1) : nil
    }
}
