// CBOR: the examples of RFC 8949, encoding and decoding, and invalid bytes.

import Base
import CBOR
import Testing

@Suite struct CBORTests {
    /// From RFC 8949, appendix A.
    @Test(arguments: [
        ("00", "0"), ("17", "23"), ("1818", "24"), ("18ff", "255"), ("190100", "256"),
        ("1a00010000", "65536"), ("1bffffffffffffffff", "18446744073709551615"),
        ("20", "-1"), ("3863", "-100"), ("3bffffffffffffffff", "-18446744073709551616"),
        ("40", "h''"), ("4401020304", "h'01020304'"), ("60", "\"\""), ("6161", "\"a\""),
        ("62225c", "\"\\\"\\\\\""), ("62c3bc", "\"ü\""), ("63e6b0b4", "\"水\""),
        ("64f0908591", "\"𐅑\""), ("80", "[]"), ("83010203", "[1, 2, 3]"),
        ("8301820203820405", "[1, [2, 3], [4, 5]]"), ("f4", "false"), ("f5", "true"),
        ("f6", "null"),
        (
            "98190102030405060708090a0b0c0d0e0f101112131415161718181819",
            "[1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 23, " + "24, 25]"
        ),
    ])
    func `the examples of RFC 8949 are decoded and encoded`(hex: String, diagnostic: String) throws {
        let value = try CBORValue(decoding: bytes(hex))
        #expect(value.description == diagnostic)
        #expect(hexadecimal(value.encoded) == hex)
    }

    @Test(arguments: [
        ("a0", "a map"), ("c074323031332d30332d32315432303a30343a30305a", "a tag"),
        ("f90000", "a half float"), ("fa47c35000", "a single float"), ("f7", "undefined"),
        ("fb3ff199999999999a", "a double"),
        ("f0", "a simple value"), ("9fff", "an array without a length"),
        ("5f42010243030405ff", "bytes in pieces"), ("7f657374726561646d696e67ff", "text in pieces"),
        ("ff", "a break"), ("1c", "a reserved length"), ("", "nothing"), ("18", "half a number"),
        ("61", "text without its content"), ("6361c3", "text cut short"),
        ("62c328", "text not UTF-8"),
        ("8201", "an array cut short"),
    ])
    func `CBOR features that the protocol does not use are refused`(hex: String, what: String) {
        let error = #expect(throws: CBORError.self, "\(what)") {
            try CBORValue(decoding: bytes(hex))
        }
        guard case .malformed = error else {
            Issue.record("\(what): \(error.map(\.description) ?? "accepted")")
            return
        }
    }

    @Test(arguments: [
        "9bffffffffffffffff", "9b7fffffffffffffff00", "9affffffff00", "9903e800",
        "5bffffffffffffffff", "7b7fffffffffffffff61", "5affffffff00", "82820000",
        "9b0000000100000000",
    ])
    func `a false length is refused before memory is allocated`(hex: String) {
        #expect(throws: CBORError.self) { try CBORValue(decoding: bytes(hex)) }
    }

    @Test func `nesting above the limit is refused`() throws {
        func nested(_ depth: Int) -> [UInt8] {
            [UInt8](repeating: 0x81, count: depth - 1) + [0x80]
        }
        _ = try CBORValue(decoding: nested(CBORReader.depthLimit))
        #expect(throws: CBORError.tooDeep(offset: CBORReader.depthLimit)) {
            try CBORValue(decoding: nested(CBORReader.depthLimit + 1))
        }
        #expect(throws: CBORError.self) { try CBORValue(decoding: nested(1_000_000)) }
    }

    @Test func `values that outgrow the first buffer are written completely`() throws {
        let texts = (0..<40).map { String(repeating: "é", count: $0 * $0) }
        #expect(try [String](decoding: texts.encoded) == texts)
        #expect(try [Int](decoding: Array(0..<2000).encoded) == Array(0..<2000))
    }

    @Test func `bytes after the value are an error`() {
        #expect(throws: CBORError.trailingBytes(count: 2)) {
            try CBORValue(decoding: [0x80, 0x00, 0x00])
        }
    }

    @Test(arguments: UInt64(0)..<20) func `random values are decoded to the same value`(seed: UInt64) throws {
        var generator = SeededGenerator(seed: seed)
        for _ in 0..<100 {
            let value = randomItem(depth: 0, using: &generator)
            #expect(try CBORValue(decoding: value.encoded) == value, "seed \(seed)")
        }
    }

    @Test(arguments: UInt64(0)..<20)
    func `every truncated value is an error, and damaged bytes never crash the decoder`(seed: UInt64) {
        var generator = SeededGenerator(seed: seed)
        for _ in 0..<20 {
            let bytes = randomItem(depth: 0, using: &generator).encoded
            for length in 0..<bytes.count {
                #expect(throws: CBORError.self, "seed \(seed), \(length) of \(hexadecimal(bytes))") {
                    try CBORValue(decoding: Array(bytes[..<length]))
                }
            }
            for _ in 0..<50 {
                var changed = bytes
                let place = Int.random(in: 0..<bytes.count, using: &generator)
                changed[place] = UInt8.random(in: 0...255, using: &generator)
                if let value = try? CBORValue(decoding: changed) {
                    let again = try? CBORValue(decoding: value.encoded).encoded
                    #expect(again == value.encoded, "seed \(seed): \(hexadecimal(changed))")
                }
            }
        }
    }

    private func randomItem(depth: Int, using generator: inout SeededGenerator) -> CBORValue {
        let number = generator.next() >> UInt64.random(in: 0..<64, using: &generator)
        let count = Int.random(in: 0...5, using: &generator)
        switch Int.random(in: 0..<(depth < 5 ? 9 : 6), using: &generator) {
        case 0: return .unsigned(number)
        case 1: return .negative(number)
        case 2:
            return .bytes((0..<count * 7).map { _ in UInt8(truncatingIfNeeded: generator.next()) })
        case 3: return .text(String(repeating: "é水🙂", count: count))
        case 4: return .bool(generator.chance(0.5))
        case 5: return .null
        default:
            return .array((0..<count).map { _ in randomItem(depth: depth + 1, using: &generator) })
        }
    }
}

