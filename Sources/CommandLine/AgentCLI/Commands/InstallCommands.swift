// `glm-agent install`, `upgrade` and `config`: the commands that keep the files of all nodes the same.

import AgentRuntime
import Base
import EventLoop
import YAML

func installNodes(_ invocation: Invocation) throws -> ExitCode {
    let nodes = try RemoteNode.connect(invocation)
    let current = try nodes.map(SharedConfiguration.init(of:))
    let shared = try configurationToInstall(invocation, nodes, current)
    let entries = try shared.text.nodes()
    let status = try nodes.first(where: \.isStarted)?.status()
    let members = status?.members.compactMap(\.address)
    var programs = ProgramFiles(invocation)
    var advice: [String] = []
    let changes = try zip(nodes, current).map { node, current in
        var own: [String] = []
        if current == nil,
            let entry = entries.first(where: { $0.name == node.name || $0.address == node.address })
        {
            // Every host has all loopback addresses, so such an address does not identify a node.
            if entry.address.hasPrefix("127.") { own.append("node: \(entry.name)") }
            if members?.contains(entry.address) == false {
                own.append("join: true")
                advice.append(
                    "to add the new node: glm-agent members add \(entry.name) \(entry.address)")
            }
        }
        var files = try shared.files(replacing: current, adding: own)
        if !node[.package].isEmpty {
            invocation.console.out("\(node.name) keeps the program of its package")
        } else {
            files.merge(try programs.files(for: node)) { $1 }
        }
        let usesDocker = node[.runtime].isEmpty || node[.runtime].hasSuffix("/docker")
        if try shared.text.value("engine")?["image"] != nil, !usesDocker {
            files.merge(ProgramFiles.rightsForContainers) { $1 }
        }
        return try NodeChange(node, wanted: files, installs: true)
    }
    let code = try FleetUpdate(invocation, changes).run()
    if code == .success { invocation.console.show(advice.text) }
    return code
}

/// The file of --config, or else the configuration that the nodes have, or else a new one.
private func configurationToInstall(
    _ invocation: Invocation, _ nodes: [RemoteNode], _ current: [SharedConfiguration?]
) throws -> SharedConfiguration {
    let arguments = invocation.arguments
    let existing = current.compactMap { $0 }
    var shared =
        try arguments[.installedConfig].map(SharedConfiguration.init(file:)) ?? existing.first
        ?? SharedConfiguration(forNew: nodes)
    let differs = existing.contains { shared.text.adapted(to: $0.text).lines != $0.text.lines }
    guard arguments.has(.installedConfig) || !differs else {
        throw CommandFailure(
            "the nodes have different configurations",
            whatToDo: "`glm-agent config diff` shows them. Name the right file with --config.")
    }
    for (option, field) in [
        (OptionSpec.publishedProfile, "profile"), (.model, "model_path"), (.engine, "engine"),
    ] {
        if let value = arguments[option] { shared.text.set("\(field): \(value)") }
    }
    if existing.isEmpty {
        let settings = shared.text.shownLines.filter { !$0.isEmpty && !$0.hasPrefix("#") }
        invocation.console.show(byNode([(shared.text.origin, settings)]))
    }
    try complete(&shared, nodes, current)
    if shared.secret == nil, !nodes.contains(where: \.isStarted) {
        guard try nodes.count >= shared.text.nodes().count else {
            throw CommandFailure(
                "no secret was created, because a node that --nodes omits may already have one",
                whatToDo: "Name all nodes of the configuration. Or create the file that "
                    + "`secret_file` names on this machine.")
        }
        // The default generator uses getrandom(2).
        let bytes = (0..<32).map { _ in UInt8.random(in: .min ... .max) }
        shared.secret = NodeFile((hexadecimal(bytes) + "\n").utf8)
    }
    return shared
}

/// A node with another secret cannot join. So the secret of a node is never replaced.
private func complete(
    _ shared: inout SharedConfiguration, _ nodes: [RemoteNode], _ current: [SharedConfiguration?]
) throws {
    try shared.complete(from: current)
    // The new configuration may name another file than the current one.
    let secrets = try zip(nodes, current).map { node, current -> [NodeFile] in
        let path = try shared.text.adapted(to: current?.text).path("secret_file")
        let named = try path.flatMap { try node.files([$0])[$0] }
        return [current?.secret, named].compactMap { $0 }.filter { !$0.isJoinToken }
    }
    shared.secret = shared.secret ?? secrets.joined().first
    let key = shared.secret?.key
    let others = zip(nodes, secrets).filter { _, files in files.contains { $0.key != key } }
    guard others.isEmpty else {
        throw CommandFailure(
            "the secret is different on " + others.map(\.0.name).joined(separator: ", "),
            whatToDo:
                "Nothing was changed. Check that all nodes belong to this cluster. Then remove "
                + "the wrong secret file, on the nodes or beside your configuration.")
    }
}

