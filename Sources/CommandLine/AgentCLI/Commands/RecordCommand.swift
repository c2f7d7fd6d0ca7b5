// `glm-agent record`, which only other commands use.

import ClusterState
import ControlAPI
import Shell

extension OptionSpec {
    static let renew = OptionSpec("renew", "renew the lease of the maintenance")
}

/// The command that node.sh runs on a node. The agent there knows the user who has logged in.
func recordChange(_ invocation: Invocation) throws -> ExitCode {
    if invocation.arguments.has(.renew) {
        return try invocation.give("/v1/maintain", OrderBody(.renew))
    }
    var body = OrderBody()
    body.text = invocation.subject
    return try invocation.give("/v1/record", body)
}
