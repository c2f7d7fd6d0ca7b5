// Translates a profile for another version of SGLang:
//  - A version older than the profile's `sglang` range is refused, because there are no translations to older versions.
//  - For all other versions, every rule of the table up to that version applies. No rule applies to a published profile
//    within its range, so its command stays unchanged.
//  - For a version newer than the newest one in the table, the rules of the newest one apply, with a warning. An
//    operator can check the result against an installed SGLang with Tests/Preflight. This is more useful than refusing
//    every new release.
// If there is no translation for an argument or its value, the whole translation is refused, because an engine must not
// start with other settings than requested.

public import Base

/// One translated argument or variable.
public struct Translation: JSONInlined, Hashable, Sendable {
    /// The argument or environment variable in the profile.
    public let flag: String
    public let action: DialectAction
    /// The new words of the command. Nil if the argument is omitted.
    public let replacement: String?
    public let why: String

    /// For example `--cuda-graph-bs: ambiguous, now --cuda-graph-bs-decode 1 2 3`.
    public var summary: String {
        "\(flag): \(action.rawValue), " + (replacement.map { "now \($0)" } ?? "omitted")
    }
}

/// Why a profile cannot be translated for a version.
public enum DialectRefusal: Error, Hashable, Sendable, CustomStringConvertible {
    case tooOld(profile: String, range: VersionRange, version: Version)
    case noTranslation(flag: String, version: Version, why: String)
    case unknownValue(flag: String, value: String, version: Version, known: [String])

    public var description: String {
        switch self {
        case .tooOld(let profile, let range, let version):
            "\(profile) is for SGLang \(range), but \(version) is older, and glm-agent cannot "
                + "translate to older versions; install a newer SGLang, or write a profile for this one"
        case .noTranslation(let flag, let version, let why):
            "SGLang \(version) has no replacement for \(flag): \(why); "
                + "remove it from the profile, or install an older SGLang"
        case .unknownValue(let flag, let value, let version, let known):
            "\(flag) \(value) cannot be translated for SGLang \(version): "
                + "the possible values are \(known.joined(separator: ", "))"
        }
    }
}

/// The environment and arguments of one role for a version of SGLang.
public struct TranslatedRole: Hashable, Sendable {
    public var environment: [NamedValue] = []
    public var arguments: [Argument] = []
    /// First those of the environment, then those of the command.
    public var translations: [Translation] = []
}

extension Version {
    /// The newest SGLang whose parser was compared with the translation table.
    public static let newestDialect = Version(known: DialectTable.newestRead)
}

extension Profile {
    /// The environment and arguments of a role without translation.
    public func untranslated(_ role: RoleProfile) -> TranslatedRole {
        TranslatedRole(environment: environment(of: role), arguments: arguments(of: role))
    }

    /// The environment and arguments of a role for that version of SGLang.
    public func translated(
        _ role: RoleProfile, for version: Version
    ) throws(DialectRefusal) -> TranslatedRole {
        if let range = sglang, range.isAbove(version) {
            throw .tooOld(profile: name, range: range, version: version)
        }
        let written = untranslated(role)
        let rules = DialectTable.rules.filter { from, rule in
            version >= from && rule.companion.map { written.arguments.named([$0]) != nil } ?? true
        }.map { $0.rule }
        var translations: [Translation] = []
        func translate(_ old: Argument) throws(DialectRefusal) -> [Argument] {
            guard let rule = rules.first(where: { $0.names.contains(old.flag) }) else {
                return [old]
            }
            let words = try rule.words(for: old, in: version)
            let text = words.isEmpty ? nil : words.joined(separator: " ")
            translations.append(
                Translation(flag: old.flag, action: rule.action, replacement: text, why: rule.why))
            return Argument.list(words)
        }
        var result = TranslatedRole()
        // A rule can remove a variable, but cannot replace it.
        for variable in written.environment
        where try !translate(Argument(variable.name, [variable.value])).isEmpty {
            result.environment.append(variable)
        }
        for argument in written.arguments { result.arguments += try translate(argument) }
        result.translations = translations
        return result
    }

    /// A warning if the translation for that version may be incomplete. Nil if it is reliable.
    public func dialectWarning(for version: Version) -> String? {
        if let range = sglang, range.contains(version) { return nil }
        guard version > .newestDialect else { return nil }
        return "SGLang \(version) is newer than \(Version.newestDialect), the newest version that "
            + "glm-agent knows: the arguments are those of \(Version.newestDialect)"
    }
}
