// `glm-agent wait`: lets scripts wait until the cluster is ready or stopped.

import Base
import Node
import Shell
import YAML

extension CommandSpec {
    static let wait = CommandSpec(
        name: "wait", run: waitForState,
        summary: "wait until a group or all groups serve, or have stopped",
        discussion: """
            The exit code is 0 when the state WHAT is reached, and 8 when the time limit is over. The command
            ends early with exit code 1 if the state cannot be reached without an operator. For example, the
            group has failed too often, or an operator has stopped it.
            """,
        options: [.socket, .config, .json, .waitLimit],
        positionals: [
            PositionalSpec("WHAT", completion: .words(["ready", "stopped"]), "ready or stopped"),
            .anyGroup,
        ],
        examples: [
            "glm-agent wait ready --timeout 30m": "before a script sends requests",
            "glm-agent wait stopped decode-0": "before work on its nodes",
        ])
}

func waitForState(_ invocation: Invocation) throws -> ExitCode {
    let group = invocation.arguments.positional(1)
    let isForStop = invocation.arguments.positional(0) == "stopped"
    let goal: any Goal =
        isForStop
        ? StoppedGoal(group: group) : ServingGoal(group: group, acceptsFallback: group != nil)
    let limit = try invocation.waitLimit()
    let status = try invocation.control.status()
    let known = status.allGroups.map(\.name)
    if let group, !known.isEmpty, !known.contains(group) {
        throw invocation.misuse(unknown("group", group, known: known))
    }
    // Nodes may boot one after the other, so only the time limit ends this wait.
    return try invocation.wait(for: goal, within: limit, settling: .seconds(2), stallTimeout: limit * 2)
}
