// The environment variables that the vendor's scripts (`set_env.sh`) set. If every shell sources these scripts again,
// LD_LIBRARY_PATH grows each time, the result depends on the shell, and nodes can differ unnoticed. So the agent
// sources them once, in a clean shell, and stores the result as a value. It starts engines with this value and compares
// nodes by it.

public import Base

/// The variables that the scripts added or changed.
public struct EnvironmentSnapshot: Codable, Hashable, Sendable {
    /// The paths of the scripts, in the order in which they were sourced.
    public let scripts: [String]
    /// The SHA-256 of all names and values, as 64 hexadecimal digits.
    public let hash: String
    /// The added or changed variables, sorted by name. If a new value contains the old value from the clean shell,
    /// `$NAME` replaces that part: `/usr/local/Ascend/cann/bin:$PATH`. Secret values are hidden.
    public let variables: [NamedValue]

    public init(scripts: [String], variables: [NamedValue]) {
        self.scripts = scripts
        self.variables = variables
        hash = sha256(variables.map { "\($0.name)=\($0.value)\0" }.joined())
    }

    enum CodingKeys: String, CodingKey {
        case scripts
        case hash = "sha256"
        case variables
    }

    /// The hash is calculated again from the variables.
    public init(from decoder: any Decoder) throws {
        let members = try decoder.container(keyedBy: CodingKeys.self)
        self.init(
            scripts: try members.decode([String].self, forKey: .scripts),
            variables: try members.decode([NamedValue].self, forKey: .variables))
    }

    /// Finds the differences between the environment of the clean shell and the environment after the scripts.
    public init(scripts: [String], from before: [NamedValue], to after: [NamedValue]) {
        let known = before.byName
        let changed = after.filter { variable in
            !Self.ofEveryShell.contains(variable.name) && known[variable.name] != variable.value
        }
        self.init(
            scripts: scripts,
            variables: changed.map { variable in
                guard let old = known[variable.name], !old.isEmpty, let range = variable.value.firstRange(of: old)
                else { return variable }
                var value = variable.value
                value.replaceSubrange(range, with: "$\(variable.name)")
                return NamedValue(variable.name, value)
            }
            .map(\.masked).sorted { $0.name < $1.name })
    }

    /// The variables that a shell sets itself.
    public static let ofEveryShell: Set<String> = ["_", "OLDPWD", "PWD", "SHLVL"]

    /// Parses the output of `env -0`.
    public static func variables(_ text: String) -> [NamedValue] {
        text.split(separator: "\0").compactMap { entry in
            guard let sign = entry.firstIndex(of: "="), sign != entry.startIndex else { return nil }
            return NamedValue(String(entry[..<sign]), String(entry[entry.index(after: sign)...]))
        }
    }

}
