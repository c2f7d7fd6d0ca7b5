// A recursive-descent parser for JSON (RFC 8259). The text comes from other nodes and from engines, so a depth limit
// protects the stack.

/// Why a text is not JSON.
public struct JSONError: Error, Hashable, Sendable, CustomStringConvertible {
    /// The byte at which reading stopped, counted from 0.
    public let offset: Int
    public let reason: String

    public var description: String { "not JSON at byte \(offset): \(reason)" }
}

extension JSONValue {
    /// Parses one document. Only white space may follow it.
    /// - Throws: ``JSONError`` with the offset of the first byte that does not fit.
    public init(parsing text: some Sequence<UInt8>) throws(JSONError) {
        var parser = JSONParser(bytes: Array(text))
        self = try parser.document()
    }

    /// Parses one document from a string.
    /// - Throws: ``JSONError`` with the offset of the first byte that does not fit.
    public init(parsing text: String) throws(JSONError) {
        try self.init(parsing: text.utf8)
    }

    /// Passes the members of a large object to `visit` one by one, so that no tree of them is built. With `member`, the
    /// object is that member of the document. It has no members if it is missing.
    public static func visitMembers(
        of text: [UInt8], in member: String? = nil, _ visit: (String, JSONValue) -> Void
    ) throws(JSONError) {
        var parser: JSONParser = JSONParser(bytes: text)
        try parser.members { (parser: inout JSONParser, name: String) throws(JSONError) in
            guard name == member else {
                let value: JSONValue = try parser.value(depth: 1)
                if member == nil { visit(name, value) }
                return
            }
            try parser.members { (parser: inout JSONParser, name: String) throws(JSONError) in
                visit(name, try parser.value(depth: 2))
            }
        }
        try parser.end()
    }
}

private struct JSONParser {
    static let depthLimit = 64
    let bytes: [UInt8]
    var offset = 0

    init(bytes: [UInt8]) {
        self.bytes = bytes
    }

    mutating func document() throws(JSONError) -> JSONValue {
        let value = try self.value(depth: 0)
        try end()
        return value
    }

    mutating func end() throws(JSONError) {
        skipSpace()
        guard offset == bytes.count else { throw failure("text after the end of the document") }
    }

    private func failure(_ reason: String) -> JSONError {
        JSONError(offset: offset, reason: reason)
    }

    private var current: UInt8? { offset < bytes.count ? bytes[offset] : nil }

    private mutating func skipSpace() {
        while let byte = current, byte == 0x20 || byte == 0x0A || byte == 0x09 || byte == 0x0D { offset += 1 }
    }

    private mutating func take(_ character: UnicodeScalar) -> Bool {
        guard current == UInt8(ascii: character) else { return false }
        offset += 1
        return true
    }

    mutating func value(depth: Int) throws(JSONError) -> JSONValue {
        guard depth < Self.depthLimit else { throw failure("nested too deeply") }
        skipSpace()
        switch current.map({ UnicodeScalar($0) }) {
        case "{": return try object(depth: depth)
        case "[": return try array(depth: depth)
        case "\"": return .string(try string())
        case "t": return try literal("true", .bool(true))
        case "f": return try literal("false", .bool(false))
        case "n": return try literal("null", .null)
        case .some: return try number()
        case nil: throw failure("the text ends where a value is expected")
        }
    }

    private mutating func literal(_ text: String, _ value: JSONValue) throws(JSONError) -> JSONValue {
        guard bytes[offset...].starts(with: text.utf8) else { throw failure("expected \(text)") }
        offset += text.utf8.count
        return value
    }

    private mutating func array(depth: Int) throws(JSONError) -> JSONValue {
        offset += 1
        var elements: [JSONValue] = []
        skipSpace()
        if take("]") { return .array([]) }
        while true {
            elements.append(try value(depth: depth + 1))
            skipSpace()
            if take("]") { return .array(elements) }
            guard take(",") else { throw failure("expected , or ] in an array") }
        }
    }

    private mutating func object(depth: Int) throws(JSONError) -> JSONValue {
        var all: [JSONValue.Member] = []
        try members { (parser: inout JSONParser, name: String) throws(JSONError) in
            all.append(JSONValue.Member(name, try parser.value(depth: depth + 1)))
        }
        return .object(all)
    }

