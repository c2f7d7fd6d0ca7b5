// Puts `if` and `for` together with the commands that belong to them.

indirect enum ShellStatement {
    case command(ShellCommand)
    /// `if` and `else`. An `elif` is another choice in the second branch.
    case choice([ShellCommand], then: [ShellStatement], otherwise: [ShellStatement])
    /// `for NAME in WORDS`, or `while` with any condition.
    case loop(ShellCommand, body: [ShellStatement])
}

struct ShellParser {
    var rest: ArraySlice<ShellCommand>
    /// The depth of the recursion. At its limit, `if` and `for` are read as ordinary commands.
    var depth = 0

    static func statements(in listing: RecipePage.Listing) -> [ShellStatement] {
        var parser = ShellParser(
            rest: ShellLexer.commands(in: listing.text, line: listing.line)[...])
        return parser.block(until: []).statements
    }

    /// Reads statements and the keyword that ends them.
    private mutating func block(until ends: [String]) -> (
        statements: [ShellStatement], end: String?
    ) {
        depth += 1
        defer { depth -= 1 }
        var statements: [ShellStatement] = []
        while let command = rest.popFirst() {
            if ends.contains(command.keyword) { return (statements, command.keyword) }
            if command.keyword == "if", let choice = choice() {
                statements.append(choice)
            } else if ["for", "while", "until"].contains(command.keyword), skip(to: "do") != nil {
                statements.append(.loop(command, body: block(until: ["done"]).statements))
            } else {
                statements.append(.command(command))
            }
        }
        return (statements, nil)
    }

    /// Nil if this is a sentence that begins with "if".
    private mutating func choice() -> ShellStatement? {
        guard let condition = skip(to: "then") else { return nil }
        depth += 1
        defer { depth -= 1 }
        let (body, end) = block(until: ["elif", "else", "fi"])
        var otherwise = end == "else" ? block(until: ["fi"]).statements : []
        if end == "elif", let next = choice() { otherwise = [next] }
        return .choice(condition, then: body, otherwise: otherwise)
    }

    /// The commands before that keyword. A condition has only a few.
    private mutating func skip(to keyword: String) -> [ShellCommand]? {
        guard depth < 128, let end = rest.prefix(8).firstIndex(where: { $0.keyword == keyword })
        else {
            return nil
        }
        defer { rest = rest[(end + 1)...] }
        return Array(rest[..<end])
    }
}
