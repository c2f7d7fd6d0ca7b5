// `glm-agent stop`: stops one group, or the whole deployment.

import ControlAPI
import Node
import Shell

extension CommandSpec {
    static let stop = CommandSpec(
        name: "stop", run: stopGroups,
        summary: "stop a group, or the whole deployment, but no agent",
        discussion: """
            A group gets no new requests, and ends after its last one, or after `drain_timeout`. With --at-once, it
            ends now. If no request is answered afterwards, the command asks for confirmation; in a script, use
            --yes. It waits until every engine has ended. Ctrl-C ends the waiting, not the stop.
            """,
        options: OptionSpec.previewing + [.atOnce] + OptionSpec.waiting,

        positionals: [.anyGroup],
        examples: [
            "glm-agent stop decode-0": "stop one group",
            "glm-agent stop --yes": "stop every engine and the router, from a script",
        ])
}

func stopGroups(_ invocation: Invocation) throws -> ExitCode {
    let group = invocation.arguments.positional(0)
    return try invocation.order("/v1/stop", OrderBody(group: group)) { _, status, _ in
        StoppedGoal(group: group, generations: status.generations)
    }
}
