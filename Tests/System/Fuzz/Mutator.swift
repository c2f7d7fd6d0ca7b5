// Changes an input so that it is probably still well-formed. Random bytes seldom pass a decoder, and most faults are in
// the code behind it.

import Base
import CBOR

struct Mutator {
    private var random: SeededGenerator

    init(seed: UInt64) { random = SeededGenerator(seed: seed) }

    /// Changes one value if the bytes are CBOR, and one piece of text otherwise.
    mutating func changed(_ bytes: [UInt8]) -> [UInt8] {
        guard case .array(let values)? = try? CBORValue(decoding: bytes) else {
            return changed(text: bytes)
        }
        return changed(CBORValue.array(values), among: values.flatMap(Self.parts)).encoded
    }

    private mutating func number(below limit: Int) -> Int {
        Int.random(in: 0..<max(1, limit), using: &random)
    }

    private mutating func one<Value>(of values: [Value]) -> Value {
        values[number(below: values.count)]
    }

    private static let limits: [UInt64] = [
        0, 1, 2, 3, 64, 65_535, 65_536, 1 << 31 - 1, 1 << 32, 9_223_372_036_900, 1 << 62 - 1,
        1 << 63 - 1, .max,
    ]

    private static let words =
        limits.map(String.init) + [
            "-1", "-9223372036854775808", "1e308", "1e-308", "nan", "inf", "", "null", "true", "[]",
            "{}", "\"\"", "\0", "\u{301}", "\u{600}", "\r\n", "\n", " ", "|", "{store}", "{nope}",
            "$A$A", "../",
        ]

    private mutating func changed(text: [UInt8]) -> [UInt8] {
        var text = text
        var lines = text.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
        let (place, line) = (number(below: text.count), number(below: lines.count))
        let isDigit = { (byte: UInt8) in (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte) }
        switch number(below: 8) {
        case 0: lines.remove(at: line)
        case 1: lines.insert(one(of: lines), at: line)
        case 2: lines[line] = lines[line].prefix(number(below: lines[line].count))
        case 3:
            let piece = Array(text[place...].prefix(1 + number(below: 12)))
            text.insert(contentsOf: repeatElement(piece, count: one(of: [1, 2, 70])).joined(), at: place)
            return text
        case let kind:
            // Replaces the next number, or the next word.
            let isPart = { (byte: UInt8) in isDigit(byte) || kind == 4 && byte >= 0x41 }
            let start = text[place...].firstIndex(where: isPart) ?? place
            let end = text[start...].firstIndex { !isPart($0) } ?? text.endIndex
            let first = text[..<start].lastIndex { !isPart($0) }.map { $0 + 1 } ?? 0
            text.replaceSubrange(first..<end, with: one(of: Self.words).utf8)
            return text
        }
        return Array(lines.joined(separator: [UInt8(ascii: "\n")]))
    }

    private static func parts(of value: CBORValue) -> [CBORValue] {
        guard case .array(let values) = value else { return [value] }
        return [value] + values.flatMap(parts)
    }

    /// `others` are values of the same input, which may take the place of this one.
    private mutating func changed(_ value: CBORValue, among others: [CBORValue]) -> CBORValue {
        if number(below: 40) == 0 { return one(of: others + [.null]) }
        switch value {
        case .unsigned(let number):
            return one(of: [
                .unsigned(number &+ 1), .unsigned(number &- 1), .unsigned(one(of: Self.limits)),
                .unsigned(one(of: Self.limits)), .negative(one(of: Self.limits)),
            ])
        case .negative, .null: return one(of: others + Self.limits.map(CBORValue.unsigned))
        case .bool(let flag): return .bool(!flag)
        case .bytes(let bytes): return .bytes(changed(bytes))
        case .text(let text):
            let new = String(decoding: changed(text: Array(text.utf8)), as: UTF8.self)
            let texts = others.filter { if case .text = $0 { true } else { false } }
            return one(of: [.text(new), one(of: texts + [.text("")])])
        case .array(var values):
            guard !values.isEmpty else { return .array([one(of: others + [.null])]) }
            // A larger element is chosen more often, so that deep values are reached.
            let candidates = [number(below: values.count), number(below: values.count)]
            let sizes = candidates.map { values[$0].encoded.count }
            let index = candidates[sizes[0] >= sizes[1] ? 0 : 1]
            switch number(below: 24) {
            case 0: values.remove(at: index)
            case 1: values.insert(values[index], at: number(below: values.count))
            case 2: values = []
            default: values[index] = changed(values[index], among: others)
            }
            return .array(values)
        }
    }
}
