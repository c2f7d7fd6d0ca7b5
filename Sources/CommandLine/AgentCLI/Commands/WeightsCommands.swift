// `glm-agent weights` brings the weights to all nodes. The other two commands are its steps on a node.

import Base
import Fleet
import Shell
import YAML

func copyWeights(_ invocation: Invocation) throws -> ExitCode {
    guard let name = invocation.arguments[.sourceNode] else {
        throw invocation.misuse("--from NODE is missing: the node that has the right weights")
    }
    let entries = try invocation.nodeEntries()
    // The nodes log in to each other with the address and the port that their own logins show.
    let (nodes, failures) = try RemoteNode.reach(entries, with: invocation.access.ssh, mayBeLocal: false)
    invocation.console.warn(failures)
    guard let source = nodes.first(where: { $0.name == name }) else {
        let known = entries.map(\.name)
        throw known.contains(name)
            ? CommandFailure("\(name) does not answer", whatToDo: RemoteNode.loginAdvice)
            : invocation.misuse(unknown("node", name, known: known))
    }
    try nodes.requireProgram()
    try invocation.checkIdentity(of: nodes)
    let directory: String = try invocation.weightsDirectory(on: nodes)
    invocation.console.out("the weights are in \(directory.printable)")
    let isPreview = invocation.arguments.has(.preview)
    let hasCopied: Bool = try WeightsCopy.run(
        directory, from: source, to: nodes.filter { $0.name != name }, without: failures.map(\.node).uniqued,
        readsAgain: invocation.arguments.has(.checksum),
        invocation.console
    ) { question in
        try !isPreview && question.map { try invocation.confirms($0) } ?? true
    }
    guard hasCopied || isPreview else { return .failure }
    return failures.isEmpty ? .success : .notReady
}

extension Invocation {
    /// The file agent.yaml counts only without an agent, as it may be older than the deployment.
    fileprivate func weightsDirectory(on nodes: [RemoteNode]) throws -> String {
        // No node chooses the directory on another one, so each must name it.
        let named: [String?] = try arguments[.model].map { [$0] } ?? nodes.deployedModelPaths().uniqued
        guard named.count == 1 else {
            throw misuse("the nodes name different directories for the weights; choose one with --model")
        }
        guard let path = named[0].flatMap(NodePath.init)?.text
        else { throw misuse("name the directory of the weights with --model and an absolute path") }
        let written: String? =
            arguments.has(.model) || arguments.has(.hosts) ? nil : try access.file().scalar("model_path")
        if let other: String = written.flatMap(NodePath.init)?.text, other != path {
            console.warn(["the cluster runs \(path), but the file names \(other); to copy that, add --model \(other)"])
        }
        return path
    }
}

extension OptionSpec {
    fileprivate static let sourceNode = OptionSpec(
        "from", value: "NODE", completion: .node, "the node that has the right weights")
    static let checksum = OptionSpec("checksum", "read all files again, also those whose checksums are remembered")
}

extension CommandSpec {
    static let weightsJob: CommandSpec = CommandSpec(
        name: "weights-job",
        run: { invocation in
            let paths: [String] = invocation.arguments.positionals
            try runWeightsJob(session: paths[0], directory: paths[1], invocation.console)
        }, summary: "perform one step of `weights` on this node",
        positionals: [
            PositionalSpec("SESSION", "the directory of the session"),
            PositionalSpec("DIRECTORY", "that of the weights"),
        ])

    static let weightsSend: CommandSpec = CommandSpec(
        name: "weights-send",
        run: { invocation in
            try sendWeights(session: invocation.arguments.positionals[0])
            return .success
        }, summary: "print the files that another node asks for during `weights`",
        positionals: [PositionalSpec("SESSION", "the directory of the session")])

    static let weights = CommandSpec(
        name: "weights", run: copyWeights,
        summary: "copy missing and different weights to all nodes, over ssh",
        discussion: """
            The source must hold one finished model. The nodes pass the files on to each other, with a temporary key
            that can only read them. If the site forbids that, the data passes through this machine, and the preview
            says so. Files get their names only after their SHA-256 is verified. After an interruption, the same
            command continues where it has stopped. The command asks before it replaces a file. While engines run from
            the directory, it only restores the weights that they have loaded. A node that fails does not stop the
            others. One that does not answer at the start is left out, and the exit code is then 3.
            """,
        options: [.sourceNode, .model, .checksum, .config, .hosts, .ssh, .yes, .preview],
        ownExitCodes: [.notReady],
        examples: ["glm-agent weights --from node-1": "give all nodes the weights of node-1"])
}
