// A node that this machine reaches with the system's `ssh`. Every step is a function of node.sh. The script, the calls
// and the files go through the standard input, so that no process has them in its arguments.

import AgentRuntime
import Ascend
import Base
import EventLoop
import Planning
import YAML

struct RemoteNode {
    let name: String
    /// The address in the cluster, if the operator has given it.
    private let givenAddress: String?
    /// The shell command that connects to the node.
    let ssh: String
    let loop: Loop
    /// The output of `survey`.
    private var facts: [Substring: Substring] = [:]

    enum Fact: Substring {
        case address, port, user, architecture, program, version, rsync, package, runtime
        case unit, enabled, started
    }

    /// The output of `health`.
    enum Health: Int { case silent, answers, confirmed, ready }

    /// Empty if the node does not have it.
    subscript(fact: Fact) -> String { String(facts[fact.rawValue] ?? "") }

    var address: String { givenAddress ?? self[.address] }
    /// Whether systemd runs the agent or tries to start it.
    var isStarted: Bool { !["inactive", "failed"].contains(self[.unit]) }

    /// The command with which the user of the connection runs these words as root.
    func asRoot(_ words: [String]) -> String {
        shellLine((self[.user] == "root" ? [] : ["sudo", "-n"]) + words)
    }

    /// Starts node.sh, followed by this script.
    func start(script: some Sequence<UInt8>) throws -> ShellJob {
        let login = """
            set -- bash -s "$SSH_CONNECTION" "$SSH_AUTH_SOCK"; \
            [ "$(id -u)" = 0 ] || set -- sudo -n "$@"; exec "$@"
            """
        let command = "\(ssh) \(shellQuoted(shellLine(["sh", "-c", login])))"
        return try ShellJob(loop, name, command: command, input: PackageResources.node_sh + script)
    }

    /// Starts the calls one after the other. Bash runs none of them unless all have arrived.
    func start(_ calls: [String]...) throws -> ShellJob {
        try start(script: "{\n\(calls.map(shellLine).text)} </dev/null\n".utf8)
    }

    func health() throws -> Health {
        Int(try start(["health"]).value().prefix(1)).flatMap(Health.init) ?? .silent
    }

    /// Only the needed fields of the status, because the agent may have another version.
    struct Status: Decodable {
        struct Member: Decodable { let address: String? }
        struct Rank: Decodable { let pid: Int? }
        struct Group: Decodable {
            let name: String
            let generation: Int
            let serving: Bool?
            let ranks: [Rank]
        }

        let members: [Member]
        let groups: [Group]
    }

    /// Nil if the agent does not answer.
    func status() throws -> Status? {
        let job = try start(["ask", "glm-agent", "status", "--json"])
        if job.wait() == .exited(code: 255) { try job.value() }
        let answers = job.succeeds() || job.wait() == .exited(code: ExitCode.notReady.rawValue)
        return answers ? try Status(json: JSONValue(parsing: job.output())) : nil
    }

    /// The deployment in force. Nil if the agent does not answer, or knows none.
    func deploymentText() throws -> ConfigurationText? {
        let job = try start(["ask", "glm-agent", "deployment"])
        if job.wait() == .exited(code: 255) { try job.value() }
        return job.succeeds() ? ConfigurationText(try job.output(), origin: name) : nil
    }

    /// The groups whose processes the agent reports, such as `decode-0 generation 3`.
    func reportedGroups(onlyServing: Bool = false) throws -> [String] {
        try (status()?.groups ?? [])
            .filter { $0.ranks.contains { $0.pid != nil } && (!onlyServing || $0.serving == true) }
            .map { "\($0.name) generation \($0.generation)" }
    }

    /// The files that exist, by their paths.
    func files(_ paths: [String]) throws -> [String: NodeFile] {
        let lines = try start(["describe"] + paths).value().split(separator: "\n")
        var files: [String: NodeFile] = [:]
        for (path, line) in zip(paths, lines) { files[path] = NodeFile(described: line) }
        return files
    }
}

