// What a script did as one node. stand_ins.sh writes the records.

import Profiles
import Base

struct ScriptRun {
    struct Record {
        enum Kind: String {
            /// bash is about to run a command. The fields are its text and its function.
            case step
            /// A program was not run. The fields are the number of its variables, the variables, and its words.
            case start
            /// The script has read a file of the node.
            case source
            /// The assumption about a file or a program of the node.
            case present, absent
            /// The script has asked for the address or the name of its node, or for a process.
            case address, name, fails
            /// The field is the image.
            case container
            /// The names of the files beside the script.
            case files
            /// The script did not end by itself.
            case limit, timeout
            /// The exit code, and the last line of the output.
            case exit
            /// A setting of the kernel, and its value.
            case wrote
        }

        let kind: Kind
        let line: Int
        /// How many commands have run before.
        let step: Int
        let fields: [String]

        /// The variables and the words of a program.
        var program: (variables: [NamedValue], words: [String]) {
            let count = max(0, Int(fields.first ?? "") ?? 0)
            let rest = fields.dropFirst()
            return (rest.prefix(count).compactMap(\.assignment), Array(rest.dropFirst(count)))
        }
    }

    /// The address of a node that the script does not name. It is in a range that is reserved for tests.
    static let otherAddress = "198.18.0.1"

    static let directory = "<directory of the script>"
    static let unknown = "<output of a missing program>"

    /// The words of the sandbox, and the placeholders that a person gets for them. A longer word comes first.
    private static let placeholders: [NamedValue] = {
        let directories = (0..<6).map { (up: Int) -> NamedValue in
            NamedValue(
                String(repeating: "/__import_dir", count: 6 - up), directory + String(repeating: "/..", count: up))
        }
        return directories + [
            NamedValue("__import_dir", "<directory name>"),
            NamedValue(directory + "/__import_output", unknown),
            NamedValue("__import_output", unknown),
        ]
    }()

    private static func withPlaceholders(_ text: String) -> String {
        guard text.contains("__") || text.contains("/inherited/") else { return text }
        let named = text.replacing(#/\/inherited\/([A-Z_]+)/#) { "<\($0.output.1) of the node>" }
        return placeholders.reduce(named) { $0.replacing($1.name, with: $1.value) }
    }

    let address: String
    let records: [Record]

    init(_ output: String, address: String) {
        self.address = address
        let fields = output.unicodeScalars.split(separator: "\0", omittingEmptySubsequences: false)
        records = fields.map { String($0) }.split(separator: "\u{1e}").compactMap { fields in
            let fields = fields.map(Self.withPlaceholders)
            guard fields.count >= 3, let kind = Record.Kind(rawValue: fields[0]),
                let line = Int(fields[1]), let step = Int(fields[2])
            else { return nil }
            return Record(kind: kind, line: line, step: step, fields: Array(fields.dropFirst(3)))
        }
    }

    subscript(kinds: Record.Kind...) -> [Record] { records.filter { kinds.contains($0.kind) } }

    /// The text of each command, and its line.
    var steps: [(line: Int, text: String)] { self[.step].map { ($0.line, $0.fields.first ?? "") } }

    /// The scripts of the node that were read before a record.
    func sourced(before record: Record) -> [String] {
        self[.source].filter { $0.step <= record.step }.compactMap(\.fields.first)
            .filter { !$0.hasPrefix(Self.directory) && !$0.contains(Self.unknown) }.uniqued
    }

    var unset: [String] {
        steps.filter { $0.text.hasPrefix("unset ") && !$0.text.hasPrefix("unset -f") }
            .flatMap { $0.text.split(separator: " ").dropFirst().map(String.init) }
            .filter { $0.allSatisfy(\.isNameCharacter) }
    }

    var sysctl: [NamedValue] {
        let set = self[.start].map(\.program.words).filter { $0.first?.hasSuffix("sysctl") == true }
        let written = self[.wrote].filter {
            $0.fields.count == 2 && $0.fields[0].hasPrefix("/proc")
        }
        return set.flatMap { $0.compactMap(\.assignment) }
            + written.map {
                NamedValue(
                    $0.fields[0].dropFirst("/proc/sys/".count).split(separator: "/")
                        .joined(separator: "."), $0.fields[1])
            }
    }

    var governor: String? {
        self[.wrote].first { $0.fields.first?.hasSuffix("scaling_governor") == true }?.fields.last
    }

    /// How the script has ended, for messages.
    var ending: String {
        if !self[.timeout].isEmpty { return "did not end within its time limit" }
        if !self[.limit].isEmpty { return "was stopped in a loop without an end" }
        let fields = self[.exit].last?.fields ?? []
        let said = fields.dropFirst().first.flatMap { $0.isEmpty ? nil : " and printed \"\($0)\"" }
        return "ended with exit code \(fields.first ?? "?")\(said ?? "")".replacing(Self.directory + "/", with: "")
    }
}

extension String {
    /// The parts of `NAME=value`.
    var assignment: NamedValue? {
        let name = prefix { $0.isNameCharacter || $0 == "." }
        guard self[name.endIndex...].first == "=", name.first?.isNumber == false else { return nil }
        return NamedValue(String(name), String(self[name.endIndex...].dropFirst()))
    }
}
