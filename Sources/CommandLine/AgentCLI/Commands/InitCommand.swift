// `glm-agent init`: writes the file of a new cluster, and the key for its clients.

import AgentRuntime
import Base
import EventLoop
import Planning
import Profiles
import YAML

private func writeNewFile(_ invocation: Invocation) throws -> ExitCode {
    let (console, path) = (invocation.console, invocation.arguments[.newFile] ?? "agent.yaml")
    guard !Files.exists(path) else {
        throw invocation.misuse(
            "\(path) exists already; edit it, or name another file with --output")
    }
    let entries = try invocation.arguments.positionals.map { try invocation.nodeEntry($0[...]) }
    let asked = try RemoteNode.connect(
        entries.filter { $0.address == nil }, with: invocation.access.ssh, mayBeLocal: false)
    let addresses = entries.map { entry in
        entry.address ?? asked.first { $0.name == entry.name }?.address ?? ""
    }
    let nodes = zip(entries, addresses).map { entry, address in
        let login = entry.login.flatMap { $0 == entry.name ? nil : ", ssh: \($0)" } ?? ""
        return
            "  - {name: \(entry.name), address: \(address.contains(":") ? address.json.compact : address)\(login)}"
    }
    let text = ConfigurationText(
        try NewFile(nodes: nodes, addresses: addresses, invocation).text, origin: path)
    let configuration = try AgentConfiguration(text: text.lines.text, file: path, profile: [])
    try Files.replace(path, with: Array(text.lines.text.utf8), permissions: 0o644)
    console.out("wrote \(path): \(configuration.profile.name) on \(counted(nodes.count, "node"))")
    if let key = try text.path("api_key_file", beside: path), !Files.exists(key) {
        try Files.replace(key, with: NodeFile.randomKey().bytes, permissions: 0o600)
        console.out("wrote \(key): the key for clients. Keep it out of git")
    }
    console.out("next: glm-agent apply \(shellQuoted(path))")
    return .success
}

/// The answers of the operator, as options or at the terminal.
private struct NewFile {
    let nodes: [String]
    let profile: Profile
    let model, endpoint, firewall: String
    let engine: String?

    init(nodes: [String], addresses: [String], _ invocation: Invocation) throws {
        /// A person is asked again after a mistake.
        func value<Value>(
            _ option: OptionSpec, _ form: String, _ question: String, or standard: String,
            _ parse: (String) -> Value?
        ) throws -> Value {
            if let given = try invocation.value(option, form, parse) { return given }
            while let answer = try invocation.ask(
                question + (standard.isEmpty ? "" : " [\(standard)]"))
            {
                if let value = parse(answer.or(standard)) { return value }
                invocation.console.out("The answer is \(form).")
            }
            guard let value = parse(standard) else {
                throw invocation.misuse("--\(option.name) is missing: \(form)")
            }
            return value
        }
        self.nodes = nodes
        let fitting = Self.profiles(for: nodes.count)
        guard let first = fitting.first else {
            throw invocation.misuse("no published profile fits")
        }
        if !invocation.arguments.has(.publishedProfile) {
            var table = Table("#", "PROFILE", "NODES#", "MODE", "DATASET")
            for (index, one) in fitting.enumerated() {
                table.add(
                    index + 1, one.name, one.nodesNeeded, one.topology, one.published?.dataset)
            }
            invocation.console.show(
                (["These profiles fit on \(counted(nodes.count, "node")):"]
                    + invocation.console.screen.lines(table)).text)
        }
        profile = try value(
            .publishedProfile, "a name of `glm-agent profiles`, or a number of the list",
            "Which profile?", or: first.name
        ) { text in
            Int(text).flatMap { fitting.indices.contains($0 - 1) ? fitting[$0 - 1] : nil }
                ?? (try? publishedProfile(text))
        }
        model = try value(
            .model, "an absolute path", "Which directory has the weights on the nodes?", or: ""
        ) { $0.hasPrefix("/") ? $0 : nil }
        endpoint = try value(
            .endpoint, "a free IPv4 address, or balancer",
            "Which free address of the nodes' network shall clients use?", or: "balancer"
        ) {
            let text = NumericAddress($0) == nil ? $0 : "\($0):6688"
            return ServiceEndpoint(scalar: text).flatMap {
                addresses.contains($0.address?.host ?? "") ? nil : text
            }
        }
        let question =
            "Whoever reaches an engine can run code on its node. Close the engines' ports to other hosts?"
        firewall = try value(.firewall, "yes or no", question, or: "no") {
            ["yes": "apply", "y": "apply", "no": "check", "n": "check"][$0.lowercased()]
        }
        engine = invocation.arguments[.engine]
    }

    /// Those for the oldest model come first. Of these, the newest page, and then the one that uses the most nodes. The page ends with its general profile.
    private static func profiles(for count: Int) -> [Profile] {
        ProfileCatalog.published.reversed().filter { $0.nodesNeeded <= count }.sorted {
            ($0.model, $1.published?.date ?? "", $1.nodesNeeded) < (
                $1.model, $0.published?.date ?? "", $0.nodesNeeded
            )
        }
    }

    var text: String {
        let smaller = Self.profiles(for: profile.nodesNeeded - 1).first {
            ($0.model, $0.quantization, $0.servedModel) == (
                profile.model, profile.quantization, profile.servedModel
            ) && $0.role(.mixed) != nil
        }
        let demandsKey =
            profile.router.flatMap { RouterProgram(command: $0.command) }?.refuses("--api-key")
            != true
        let lines: [String?] =
            [
                "# `glm-agent apply` makes the cluster what this file says. `glm-agent help agent.yaml` explains all settings.",
                "cluster: glm", "cluster_id: c-\(NodeFile.randomKey().text.prefix(12))", "nodes:",
            ]
            + nodes + [
                "secret_file: secret", "profile: \(profile.name)",
                smaller.map { "fallback: [\($0.name)]" }, "model_path: \(model)",
                engine.map { "engine: \($0)" }, "endpoint: \(endpoint)",
                demandsKey ? "api_key_file: api-key" : nil,
                "host_tuning: apply", "firewall: \(firewall)",
            ]
        return lines.compactMap { $0 }.text
    }
}

extension OptionSpec {
    fileprivate static let newFile = OptionSpec(
        "output", value: "FILE", completion: .file, "the new file (default: agent.yaml)")
    fileprivate static let publishedProfile = OptionSpec(
        "profile", value: "NAME", completion: .profile, "the published profile to run")
    fileprivate static let engine = OptionSpec(
        "engine", value: "VALUE", "the setting `engine`, such as '{image: IMAGE}'")
    fileprivate static let endpoint = OptionSpec(
        "endpoint", value: "ADDRESS", "a free address for the clients (default: balancer)")
    fileprivate static let firewall = OptionSpec(
        "firewall", value: "yes|no", "close the ports of the engines to other hosts (default: no)")
}

extension CommandSpec {
    static let initialize = CommandSpec(
        name: "init", run: writeNewFile, summary: "write the file of a new cluster",
        discussion: """
            This command lists the profiles that fit the nodes, and asks for what the options do not say. It writes agent.yaml and the key
            for the clients, and changes no node. With the endpoint `balancer`, the routers listen on the addresses of their nodes.

            List the prefill nodes first. A node without ADDRESS gets the address at which ssh reaches it.
            """,
        options: [.model, .publishedProfile, .endpoint, .firewall, .engine, .newFile, .ssh],
        positionals: [PositionalSpec("NODE", repeats: true, "[USER@]HOST[=ADDRESS]")],
        examples: ["glm-agent init node-1 node-2 node-3 node-4": "answer four questions"])
}