extension RemoteNode {
    /// Connects to the nodes of --nodes. Without this option, the addresses in the configuration file are used.
    /// `only` selects one node by its name.
    static func connect(_ invocation: Invocation, file: String? = nil, only: String? = nil) throws
        -> [RemoteNode]
    {
        var entries = try entries(invocation, file: file ?? invocation.configurationPath)
        let names = entries.map(\.name)
        guard !names.isEmpty, names == names.uniqued else {
            throw invocation.misuse("the list of nodes is empty, or names a node twice")
        }
        if let only {
            entries.removeAll { $0.name != only }
            if entries.isEmpty { throw invocation.misuse(unknown("node", only, known: names)) }
        }
        return try connect(invocation, to: entries)
    }

    /// The node `rebooting` is not surveyed, so it need not answer now.
    static func connect(_ invocation: Invocation, to entries: [Entry], rebooting: String? = nil)
        throws -> [RemoteNode]
    {
        // If an option is given twice, ssh uses the first value, which is that of the operator.
        let ssh =
            (invocation.arguments[.ssh] ?? "ssh")
            + " -T -o BatchMode=yes -o ConnectTimeout=10 -o ServerAliveInterval=15 -o LogLevel=ERROR"
        let loop = try Loop()
        let nodes = entries.map {
            RemoteNode(
                name: $0.name, givenAddress: $0.address,
                ssh: "\(ssh) -- \(shellQuoted($0.destination))", loop: loop)
        }
        let asked = nodes.filter { $0.name != rebooting }
        let surveys = try asked.map { try $0.start(["survey"]) }.values(
            whatToDo: "Nothing was changed. `ssh NODE` must work without a question, as root or "
                + "as a user whose sudo needs no password. --nodes and --ssh say how to connect.")
        return try zip(asked, surveys).map { try $0.knowing($1) }
            + nodes.filter { $0.name == rebooting }
    }

    typealias Entry = (name: String, destination: String, address: String?)

    private static func entries(_ invocation: Invocation, file: String) throws -> [Entry] {
        guard let list = invocation.arguments[.hosts] else {
            guard Files.exists(file) else {
                throw invocation.misuse("there is no \(file), so name the nodes with --nodes")
            }
            return try ConfigurationText(file: file).nodes().map {
                ($0.name, $0.address, $0.address)
            }
        }
        return try list.split(separator: ",").map { entry in
            let destination = String(entry.prefix { $0 != "=" })
            let name = String(destination.split(separator: "@").last ?? "")
            let address = NumericAddress(String(entry.dropFirst(destination.count + 1)))
            guard !name.isEmpty, address != nil || !entry.contains("=") else {
                throw invocation.misuse("--nodes takes [USER@]HOST[=ADDRESS], not \"\(entry)\"")
            }
            return (name, destination, address?.text)
        }
    }

    private func knowing(_ survey: String) throws -> RemoteNode {
        guard survey.hasPrefix("address=") else {
            throw CommandFailure(
                "\(name): the login prints text: \(survey.prefix { !$0.isNewline }.printable)",
                whatToDo:
                    "Change ~/.bashrc so that it prints nothing in a non-interactive shell. scp needs this too."
            )
        }
        var node = self
        for line in survey.split(separator: "\n") {
            let key = line.prefix { $0 != "=" }
            node.facts[key] = line.dropFirst(key.count + 1)
        }
        return node
    }
}

/// A file that a node has or should have.
struct NodeFile {
    /// Empty for a large file that was read from a node.
    let bytes: [UInt8]
    let mode: String
    let checksum: String
    /// The time of the last change on the node, in seconds since 1970.
    var changed = 0

    var isSecret: Bool { mode == "600" }
    var text: String { String(decoding: bytes, as: UTF8.self) }

    init(_ content: some Sequence<UInt8>, mode: String = "644") {
        bytes = Array(content)
        self.mode = mode
        checksum = sha256(bytes: bytes)
    }

    /// Reads a line of `describe`. Nil if the file is missing.
    fileprivate init?(described line: Substring) {
        let words = line.split(separator: " ", omittingEmptySubsequences: false)
        guard words.count == 4, let time = Int(words[1]) else { return nil }
        (mode, checksum) = (String(words[0]), String(words[2]))
        let digits = words[3].compactMap(\.hexDigitValue)
        bytes = (0..<digits.count / 2).map { UInt8(digits[2 * $0] * 16 + digits[2 * $0 + 1]) }
        changed = time
    }
}
