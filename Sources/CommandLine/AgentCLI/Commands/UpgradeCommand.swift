// `glm-agent upgrade`: gives the nodes another program.

import AgentRuntime
import Base
import ClusterState
import EventLoop
import Fleet
import Shell
import YAML

func upgradeNodes(_ invocation: Invocation) throws -> ExitCode {
    var programs = invocation.programFiles(in: invocation.arguments.positionals)
    let nodes = try RemoteNode.connect(invocation.nodeEntries(), with: invocation.access.ssh, settles: true)
    try nodes.requireNoLock()
    try invocation.checkIdentity(of: nodes)
    try nodes.requireSupportedVersion()
    // A rollback would need the old package, which a node does not keep.
    let packaged = nodes.filter { !$0[.package].isEmpty }
    guard packaged.isEmpty else {
        let names = packaged.map(\.name).joined(separator: ", ")
        invocation.console.outRaw(packaged.map(programs.packageUpgrade).joined(separator: " &&\n") + "\n")
        throw CommandFailure(
            "nothing was changed, because a package owns the program on \(names)",
            whatToDo: "Run the commands above. They upgrade these nodes one after the other. "
                + "To upgrade other nodes, name only those with --nodes.")
    }
    let facts = try nodes.facts(for: nil) { node in
        guard node[.program] == ProgramFiles.program else {
            throw CommandFailure("\(node.name) has no \(ProgramFiles.program)", whatToDo: "Use `glm-agent apply`.")
        }
        return try programs.files(for: node)
    }
    let changes = try facts.map { try NodeChange($0, wanted: $0.program) }.filter { !$0.isEmpty }
    let update = try invocation.update(changes, on: nodes, limit: invocation.waitLimit(or: .seconds(120)))
    guard !changes.isEmpty else {
        invocation.console.out("nothing to change on \(counted(nodes.count, "node"))")
        return .success
    }
    invocation.console.show(try nodes.heading())
    try update.tryAndShow(keepsProgram: !invocation.arguments.has(.preview))
    if let older: Substring = update.newVersions.first(where: PreviousRelease.isNewer) {
        throw CommandFailure(
            "nothing was changed, because the agents cannot mix with \(older.printable)",
            whatToDo: "Go back one release at a time.")
    }
    if invocation.arguments.has(.preview) { return .success }
    guard try invocation.confirms("this changes \(counted(changes.count, "node"))") else {
        return .failure
    }
    try invocation.lock.take(on: nodes, for: "upgrade")
    try nodes.requireNoMaintenance()
    defer { update.removeStages() }
    let learners: [String] = try nodes.statusWithLeader()?.learners ?? []
    for step in [.stageFiles] + FleetPlan.steps(for: changes, learners: learners) {
        try invocation.lock.check()
        try update.perform(step)
    }
    invocation.console.out("done: the program is on \(counted(nodes.count, "node"))")
    return .success
}

extension [RemoteNode] {
    func requireSupportedVersion() throws {
        guard let node: RemoteNode = first(where: { PreviousRelease.isNewer(than: $0[.version]) }) else { return }
        throw CommandFailure(
            "nothing was changed, because \(node.name) has \(node[.version].printable), which is too old for this one",
            whatToDo: PreviousRelease.firstStep)
    }

    func requireProgram() throws {
        guard let node = first(where: { $0[.program].isEmpty }) else { return }
        throw CommandFailure("\(node.name) has no glm-agent", whatToDo: "Run `glm-agent apply` first.")
    }
}

extension OptionSpec {
    static let hosts = OptionSpec(
        "nodes", value: "A,B,…", "[USER@]HOST[=ADDRESS] of each node (default: as in the file)")
    static let ssh = OptionSpec("ssh", value: "COMMAND", "ssh with your options, such as 'ssh -l admin -p 2222'")
    fileprivate static let updating: [OptionSpec] = [
        .hosts, .ssh, .yes, .preview,
        OptionSpec("timeout", value: "DURATION", "how long to wait for each agent (default: 2m)"),
    ]
}

extension PositionalSpec {
    static let archives = PositionalSpec(
        "ARCHIVE", optional: true, repeats: true, completion: .file,
        "a .whl or .tar.gz for each architecture (default: this program)")
}

extension CommandSpec {
    static let upgrade = CommandSpec(
        name: "upgrade", run: upgradeNodes,
        summary: "install another version node by node, over ssh",
        discussion: """
            The engines continue to run. One node goes first. Then one voter after the other restarts, each with a share
            of the non-voters. Each agent must become as healthy as it was before the next ones restart.
            If an agent does not come back, its node and the nodes before it get their old program again.
            """,
        options: [.config] + OptionSpec.updating, positionals: [.archives],
        examples: ["glm-agent upgrade glm_agent-*.whl": "upgrade all nodes of agent.yaml"])
}
