// A variable that extends the value that it would otherwise have, as in `/opt/ours:{inherited}`. Only the process that
// starts a program knows that value. So the placeholder is resolved there: by this program, or by bash.

/// Quotes a word for bash.
public func shellQuoted(_ word: String) -> String {
    let safe = word.unicodeScalars.allSatisfy { scalar in
        ("a"..."z").contains(scalar) || ("A"..."Z").contains(scalar)
            || ("0"..."9").contains(scalar) || "_@%+=:,./-".unicodeScalars.contains(scalar)
    }
    if safe, !word.isEmpty { return word }
    var quoted = "'"
    for scalar in word.unicodeScalars {
        if scalar == "'" { quoted += "'\\''" } else { quoted.unicodeScalars.append(scalar) }
    }
    return quoted + "'"
}

extension NamedValue {
    /// The name of the placeholder.
    public static let inherited = "inherited"
    private static let mark = "{\(inherited)}"

    /// Whether the value contains the placeholder.
    public var inherits: Bool { value.contains(Self.mark) }

    /// The value if nothing is inherited. An empty element would mean the current directory, so none is left in place
    /// of the placeholder. Nil if no element remains.
    private var valueAlone: String? {
        let elements = value.split(separator: ":", omittingEmptySubsequences: false).compactMap {
            let rest = String($0).replacing(Self.mark, with: "")
            return rest.isEmpty && !$0.isEmpty ? nil : rest
        }
        return elements.isEmpty ? nil : elements.joined(separator: ":")
    }

    /// The variable with the inherited value in place of the placeholder. Nil if there is nothing to set.
    public func resolved(inheriting old: String?) -> NamedValue? {
        guard inherits else { return self }
        guard let old, !old.isEmpty else { return valueAlone.map { NamedValue(name, $0) } }
        return NamedValue(name, value.replacing(Self.mark, with: old))
    }

    /// The line of bash that sets the variable as ``resolved(inheriting:)`` does.
    public var shellExport: String {
        guard inherits else { return "export \(name)=\(shellQuoted(value))" }
        let extended = value.split(separator: Self.mark, omittingEmptySubsequences: false)
            .map { $0.isEmpty ? "" : shellQuoted(String($0)) }.joined(separator: "\"$\(name)\"")
        let otherwise = valueAlone.map { " else export \(name)=\(shellQuoted($0));" } ?? ""
        return "if [ -n \"${\(name):-}\" ]; then export \(name)=\(extended);\(otherwise) fi"
    }
}

extension [NamedValue] {
    /// The variables that decide which programs, modules and libraries are found. No secret is among them, so they may
    /// stand in a command line.
    public var searchPaths: [NamedValue] {
        filter {
            ($0.inherits || ["PATH", "PYTHONPATH", "LD_LIBRARY_PATH"].contains($0.name)) && !$0.name.isSecretName
        }
    }

    /// That environment with these variables set.
    public func applied(to environment: [String: String]) -> [String: String] {
        environment.merging(compactMap { $0.resolved(inheriting: environment[$0.name]) }.byName) {
            $1
        }
    }
}
