// `glm-agent list-weights` lists the weights of this node. `glm-agent weights` brings them to the other nodes.

import Ascend
import Base
import Fleet
import Host
import Planning
import Shell
import YAML

func listWeights(_ invocation: Invocation) throws -> ExitCode {
    let directory = try invocation.weightsDirectory {
        try (try? invocation.control.deployment())?.modelPath
            ?? ConfigurationText(file: defaultConfiguration).value("model_path")?.scalarText
    }
    let files = try weightFiles(in: directory, recursive: true)
    return invocation.show(files) { screen in
        var table = Table("FILE", "BYTES#", "FINGERPRINT")
        for file in files { table.add(file.name, file.bytes, file.fingerprint ?? "not readable") }
        return screen.lines(table).text
    }
}

func copyWeights(_ invocation: Invocation) throws -> ExitCode {
    guard let name = invocation.arguments[.sourceNode] else {
        throw invocation.misuse("--from NODE is missing: the node that has the right weights")
    }
    let entries = try invocation.nodeEntries()
    // The source logs in to the others with the address and the port that their own logins show.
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
    let directory = try invocation.weightsDirectory {
        // No node chooses the directory on another one, so each must name it.
        let named = try nodes.map {
            try ($0.deploymentText() ?? $0.configurationText)?.scalar("model_path")
        }.uniqued
        guard named.count == 1 else {
            throw invocation.misuse("the nodes name different directories for the weights; choose one with --model")
        }
        return named[0]
    }
    invocation.console.out("the weights are in \(directory.printable)")
    let isPreview = invocation.arguments.has(.preview)
    let copy = WeightsCopy(
        of: directory, from: source, comparesAllBytes: invocation.arguments.has(.checksum), invocation.console)
    let hasCopied = try copy.run(to: nodes.filter { $0.name != name }, invocation.lock) { replaced in
        try !isPreview && (replaced == 0 || invocation.confirms("this replaces \(counted(replaced, "file"))"))
    }
    guard hasCopied || isPreview else { return .failure }
    return failures.isEmpty ? .success : .notReady
}

extension Invocation {
    /// `deployed` gives the path in the deployment. The file agent.yaml counts only without an agent, as it may be
    /// older.
    fileprivate func weightsDirectory(or deployed: () throws -> String?) throws -> String {
        guard let path = try (arguments[.model] ?? deployed()).flatMap(NodePath.init)?.text
        else { throw misuse("name the directory of the weights with --model and an absolute path") }
        return path
    }
}

extension OptionSpec {
    fileprivate static let sourceNode = OptionSpec(
        "from", value: "NODE", completion: .node, "the node that has the right weights")
    static let checksum = OptionSpec("checksum", "compare all bytes of existing files, not only their fingerprints")
}

extension CommandSpec {
    static let listedWeights = CommandSpec(
        name: "list-weights", run: listWeights,
        summary: "list the weights of this node, with their fingerprints",
        options: [.model, .json],
        examples: ["glm-agent list-weights": "list the files in model_path"])

    static let weights = CommandSpec(
        name: "weights", run: copyWeights,
        summary: "copy missing and different weights to all nodes, over ssh",
        discussion: """
            The source sends directly if it can log in to the other node, with rsync if both have it. Otherwise the
            data passes through this machine. A file gets its name only after its SHA-256 is verified. After an
            interruption, the same command continues where it has stopped. The command asks before it replaces a
            file, and it removes none. A node that does not answer is left out, and the exit code is then 3.
            """,
        options: [.sourceNode, .model, .checksum, .config, .hosts, .ssh, .yes, .preview],
        ownExitCodes: [.notReady],
        examples: ["glm-agent weights --from node-1": "give all nodes the weights of node-1"])
}
