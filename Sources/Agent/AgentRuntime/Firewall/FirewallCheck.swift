// Whether this host can close the ports of its engines. `check` asks that, also for `apply` and `upgrade`.

import Base
import EventLoop
import Glibc
import Host
import Supervision
import YAML

extension AgentConfiguration {
    /// Whether an agent has used the state directory.
    public var hasState: Bool { Files.exists("\(stateDirectory)/consensus/identity") }

    /// A failure is an error only before the first start of this node, so that no upgrade and no repair waits for it.
    public func checkFirewall() throws -> ConfigurationProblems {
        var problems: ConfigurationProblems = ConfigurationProblems()
        guard firewall == .apply else { return problems }
        let loop: Loop = try Loop()
        defer { loop.close() }
        let table: FirewallTable = FirewallTable(loop, root: root, stateDirectory: stateDirectory)
        // The agent may run as root, although this command does not.
        guard geteuid() == 0 || !table.isInstalled else {
            problems.warnings = [diagnostic("firewall", "only root can close the ports of the engines")]
            return problems
        }
        var result: String??
        table.tryOut { result = .some($0) }
        _ = loop.run(within: .seconds(20)) { result != nil }
        if let failure: String = result ?? "nft has not answered" {
            let found: [Diagnostic] = [diagnostic("firewall", ShardReason.openPorts(error: failure).text)]
            if hasState { problems.warnings = found } else { problems.errors = found }
        } else if hasState, !table.isRecorded {
            let text: String =
                "the agent will close the ports of the engines, and the metrics of the routers. "
                + "Add the hosts that use them, such as Prometheus, to `firewall_trusted`"
            problems.warnings = [diagnostic("firewall", text)]
        }
        return problems
    }
}
