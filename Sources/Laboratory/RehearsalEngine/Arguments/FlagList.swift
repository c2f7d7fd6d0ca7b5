// A tolerant parser for Python command lines. It finds the flags and the words after them. Flags that the rehearsal
// does not use are kept and ignored. The values of the others must be valid.

import Profiles

/// The flags of a command line, in their order.
struct FlagList: Hashable, Sendable {
    private let flags: [Argument]

    init(parsing argv: [String]) throws(ArgumentError) {
        if let word = argv.first, !word.hasPrefix("--") {
            throw .usage("unrecognized arguments: \(word)")
        }
        flags = Argument.list(argv)
    }

    /// Refuses the flags unless one of the versions accepts them all. The error comes from the best matching version.
    func check(by grammars: [CommandGrammar]) throws(ArgumentError) {
        let refusals = grammars.map { grammar in flags.compactMap { grammar.refusal(of: $0.flag) } }
        if let first = refusals.min(by: { $0.count < $1.count })?.first { throw .usage(first) }
    }

    func has(_ name: String) -> Bool { !uses(name).isEmpty }

    /// The values of each occurrence of a flag. As in argparse's messages, slashes separate the names of one flag.
    func uses(_ name: String) -> [[String]] {
        let names = name.split(separator: "/")
        return flags.filter { names.contains($0.flag[...]) }.map(\.values)
    }

    /// The only value of a flag. As in argparse, the last occurrence wins.
    func text(_ name: String) throws(ArgumentError) -> String? {
        guard let values = uses(name).last else { return nil }
        if values.isEmpty { throw .usage("argument \(name): expected one argument") }
        if values.count == 1 { return values[0] }
        throw .usage("unrecognized arguments: \(values.dropFirst().joined(separator: " "))")
    }

    func integer(_ name: String) throws(ArgumentError) -> Int? {
        guard let text = try text(name) else { return nil }
        if let value = Int(text) { return value }
        throw .usage("argument \(name): invalid int value: '\(text)'")
    }

    /// A parallel size, 1 by default.
    func size(_ name: String) throws(ArgumentError) -> Int {
        let value = try integer(name) ?? 1
        if (1...4096).contains(value) { return value }
        throw .check("\(name.prefix { $0 != "/" }) must be from 1 to 4096, not \(value)")
    }

    func port(_ name: String) throws(ArgumentError) -> UInt16? {
        guard let value = try integer(name) else { return nil }
        if let port = UInt16(exactly: value) { return port }
        throw .check("\(name) \(value) is no TCP port")
    }

    func choice(_ name: String, of choices: [String]) throws(ArgumentError) -> String? {
        guard let value = try text(name) else { return nil }
        if choices.contains(value) { return value }
        let listed = choices.map { "'\($0)'" }.joined(separator: ", ")
        throw .usage("argument \(name): invalid choice: '\(value)' (choose from \(listed))")
    }
}
