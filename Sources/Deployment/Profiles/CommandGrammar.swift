// All arguments that SGLang and its router accept, as listed by their own parsers. Tests/System/Preflight writes these
// files. An unknown argument stops an engine at its start.

import Base

/// The arguments that one parser accepts.
public struct CommandGrammar: Sendable {
    struct Argument: Hashable, Sendable {
        /// All names of the argument.
        let names: [String]
        /// The number of its values: `nothing`, `one`, `maybe`, `some` or `any`.
        let count: String
        /// The type of its values: `int`, `float` or `text`.
        let type: String
        /// The allowed values. Empty if any value is allowed.
        let values: [String]

        var takesList: Bool { count == "some" || count == "any" }
    }

    public let version: Version
    let arguments: [Argument]

    /// Parses a file with one section for each version. A section begins with a line such as `# 0.5.23`.
    private static func sections(_ bytes: [UInt8]) -> [CommandGrammar] {
        bytes.split(separator: UInt8(ascii: "#")).map {
            CommandGrammar(
                $0.split(separator: UInt8(ascii: "\n")).map {
                    $0.fields(separatedBy: UInt8(ascii: " "))
                })
        }
    }

    /// Parses a version, and then lines such as `--dtype = one text auto,half`.
    private init(_ lines: [[String]]) {
        version = Version(known: lines[0][0])
        arguments = lines.dropFirst().map { words in
            let names = Array(words.prefix { $0 != "=" })
            // The words after `=` are the number of values, their type and the allowed values.
            let values = words.dropFirst(names.count + 3).first ?? ""
            return Argument(
                names: names, count: words.dropFirst(names.count + 1).first ?? "one",
                type: words.dropFirst(names.count + 2).first ?? "text",
                values: values.split(separator: ",").map(String.init))
        }
    }

    /// The parsers of SGLang, the oldest first.
    public static let engines = sections(PackageResources.sglang_txt)
    public static let routers = sections(PackageResources.router_txt)

    /// The argument with that name, or else all whose names begin with it.
    func candidates(for name: String) -> [Argument] {
        if let exact = arguments.first(where: { $0.names.contains(name) }) { return [exact] }
        return arguments.filter { $0.names.contains { $0.hasPrefix(name) } }
    }

    /// The argument that the parser takes a name for.
    func argument(named name: String) -> Argument? {
        let meant = candidates(for: name)
        return meant.count == 1 ? meant[0] : nil
    }

    /// The error message of the parser for a name. Nil if the parser accepts the name. Like Python's argparse, the
    /// parser also accepts the beginning of a name if it is unique.
    public func refusal(of name: String) -> String? {
        let meant = candidates(for: name)
        switch meant.count {
        case 0: return "unrecognized arguments: \(name)"
        case 1: return nil
        default:
            let names = meant.flatMap(\.names).filter { $0.hasPrefix(name) }
            return "ambiguous option: \(name) could match \(names.joined(separator: ", "))"
        }
    }
}
