// Placeholders in a profile. `{name}` stands for a value that only the plan knows. Braces around other text, as in JSON
// values, are ordinary characters.

public import Base

public struct Template: Hashable, Sendable {
    /// The original text.
    public let text: String

    public init(_ text: String) {
        self.text = text
    }

    /// The names of the placeholders, in text order.
    public var placeholders: [String] { names.map(String.init) }

    /// The role of the router's workers that the text names. Nil if it names none.
    public var workerRole: Role? {
        let names = placeholders
        if names.contains("bootstrap_port") { return .prefill }
        return Role.allCases.first { names.contains("\($0.rawValue)_url") }
    }

    /// The text with all placeholders replaced. A placeholder without a value stays as it is written.
    public func expanded(_ values: [String: String]) -> String {
        var (result, start) = ("", text.startIndex)
        for name in names {
            guard let value = values[String(name)] else { continue }
            result += text[start..<text.utf8.index(before: name.startIndex)] + value
            start = text.utf8.index(after: name.endIndex)
        }
        return start == text.startIndex ? text : result + text[start...]
    }

    /// Each decision expands many templates, and bytes are much faster than characters.
    private var names: [Substring] {
        var names: [Substring] = []
        var start: String.Index?
        for index in text.utf8.indices {
            switch Unicode.Scalar(text.utf8[index]) {
            case "{": start = text.utf8.index(after: index)
            case "a"..."z", "_": break
            case "0"..."9" where index != start: break
            case "}" where index != start:
                if let start { names.append(text[start..<index]) }
                start = nil
            default: start = nil
            }
        }
        return names
    }
}

/// The names of the placeholders that each part of a profile may use. Protocols/profile.md describes them.
enum Placeholder {
    static let engine = [
        "model", "address", "interface", "master", "rank", "nodes", "group_index", "devices",
        "http_port", "dist_init", "bootstrap_port", "store",
    ]
    static let router = [
        "model", "address", "router_host", "router_port", "bootstrap_port", "served_model",
    ]
    static let benchmark = ["model", "service_host", "service_port"]
    static let all =
        engine + router + benchmark + [
            NamedValue.inherited, "prefill_url", "decode_url", "mixed_url",
        ]
}

extension Character {
    /// Whether the names of shell variables can have this character.
    public var isNameCharacter: Bool { isASCII && (isLetter || isNumber || self == "_") }
}
