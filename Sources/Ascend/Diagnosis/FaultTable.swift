// Reads faults.yaml, and finds the kind of a log line in it.

import Base
import YAML

/// All kinds of failures. A log line belongs to the first kind with a matching text or code.
public struct FaultTable: Sendable {
    /// The table that is built into the program.
    public static let standard = FaultTable(String(decoding: PackageResources.faults_yaml, as: UTF8.self))

    public let kinds: [FailureKind]
    /// The mistakes in the file. A kind with a mistake is left out.
    public let mistakes: [String]

    private let places: [String: Int]
    private let codes: [String: Int]
    private let patterns: PatternSet<Int>
    private let features: PatternSet<Int>
    private let unknownCode: Int?

    public init(_ text: String) {
        let log = DiagnosticLog()
        do throws(ConfigurationError) {
            let document = YAMLReader(try YAMLNode(parsing: text, file: "faults.yaml"), log: log)
            kinds = (document.entries(of: "faults") ?? []).reduce(into: []) { kinds, entry in
                if let kind = FailureKind(entry.0, entry.1, after: kinds) { kinds.append(kind) }
            }
            mistakes = log.diagnostics.map(\.description)
        } catch {
            kinds = []
            mistakes = error.diagnostics.map(\.description)
        }
        places = Dictionary(kinds.enumerated().map { ($1.id, $0) }, uniquingKeysWith: { first, _ in first })
        codes = Dictionary(
            kinds.enumerated().flatMap { place, kind in kind.codes.map { ($0, place) } },
            uniquingKeysWith: { first, _ in first })
        patterns = PatternSet(
            kinds.enumerated().flatMap { place, kind in
                (kind.patterns + kind.codes.filter(ErrorCode.hasLetters)).map { ($0, place) }
            })
        features = PatternSet(kinds.enumerated().flatMap { place, kind in kind.frameMarks.map { ($0, place) } })
        unknownCode = places["unknown-code"]
    }

    func kind(named id: String) -> FailureKind? { places[id].map { kinds[$0] } }
    func kind(withCode code: String) -> FailureKind? { codes[code].map { kinds[$0] } }

    /// The kind of a log line. Nil if the line reports no problem.
    func kind(of line: [UInt8]) -> FailureKind? {
        let code = ErrorCode.all(in: line).compactMap { codes[$0] ?? unknownCode }.min()
        let place = [patterns.first(in: line)?.value, code].compactMap { $0 }.min()
        return place.map { kinds[$0] }
    }

    /// The feature to which the code of a frame belongs.
    func feature(of frame: String) -> FailureKind? {
        features.first(in: Array(frame.utf8)).map { kinds[$0.value] }
    }

    /// The place of a kind in the table. If one rank reports several causes at the same time, the first one counts.
    func place(of id: String) -> Int { places[id] ?? kinds.count }
}

// MARK: - Reading

extension FailureKind {
    private static let fields = [
        "title", "role", "survives", "alive", "raised", "waits", "announces", "like", "meaning",
        "remedy", "guess", "outlook", "host", "codes", "finds", "samples", "source", "variants",
        "frames", "trends", "software", "cancels", "library",
    ]

    fileprivate init?(_ id: String, _ reader: YAMLReader, after earlier: [FailureKind]) {
        guard let fields = reader.fields(Self.fields) else { return nil }
        let like = fields["like"]?.choice(of: earlier.map(\.id))
        let model = earlier.first { $0.id == like }
        guard let title = fields.required("title")?.string(),
            let role = fields.required("role")?.choice(of: Role.allCases.map(\.rawValue)),
            let meaning = model?.meaning ?? fields.required("meaning")?.string(),
            let remedy = model?.remedy ?? fields.required("remedy")?.string(),
            let source = fields.required("source")?.string()
        else { return nil }
        func flag(_ name: String) -> Bool { fields[name]?.boolean() ?? false }
        self.init(id: id, title: title, role: Role(rawValue: role) ?? .unknown, meaning: meaning, remedy: remedy)
        self.source = source
        outlook = fields["outlook"]?.outlook ?? .mayHeal
        codes = (fields["codes"]?.string() ?? "").split(separator: " ").map(String.init)
        patterns = fields["finds"]?.lines ?? []
        frameMarks = fields["frames"]?.lines ?? []
        let states = fields["trends"]?.lines ?? []
        trends = states.compactMap(Trend.init)
        if trends.count < states.count {
            reader.report("expected \"NAME < BOUND\", \"NAME > BOUND\" or \"NAME never falls\" in trends")
        }
        samples = fields["samples"]?.lines ?? []
        isSurvivable = flag("survives") || isGeneral
        (isSeenAlive, needsException) = (flag("alive"), flag("raised"))
        (isWait, announces) = (flag("waits"), flag("announces"))
        isOfSoftware = flag("software")
        followsCancel = flag("cancels")
        isOfLibrary = flag("library")
        isGuess = model?.isGuess ?? flag("guess")
        hostFacts =
            model?.hostFacts ?? fields["host"]?.list(of: "facts")?.compactMap {
                $0.choice(of: Fact.allCases.map(\.rawValue))
            } ?? []
        variants = model?.variants ?? fields["variants"]?.list(of: "variants")?.compactMap(Variant.init) ?? []
    }
}

extension FailureKind.Variant {
    fileprivate init?(_ reader: YAMLReader) {
        guard
            let fields = reader.fields(["when", "title", "meaning", "remedy", "guess", "outlook"]),
            let texts = fields.required("when")?.string()?.split(separator: " & "),
            let meaning = fields.required("meaning")?.string(),
            let remedy = fields.required("remedy")?.string()
        else { return nil }
        let conditions = texts.compactMap(FailureKind.Condition.init)
        guard conditions.count == texts.count else {
            let names = LogNumber.allCases.map(\.rawValue).joined(separator: ", ")
            reader.report(
                "expected \"text = A | B\", \"phase = A | B\" or \"NUMBER = FROM-TO\", where NUMBER is one of \(names)"
            )
            return nil
        }
        self.init(
            conditions: conditions, title: fields["title"]?.string(), meaning: meaning,
            remedy: remedy,
            outlook: fields["outlook"]?.outlook ?? .mayHeal,
            isGuess: fields["guess"]?.boolean() ?? false)
    }
}

extension FailureKind.Condition {
    fileprivate init?(_ text: Substring) {
        let sides = text.split(separator: " = ", maxSplits: 1)
        guard sides.count == 2 else { return nil }
        let values = sides[1].split(separator: " | ")
        let phases = values.compactMap { LoadingProgress.Phase(rawValue: String($0)) }
        let ranges = values.compactMap(Self.range)
        if sides[0] == "text" {
            self = .text(values.map(String.init))
        } else if sides[0] == "phase", phases.count == values.count {
            self = .phase(phases)
        } else if let number = LogNumber(rawValue: String(sides[0])), ranges.count == values.count {
            self = .number(number, ranges)
        } else {
            return nil
        }
    }

    /// Reads `0.3-1` or `7`.
    private static func range(_ text: Substring) -> ClosedRange<Double>? {
        let bounds = text.split(separator: "-").compactMap { Double($0) }
        guard let first = bounds.first, let last = bounds.last, first <= last else { return nil }
        return first...last
    }
}

extension YAMLReader {
    fileprivate var outlook: FailureKind.Outlook? {
        choice(of: FailureKind.Outlook.allCases.map(\.rawValue)).flatMap(FailureKind.Outlook.init)
    }

    /// The lines of a text.
    fileprivate var lines: [String] {
        (string() ?? "").split(separator: "\n").map(String.init)
    }
}
