// Reads harmless.yaml, which says with which arguments and variables nobody can choose code, files or listeners.
// What neither that file nor a recorded parser knows is not harmless.

import Base
import YAML

/// What glm-agent knows about the effects of arguments and variables.
public struct HarmlessSettings: Sendable {
    /// What a setting belongs to: the arguments of one of three programs, or the environment of the engines.
    public enum Part: String, CaseIterable, Sendable {
        case engine, router, benchmark, variable
    }

    public enum Classification: Sendable {
        case harmless, needsEntry
        /// The setting is harmless if the node allows that path.
        case reads(String)
    }

    /// The values with which a setting is harmless.
    private enum Form: String {
        case never, `switch`, number, word, json, path, text
    }

    private let rows: [Part: [(form: Form, patterns: [String])]]
    /// The names of the settings that keep strangers out.
    public let protections: [String]
    /// The versions of the newest parsers that the file considers.
    public let reviewed: [Version]

    /// The file that is built into the program.
    public static let known: HarmlessSettings = {
        do {
            return try Self(String(decoding: PackageResources.harmless_yaml, as: UTF8.self))
        } catch {
            fatalError("the built-in harmless.yaml is invalid: \(error)")
        }
    }()

    private init(_ text: String) throws(ConfigurationError) {
        let log = DiagnosticLog()
        let document = YAMLReader(try YAMLNode(parsing: text, file: "harmless.yaml"), log: log)
        let fields = document.fields(["reviewed", "protections"] + Part.allCases.map(\.rawValue))
        protections = fields?.required("protections")?.words ?? []
        reviewed = (fields?.required("reviewed")?.entries(of: "versions") ?? []).map {
            Version(known: $0.value.string() ?? "")
        }
        var rows: [Part: [(form: Form, patterns: [String])]] = [:]
        for part in Part.allCases {
            let list = fields?.required(part.rawValue)?.list(of: "rows") ?? []
            for (name, reader) in list.flatMap({ $0.entries(of: "forms") ?? [] }) {
                guard let form = Form(rawValue: name) else {
                    reader.report("unknown form")
                    continue
                }
                rows[part, default: []].append((form, reader.words))
            }
        }
        self.rows = try log.result(rows)
    }

    /// Judges a setting. A flag must be harmless as every argument that one of the parsers may take it for.
    public func classification(of name: String, _ values: [String], in part: Part) -> Classification {
        let grammars: [Part: [CommandGrammar]] = [
            .engine: CommandGrammar.engines, .router: CommandGrammar.routers,
        ]
        let meanings = (grammars[part] ?? []).flatMap { $0.candidates(for: name) }
        // `sglang serve` takes a surplus value for the model.
        guard values.count <= 1 || meanings.contains(where: \.takesList),
            !values.contains(where: { $0.hasPrefix("-") && !$0.isNumeric })
        else { return .needsEntry }
        let choices = meanings.flatMap(\.values)
        var forms = meanings.map { meaning -> Form in
            if let form = form(of: meaning.names, values, in: part) { return form }
            if meaning.count == "nothing" { return .switch }
            if meaning.type != "text" { return .number }
            return !meaning.values.isEmpty && values.allSatisfy(choices.contains) ? .text : .never
        }
        if forms.isEmpty { forms = [form(of: [name], values, in: part) ?? .never] }
        guard forms.allSatisfy({ Self.fit(values, $0) }) else { return .needsEntry }
        return forms.contains(.path) ? .reads(values[0]) : .harmless
    }

    private func form(of names: [String], _ values: [String], in part: Part) -> Form? {
        let value = values.joined(separator: ",")
        return rows[part]?.first { row in
            row.patterns.contains { pattern in
                names.contains { pattern == "\($0)=\(value)" || $0.matches(pattern: pattern) }
            }
        }?.form
    }

    private static func fit(_ values: [String], _ form: Form) -> Bool {
        // These placeholders become numbers and the name of an interface.
        let samples = [
            "rank": "0", "nodes": "1", "group_index": "0", "devices": "0", "interface": "lo",
        ]
        let words = values.map { Template($0).expanded(samples) }
        return switch form {
        case .never: false
        case .switch: values.isEmpty
        case .number:
            words.allSatisfy { $0.isNumeric || ["true", "false"].contains($0.lowercased()) }
        case .word: words.joined().allSatisfy { $0.isNameCharacter || " .,:;+-=^".contains($0) }
        case .json:
            values.allSatisfy {
                $0.hasPrefix("{") && Template($0).placeholders.isEmpty
                    && (try? JSONValue(parsing: $0))?.hasText == false
            }
        case .path: values.count == 1 && values[0].hasPrefix("/")
        case .text: true
        }
    }
}

extension String {
    /// Whether this is a number such as `-1`, `0.8` or `128k`, or several with commas between them.
    fileprivate var isNumeric: Bool {
        split(separator: ",").allSatisfy {
            Double(String($0.filter { !"_kKMGTi".contains($0) })) != nil
        } || self == "inf"
    }

    fileprivate func matches(pattern: String) -> Bool {
        switch (pattern.hasPrefix("*"), pattern.hasSuffix("*")) {
        case (true, true): contains(pattern.dropFirst().dropLast())
        case (true, false): hasSuffix(String(pattern.dropFirst()))
        case (false, true): hasPrefix(String(pattern.dropLast()))
        case (false, false): self == pattern
        }
    }
}

extension JSONValue {
    /// Whether any value is a text. A text can name a file or a module, however it is escaped.
    fileprivate var hasText: Bool {
        switch self {
        case .string: true
        case .array(let elements): elements.contains(where: \.hasText)
        case .object(let members): members.contains(where: \.value.hasText)
        default: false
        }
    }
}
