// Parses a command line according to the description of its command. The rules are mostly those of GNU's getopt_long:
// `--name VALUE`, `--name=VALUE`, options and positionals in any order, and `--` ends the options. Shortened option
// names are not allowed, as scripts with them break when an option is added.

import Shell
import YAML

extension CommandFailure {
    /// An error in the command line. It refers to the help of the command, if the command is known.
    fileprivate init(mistake: String, in command: String? = nil) {
        let help = command.map { "glm-agent \($0) --help" } ?? "glm-agent help"
        self.init(mistake, whatToDo: "See `\(help)`.", exitCode: .usage)
    }
}

/// The valid arguments of a command.
struct ParsedArguments: Sendable {
    let command: CommandSpec
    /// The last value of each option. A flag has an empty value.
    fileprivate(set) var values: [String: String] = [:]
    fileprivate(set) var positionals: [String] = []
    fileprivate(set) var asksForHelp = false

    /// The last value of that option.
    subscript(option: OptionSpec) -> String? { values[option.name] }

    /// Whether the option was given.
    func has(_ flag: OptionSpec) -> Bool { self[flag] != nil }

    /// The positional argument with that index, if given.
    func positional(_ index: Int) -> String? {
        positionals.indices.contains(index) ? positionals[index] : nil
    }
}

/// The commands of a program.
struct ArgumentParser: Sendable {
    /// The commands for people, under the name of their task.
    let groups: KeyValuePairs<String, [CommandSpec]>
    /// The commands that only the program itself runs.
    let hidden: [CommandSpec]
    /// The command that runs if none is named.
    let defaultCommand: String

    /// Parses the arguments after the program's name.
    /// - Throws: ``CommandFailure``. For an unknown name it suggests the most similar known one.
    func parse(_ arguments: [String]) throws -> ParsedArguments {
        let (command, rest) = try self.command(of: arguments)
        var parsed = ParsedArguments(command: command)
        try parsed.read(rest)
        return parsed
    }

    /// The command with that name: one word, or two words with a space between them.
    func command(named name: String) -> CommandSpec? {
        commands.first { $0.name == name }
    }

    var visible: [CommandSpec] { groups.flatMap(\.value) }
    var commands: [CommandSpec] { visible + hidden }

    /// For example `profiles show` for `profiles`.
    func subcommands(of command: CommandSpec) -> [CommandSpec] {
        visible.filter { $0.name.hasPrefix(command.name + " ") }
    }

    /// The command that the first arguments name, and the arguments after its name.
    private func command(of arguments: [String]) throws -> (CommandSpec, ArraySlice<String>) {
        let words = arguments.prefix { !$0.hasPrefix("-") }
        if words.count >= 2, let found = command(named: words[0] + " " + words[1]) {
            return (found, arguments.dropFirst(2))
        }
        if words.isEmpty, let option = arguments.first {
            throw CommandFailure(mistake: "\(option) must come after the command: glm-agent COMMAND [OPTION…]")
        }
        let name = words.first ?? defaultCommand
        guard let found = command(named: name) else { throw unknownCommand(name) }
        let takesNoWords = found.positionals.isEmpty && !found.takesAnything
        if words.count >= 2, takesNoWords, !subcommands(of: found).isEmpty {
            throw unknownCommand(words[0] + " " + words[1])
        }
        return (found, arguments.dropFirst())
    }

    func unknownCommand(_ name: String) -> CommandFailure {
        let known = visible.map(\.name)
        // For these words, the most similar command does the opposite.
        let meant = ["install": "apply", "undrain": "uncordon", "unpause": "resume", "unstop": "start"][name]
        let hint = meant.map { "; did you mean \"\($0)\"?" } ?? suggestion(for: name, in: known)
        return CommandFailure(mistake: "there is no command \"\(name)\"" + hint)
    }
}

extension ParsedArguments {
    /// Reads the arguments after the name of the command.
    fileprivate mutating func read(_ arguments: ArraySlice<String>) throws {
        if command.takesAnything {
            positionals = Array(arguments)
            return
        }
        var rest = arguments
        while let word = rest.popFirst(), word != "--" {
            if word == "--help" || word == "-h" {
                asksForHelp = true
            } else if word.hasPrefix("-"), word != "-" {
                try readOption(word, rest: &rest)
            } else {
                positionals.append(word)
            }
        }
        // All words after `--` are positional.
        positionals += rest
        if !asksForHelp { try checkPositionals() }
    }

    private mutating func readOption(_ word: String, rest: inout ArraySlice<String>) throws {
        let parts = word.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
        let name = String(parts[0])
        guard let option = command.options.first(where: { $0.isNamed(name) }) else {
            let known = command.options.map { "--\($0.name)" } + ["--help"]
            throw mistake("there is no option \(name)" + suggestion(for: name, in: known))
        }
        let attached = parts.count == 2 ? String(parts[1]) : nil
        guard let valueName = option.valueName else {
            guard attached == nil else { throw mistake("--\(option.name) takes no value") }
            values[option.name] = ""
            return
        }
        guard let value = attached ?? rest.popFirst() else {
            throw mistake("--\(option.name) needs a value: --\(option.name) \(valueName)")
        }
        values[option.name] = value
    }

    private func checkPositionals() throws {
        let specs = command.positionals
        let required = specs.filter { !$0.isOptional }.count
        if positionals.count < required {
            let missing = specs[positionals.count]
            throw mistake("\(missing.name) is missing: \(missing.summary)")
        }
        if let surplus = positional(specs.count), specs.last?.repeats != true {
            let takesFile: Bool = command.options.contains { $0.name == OptionSpec.config.name }
            let isFile: Bool = takesFile && [".yaml", ".yml"].contains(where: surplus.hasSuffix)
            throw mistake("nothing is expected at \"\(surplus)\"" + (isFile ? "; name the file with --config" : ""))
        }
        for (spec, value) in zip(specs, positionals) {
            guard case .words(let words) = spec.completion, !words.contains(value) else { continue }
            throw mistake("\(spec.name) cannot be \"\(value)\"" + suggestion(for: value, in: words))
        }
    }

    private func mistake(_ message: String) -> CommandFailure {
        CommandFailure(mistake: message, in: command.name)
    }
}

extension OptionSpec {
    /// Whether a word of the command line, with its dashes, names this option.
    fileprivate func isNamed(_ word: String) -> Bool {
        word == "--\(name)" || short.map { word == "-\($0)" } ?? false
    }
}
