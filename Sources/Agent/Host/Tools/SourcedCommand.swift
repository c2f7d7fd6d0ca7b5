// Runs a command after shell scripts, in the environment that they set. Engines start this way too. The output and the
// exit codes of the scripts are ignored, and the scripts do not see the command's arguments.

/// A command that sources shell scripts and then runs another command.
public struct SourcedCommand: Hashable, Sendable {
    public let executable: String
    public let arguments: [String]

    /// - Parameters:
    ///   - command: the words of the command. The first is a path, or a name on the `PATH` of the sourced environment.
    ///     If there is no such program, the exit code is 127.
    ///   - source: the shell scripts.
    public init(_ command: [String], source: [String]) {
        executable = "/bin/bash"
        arguments = ["-c", Self.script, "bash", String(source.count)] + source + command
    }

    private static let script = """
        files=("${@:2:$1}")
        glm_command=("${@:$1 + 2}")
        set --
        for file in "${files[@]}"; do source "$file" >/dev/null 2>&1; done
        unset files file
        exec "${glm_command[@]}"
        """
}
