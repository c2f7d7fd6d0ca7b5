// `glm-agent members join-token` and `revoke`: which keys the cluster accepts.

import Base
import ControlAPI
import Shell
import YAML

private func makeJoinToken(_ invocation: Invocation) throws -> ExitCode {
    let lifetime = try invocation.value(.lifetime, "a duration such as 10m or 24h") {
        Duration(shortForm: $0[...])
    }
    var body = MembersBody(
        order: .invite, node: invocation.subject, address: invocation.arguments.positional(1),
        superPod: invocation.arguments[.superPod], force: nil)
    body.lifetimeSeconds = lifetime.map { $0.components.seconds }
    let answer: OrderAnswer = try invocation.control.post("/v1/members", body)
    if !invocation.isJSON { invocation.console.complain(answer.text) }
    return invocation.show(answer) { _ in (answer.token ?? "") + "\n" }
}

private func revokeNode(_ invocation: Invocation) throws -> ExitCode {
    let body = MembersBody(order: .revoke, node: invocation.subject, address: nil, superPod: nil, force: nil)
    let warning = "\(invocation.subject) will be refused until it is reinstalled, and its groups will end."
    guard try invocation.confirmsAtTerminal(warning) else { return .failure }
    // The first attempt shuts the node out. If it was the leader, the others need some seconds to elect a new one.
    return try patiently(for: .seconds(30)) {
        do {
            return try invocation.give("/v1/members", body)
        } catch var failure as CommandFailure where failure.isUndecided {
            // The node may have deposed the leader, and a second revocation does no harm.
            failure.isUnavailable = true
            throw failure
        }
    }
}

extension OptionSpec {
    fileprivate static let lifetime = OptionSpec(
        "lifetime", value: "DURATION", "how long the token is valid, such as 10m (default: 1h)")
}

extension CommandSpec {
    static let membersJoinToken = CommandSpec(
        name: "members join-token", run: makeJoinToken,
        summary: "make a token with which one node can join once",
        discussion: """
            This command adds the node to the cluster, and prints its token. Write the token into the secret
            file of that node, and start or restart its agent. The node then does not need the secret of the cluster. A
            revoked node can come back only with a token. A new token replaces the open one of its node.
            """,
        options: [.socket, .config, .lifetime, .superPod, .json],
        positionals: [
            PositionalSpec("NAME", completion: .node, "the name of the node in its own file"),
            PositionalSpec("ADDRESS", optional: true, "its address, if the node is new"),
        ],
        examples: [
            "glm-agent members join-token node-5 10.0.0.5": "add node-5",
            "glm-agent members join-token node-3": "after node-3 was reinstalled",
        ])

    static let membersRevoke = CommandSpec(
        name: "members revoke", run: revokeNode, summary: "revoke a node that was taken over",
        discussion: """
            All agents close their connections to the node, and never accept its key again. The node is
            removed from the cluster. A group with a rank on it ends, and restarts when another node can take
            the rank. The engines on the node itself are not stopped. Run this command on a node that you trust.
            """,
        options: [.socket, .config, .json, .yes], positionals: [.member],
        examples: ["glm-agent members revoke node-4": "revoke node-4"])
}