func upgradeNodes(_ invocation: Invocation) throws -> ExitCode {
    var programs = ProgramFiles(invocation)
    let nodes = try RemoteNode.connect(invocation)
    // A rollback would need the old package, which a node does not keep.
    let packaged = nodes.filter { !$0[.package].isEmpty }
    // On other nodes, the check of the new program finds the state of 1.x.
    if let old = packaged.first(where: { $0[.version].hasPrefix("glm-agent 1.") && $0.isStarted }) {
        throw CommandFailure(
            "nothing was changed, because \(old.name) runs 1.x, whose state 2.x cannot read",
            whatToDo: upgradeSteps)
    }
    guard packaged.isEmpty else {
        let names = packaged.map(\.name).joined(separator: ", ")
        invocation.console.outRaw(
            packaged.map(programs.packageUpgrade).joined(separator: " &&\n") + "\n")
        throw CommandFailure(
            "nothing was changed, because a package owns the program on \(names)",
            whatToDo: "Run the commands above. They upgrade these nodes one after the other. "
                + "To upgrade other nodes, name only those with --nodes.")
    }
    let changes = try nodes.map { node in
        guard node[.program] == ProgramFiles.program else {
            throw CommandFailure(
                "\(node.name) has no \(ProgramFiles.program)", whatToDo: "Use `glm-agent install`.")
        }
        return try NodeChange(node, wanted: programs.files(for: node))
    }
    return try FleetUpdate(invocation, changes).run()
}

func showConfiguration(_ invocation: Invocation) throws -> ExitCode {
    func show(_ text: ConfigurationText) {
        let lines = invocation.arguments.has(.withSecrets) ? text.lines : text.shownLines
        invocation.console.outRaw(lines.text)
    }
    let name = invocation.arguments.positional(0)
    guard name != nil || invocation.arguments.has(.hosts) else {
        show(try ConfigurationText(file: defaultConfiguration))
        return .success
    }
    let node = try RemoteNode.connect(invocation, only: name)[0]
    guard let text = try node.configurationText() else {
        throw CommandFailure("\(node.name) has no \(defaultConfiguration)")
    }
    show(text)
    return .success
}

func compareConfigurations(_ invocation: Invocation) throws -> ExitCode {
    let file =
        invocation.arguments.positional(0)
        ?? (Files.exists(defaultConfiguration) ? defaultConfiguration : nil)
    let nodes = try RemoteNode.connect(invocation, file: file)
    let current = try nodes.map(SharedConfiguration.init(of:))
    guard
        var shared = try file.map(SharedConfiguration.init(file:))
            ?? current.compactMap({ $0 }).first
    else {
        throw CommandFailure("no node has \(defaultConfiguration)")
    }
    try shared.complete(from: current)
    let differences = current.map(shared.differences)
    invocation.console.out("- is on the node, + is in \(shared.text.origin)")
    invocation.console.show(
        byNode(zip(nodes, differences).map { ($0.name, $1.isEmpty ? ["no difference"] : $1) }))
    return differences.allSatisfy(\.isEmpty) ? .success : .notReady
}

func pushConfiguration(_ invocation: Invocation) throws -> ExitCode {
    let file = invocation.arguments.positional(0) ?? defaultConfiguration
    var shared = try SharedConfiguration(file: file)
    let nodes = try RemoteNode.connect(invocation, file: file)
    try nodes.requireProgram()
    let current = try nodes.map(SharedConfiguration.init(of:))
    try complete(&shared, nodes, current)
    let changes = try zip(nodes, current).map {
        try NodeChange($0, wanted: shared.files(replacing: $1))
    }
    return try FleetUpdate(invocation, changes).run()
}

extension [RemoteNode] {
    func requireProgram() throws {
        guard let node = first(where: { $0[.program].isEmpty }) else { return }
        throw CommandFailure(
            "\(node.name) has no glm-agent", whatToDo: "Run `glm-agent install` first.")
    }
}

