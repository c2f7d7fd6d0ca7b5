// SGLang renames and removes arguments between versions. A profile uses the arguments of the version in its
// publication. A rule describes what happened to one argument. The rules are in sglang.yaml.

import YAML

/// What happened to an argument or variable.
public enum DialectAction: String, Codable, CaseIterable, Hashable, Sendable {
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
    /// The words of the new arguments. `*` stands for the value, `=` for the old name. Empty omits the argument.
    let replacement: [String]
    /// The new value for every old value that can be translated. Nil if the values stay the same.
    let values: [String: [String]]?
    /// The rule applies only if this other argument is present.
    let companion: String?
    /// The rule applies only to these values. Nil if it applies to all.
    let condition: [String]?
    /// What SGLang changed.
    let why: String

    /// Reads the rules of a version or of a router.
    static func list(_ reader: YAMLReader?, of program: String) -> [DialectRule] {
        let actions = DialectAction.allCases.map(\.rawValue)
        return (reader?.list(of: "changes") ?? []).compactMap { row in
            guard let fields = row.fields(actions + ["to", "values", "with", "if", "why"]),
                let action = DialectAction.allCases.first(where: { fields[$0.rawValue] != nil })
            else {
                row.report("expected one of the fields \(actions.joined(separator: ", "))")
                return nil
            }
            let replacement = [.removed, .refused].contains(action) ? nil : fields.required("to")
            let values = fields["values"]?.entries(of: "values")
            return DialectRule(
                names: fields[action.rawValue]?.words ?? [], action: action,
                replacement: replacement?.words ?? [],
                values: values?.reduce(into: [:]) { $0[$1.name] = $1.value.words },
                companion: fields["with"]?.string(), condition: fields["if"]?.words,
                why: fields["why"]?.string() ?? "\(program) does not accept it")
        }
    }

    func applies(to argument: Argument, among others: [Argument]) -> Bool {
        guard names.contains(argument.flag) else { return false }
        if let companion, others.named([companion]) == nil { return false }
        return condition?.contains(argument.text) ?? true
    }

    /// Whether a parser lacks what this rule replaces. An argument with a companion changes when the companion does.
    /// A parser says nothing about variables.
    func isNeeded(for argument: Argument, by parser: [Argument]?) -> Bool {
        guard let parser else { return true }
        return argument.flag.hasPrefix("--") && !parser.accepts(companion.map { Argument($0, []) } ?? argument)
    }

    /// The words that replace an argument.
    func words(for argument: Argument, in program: String) throws(DialectRefusal) -> [String] {
        if action == .refused {
            throw .noTranslation(flag: argument.flag, program: program, why: why)
        }
        if let values, values[argument.text] == nil {
            throw .unknownValue(
                flag: argument.flag, value: argument.text, program: program, known: values.keys.sorted())
        }
        let signs = ["*": values?[argument.text] ?? argument.values, "=": [argument.flag]]
        return replacement.flatMap { signs[$0] ?? [$0] }
    }
}

extension [Argument] {
    /// Whether the flags of a parser include an argument. The beginning of a name does not count: a removed flag can be
    /// the beginning of a flag with another meaning.
    func accepts(_ argument: Argument) -> Bool {
        guard let allowed = named([argument.flag])?.values else { return false }
        return allowed.isEmpty || argument.values.allSatisfy(allowed.contains)
    }
}
