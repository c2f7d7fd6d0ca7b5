// SGLang renames and removes arguments between versions. A profile uses the arguments of the version in its
// publication. A rule describes what happened to one argument. The rules are in DialectTable.swift. They come from the
// parsers of 0.5.12.post1, 0.5.14 and 0.5.19 to 0.5.23 and cover every argument of 0.5.12.post1.

/// What happened to an argument or variable.
public enum DialectAction: String, Codable, Hashable, Sendable {
    /// The name was removed. It had no effect that is needed.
    case removed
    /// Another name has the same meaning.
    case renamed
    /// Other values, or several other arguments, have the same meaning.
    case changed
    /// SGLang reads the name as the beginning of one or more other names.
    case ambiguous
    /// The name and its function were removed.
    case refused
}

struct DialectRule {
    /// The names of the argument, or the environment variable.
    let names: [String]
    let action: DialectAction
    /// The words of the new arguments. `*` stands for the value. Empty if the argument is omitted.
    let replacement: [String]
    /// The new value for every old value that can be translated. Nil if the values stay the same.
    let values: [String: String]?
    /// The rule applies only if this other argument is present.
    let companion: String?
    /// What SGLang changed, and the source of this information.
    let why: String

    static let aliasRemoved = "0.5.20 removed the deprecated alias"

    init(
        _ names: String, _ action: DialectAction, to replacement: String = "",
        values: [String: String]? = nil, with companion: String? = nil, _ why: String = aliasRemoved
    ) {
        self.names = names.words
        self.action = action
        self.replacement = replacement.words
        self.values = values
        self.companion = companion
        self.why = why
    }

    /// The words that replace an argument.
    func words(for argument: Argument, in version: Version) throws(DialectRefusal) -> [String] {
        if action == .refused {
            throw .noTranslation(flag: argument.flag, version: version, why: why)
        }
        if let values, values[argument.text] == nil {
            throw .unknownValue(
                flag: argument.flag, value: argument.text, version: version,
                known: values.keys.sorted())
        }
        let new = values?[argument.text].map { [$0] } ?? argument.values
        return replacement.flatMap { $0 == "*" ? new : [$0] }
    }
}
