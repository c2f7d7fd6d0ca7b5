// The description of a command as data. The parser, the help, the manual page and the shell completions all use it, so
// they always agree.

import Shell

/// An option: `--name VALUE`, or only `--name` if it takes no value.
struct OptionSpec: Hashable, Sendable {
    /// The name without dashes.
    let name: String
    /// The one-letter form, as in `-f`.
    let short: Character?
    /// The name of the value in the help; nil for a flag.
    let valueName: String?
    /// How shells complete the value.
    let completion: Completion
    let summary: String

    init(
        _ name: String, short: Character? = nil, value: String? = nil, completion: Completion = .none, _ summary: String
    ) {
        self.name = name
        self.short = short
        valueName = value
        self.completion = completion
        self.summary = summary
    }

    /// For example `-f, --follow` or `--socket PATH`.
    var synopsis: String {
        let names = (short.map { "-\($0), " } ?? "") + "--\(name)"
        return valueName.map { "\(names) \($0)" } ?? names
    }
}

/// The possible values, as far as a shell can complete them.
enum Completion: Hashable, Sendable {
    case none, file, directory, profile, command
    /// Only these words are allowed.
    case words([String])
    /// The running agent provides the names.
    case group, node, shard, shardOrNode
}

/// A positional argument.
struct PositionalSpec: Hashable, Sendable {
    let name: String
    let isOptional: Bool
    /// Whether the argument may be given several times. Only the last argument of a command can be.
    let repeats: Bool
    let completion: Completion
    let summary: String

    init(
        _ name: String, optional isOptional: Bool = false, repeats: Bool = false,
        completion: Completion = .none, _ summary: String
    ) {
        self.name = name
        self.isOptional = isOptional
        self.repeats = repeats
        self.completion = completion
        self.summary = summary
    }
}

/// One command of the program.
struct CommandSpec: Sendable {
    /// One word, or two for related commands: `status`, `profiles show`.
    let name: String
    var run: @Sendable (Invocation) throws -> ExitCode = { _ in .success }
    let summary: String
    /// What an operator must know beyond the summary; may be empty.
    var discussion = ""
    var options: [OptionSpec] = []
    var positionals: [PositionalSpec] = []
    /// Whether the command can end with exit code 1.
    var canFail = true
    /// The exit codes that do not follow from the options.
    var ownExitCodes: [ExitCode] = []
    /// Command lines, each with its purpose.
    var examples: KeyValuePairs<String, String> = [:]
    /// Whether all arguments are passed on unchanged to another program.
    var takesAnything = false

    var words: [String] { name.split(separator: " ").map(String.init) }

    /// All exit codes that the command can return.
    var exitCodes: [ExitCode] {
        ExitCode.allCases.filter { code in
            switch code {
            case .success, .usage: true
            case .failure: canFail
            case .noAgent: options.contains(.socket)
            case .timedOut where options.contains(.waitLimit): true
            default: ownExitCodes.contains(code)
            }
        }
    }

    /// For example `glm-agent logs [--socket PATH] [-f] SHARD`.
    var usage: String {
        var words = ["glm-agent", name]
        if takesAnything { return (words + ["…"]).joined(separator: " ") }
        for option in options {
            let name = option.short.map { "-\($0)" } ?? "--\(option.name)"
            words.append(option.valueName.map { "[\(name) \($0)]" } ?? "[\(name)]")
        }
        for positional in positionals {
            let name = positional.name + (positional.repeats ? "…" : "")
            words.append(positional.isOptional ? "[\(name)]" : name)
        }
        return words.joined(separator: " ")
    }
}
