// `glm-agent cordon`, `uncordon` and `drain`.

import ControlAPI
import Node

/// Handles `cordon` and `uncordon`.
func orderNode(_ invocation: Invocation) throws -> ExitCode {
    let path = "/v1/" + invocation.arguments.command.name
    return try invocation.give(path, OrderBody(node: invocation.subject))
}

func drainNode(_ invocation: Invocation) throws -> ExitCode {
    let node = invocation.subject
    let isForced = invocation.arguments.has(.force)
    let before = try invocation.control.status()
    return try invocation.order("/v1/drain", OrderBody(node: node, force: isForced)) { _, _ in
        DrainedGoal(node: node, isForced: isForced, before: before)
    }
}

extension CommandSpec {
    static let drain = CommandSpec(
        name: "drain", run: drainNode,
        summary: "move the ranks of a node to spares, and keep it empty",
        discussion: """
            Each rank of the node moves to a spare in the same super pod, and its group restarts. If the group
            with the transfer store moves, the groups that use the store restart too. The router restarts if
            it runs on the node, or if a rank 0 moves. The command waits until the node is empty and its
            groups serve again. Ctrl-C ends the waiting, not the drain. The node then gets no rank until
            `glm-agent uncordon`.

            Without a spare, the command changes nothing, and gives the reason. With --force, groups without
            another place stop. They start again when there is a spare, or after `glm-agent uncordon`.
            """,
        options: [.socket, .json, .force] + OptionSpec.waiting, positionals: [.node],
        examples: [
            "glm-agent drain node-2": "before work on the node",
            "glm-agent drain node-2 --force": "even if its groups then stop",
        ])

    static let cordon = CommandSpec(
        name: "cordon", run: orderNode,
        summary: "give a node no new ranks; it keeps those that it has",
        options: [.socket, .json], positionals: [.node],
        examples: ["glm-agent cordon node-5": "do not use node-5 as a spare"])

    static let uncordon = CommandSpec(
        name: "uncordon", run: orderNode,
        summary: "allow a node to get ranks again, after cordon or drain",
        options: [.socket, .json], positionals: [.node],
        examples: ["glm-agent uncordon node-2": "use node-2 as a spare again"])
}
