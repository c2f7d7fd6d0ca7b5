// All that is known to come from a program: the texts, codes and samples of faults.yaml, the texts of loading.yaml,
// and phrases.yaml.

import Base
import YAML

/// Each search returns the bytes of a line that may be shown.
struct PhraseBook: Sendable {
    static let standard: PhraseBook = PhraseBook()

    /// Fewer words in a row are common in any text.
    private static let sampleWordCount: Int = 4
    /// The first digits of a numeric code name its class and its module.
    private static let codeFamilyLength: Int = 3

    private let names: CodeNames
    /// By their first byte. The key is nil for those that begin with a slot.
    private let anywhere: [UInt8?: [Phrase]]
    private let following: [UInt8?: [Phrase]]
    private let requestMarks: [[UInt8]]
    private let sampleRuns: Set<ArraySlice<UInt8>>
    private let codeFamilies: Set<Substring>

    private init() {
        let text: String = String(decoding: PackageResources.phrases_yaml, as: UTF8.self)
        let document: YAMLNode? = try? YAMLNode(parsing: text, file: "phrases.yaml")
        func lines(_ name: String) -> [String] {
            guard let list: String = document?[name]?.scalarText else {
                fatalError("the built-in phrases.yaml has no valid list \(name)")
            }
            return list.split(separator: "\n").map(String.init)
        }
        func words(_ lines: [String]) -> Set<String> {
            Set(lines.filter { !$0.hasPrefix("#") }.flatMap { $0.split(separator: " ") }.map(String.init))
        }
        let extracted: [String] = PackageResources.words_txt.split(separator: 0x0a).map {
            String(decoding: $0, as: UTF8.self)
        }
        names = CodeNames(words: words(extracted + lines("words")), packages: words(lines("packages")))
        let kinds: [FailureKind] = FailureKind.all
        let literals: [String] =
            kinds.flatMap(\.fixedTexts) + LoadingReader.texts.map(\.text) + LineShape.texts.map(\.text)
            + lines("requests")
        anywhere = Dictionary(
            grouping: literals.uniqued.map(Phrase.init(literal:)) + lines("anywhere").map { Phrase($0) },
            by: \.firstByte)
        following = Dictionary(grouping: lines("following").map { Phrase($0) }, by: \.firstByte)
        requestMarks = lines("requests").map { Array($0.utf8) }
        sampleRuns = Set(kinds.flatMap(\.samples).flatMap { Self.runs(in: Array($0.utf8)) })
        codeFamilies = Set(kinds.flatMap(\.codes).map { $0.prefix(Self.codeFamilyLength) })
    }

    /// The line up to the place where a request begins. Behind it, even a known phrase is the client's.
    func beforeRequest(_ line: [UInt8]) -> [UInt8] {
        Array(line.prefix(requestMarks.compactMap { line.firstRange(of: $0)?.upperBound }.min() ?? line.count))
    }

    /// The phrases that begin at one position. It `follows` if known text or the start of the line is before it.
    func phrases(in line: [UInt8], at index: Int, follows: Bool) -> [Range<Int>] {
        let beginsWord: Bool = index == 0 || !line[index - 1].isOfIdentifier
        var candidates: [Phrase] = anywhere[line[index]] ?? []
        if beginsWord { candidates += anywhere[nil] ?? [] }
        if follows, beginsWord || !line[index].isOfIdentifier { candidates += following[line[index]] ?? [] }
        if follows, beginsWord { candidates += following[nil] ?? [] }
        return candidates.flatMap { $0.known(in: line, at: index, names: names) }
    }

    /// The error codes of CANN. A client may call any six digits a code, so a number must be of a known family.
    func codes(in line: [UInt8]) -> [Range<Int>] {
        ErrorCode.all(in: line).uniqued
            .filter { ErrorCode.hasLetters($0) || codeFamilies.contains($0.prefix(Self.codeFamilyLength)) }
            .flatMap { line.ranges(of: Array($0.utf8)) }
    }

    /// The places where the line has the same words as a sample of the fault table.
    func sampleWords(in line: [UInt8]) -> [Range<Int>] {
        Self.runs(in: line).filter(sampleRuns.contains).map(\.indices)
    }

    /// Each run of some words, with all that stands between them.
    private static func runs(in line: [UInt8]) -> [ArraySlice<UInt8>] {
        let words: [ArraySlice<UInt8>] = line.split { !$0.isLetter }
        return zip(words, words.dropFirst(sampleWordCount - 1)).map { line[$0.startIndex..<$1.endIndex] }
    }
}

extension FailureKind {
    /// The texts that select this kind or one of its meanings.
    fileprivate var fixedTexts: [String] {
        let selecting: [String] = variants.flatMap(\.conditions).flatMap { condition -> [String] in
            if case .text(let texts) = condition { texts } else { [] }
        }
        return patterns + codes.filter(ErrorCode.hasLetters) + selecting
    }
}