extension OptionSpec {
    static let hosts = OptionSpec(
        "nodes", value: "A,B,…",
        "[USER@]HOST[=ADDRESS] of each node (default: as in the configuration)")
    static let ssh = OptionSpec(
        "ssh", value: "COMMAND", "ssh with your options, such as 'ssh -l admin -p 2222'")
    static let onlyShow = OptionSpec(
        "dry-run", "check the nodes and show the steps; change nothing")
    fileprivate static let installedConfig = OptionSpec(
        "config", value: "FILE", completion: .file,
        "the configuration (default: that of the nodes, or a new one)")
    fileprivate static let publishedProfile = OptionSpec(
        "profile", value: "NAME", completion: .profile, "the published profile to run")
    fileprivate static let engine = OptionSpec(
        "engine", value: "VALUE", "the setting `engine` of the configuration")
    fileprivate static let updating: [OptionSpec] = [
        .hosts, .ssh, .yes, .onlyShow,
        OptionSpec("timeout", value: "DURATION", "how long to wait for each agent (default: 2m)"),
    ]
}

extension PositionalSpec {
    fileprivate static let archives = PositionalSpec(
        "ARCHIVE", optional: true, repeats: true, completion: .file,
        "a .whl or .tar.gz for each architecture (default: this program)")
    fileprivate static let configuration = PositionalSpec(
        "FILE", optional: true, completion: .file, "the configuration (default: that of this node)")
}

extension CommandSpec {
    static let install = CommandSpec(
        name: "install", run: installNodes,
        summary: "install and start glm-agent on all nodes, over ssh",
        discussion: """
            This command checks every node, shows its steps, and asks for confirmation. It installs the program,
            the configuration, the secret and the systemd unit. It ends with the status when the cluster has a
            leader. A second run changes only what differs. List the prefill nodes first. Give ADDRESS if the
            cluster uses another network than ssh. A user other than root needs sudo without a password.
            """,
        options: [.installedConfig, .publishedProfile, .model, .engine] + OptionSpec.updating,
        positionals: [.archives], ownExitCodes: [.notReady],
        examples: [
            "glm-agent install --nodes a,b,c,d --model /data/glm-5.1": "make a new cluster",
            "glm-agent install --config agent.yaml glm_agent-*.whl":
                "use your own file, on any architecture",
        ])

    static let upgrade = CommandSpec(
        name: "upgrade", run: upgradeNodes,
        summary: "install another version node by node, over ssh",
        discussion: """
            The engines continue to run. Each agent must become as healthy as it was before the next one restarts.
            If an agent does not come back, its node and the nodes before it get their old program again.
            """,
        options: [.config] + OptionSpec.updating, positionals: [.archives],
        ownExitCodes: [.notReady],
        examples: ["glm-agent upgrade --nodes a,b,c,d glm_agent-*.whl": "upgrade four nodes"])

    static let configuration = CommandSpec(
        name: "config", run: showOwnHelp,
        summary: "show, compare or copy the configuration files of the nodes", canFail: false,
        examples: ["glm-agent config": "list the subcommands"])

    static let configurationShow = CommandSpec(
        name: "config show", run: showConfiguration,
        summary: "print the configuration file of a node",
        options: [.hosts, .ssh, .withSecrets],
        positionals: [
            PositionalSpec(
                "NODE", optional: true, completion: .node,
                "the node (default: the first of --nodes, or this node)")
        ], examples: ["glm-agent config show node-2": "print the file of node-2"])

    static let configurationDiff = CommandSpec(
        name: "config diff", run: compareConfigurations,
        summary: "compare the configuration of all nodes, over ssh",
        discussion: """
            This command compares agent.yaml and the files that it names. It never shows a secret. If this
            machine has no file, it compares with the first node. The exit code is 3 if something differs.
            """,
        options: [.hosts, .ssh], positionals: [.configuration], ownExitCodes: [.notReady],
        examples: ["glm-agent config diff new.yaml": "show the lines that a push would change"])

    static let configurationPush = CommandSpec(
        name: "config push", run: pushConfiguration,
        summary: "copy a configuration to all nodes, over ssh",
        discussion: """
            The files of `profile_file` and `api_key_file` are copied too.
            Every node checks the file first. Then the agents restart one after the other. If an agent does not
            come back, the nodes get their old files again. Each node keeps its lines `node` and `join`, and every
            line without indentation that ends with `# only this node`. The deployment stays as it is: only
            `glm-agent apply` changes it.
            """,
        options: OptionSpec.updating, positionals: [.configuration], ownExitCodes: [.notReady],
        examples: ["glm-agent config push new.yaml": "after glm-agent apply new.yaml"])
}
