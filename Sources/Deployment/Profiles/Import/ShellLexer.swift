// Splits a listing into shell commands and their words. It knows the part of the shell language that published recipes
// use. Text that is no shell at all becomes unknown commands, so a page can be read with its prose.

struct ShellCommand {
    /// The line on the page where the command begins.
    let line: Int
    /// The words as written, with their quotes and variables.
    var words: [String] = []
    /// The operator between the previous command and this one: `|`, `&&`, `||` or nothing.
    var link = ""
    /// The file to which the output goes.
    var target = ""

    var keyword: String { words.first ?? "" }
}

/// Divides a word into parts: quoted text, `$NAME`, `${NAME[0]}`, `$((1 + 2))`, `$(hostname -I)`, and plain text.
struct ShellParts {
    private let part =
        /[^'"`$<\\\s;&|>]+|'[^'\n]*'|"(?:\\.|[^"\\\n])*"|\$\(\(.*?\)\)|\$\((?:\([^()\n]*\)|[^()\n])*\)|`[^`\n]*`|\$\{(?:\$\{[^{}\n]*\}|[^}\n])*\}|\$\w+|<[A-Za-z][^<>\n]*>|\\.|./

    /// Inside double quotes, other quotes are ordinary characters.
    func first(in text: Substring, isQuoted: Bool = false) -> Substring {
        if isQuoted, let character = text.first, "'\"".contains(character) { return text.prefix(1) }
        return text.prefixMatch(of: part)?.output ?? text.prefix(1)
    }
}

struct ShellLexer {
    private let parts = ShellParts()
    private var rest: Substring
    private var line: Int
    private var commands: [ShellCommand] = []
    private var current: ShellCommand

    /// Replaces the backslash and the line end of a continued line.
    private static let joint: Character = "\u{2}"
    /// These words are followed by a command on the same line.
    private static let openers: Set<String> = [
        "if", "elif", "then", "else", "while", "until", "do",
    ]

    static func commands(in text: String, line: Int = 1) -> [ShellCommand] {
        var lexer = ShellLexer(text, line: line)
        while let character = lexer.rest.first { lexer.take(from: character) }
        lexer.finish()
        return lexer.commands
    }

    private init(_ text: String, line: Int) {
        // Spaces after the backslash are a frequent mistake of pages. A placeholder such as `<your prefill ip>` is one
        // word, although it has spaces and often no quotes.
        rest =
            text.replacing(/\\[ \t]*\n/, with: String(Self.joint))
            .replacing(/<[A-Za-z][^<>\n]*>/) { $0.output.replacing(" ", with: "-") }[...]
        self.line = line
        current = ShellCommand(line: line)
    }

    private mutating func take(from character: Character) {
        switch character {
        case "\n", ";":
            finish()
            take(1)
        case _ where Self.isSpace(character): take(1)
        case "#": take(rest.prefix { $0 != "\n" && $0 != Self.joint }.count)
        case "&", "|":
            let sign = take(rest.prefix { $0 == character }.count)
            // Inside of `[[ ]]` the operators belong to the condition.
            if current.keyword == "[[" { current.words.append(sign) } else { finish(after: sign) }
        case ">":
            take(rest.prefix { ">& ".contains($0) }.count)
            current.target = takeWord()
        default:
            if current.words.isEmpty { current = ShellCommand(line: line, link: current.link) }
            let word = takeWord()
            // `2>&1` begins with the number of a stream.
            if rest.first == ">", word == "1" || word == "2" { return }
            current.words.append(word)
            if current.words.count == 1, Self.openers.contains(word) { finish() }
        }
    }

    @discardableResult private mutating func take(_ count: Int) -> String {
        let taken = rest.prefix(count)
        rest = rest.dropFirst(count)
        line += taken.count { $0 == "\n" || $0 == Self.joint }
        return String(taken)
    }

    private mutating func takeWord() -> String {
        if let array = rest.prefixMatch(of: /\w+=\([^()]*\)/) { return take(array.output.count) }
        var word = ""
        while let next = rest.first, !Self.isSpace(next), !";&|>".contains(next) {
            word += take(parts.first(in: rest).count)
        }
        return word.filter { $0 != Self.joint }
    }

    private mutating func finish(after link: String = "") {
        if !current.words.isEmpty { commands.append(current) }
        current = ShellCommand(line: line, link: link == "&" ? "" : link)
    }

    private static func isSpace(_ character: Character) -> Bool {
        character.isWhitespace || character == joint
    }
}

extension Character {
    /// Whether the names of shell variables can have this character.
    var isNameCharacter: Bool { isASCII && (isLetter || isNumber || self == "_") }
}
