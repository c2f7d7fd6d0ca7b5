// What import had to assume in a run, because only the real node knows it. A variable that depends on such an answer is
// followed to the conditions that it decides.

import Base
import Profiles

struct Assumptions {
    typealias Remark = (line: Int, message: String)

    private(set) var remarks: [Remark] = []
    /// The lines whose result only the node knows.
    private var questions: Set<Int> = []
    private var assigned: Set<String>
    /// Whether a file with this name is not beside the script.
    private let isMissing: (String) -> Bool
    private var uncertain: Set<String> = []
    /// The lines that have used an uncertain variable. A loop reaches them again.
    private var decided: Set<Int> = []

    /// The variables that bash sets from the script alone.
    private static let ofBash: Set = [
        "FUNCNAME", "IFS", "LINENO", "OPTARG", "OPTIND", "PIPESTATUS", "REPLY", "SECONDS", "PWD",
    ]
    /// What the sandbox has for the variables of a login.
    private static let ofLogin = ["HOME": "/root", "HOSTNAME": "this-node", "RANDOM": "any number"]

    /// `given` are the variables that the script starts with.
    init(_ run: ScriptRun, given: [String], hasArguments: Bool) {
        let present = Set(run[.files].flatMap(\.fields))
        isMissing = { !present.contains(String($0.split(separator: "/").last ?? "")) }
        assigned = Self.ofBash.union(given + (hasArguments ? ["1"] : []))
        for record in run.records { note(record, given) }
        let steps = run[.step]
        for (index, step) in steps.enumerated() {
            let next = steps[index...].first { $0.line != step.line }?.line
            var text = step.fields.first ?? ""
            // A function has its own arguments.
            if step.fields.last != "main", text.contains("$") {
                text.replace(#/\$\{?[1-9]/#, with: "")
            }
            follow(text, at: step.line, next: next)
        }
    }

    private mutating func ask(_ line: Int, _ message: String) {
        questions.insert(line)
        remarks.append((line, message))
    }

    private mutating func note(_ record: ScriptRun.Record, _ given: [String]) {
        let (line, subject) = (record.line, record.fields.first ?? "")
        switch record.kind {
        case .present: ask(line, "import assumed that the node has \(subject)")
        case .absent: ask(line, "import assumed that the node has no \(subject)")
        case .fails: ask(line, "import assumed that no such process runs")
        case .name where !given.contains("HOSTNAME"):
            ask(line, "import assumed the host name this-node; give another as \"HOSTNAME=NAME FILE\"")
        case .container:
            let setting = "engine: {image: \"\(subject)\"}"
            remarks.append((line, "the profile has no container; set `\(setting)` in agent.yaml"))
        case .source where subject.contains(ScriptRun.unknown):
            ask(line, "this file is left out, because only the node knows its path")
        case .source where subject.hasPrefix(ScriptRun.directory):
            ask(line, "this file is not beside the script; import assumed that it is empty")
        case .source where record.fields.count > 1:
            remarks.append((line, "a profile reads this file without arguments"))
        case .limit: remarks.append((line, "import has stopped this loop, because it did not end"))
        case .start: noteProgram(record)
        case .step where subject.readsNode || subject.readFiles.contains(where: isMissing):
            ask(line, "only the node has this input; import assumed that it is empty")
        case .step
        where subject.contains("/sys/") && !subject.contains("scaling_governor") && !subject.contains("/proc/sys/"):
            remarks.append((line, "a profile cannot set this"))
        default: break
        }
    }

    private mutating func noteProgram(_ record: ScriptRun.Record) {
        let (line, (variables, words)) = (record.line, record.program)
        guard let program = words.first else { return }
        if FoundCommand.isKnown(words) || Recipe.line(of: words) != nil {
            guard let directory = variables["PWD"], directory != ScriptRun.directory else { return }
            let message = "a profile does not start this in \(directory), so check its relative paths"
            remarks.append((line, message))
        } else if program.hasPrefix("--") {
            ask(line, "bash takes this argument for a command, because the line before it does not end in \\")
        } else if !program.hasSuffix("sysctl") || words.last?.assignment == nil {
            let advice =
                words.dropFirst().first == "activate"
                ? "write the path of the environment's Python into `command` of the profile"
                : "import assumed that it succeeds, and does not know its output"
            ask(line, "\(program) is left out; \(advice)")
        }
    }

    private mutating func follow(_ text: String, at line: Int, next: Int?) {
        var code = text.contains("'") ? text.replacing(#/(^|[ =])'[^']*'/#, with: " ") : text
        // The name of a log file decides nothing.
        if code.contains("sglang") { code = String(code.prefix { $0 != ">" }) }
        guard !code.hasPrefix("echo ") || code.contains("$(") else { return }
        let (set, used) = (code.assignedNames, code.usedNames)
        let isLaunch = code.contains("sglang")
        for (name, hasDefault) in used
        where !hasDefault && !name.hasPrefix("BASH") && assigned.insert(name).inserted {
            uncertain.insert(name)
            let assumed = Self.ofLogin[name].map { "is \($0)" } ?? "is empty"
            remarks.append(
                (
                    line,
                    name == "1"
                        ? "the script reads its arguments, and import gave it none; give them as \"FILE ARGUMENT\""
                        : """
                        the script does not set \(name); import assumed that it \(assumed). \
                        Give it as \"\(name)=VALUE FILE\"
                        """
                ))
        }
        for (name, hasDefault) in used
        where hasDefault && !assigned.contains(name) && !code.contains("\(name):-}") && !code.contains("\(name):+") {
            remarks.append((line, "import took the default of \(name), because the script does not set it"))
        }
        let causes = used.map(\.name).filter(uncertain.contains).uniqued
        assigned.formUnion(set)
        if !causes.isEmpty || questions.contains(line) {
            uncertain.formUnion(set)
        } else {
            uncertain.subtract(set)
        }
        guard !causes.isEmpty, decided.insert(line).inserted else { return }
        let names = causes.map { "$\($0)" }.joined(separator: ", ")
        if ["[", "test ", "((", "case ", "for "].contains(where: code.hasPrefix) {
            let outcome = next.map { "went on at line \($0)" } ?? "came to the end"
            remarks.append((line, "import cannot decide this condition without \(names), and \(outcome)"))
        } else if isLaunch || code.hasPrefix("export ") {
            remarks.append((line, "this depends on what import assumed for \(names)"))
        }
    }
}

extension String {
    /// Whether the command reads a file of the node, lists such files, or asks a person.
    fileprivate var readsNode: Bool {
        guard contains("/") || hasPrefix("read ") else { return false }
        return contains(
            #/^(cat|grep|awk|sed|head|tail|wc|cut)\b[^>]* "?/[\w./*-]+"?( |$)/#)
            || contains(#/< ?"?/(etc|proc|sys|usr)|^for .* /\S*\*|^read .*-\w*p /#) || contains("=(/") && contains("*")
    }

    /// The data files that a text tool or a redirection reads, as far as their endings show.
    fileprivate var readFiles: [String] {
        guard contains("."), contains(#/^(cat|grep|awk|sed|head|tail|cut) |[^<]< /#) else {
            return []
        }
        return prefix { $0 != ">" }.matches(
            of: #/[\w.-]*\.(?:env|txt|conf|cfg|ini|json|ya?ml|list)\b/#
        ).map { String($0.output) }
    }

    /// The variables that a command reads. `${A:-b}` has a default. All arguments have the name `1`.
    fileprivate var usedNames: [(name: String, hasDefault: Bool)] {
        // Arithmetic needs no `$`.
        let computed =
            !contains("((")
            ? []
            : matches(of: #/\(\((.*?)\)\)/#).flatMap {
                $0.output.1.matches(of: #/(?:^|[^\w${#])([A-Za-z_]\w*)\b(?! *=[^=])/#).map {
                    (String($0.output.1), false)
                }
            }
        guard contains("$") else { return computed }
        return computed
            + matches(of: #/\$(?:\{[#!]?)?([A-Za-z_]\w*|[1-9])(:?[-=+])?/#).map { match in
                let name = String(match.output.1)
                let hasDefault = match.output.2 != nil && match.output.0.hasPrefix("${")
                return name.first?.isNumber == true ? ("1", false) : (name, hasDefault)
            }
    }

    /// The variables that a command sets.
    var assignedNames: [String] {
        let words = split(separator: " ").map(String.init)
        let declares = [
            "for", "read", "local", "declare", "mapfile", "readarray", "getopts", "printf",
        ]
        let declared = declares.contains(words.first ?? "") ? words.dropFirst().prefix { $0 != "in" } : []
        guard contains("=") else { return Array(declared) }
        return matches(of: #/(?:^|[ ({])([A-Za-z_]\w*)(?:\[[^\]]*\])?[+:]?=/#).map {
            String($0.output.1)
        } + declared
    }
}
