// The one rule that tells which flags and variables hold secrets, such as --api-key and HF_TOKEN.

/// The text that people see in place of a secret.
public let hiddenSecret = "<secret>"

extension StringProtocol {
    /// Whether this name of a flag or of a variable indicates a secret.
    public var isSecretName: Bool {
        let name = lowercased()
        return ["key", "keys", "token", "secret", "password"].contains { name.hasSuffix($0) }
    }

    /// Whether the text has a URL with a user or a password, such as `redis://user:password@host`.
    public var hasURLWithPassword: Bool {
        let parts = split(separator: "/", omittingEmptySubsequences: false)
        return parts.indices.dropFirst(2).contains {
            parts[$0 - 2].hasSuffix(":") && parts[$0 - 1].isEmpty && parts[$0].contains("@")
        }
    }
}

extension NamedValue {
    /// This variable with ``hiddenSecret`` as its value if the value is a secret.
    public var masked: NamedValue {
        name.isSecretName || value.hasURLWithPassword ? NamedValue(name, hiddenSecret) : self
    }
}

extension [String] {
    /// These words of a command line with ``hiddenSecret`` in place of each secret. The number of words stays the same.
    public var masked: [String] {
        var followsSecretFlag = false
        return map { word in
            let parts = word.split(separator: "=", omittingEmptySubsequences: false)
            if word.hasPrefix("--") {
                followsSecretFlag = parts[0].isSecretName
            } else if followsSecretFlag {
                return hiddenSecret
            }
            // The forms are `--api-key=VALUE`, `HF_TOKEN=VALUE` and `--env=HF_TOKEN=VALUE`.
            let value =
                parts.dropLast().firstIndex(where: \.isSecretName).map { $0 + 1 }
                ?? parts.firstIndex(where: \.hasURLWithPassword)
            guard let value else { return word }
            return (parts[..<value] + [hiddenSecret[...]]).joined(separator: "=")
        }
    }
}