/// A record whose second version added a field.
private struct Pair: CBORRecord, Equatable {
    var name = "a"
    var added: Int?

    func write(to output: inout CBORWriter) { output.record(name, added) }
}

extension Pair {
    init(fields: inout CBORReader) throws(CBORError) {
        name = try fields.next()
        if !fields.isAtEnd { added = try fields.next() }
    }
}

@Suite struct CBORRecordTests {
    @Test func `records of older and newer versions are read`() throws {
        let older = CBORValue.array([.text("a")])
        let newer = CBORValue.array([.text("a"), .unsigned(7), .array([.null]), .bytes([1])])
        #expect(try [Pair](decoding: [older, newer, older].encoded) == [Pair(), Pair(added: 7), Pair()])
        #expect(try Pair(decoding: Pair().encoded) == Pair())
    }

    @Test func `the limits hold for ignored fields too`() {
        let known = bytes("836161f6")
        #expect(throws: CBORError.self) { try Pair(decoding: known + bytes("62c328")) }
        let deep = known + [UInt8](repeating: 0x81, count: 100_000) + [0]
        #expect(throws: CBORError.self) { try Pair(decoding: deep) }
    }

    @Test(arguments: [Int64.min, -1, 0, 1, Int64.max])
    func `signed numbers are decoded to the same value`(number: Int64) throws {
        #expect(try Int64(decoding: number.encoded) == number)
    }

    @Test func `signed numbers beyond 64 bits are refused`() {
        for value: CBORValue in [.unsigned(1 << 63), .negative(1 << 63), .negative(.max)] {
            #expect(throws: CBORError.self) { try Int64(decoding: value.encoded) }
        }
    }

    @Test func `a counter at its maximum is refused, so that it can always be increased`() throws {
        #expect(try UInt64(decoding: Int64.max.encoded) == UInt64(Int64.max))
        #expect(throws: CBORError.self) { try UInt64(decoding: Bits(1 << 63).encoded) }
        #expect(try Bits(decoding: Bits(.max).encoded).value == .max)
    }

    @Test func `a number that does not fit its type is refused, not truncated`() throws {
        #expect(try UInt16(decoding: Bits(65_535).encoded) == 65_535)
        #expect(throws: CBORError.self) { try UInt16(decoding: Bits(65_536).encoded) }
        #expect(throws: CBORError.self) { try Int(decoding: Int64(-1).encoded) }
    }

    @Test(arguments: [
        ("03", "expected an array at byte 0, found 3"),
        ("81f5", "expected a text at byte 1, found true"),
        ("80", "expected String at byte 1, found the end of the array"),
    ])
    func `errors name the expected value, its position and the value found`(hex: String, text: String) {
        let error = #expect(throws: CBORError.self) { try Pair(decoding: bytes(hex)) }
        #expect(error?.description == text)
    }
}

/// The bytes of a text with lower-case hexadecimal digits.
func bytes(_ hex: String) -> [UInt8] {
    let digits = hex.compactMap(\.hexDigitValue)
    return stride(from: 0, to: digits.count, by: 2).map { UInt8(digits[$0] << 4 | digits[$0 + 1]) }
}
