// The difference between the files that a node has and those that it should have. New files first go into a stage
// directory on the node. There they are checked before anything is replaced.

import Base
import YAML

struct NodeChange {
    let node: RemoteNode
    /// The files that differ.
    let paths: [String]
    /// Whether the agent must start or restart.
    let starts: Bool
    let enables: Bool
    /// False if the node already has what is new, because an editor or pip has replaced a file in place.
    let canRollBack: Bool
    /// Hardened hosts do not run programs from /tmp or /var/tmp.
    let stage = "/usr/local/lib/glm-agent-stage-\(UInt32.random(in: 0...UInt32.max))"
    private let wanted: [String: NodeFile]
    private let found: [String: NodeFile]

    /// A stopped agent stays stopped, unless `installs` is true.
    init(_ node: RemoteNode, wanted: [String: NodeFile], installs: Bool = false) throws {
        guard try node.isStarted || node.health() == .silent else {
            throw CommandFailure(
                "\(node.name) has an agent that systemd has not started",
                whatToDo: "End that process first. Its engines continue to run.")
        }
        let all = wanted.keys.sorted()
        let found = try node.files(all)
        let paths = all.filter { path in
            let isExposed =
                wanted[path]?.isSecret == true && found[path]?.mode.hasSuffix("00") == false
            return found[path]?.checksum != wanted[path]?.checksum || isExposed
        }
        // An operator may have edited a file on the node after the agent has read it.
        let edited = all.filter { found[$0]?.changed ?? 0 > Int(node[.started]) ?? .max }
        let isOutdated = (paths + edited).contains { !$0.hasPrefix(ProgramFiles.share) }
        (self.node, self.wanted, self.found, self.paths) = (node, wanted, found, paths)
        starts = node.isStarted ? isOutdated : installs
        enables = installs && !node[.unit].isEmpty && node[.enabled] != "enabled"
        guard !node[.unit].isEmpty || paths.isEmpty else {
            throw CommandFailure(
                "\(node.name) does not run systemd",
                whatToDo: "Copy the files by hand, and let your supervisor start `glm-agent run`.")
        }
        let hasNewProgram =
            edited.contains(ProgramFiles.program) && !paths.contains(ProgramFiles.program)
        canRollBack = !paths.isEmpty && !hasNewProgram
    }

    var isEmpty: Bool { paths.isEmpty && !starts && !enables }
    /// Whether the node has no configuration yet.
    var isFirst: Bool { found[defaultConfiguration] == nil }
    var restarts: Bool { starts && node.isStarted }

    /// The program and the configuration that the node will have.
    var program: String {
        paths.contains(ProgramFiles.program) ? "\(stage)/new\(ProgramFiles.program)" : "glm-agent"
    }
    private var configuration: String {
        (wanted[defaultConfiguration] == nil ? "" : "\(stage)/check") + defaultConfiguration
    }

    /// Copies the files to the stage. Then the new program prints its version and checks the new configuration.
    func startCheck() throws -> ShellJob {
        var script = Array("make_stage \(stage)\n".utf8)
        func put(_ file: NodeFile?, _ path: String, mode: String? = nil) {
            guard let file else { return }
            script +=
                (shellLine(["put", path, mode ?? file.mode, "\(file.bytes.count)"]) + "\n").utf8
            script += file.bytes
        }
        for path in paths {
            // Keep the mode that the operator chose. But a private file stays private, as it may contain webhook keys.
            let keepsMode = wanted[path]?.isSecret == false && path != ProgramFiles.program
            var mode = keepsMode ? found[path]?.mode : nil
            if wanted[path]?.mode.last == "0" { mode = mode.map { "\($0.dropLast())0" } }
            put(wanted[path], "\(stage)/new\(path)", mode: mode)
        }
        if let file = wanted[defaultConfiguration] {
            // The copy for the check names the files in the stage.
            var text = ConfigurationText(file.text, origin: node.name)
            for (field, _) in SharedConfiguration.fileFields {
                guard let path = try text.path(field), let named = wanted[path] else { continue }
                put(named, "\(stage)/check\(path)")
                text.set("\(field): \(stage)/check\(path)")
            }
            put(NodeFile(text.lines.text.utf8), configuration)
        }
        script += "check \(stage) \(program) \(configuration)\n".utf8
        return try node.start(script: script)
    }

    /// What will happen on the node. `version` is the output of the new program.
    func steps(version: Substring) -> [String] {
        let manuals = paths.filter { $0.hasPrefix(ProgramFiles.share) }
        var lines: [String] = []
        for path in paths where !manuals.contains(path) {
            lines.append("\(found[path] == nil ? "create" : "replace") \(path)")
            if path == ProgramFiles.program {
                let old = node[.version].isEmpty ? "" : " instead of \(node[.version])"
                lines.append("  \(version) for \(node[.architecture])\(old)")
            } else if let old = found[path], let new = wanted[path], !new.isSecret {
                lines += changedLines(from: old.text, to: new.text).map { "  " + $0 }
            }
        }
        if !manuals.isEmpty {
            lines.append("write \(counted(manuals.count, "file")) in \(ProgramFiles.share)")
        }
        if starts { lines.append(restarts ? "restart the agent" : "start the agent") }
        if !starts, !node.isStarted { lines.append("leave the agent stopped") }
        return lines + (enables ? ["enable the unit"] : [])
    }

    /// Installs the new files. The node rolls back by itself if its agent does not reach this health.
    func start(expecting health: RemoteNode.Health, within limit: Duration) throws -> ShellJob {
        try node.start(
            ["keep_old", stage] + paths,
            starts
                ? activation("new", or: "old", health, limit) : ["place", "\(stage)/new"] + paths,
            enables ? ["systemctl", "enable", "--quiet", "glm-agent"] : [])
    }

    func startUndo(expecting health: RemoteNode.Health, within limit: Duration) throws -> ShellJob {
        try node.start(
            starts
                ? activation("old", or: "new", health, limit) : ["place", "\(stage)/old"] + paths)
    }

    private func activation(
        _ tree: String, or other: String, _ health: RemoteNode.Health, _ limit: Duration
    ) -> [String] {
        [
            "activate", "\(stage)/\(tree)", "\(stage)/\(other)", "\(health.rawValue)",
            "\(Int(limit.inSeconds))",
        ] + paths
    }
}
