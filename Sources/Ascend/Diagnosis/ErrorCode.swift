// Finds the error codes of CANN in a log line, including codes that are in no table. A code has one of two forms: a
// letter code such as EI0006 or E39999, or a number of six digits. Lines contain other numbers too, so a number counts
// only after a text such as `error code is`.

enum ErrorCode {
    /// Whether it is a letter code such as `EI0006`.
    static func hasLetters(_ code: String) -> Bool { code.first?.isLetter ?? false }

    /// The codes in the line, for example of `ret=507015` and `(EI0006):`.
    static func all(in line: [UInt8]) -> [String] {
        var codes: [String] = []
        var index = 0
        while index < line.count {
            guard line[index].isDigit else {
                index += 1
                continue
            }
            let start = index
            while index < line.count, line[index].isDigit { index += 1 }
            if let code = code(in: line, start..<index) { codes.append(code) }
        }
        return codes
    }

    private static func code(in line: [UInt8], _ digits: Range<Int>) -> String? {
        let next = digits.upperBound < line.count ? line[digits.upperBound] : nil
        switch digits.count {
        case 6:
            // The first digit is the class: 1 wrong use, 2 resources, 5 internal errors.
            let isClass = "125".utf8.contains(line[digits.lowerBound])
            guard isClass, !(next?.isLetter ?? false), isCalledCode(line[..<digits.lowerBound]) else { return nil }
            return String(decoding: line[digits], as: UTF8.self)
        case 4, 5:
            let start = digits.upperBound - 6
            guard start >= 0, line[start] == UInt8(ascii: "E"),
                line[start + 1].isUppercase || digits.count == 5,
                start == 0 || !(line[start - 1].isLetter || line[start - 1].isDigit),
                let next, ":)[".utf8.contains(next)
            else { return nil }
            return String(decoding: line[start..<digits.upperBound], as: UTF8.self)
        default: return nil
        }
    }

    /// Whether the text before a number introduces a code: `error code is `, `ret[`, `errorCode=`.
    private static func isCalledCode(_ text: ArraySlice<UInt8>) -> Bool {
        func trimmed(_ text: ArraySlice<UInt8>) -> ArraySlice<UInt8> {
            text.prefix((text.lastIndex { !" =:[(".utf8.contains($0) } ?? text.startIndex - 1) + 1 - text.startIndex)
        }
        var rest = trimmed(text)
        if rest.suffix(3).elementsEqual(" is".utf8) { rest = trimmed(rest.dropLast(3)) }
        let start = rest.lastIndex { !$0.isLetter }.map { $0 + 1 } ?? rest.startIndex
        let word = String(decoding: rest[start...], as: UTF8.self).lowercased()
        return word.hasSuffix("code") || ["ret", "result", "error", "drverr"].contains(word)
    }
}

extension UInt8 {
    var isDigit: Bool { (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(self) }
    var isUppercase: Bool { (UInt8(ascii: "A")...UInt8(ascii: "Z")).contains(self) }
    var isLetter: Bool {
        isUppercase || (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(self)
    }
}
