// `glm-agent cordon`, `uncordon` and `drain`.

import ControlAPI
import Node
import Shell

func cordonNode(_ invocation: Invocation) throws -> ExitCode {
    try invocation.give("/v1/cordon", OrderBody(node: invocation.subject))
}

func uncordonNodes(_ invocation: Invocation) throws -> ExitCode {
    try invocation.order("/v1/uncordon", OrderBody(nodes: invocation.arguments.positionals))
}

func drainNodes(_ invocation: Invocation) throws -> ExitCode {
    let nodes = invocation.arguments.positionals
    let isForced = invocation.arguments.has(.force)
    return try invocation.order("/v1/drain", OrderBody(nodes: nodes, force: isForced)) {
        _, before, _ in
        DrainedGoal(nodes: nodes, isForced: isForced, before: before)
    }
}

extension CommandSpec {
    static let drain = CommandSpec(
        name: "drain", run: drainNodes,
        summary: "move the groups of nodes elsewhere, and keep them empty",
        discussion: """
            Each group with a rank on these nodes is replaced as by `glm-agent restart`. Name all nodes of a group
            in one command, and it loads only once. The command waits until the nodes are empty and their groups
            serve again. Ctrl-C ends the waiting, not the drain. The nodes then get no rank until
            `glm-agent uncordon`.

            If no other node can take a rank, the command changes nothing, and gives the reason. With --force, such
            a group stops. It starts again when there is a spare, or after `glm-agent uncordon`.
            """,
        options: OptionSpec.replacing + [.force], positionals: [.nodes],

        examples: [
            "glm-agent drain node-2": "before work on the node",
            "glm-agent drain node-2 node-3 --dry-run": "show what it would cost",
            "glm-agent drain node-2 --force": "even if its groups then stop",
        ])

    static let cordon = CommandSpec(
        name: "cordon", run: cordonNode,
        summary: "give a node no new ranks; it keeps those that it has",
        options: [.socket, .config, .json], positionals: [.node],
        examples: ["glm-agent cordon node-5": "do not use node-5 as a spare"])

    static let uncordon = CommandSpec(
        name: "uncordon", run: uncordonNodes,
        summary: "allow a node to get ranks again, after cordon or drain",
        options: OptionSpec.previewing, positionals: [.nodes],
        examples: ["glm-agent uncordon node-2": "use node-2 as a spare again"])
}
