// Keeps the secrets of a launch, such as --api-key and HF_TOKEN, out of the process list and out of the engine's log.
// Every user of a host can read the arguments of a process, and SGLang logs all its arguments.

import Base
public import Planning
import Profiles

extension LaunchSpec {
    /// Whether the name of a flag or of a variable announces a secret.
    private static func isSecret(_ name: some StringProtocol) -> Bool {
        let last = name.lowercased().split { $0 == "-" || $0 == "_" }.last ?? ""
        return ["key", "keys", "token", "secret", "password"].contains(last)
    }

    /// The words of the command, divided into the secret arguments and all others.
    public var words: (open: [String], secret: [String]) {
        var words: (open: [String], secret: [String]) = ([], [])
        var isSecret = false
        for word in argv {
            if word.hasPrefix("--") { isSecret = Self.isSecret(word.prefix { $0 != "=" }) }
            if isSecret { words.secret.append(word) } else { words.open.append(word) }
        }
        return words
    }

    /// The secret values. Short ones are left out, because they would match ordinary text.
    var secrets: [String] {
        let variables = environment.filter { Self.isSecret($0.name) }.map(\.value)
        return (Argument.list(words.secret).flatMap(\.values) + variables).filter { $0.count >= 8 }
    }

    /// A command with the same effect that takes the secret arguments from a variable, which other users cannot read.
    /// Nil if the command has no secret, or does not start a Python module.
    var concealed: (argv: [String], variable: NamedValue)? {
        let (open, secret) = words
        guard !secret.isEmpty, open.count > 2, open[1] == "-m" else { return nil }
        let name = "GLM_AGENT_SECRET_ARGUMENTS"
        let program =
            "import json, os, runpy, sys; sys.argv += json.loads(os.environ.pop('\(name)')); "
            + "runpy.run_module(sys.argv.pop(1), run_name='__main__', alter_sys=True)"
        return (
            [open[0], "-c", program] + open.dropFirst(2), NamedValue(name, secret.json.compact)
        )
    }
}

/// Replaces secrets in a stream of bytes, also if a secret is divided between two pieces.
struct SecretFilter {
    private let secrets: [[UInt8]]
    /// The end of the stream so far, if it may be the beginning of a secret.
    private(set) var held: [UInt8] = []

    init(_ secrets: [String]) {
        self.secrets = secrets.map { Array($0.utf8) }.sorted { $0.count > $1.count }
    }

    mutating func pass(_ piece: [UInt8]) -> [UInt8] {
        guard !secrets.isEmpty else { return piece }
        var rest = (held + piece)[...]
        var passed: [UInt8] = []
        while let byte = rest.first,
            !secrets.contains(where: { $0.starts(with: rest) && $0.count > rest.count })
        {
            if let secret = secrets.first(where: { rest.starts(with: $0) }) {
                passed += "<secret>".utf8
                rest.removeFirst(secret.count)
            } else {
                passed.append(byte)
                rest.removeFirst()
            }
        }
        held = Array(rest)
        return passed
    }
}
