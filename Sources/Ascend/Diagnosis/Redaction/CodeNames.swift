// Tells the names of files, functions and classes of an engine from those of a client. A prompt may contain a
// traceback, so the place of a name in a line proves nothing. A name counts if all its words occur in public code.

struct CodeNames: Sendable {
    /// `V2` and `int128` are names. More digits are a value.
    private static let digitLimit: Int = 3
    private static let nameLimit: Int = 200

    /// In lower case.
    let words: Set<String>
    let packages: Set<String>

    /// The identifiers at this position with the `.`, `/`, `-` and `::` between them.
    static func name(in line: [UInt8], at start: Int) -> ArraySlice<UInt8> {
        var end: Int = start
        while end < line.count, end - start < nameLimit {
            let joint: Int =
                end == start ? 0 : line[end...].starts(with: "::".utf8) ? 2 : "./-".utf8.contains(line[end]) ? 1 : 0
            guard line[(end + joint)...].first?.isOfIdentifier == true else { break }
            end += joint + 1
        }
        return line[start..<end]
    }

    /// The path of a Python file from its package on. Nil if the package is neither known nor Python's own library.
    func insidePackage(_ path: ArraySlice<UInt8>) -> ArraySlice<UInt8>? {
        guard path.suffix(3).elementsEqual(".py".utf8) else { return nil }
        for folder in path.split(separator: UInt8(ascii: "/")).dropLast().reversed() {
            let name: String = String(decoding: folder, as: UTF8.self)
            if name.hasSuffix("-packages") { return nil }
            if packages.contains(name) { return path[folder.startIndex...] }
            if name.hasPrefix("python3.") { return path[(folder.endIndex + 1)...] }
        }
        return nil
    }

    /// The identifiers of a name that have only known words.
    func known(in name: ArraySlice<UInt8>) -> [Range<Int>] {
        name.split { !$0.isOfIdentifier }.filter(isKnown).flatMap { identifier in
            identifier.split(separator: UInt8(ascii: "_")).contains(where: Self.hasValue)
                ? identifier.split(separator: UInt8(ascii: "_")).filter { !Self.hasValue($0) }.map(\.indices)
                : [identifier.indices]
        }
    }

    private static func hasValue(_ part: ArraySlice<UInt8>) -> Bool { part.count(where: \.isDigit) > digitLimit }

    private func isKnown(_ identifier: ArraySlice<UInt8>) -> Bool {
        let all: [String] = identifier.split { !$0.isLetter }.flatMap(Self.words)
        return !all.isEmpty && all.allSatisfy(words.contains)
    }

    /// `NPUGraphRunner` has `npu`, `graph` and `runner`.
    private static func words(of letters: ArraySlice<UInt8>) -> [String] {
        let starts: [Int] = letters.indices.filter { index in
            guard index > letters.startIndex else { return true }
            let endsCapitals: Bool = index + 1 < letters.endIndex && !letters[index + 1].isUppercase
            return letters[index].isUppercase && (!letters[index - 1].isUppercase || endsCapitals)
        }
        return zip(starts, starts.dropFirst() + [letters.endIndex]).map {
            String(decoding: letters[$0..<$1], as: UTF8.self).lowercased()
        }
    }
}

extension UInt8 {
    var isOfIdentifier: Bool { isLetter || isDigit || self == UInt8(ascii: "_") }
}
