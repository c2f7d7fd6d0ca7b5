// Translates a profile for the installed SGLang, by the rules of sglang.yaml.
//  - For a release that glm-agent knows, the version chooses the rules. An argument without a translation is refused,
//    because the parser of that release does not have it.
//  - The version of any other build says little, so its parser chooses the rules. What it accepts stays as written.
//  - If that parser cannot be asked, the version is the best guess. A guess refuses nothing.

public import Base

/// What decides which arguments an SGLang gets.
public enum Dialect: Hashable, Sendable {
    case version(Version)
    /// Every flag of the installed parser, with its allowed values. A flag without any takes all values.
    case parser([Argument])
}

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

    case noTranslation(flag: String, program: String, why: String)
    case unknownValue(flag: String, value: String, program: String, known: [String])
    case keyWithTokenizerWorkers

    public var description: String {
        switch self {
        case .noTranslation("--api-key", let program, let why):
            "\(program) is the only router here, and \(why); install sglang_router, "
                + "or write `api_key_file: none` (and no --api-key of the router), and let a proxy demand the key"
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
    /// Without `mayRefuse`, an argument without a translation stays as it is.
    /// If the flags of the `parser` are known, a rule applies only where the parser needs it and accepts its result.
    func translated(
        by versions: [[DialectRule]], for program: String, mayRefuse: Bool = true, parser: [Argument]? = nil
    ) throws(DialectRefusal) -> Self {
        func translate(_ old: Argument, from first: Int) throws(DialectRefusal) -> Self {
            for index in versions.indices.dropFirst(first).reversed() {
                let rule = versions[index].first {
                    $0.applies(to: old, among: arguments) && $0.isNeeded(for: old, by: parser)
                }
                guard let rule else { continue }
                let words: [String]
                do { words = try rule.words(for: old, in: program) } catch {
                    if mayRefuse { throw error }
                    continue
                }
                let text = words.isEmpty ? nil : words.joined(separator: " ")
                var result = Self(translations: [
                    Translation(flag: old.flag, action: rule.action, replacement: text, why: rule.why)
                ])
                let variable = words.first.flatMap {
                    $0.hasPrefix("--") ? nil : [Argument($0, Array(words[1...]))]
                }
                for new in variable ?? Argument.list(words) {
                    result.add(try translate(new, from: index + 1))
                }
                if result.arguments.allSatisfy({ parser?.accepts($0) ?? true }) { return result }
            }
            return Self(arguments: [old])
        }
        var result = Self()
        for variable in environment {
            let new = try translate(Argument(variable.name, [variable.value]), from: 0)
            result.environment += new.arguments.map { NamedValue($0.flag, $0.text) }
            result.translations += new.translations
        }
        for argument in arguments { result.add(try translate(argument, from: 0)) }
        return result
    }

    private mutating func add(_ other: Self) {
        arguments += other.arguments
        translations += other.translations
    }
}

extension Version {
    /// The newest SGLang whose parser was compared with the rules.
    public static let newestDialect = CommandGrammar.engines[CommandGrammar.engines.count - 1].version

    /// Whether the version alone tells which arguments this SGLang accepts.
    public var isKnownSGLang: Bool { isRelease && self <= .newestDialect }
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
        if refusesKey(of: role, in: version) { throw .keyWithTokenizerWorkers }
        return try untranslated(role).translated(
            by: releases(upTo: version, in: table).map(\.rules), for: "SGLang \(version)",
            mayRefuse: version.isKnownSGLang)
    }

    /// The environment and arguments of a role in a dialect. Without one, they stay as they are written.
    public func translated(_ role: RoleProfile, into dialect: Dialect?) throws(DialectRefusal) -> TranslatedRole {
        switch dialect {
        case nil: untranslated(role)
        case .version(let version): try translated(role, for: version)
        case .parser(let parser):
            try untranslated(role).translated(
                by: SGLang.known.releases.map(\.rules), for: "SGLang", mayRefuse: false, parser: parser)
        }
    }

    /// Whether that SGLang cannot start with the role's `--api-key`. Without a version, the profile's range decides.
    public func refusesKey(of role: RoleProfile, in version: Version?) -> Bool {
        let arguments = arguments(of: role)
        guard arguments.named(["--api-key"]) != nil,
            arguments.number(["--tokenizer-worker-num"]) ?? 1 > 1,
            let fixed = Version("1.0.dev0")
        else { return false }
        return version.map { $0.isKnownSGLang && $0 < fixed } ?? sglang.map {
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

    /// The versions whose changes apply to this profile. There is no translation to older versions.
    private func releases(upTo version: Version, in table: SGLang) -> [SGLang.Release] {
        isWritten(for: version) || sglang?.isAbove(version) == true
            ? [] : table.releases.filter { $0.version <= version }
    }

    /// A range without an end says nothing about the versions that came after the profile.
    private func isWritten(for version: Version) -> Bool {
        guard let sglang else { return false }
        return sglang.contains(version) && sglang.hasEnd
    }

    /// A warning if the translation for that version may be incomplete. Nil if it is reliable.
    public func dialectWarning(for version: Version) -> String? {
        guard version.isTagged else {
            return
                "\(version) names no release of SGLang: the commands are shown as the profile has "
                + "them, and each node chooses its arguments by what the installed parser accepts"
        }
        if let misfit = misfit(with: version) { return misfit.text }
        guard version > .newestDialect, !isWritten(for: version) else { return nil }
        return "SGLang \(version) is newer than \(Version.newestDialect), the newest version whose "
            + "parser glm-agent knows: the translation may be incomplete"
    }
}
