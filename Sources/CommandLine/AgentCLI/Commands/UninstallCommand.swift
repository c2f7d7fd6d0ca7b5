// `glm-agent uninstall`: stops the deployment, and removes what `apply` has put on the nodes.

import ClusterState
import AgentRuntime
import Base
import ControlAPI
import Node
import YAML

private func removeFromNodes(_ invocation: Invocation) throws -> ExitCode {
    let console = invocation.console
    let entries = try invocation.nodeEntries()
    let (nodes, failures) = try RemoteNode.reach(entries, with: invocation.access.ssh)
    console.warn(failures.map { "left out: \($0)" })
    guard !nodes.isEmpty else {
        throw CommandFailure("no node answers", whatToDo: RemoteNode.loginAdvice)
    }
    let stops = try checkMembers(nodes, of: entries, invocation)
    if stops { console.out("the groups finish their requests, and end") }
    let steps = try nodes.map { node in
        let program =
            node[.package].isEmpty
            ? "remove the program and its unit" : "keep the program, which a package owns"
        return (
            node.name,
            try ["end the agent and its engines", "restore the host settings", program]
                + node.ownPaths().map { "remove \($0)" }
        )
    }
    console.show(byNode(steps))
    if invocation.arguments.has(.preview) { return .success }
    guard
        try invocation.confirms(
            "this removes glm-agent from \(counted(nodes.count, "node")); the weights stay")
    else { return .failure }
    if stops {
        let goal = StoppedGoal(group: nil, generations: try invocation.control.status().generations)
        let body = OrderBody(atOnce: invocation.arguments.has(.atOnce), interrupt: true)
        let _: OrderAnswer = try patiently { try invocation.control.post("/v1/stop", body) }
        // What an absent node keeps from ending is killed with the unit.
        _ = try invocation.wait(for: goal, within: invocation.waitLimit(), settling: .seconds(1))
    }
    try nodes.map { try $0.startUninstall() }.values(
        whatToDo: "Remove the cause, and run this command again.")
    console.out("done: glm-agent is removed from \(nodes.map(\.name).joined(separator: ", "))")
    guard !failures.isEmpty else { return .success }
    console.complain(
        "some nodes were left out. Run this command again when they answer, and before the next `apply`"
    )
    return .notReady
}

/// Refuses to remove only a part of a cluster, or another one than that of the file.
/// - Returns: whether the cluster can take the order to stop.
private func checkMembers(_ nodes: [RemoteNode], of entries: [NodeEntry], _ invocation: Invocation)
    throws -> Bool
{
    let advice =
        "Nothing was changed. To take a node out of a cluster, remove it from the file, and run `glm-agent apply`."
    guard !invocation.arguments.has(.hosts) else {
        guard
            let member = try nodes.first(where: { try [.confirmed, .ready].contains($0.health()) })
        else { return false }
        throw CommandFailure("\(member.name) is a member of a cluster", whatToDo: advice)
    }
    let name = try invocation.access.file().value("cluster")?.scalarText
    for node in nodes {
        guard let other = try node.configurationText()?.value("cluster")?.scalarText, other != name
        else { continue }
        throw CommandFailure(
            "\(node.name) belongs to the cluster \(other), not to \(name.shown)", whatToDo: advice)
    }
    guard nodes.contains(where: \.runsAgent), let cluster = try invocation.control.agreedCluster()
    else { return false }
    let others = cluster.state.roster.nodes.filter { member in
        !entries.contains { $0.name == member.node.name }
    }
    guard others.isEmpty else {
        let names = others.map(\.node.name).joined(separator: ", ")
        throw CommandFailure(
            "the cluster also has \(names), which the file does not list", whatToDo: advice)
    }
    return cluster.status.leader != nil
}

extension RemoteNode {
    func startUninstall() throws -> ShellJob { try start(["uninstall"] + ownPaths()) }

    /// The files and directories that the configuration of this node names, but none that holds weights.
    fileprivate func ownPaths() throws -> [String] {
        guard let text = try configurationText() else { return [] }
        let (standard, chosen) = ("/var/lib/glm-agent", try text.path("state_directory"))
        let own = try text.nodes().first { $0.address == address }?.name ?? name
        // A directory that the operator has chosen may have other things.
        let state =
            chosen.map { root in
                ["consensus", "shards", "starts.json", "\(own).key"].map { "\(root)/\($0)" }
            } ?? []
        let key = try text.path("secret_file").map {
            "\($0.reversed().drop { $0 != "/" }.reversed().map(String.init).joined())\(own).key"
        }
        // A file elsewhere may be on storage that other nodes use.
        let named = try SharedConfiguration.fileFields.compactMap { try text.path($0.name) }
            .filter { $0.hasPrefix(AgentConfiguration.directory + "/") && !$0.contains("..") }
        let weights = try [text, deploymentText()].compactMap {
            try $0?.value("model_path")?.scalarText
        }
        return ([defaultConfiguration] + named + [key, standard].compactMap { $0 } + state).filter {
            path in
            !weights.contains { ($0 + "/").hasPrefix(path + "/") }
        }
    }
}

extension CommandSpec {
    static let uninstall = CommandSpec(
        name: "uninstall", run: removeFromNodes,
        summary: "remove glm-agent from all nodes, but never the weights",
        discussion: """
            This command stops the deployment. Then it removes the program, its files, keys, state and logs, and restores the host
            settings. A node that does not answer is left out, and the exit code is then 3.

            --nodes is for nodes that have left their cluster, and gives no order to stop. To take a node out of a cluster, remove it
            from the file, and run `glm-agent apply`.
            """,
        options: [.config, .hosts, .ssh, .preview, .yes, .atOnce, .waitLimit],
        ownExitCodes: [.notReady, .noAgent],
        examples: [
            "glm-agent uninstall --config agent.yaml":
                "return the nodes to their state before `apply`"
        ])
}
