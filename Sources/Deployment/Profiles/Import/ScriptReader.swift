// Follows a script as one node would run it, and notes what it finds. Nothing takes effect. The script is followed once
// for each address with which it compares the address of its node, so every node gets its own commands.

import Base

/// Receives a line of the page and why a person must look at it.
typealias RecipeReport = (_ line: Int, _ message: String) -> Void

/// The work that is left for all passes over a script, so that every script ends soon.
final class ScriptBudget {
    private var left = 4_000_000

    var isUsedUp: Bool { left < 0 }

    /// Counts one command or word, and the bytes or variables that it copies. Returns whether the script may go on.
    func spend(copying count: Int) -> Bool {
        left -= 40 + count
        return !isUsedUp
    }
}

/// What a script sets and starts on all nodes together.
struct ScriptFindings {
    var commands: [FoundCommand] = []
    var governor: String?
    var sysctl: [NamedValue] = []
    var unset: [String] = []
    var source: [String] = []
    /// The addresses with which the script compares the address of its node.
    var hosts: [String] = []
    let budget = ScriptBudget()

    init(_ page: RecipePage, report: @escaping RecipeReport) {
        let listings = page.listings.map(ShellParser.statements)
        // The first pass is for a node that the script does not name. It finds addresses and commands that need none.
        let others = follow(listings, on: nil, report)
        var done = 0
        while done < hosts.count, !budget.isUsedUp {
            commands += follow(listings, on: hosts[done], report)
            done += 1
        }
        let lines = Set(commands.map(\.line))
        commands += others.filter { !lines.contains($0.line) }
        // Only engines run on several nodes.
        var services: Set<Int> = []
        commands.removeAll { $0.program != .engine && !services.insert($0.line).inserted }
    }

    private mutating func follow(
        _ listings: [[ShellStatement]], on host: String?, _ report: @escaping RecipeReport
    ) -> [FoundCommand] {
        var reader = ScriptReader(host: host, findings: self, report: report)
        for statements in listings { reader.follow(listing: statements) }
        self = reader.findings
        return reader.commands
    }
}

struct ScriptReader {
    /// Stands for the address of the node in all values, because a profile has a placeholder for it.
    static let ownAddress = "\u{1}"

    /// The node that runs the script. Nil for a node whose address is not in the script.
    let host: String?
    var findings: ScriptFindings
    let report: RecipeReport

    private let parts = ShellParts()
    var commands: [FoundCommand] = []
    var variables: [String: [String]] = [:]
    var exported: [String] = []
    /// What the last `echo` has printed.
    var output = ""

    private enum Flow { case next, leaveLoop, end }

    /// An engine command never returns, so a listing with one is for a single node. Its exports end with the listing.
    mutating func follow(listing statements: [ShellStatement]) {
        let (exportedBefore, commandsBefore) = (exported, commands.count)
        _ = follow(statements)
        if commands.dropFirst(commandsBefore).contains(where: { $0.program == .engine }) {
            exported = exportedBefore
        }
    }

    private mutating func follow(_ statements: [ShellStatement]) -> Flow {
        for statement in statements {
            guard findings.budget.spend(copying: exported.count) else { return .end }
            let flow =
                switch statement {
                case .command(let command): follow(command)
                case .choice(let condition, let then, let otherwise):
                    follow(isTrue(condition) ? then : otherwise)
                case .loop(let header, let body): follow(header, body)
                }
            if flow != .next { return flow }
        }
        return .next
    }

    private mutating func follow(_ header: ShellCommand, _ body: [ShellStatement]) -> Flow {
        let words = header.words.flatMap(words)
        guard words.count > 2, words[0] == "for", words[2] == "in" else {
            report(header.line, "the condition of this loop is not understood; it is read once")
            return follow(body) == .end ? .end : .next
        }
        for word in words.dropFirst(3) {
            variables[words[1]] = [word]
            switch follow(body) {
            case .next: continue
            case .leaveLoop: return .next
            case .end: return .end
            }
        }
        return .next
    }

    // MARK: Commands