    /// Reads an object. `readValue` reads the value that follows each name.
    mutating func members(_ readValue: (inout JSONParser, String) throws(JSONError) -> Void) throws(JSONError) {
        skipSpace()
        guard take("{") else { throw failure("expected an object") }
        skipSpace()
        if take("}") { return }
        while true {
            skipSpace()
            guard current == UInt8(ascii: "\"") else { throw failure("expected a member name") }
            let name = try string()
            skipSpace()
            guard take(":") else { throw failure("expected : after the member name") }
            try readValue(&self, name)
            skipSpace()
            if take("}") { return }
            guard take(",") else { throw failure("expected , or } in an object") }
        }
    }

    private mutating func number() throws(JSONError) -> JSONValue {
        let start = offset
        _ = take("-")
        let whole = offset
        skipDigits()
        guard offset > whole, bytes[whole] != 0x30 || offset == whole + 1 else {
            throw failure("expected a value")
        }
        let wholeEnd = offset
        let isShortInteger: Bool = wholeEnd - whole <= 18 && current.map { $0 != 0x2E && $0 | 0x20 != 0x65 } ?? true
        if isShortInteger {
            var magnitude: Int64 = 0
            for index in whole..<wholeEnd { magnitude = magnitude * 10 + Int64(bytes[index] - 0x30) }
            return .integer(whole > start ? -magnitude : magnitude)
        }
        if take(".") { try digits() }
        if take("e") || take("E") {
            _ = take("+") || take("-")
            try digits()
        }
        let text = String(decoding: bytes[start..<offset], as: UTF8.self)
        if offset == wholeEnd, let integer = Int64(text) { return .integer(integer) }
        guard let number = Double(text), number.isFinite else {
            throw failure("bad number \(text)")
        }
        return .number(number)
    }

    private mutating func skipDigits() {
        while let byte = current, (0x30...0x39).contains(byte) { offset += 1 }
    }

    /// Reads the digits of a fraction or an exponent. At least one digit is required.
    private mutating func digits() throws(JSONError) {
        let start = offset
        skipDigits()
        guard offset > start else { throw failure("expected a digit") }
    }

    private mutating func string() throws(JSONError) -> String {
        offset += 1
        let start: Int = offset
        while let byte = current, (0x20..<0x80).contains(byte), byte != 0x22, byte != 0x5C { offset += 1 }
        // Most strings are ASCII without an escape.
        if take("\"") {
            return bytes.withUnsafeBytes { [offset] in String(decoding: $0[start..<offset - 1], as: UTF8.self) }
        }
        var content: [UInt8] = Array(bytes[start..<offset])
        while let byte = current {
            offset += 1
            switch byte {
            case UInt8(ascii: "\""):
                guard let text = String(validating: content, as: UTF8.self) else {
                    throw failure("a string is not UTF-8")
                }
                return text
            case UInt8(ascii: "\\"): content += Array(try escape().utf8)
            case 0..<0x20: throw failure("a control character in a string")
            default: content.append(byte)
            }
        }
        throw failure("a string has no closing quote")
    }

    private mutating func escape() throws(JSONError) -> String {
        guard let byte = current else { throw failure("a string has no closing quote") }
        offset += 1
        switch Character(UnicodeScalar(byte)) {
        case "\"": return "\""
        case "\\": return "\\"
        case "/": return "/"
        case "b": return "\u{8}"
        case "f": return "\u{c}"
        case "n": return "\n"
        case "r": return "\r"
        case "t": return "\t"
        case "u": return String(Character(try unicodeEscape()))
        default: throw failure("unknown escape")
        }
    }

    private mutating func unicodeEscape() throws(JSONError) -> UnicodeScalar {
        let first = try hexadecimal()
        if let scalar = UnicodeScalar(first) { return scalar }
        guard (0xD800..<0xDC00).contains(first), take("\\"), take("u") else {
            throw failure("half of a surrogate pair")
        }
        let second = try hexadecimal()
        guard (0xDC00..<0xE000).contains(second),
            let scalar = UnicodeScalar(0x10000 + ((first - 0xD800) << 10) + (second - 0xDC00))
        else { throw failure("half of a surrogate pair") }
        return scalar
    }

    private mutating func hexadecimal() throws(JSONError) -> UInt32 {
        var value: UInt32 = 0
        for _ in 0..<4 {
            let digit = current.flatMap { Character(UnicodeScalar($0)).hexDigitValue }
            guard let digit else { throw failure("expected four hexadecimal digits") }
            value = value << 4 + UInt32(digit)
            offset += 1
        }
        return value
    }
}
