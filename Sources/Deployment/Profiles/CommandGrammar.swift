// All arguments that SGLang and its router accept, as listed by their own parsers. Tests/Preflight writes these files.
// An unknown argument stops an engine at its start.

/// The arguments that one parser accepts.
public struct CommandGrammar: Sendable {
    struct Argument: Hashable, Sendable {
        /// All names of the argument.
        let names: [String]
        /// The allowed values. Empty if any value is allowed.
        let values: [String]
    }

    public let version: Version
    let arguments: [Argument]

    /// Parses lines such as `--dtype = one text auto,half`.
    init(_ version: String, _ bytes: [UInt8]) {
        self.version = Version(known: version)
        arguments = String(decoding: bytes, as: UTF8.self).split(separator: "\n").map { line in
            let words = line.split(separator: " ").map(String.init)
            let names = Array(words.prefix { $0 != "=" })
            // The words after `=` are the number of values, their type and the allowed values.
            let values = words.dropFirst(names.count + 3).first ?? ""
            return Argument(names: names, values: values.split(separator: ",").map(String.init))
        }
    }

    /// The parsers of SGLang, the oldest first.
    public static let engines = [
        CommandGrammar("0.5.12.post1", PackageResources.sglang_0_5_12_post1_txt),
        CommandGrammar("0.5.23", PackageResources.sglang_0_5_23_txt),
    ]
    public static let router = CommandGrammar("0.3.2", PackageResources.sglang_router_0_3_2_txt)

    /// The error message of the parser for a name. Nil if the parser accepts the name. Like Python's argparse, the
    /// parser also accepts the beginning of a name if it is unique.
    public func refusal(of name: String) -> String? {
        guard !arguments.contains(where: { $0.names.contains(name) }) else { return nil }
        let meant = arguments.filter { $0.names.contains { $0.hasPrefix(name) } }
        switch meant.count {
        case 0: return "unrecognized arguments: \(name)"
        case 1: return nil
        default:
            let names = meant.flatMap(\.names).filter { $0.hasPrefix(name) }
            return "ambiguous option: \(name) could match \(names.joined(separator: ", "))"
        }
    }
}
