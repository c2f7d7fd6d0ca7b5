// Translates a profile for another version of SGLang:
//  - A version older than the profile's `sglang` range is refused, because there are no translations to older versions.
//  - A version within that range gets the profile as it is written, if the range has an end.
//  - For all other versions, the rules of sglang.yaml up to that version apply.
//  - A version that is newer than all known parsers also causes a warning. This is more useful than refusing every new
//    release.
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
public enum DialectRefusal: Error, Codable, Hashable, Sendable, CustomStringConvertible {
    case tooOld(profile: String, range: VersionRange, version: Version)
    case noTranslation(flag: String, program: String, why: String)
    case unknownValue(flag: String, value: String, program: String, known: [String])
    case keyWithTokenizerWorkers

    public var description: String {
        switch self {
        case .tooOld(let profile, let range, let version):
            "\(profile) is for SGLang \(range), but \(version) is older, and glm-agent cannot "
                + "translate to older versions; install a newer SGLang, or write a profile for this one"
        case .noTranslation(let flag, let program, let why):
            "\(program) has no replacement for \(flag): \(why); "
                + "remove it from the profile, or install an older SGLang"
        case .unknownValue(let flag, let value, let program, let known):
            "\(flag) \(value) cannot be translated for \(program): "
                + "the possible values are \(known.joined(separator: ", "))"
        case .keyWithTokenizerWorkers:
            "SGLang before 1.0 refuses --api-key together with --tokenizer-worker-num above 1; "
                + "remove --api-key from the engines, and set api_key_file"
        }
    }
}

/// The environment and arguments of one role for a version of SGLang.
public struct TranslatedRole: Hashable, Sendable {
    public var environment: [NamedValue] = []
    public var arguments: [Argument] = []
    /// First those of the environment, then those of the command.
    public var translations: [Translation] = []

    /// Applies the rules of several versions, which are sorted oldest first. The newest rule for an argument applies.
    /// The versions after that rule translate its result again.
    func translated(by versions: [[DialectRule]], for program: String) throws(DialectRefusal)
        -> Self
    {
        var translations: [Translation] = []
        func translate(_ old: Argument, from first: Int) throws(DialectRefusal) -> [Argument] {
            for index in versions.indices.dropFirst(first).reversed() {
                let rule = versions[index].first { $0.applies(to: old, among: arguments) }
                guard let rule else { continue }
                let words = try rule.words(for: old, in: program)
                let text = words.isEmpty ? nil : words.joined(separator: " ")
                translations.append(
                    Translation(
                        flag: old.flag, action: rule.action, replacement: text, why: rule.why))
                guard let name = words.first else { return [] }
                let isVariable = !name.hasPrefix("--")
                let new = isVariable ? [Argument(name, Array(words[1...]))] : Argument.list(words)
                var result: [Argument] = []
                for argument in new { result += try translate(argument, from: index + 1) }
                return result
            }
            return [old]
        }
        var result = TranslatedRole()
        for variable in environment {
            result.environment += try translate(Argument(variable.name, [variable.value]), from: 0)
                .map { NamedValue($0.flag, $0.text) }
        }
        for argument in arguments { result.arguments += try translate(argument, from: 0) }
        result.translations = translations
        return result
    }
}

extension Version {
    /// The newest SGLang whose parser was compared with the rules.
    public static let newestDialect = CommandGrammar.engines[CommandGrammar.engines.count - 1]
        .version
}

extension Profile {
    /// The environment and arguments of a role without translation.
    public func untranslated(_ role: RoleProfile) -> TranslatedRole {
        TranslatedRole(environment: environment(of: role), arguments: arguments(of: role))
    }

    /// The environment and arguments of a role for that version of SGLang.
    public func translated(
        _ role: RoleProfile, for version: Version, by table: SGLang = .known
    ) throws(DialectRefusal) -> TranslatedRole {
        if let range = sglang, range.isAbove(version) {
            throw .tooOld(profile: name, range: range, version: version)
        }
        if refusesKey(of: role, in: version) { throw .keyWithTokenizerWorkers }
        let rules = releases(upTo: version, in: table).map(\.rules)
        return try untranslated(role).translated(by: rules, for: "SGLang \(version)")
    }

    /// Whether that SGLang cannot start with the role's `--api-key`. Without a version, the profile's range decides.
    public func refusesKey(of role: RoleProfile, in version: Version?) -> Bool {
        let arguments = arguments(of: role)
        guard arguments.named(["--api-key"]) != nil,
            arguments.number(["--tokenizer-worker-num"]) ?? 1 > 1,
            let fixed = Version("1.0.dev0")
        else { return false }
        return version.map { $0 < fixed } ?? sglang.map {
            !$0.contains(fixed) && !$0.isAbove(fixed)
        } ?? false
    }

    /// This profile with the router that comes with a version of SGLang.
    public func withRouter(of version: Version) throws(DialectRefusal) -> Profile {
        let name = releases(upTo: version, in: .known).compactMap(\.router).last
        guard let router = SGLang.known.routers.first(where: { $0.name == name }) else {
            return self
        }
        return try withRouter(router.command)
    }

    /// This profile with the benchmark module of a version of SGLang. A benchmark that is not SGLang's stays.
    public func withBenchmark(of version: Version, by table: SGLang = .known) -> Profile {
        let releases = table.releases.filter { $0.version <= version }
        guard let module = releases.compactMap(\.benchmark).last,
            let place = benchmark?.command.firstIndex(where: table.benchmarks.contains)
        else { return self }
        var profile = self
        profile.benchmark?.command[place] = module
        return profile
    }

    /// The versions whose changes apply to this profile.
    private func releases(upTo version: Version, in table: SGLang) -> [SGLang.Release] {
        isWritten(for: version) ? [] : table.releases.filter { $0.version <= version }
    }

    /// A range without an end says nothing about the versions that came after the profile.
    private func isWritten(for version: Version) -> Bool {
        guard let sglang else { return false }
        return sglang.contains(version) && sglang.hasEnd
    }

    /// A warning if the translation for that version may be incomplete. Nil if it is reliable.
    public func dialectWarning(for version: Version) -> String? {
        guard version > .newestDialect, !isWritten(for: version) else { return nil }
        return "SGLang \(version) is newer than \(Version.newestDialect), the newest version whose "
            + "parser glm-agent knows: the translation may be incomplete"
    }
}
