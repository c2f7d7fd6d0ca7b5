// The manual page in man(7) macros: `glm-agent man | man -l -`.

import AgentRuntime
import Fleet
import Shell

extension ArgumentParser {
    /// The page `glm-agent(8)`.
    func manualPage(version: String) -> String {
        var page = """
            .TH GLM-AGENT 8 "" "glm-agent \(version)" "System administration"
            .SH NAME
            glm-agent \\- runs published GLM-5 deployments on a cluster of nodes
            .SH SYNOPSIS
            .B glm-agent
            .RI [ COMMAND ]
            .RI [ OPTION .\\|.\\|.]
            .SH DESCRIPTION
            One agent runs on every node. The agents elect a leader. The leader assigns the nodes to the prefill and
            decode groups of a published SGLang deployment. Each agent starts the engine of its node with the
            published command. If an engine or a node fails, the affected group restarts. If an agent ends, all
            engines continue to run, and the agent takes its engine over when it is started again.
            .PP
            You can run almost every command on any node.
            .SH EXAMPLES

            """
        for example in Self.firstSteps { page += manual(of: example) }
        for (task, commands) in groups {
            page += ".SH COMMANDS: \(task.uppercased())\n"
            for command in commands { page += manual(of: command) }
        }
        page += ".SH CONFIGURATION\n"
        for part in ConfigurationReference.parts { page += manual(of: part) }
        page += ".SH EXIT STATUS\n"
        for code in ExitCode.allCases {
            page += ".TP\n.B \(code.rawValue)\n\(code.meaning.roffEscaped)\n"
        }
        page += """
            .SH ENVIRONMENT
            .TP
            .B \(socketVariable)
            the control socket, if \\-\\-socket is not given
            .TP
            .B NO_COLOR
            if this is not empty, the output has no colour
            .SH FILES
            .TP
            .I /etc/glm-agent/agent.yaml
            the configuration, the same on every node
            .TP
            .I /run/glm-agent/agent.sock
            the control socket
            .TP
            .I /var/lib/glm-agent
            state and logs

            """
        return page
    }

    /// The steps from a new node to the diagnosis of a failed group.
    private static let firstSteps: KeyValuePairs = [
        "glm-agent help agent.yaml > \(defaultConfiguration)": "Begin a configuration",
        "glm-agent check": "Check this file",
        "systemctl enable --now glm-agent": "Start the agent, on every node",
        "glm-agent status --watch": "See whether everything serves",
        "glm-agent why decode-0": "See why a group has failed, and what to do",
    ]

    private func manual(of example: (key: String, value: String)) -> String {
        ".PP\n\(example.value.roffEscaped):\n.nf\n\(example.key.roffEscaped)\n.fi\n"
    }

    private func manual(of part: ConfigurationReference.Part) -> String {
        let names = part.fields.joined(separator: ", ")
        let lines = part.lines.map { $0.roffEscaped + "\n" }.joined()
        return (names.isEmpty ? ".PP\n" : ".TP\n.B \(names.roffEscaped)\n")
            + part.explanation.roffEscaped + "\n"
            + (lines.isEmpty ? "" : ".nf\n\(lines).fi\n")
    }

    private func manual(of command: CommandSpec) -> String {
        var text = ".SS \(command.usage.roffEscaped)\n\(command.summary.roffEscaped)\n"
        if !command.discussion.isEmpty { text += ".PP\n\(command.discussion.roffEscaped)\n" }
        for positional in command.positionals {
            text += ".TP\n.I \(positional.name)\n\(positional.summary.roffEscaped)\n"
        }
        for option in command.options {
            text += ".TP\n.B \(option.synopsis.roffEscaped)\n\(option.summary.roffEscaped)\n"
        }
        for example in command.examples { text += manual(of: example) }
        return text
    }
}

extension String {
    /// Escapes everything that roff would read as a command or a hyphen.
    fileprivate var roffEscaped: String {
        split(separator: "\n", omittingEmptySubsequences: false).map { line in
            let escaped = String(line).replacing("\\", with: "\\\\").replacing("-", with: "\\-")
            return escaped.hasPrefix(".") || escaped.hasPrefix("'") ? "\\&" + escaped : escaped
        }
        .joined(separator: "\n")
    }
}