    private mutating func follow(_ command: ShellCommand) -> Flow {
        // `cd DIR || exit 1`: the first command is expected to work.
        if command.link == "||" { return .next }
        let assignments = command.words.prefix { $0.assignment != nil }
        let rest = command.words.dropFirst(assignments.count)
        if rest.isEmpty { for word in assignments { assign(word) } }
        let words = rest.flatMap(words).drop { ["sudo", "nohup", "exec"].contains($0) }
        switch words.first ?? "" {
        case "break": return .leaveLoop
        case "exit": return .end
        case "export": export(command)
        case "unset":
            findings.unset.appendNew(words.dropFirst())
            exported.removeAll { words.contains($0) }
        case "source", ".": findings.source.appendNew(words.dropFirst().prefix(1))
        case "sysctl":
            let settings = words.compactMap(\.assignment)
            findings.sysctl.appendNew(settings.map { NamedValue($0.name, $0.value) })
        case "echo", "tee":
            if words.first == "echo" { output = words.dropFirst().joined(separator: " ") }
            if (words + [command.target]).contains(where: { $0.hasSuffix("scaling_governor") }) {
                findings.governor = output
            }
        case "", "continue", "set", "sleep", "wait": break
        default:
            let own = assignments.compactMap(\.assignment).map {
                NamedValue($0.name, text($0.value))
            }
            let found = FoundCommand(
                Array(words), line: command.line, host: host, environment: environment + own)
            if let found { commands.append(found) } else { report(command.line, "not understood") }
        }
        return .next
    }

    private var environment: [NamedValue] {
        exported.compactMap { name in
            variables[name].map { NamedValue(name, $0.first ?? "") }
        }
    }

    private mutating func export(_ command: ShellCommand) {
        for word in command.words.dropFirst() {
            let name = word.assignment?.name ?? word
            if variables[name] == nil,
                word.contains("${\(name):") || text(word).contains("<\(name)>")
            {
                report(
                    command.line,
                    "left out, because a profile cannot extend a variable of the node; set it in a "
                        + "shell file, and add that file to `source`")
            } else {
                assign(word)
                exported.appendNew([name])
            }
        }
    }

    private mutating func assign(_ word: String) {
        guard let (name, value) = word.assignment else { return }
        if value.hasPrefix("("), value.hasSuffix(")") {
            let elements = ShellLexer.commands(in: String(value.dropFirst().dropLast()))
            // Only a placeholder for an address has spaces: `'your prefill ip1'`.
            variables[name] = elements.flatMap(\.words).flatMap(words)
                .map { $0.replacing(" ", with: "-") }
        } else {
            variables[name] = [text(value)]
        }
    }

    // MARK: Conditions

    private mutating func isTrue(_ condition: [ShellCommand]) -> Bool {
        var isTrue = true
        for command in condition {
            let result = self.isTrue(command)
            switch command.link {
            case "&&": isTrue = isTrue && result
            case "||": isTrue = isTrue || result
            default: isTrue = result
            }
        }
        return isTrue
    }

    private mutating func isTrue(_ command: ShellCommand) -> Bool {
        let words = command.words.flatMap(words)
        switch words.first ?? "" {
        case "[[", "[", "test":
            let terms = words.dropFirst().filter { !["]]", "]", "(", ")"].contains($0) }
            return terms.split { ["||", "-o"].contains($0) }.map { alternative in
                alternative.split { ["&&", "-a"].contains($0) }.map { isTrue(Array($0)) }
                    .allSatisfy { $0 }
            }.contains(true)
        case "echo": output = words.dropFirst().joined(separator: " ")
        case "hostname", "ip", "ifconfig": output = Self.ownAddress
        case "grep": return isSame(output, words.last ?? "")
        default: report(command.line, "this condition is not understood; it is taken for true")
        }
        return true
    }

    /// One comparison: `A == B`, `-z A` or `! -f A`. Files are taken as existing.
    private mutating func isTrue(_ term: [String]) -> Bool {
        let negations = term.prefix { $0 == "!" }.count
        if negations > 0 {
            return isTrue(Array(term.dropFirst(negations))) == negations.isMultiple(of: 2)
        }
        guard term.count == 3 else {
            let isEmpty = term.last?.isEmpty ?? true
            return term.first == "-z" ? isEmpty : !isEmpty
        }
        let numbers = (Int(term[0]) ?? 0, Int(term[2]) ?? 0)
        switch term[1] {
        case "!=", "-ne": return !isSame(term[0], term[2])
        case "-lt", "<": return numbers.0 < numbers.1
        case "-le": return numbers.0 <= numbers.1
        case "-gt", ">": return numbers.0 > numbers.1
        case "-ge": return numbers.0 >= numbers.1
        default: return isSame(term[0], term[2])
        }
    }

