// `glm-agent stop`: stops one group, or the whole deployment after a confirmation.

import ControlAPI
import Node

extension CommandSpec {
    static let stop = CommandSpec(
        name: "stop", run: stopGroups,
        summary: "stop a group, or the whole deployment, but no agent",
        discussion: """
            Without GROUP, no request is answered afterwards. Therefore the command asks for confirmation; in a
            script, use --yes. With GROUP, it asks only at a terminal, and only if no other group can answer
            requests instead. The command waits until every engine has ended. Ctrl-C ends the waiting, not the
            stop.
            """,
        options: [.socket, .json, .yes] + OptionSpec.waiting, positionals: [.anyGroup],
        examples: [
            "glm-agent stop decode-0": "stop one group",
            "glm-agent stop --yes": "stop every engine and the router, from a script",
        ])
}

func stopGroups(_ invocation: Invocation) throws -> ExitCode {
    let group = invocation.arguments.positional(0)
    if let group {
        guard try invocation.confirmsOutage(by: \.stop, of: group) else { return .failure }
    }
    let status = try invocation.control.status()
    if group == nil, !invocation.arguments.has(.yes), status.wanted != .stopped {
        let warning =
            "this stops every group of \(status.cluster): no request is answered "
            + "until you run `glm-agent start` and the engines have loaded again"
        let impact = try Impact(of: status, invocation)
        guard try invocation.confirms("\(warning). \(impact.text)") else { return .failure }
    }
    return try invocation.order("/v1/stop", OrderBody(group: group)) { _, status in
        StoppedGoal(group: group, generations: status.generations)
    }
}