    /// Whether two texts are equal. A text that is compared with the address of the node is an address itself, or a
    /// list of them.
    private mutating func isSame(_ left: String, _ right: String) -> Bool {
        guard (left + right).contains(Self.ownAddress) else { return left == right }
        let other = left.contains(Self.ownAddress) ? right : left
        let addresses = other.split { $0 == " " || $0 == "*" }.map(String.init)
        findings.hosts.appendNew(addresses)
        return addresses.contains { $0 == host }
    }

    // MARK: Values

    private func text(_ word: String) -> String { words(word).joined(separator: " ") }

    private func words(_ word: String) -> [String] { words(word[...], isQuoted: false) }

    /// The word with the values of its variables. A variable without quotes can become several words or none.
    private func words(_ text: Substring, isQuoted: Bool) -> [String] {
        var complete: [String] = []
        var current: String? = isQuoted ? "" : nil
        var rest = text
        while !rest.isEmpty {
            let part = parts.first(in: rest, isQuoted: isQuoted)
            rest = rest[part.endIndex...]
            for (index, value) in values(of: part, isQuoted: isQuoted).enumerated() {
                guard findings.budget.spend(copying: value.utf8.count) else { return [] }
                if index > 0, let done = current.take() { complete.append(done) }
                current = (current.take() ?? "") + value
            }
        }
        return complete + (current.map { [$0] } ?? [])
    }

    private func values(of part: Substring, isQuoted: Bool) -> [String] {
        let inside = part.dropFirst().dropLast()
        var values: [String]
        switch part.first {
        case _ where part.count == 1: return [String(part)]
        case "'": return [String(inside)]
        case "\"": return words(inside, isQuoted: true)
        case "\\": return [String(part.dropFirst())]
        case "`": values = [answer(to: inside)]
        case "$" where part.hasPrefix("$(("):
            values = [number(inside.dropFirst(2).dropLast()).map(String.init) ?? "<\(part)>"]
        case "$" where part.hasPrefix("$("): values = [answer(to: inside.dropFirst())]
        case "$" where part.hasPrefix("${"): values = self.values(of: inside.dropFirst())
        case "$": values = self.values(of: part.dropFirst())
        default: return [String(part)]
        }
        if !isQuoted { values = values.flatMap { $0.split(separator: " ").map(String.init) } }
        return values
    }

    /// The output of a command. Only the address of the node is known.
    private func answer(to command: Substring) -> String {
        let asksForAddress = ["hostname", "ip", "ifconfig"].contains(command.prefix { $0 != " " })
        return asksForAddress ? Self.ownAddress : "<\(command)>"
    }

    /// The values of what is between the braces of `${}`. A variable that the script does not set becomes `<NAME>`.
    private func values(of expression: Substring) -> [String] {
        let whole = expression.drop { "!#".contains($0) }
        let name = whole.prefix(while: \.isNameCharacter)
        let rest = whole.dropFirst(name.count)
        let known = variables[String(name)]
        switch (expression.first, rest) {
        case ("!", _): return (known ?? []).indices.map(String.init)
        case ("#", _): return [String(known?.count ?? 0)]
        case (_, "[@]"): return known ?? []
        case (_, "[*]"): return [(known ?? []).joined(separator: " ")]
        case _ where rest.hasPrefix(":-") && known?.first?.isEmpty ?? true:
            return words(rest.dropFirst(2), isQuoted: false)
        case _ where rest.hasPrefix("["):
            let index = number(rest.dropFirst().dropLast()) ?? -1
            return known.map { $0.indices.contains(index) ? [$0[index]] : [] } ?? ["<\(name)>"]
        default: return [known?.first ?? "<\(name)>"]
        }
    }

    private func number(_ text: Substring) -> Int? {
        shellNumber(text) { name in values(of: name[...]).first.flatMap { Int($0) } }
    }
}

extension String {
    /// The parts of `NAME=value`.
    fileprivate var assignment: (name: String, value: String)? {
        let name = prefix { $0.isNameCharacter || $0 == "." }
        guard self[name.endIndex...].first == "=", !(name.first?.isNumber ?? true) else {
            return nil
        }
        return (String(name), String(self[name.endIndex...].dropFirst()))
    }
}

extension Array where Element: Equatable {
    fileprivate mutating func appendNew(_ elements: some Sequence<Element>) {
        for element in elements where !contains(element) { append(element) }
    }
}
