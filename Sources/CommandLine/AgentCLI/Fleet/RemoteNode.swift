// A node that this machine reaches with the system's `ssh`. Every step is a function of node.sh. The script, the calls
// and the files go through the standard input, so that no process has them in its arguments.

import Glibc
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
        case unit, enabled, started, addresses, joins
    }

    /// The output of `health`.
    enum Health: Int { case silent, answers, confirmed, ready }

    /// Empty if the node does not have it.
    subscript(fact: Fact) -> String { String(facts[fact.rawValue] ?? "") }

    var address: String { givenAddress ?? self[.address] }
    /// Whether systemd runs the agent or tries to start it.
    var isStarted: Bool { !["inactive", "failed"].contains(self[.unit]) }

    var runsAgent: Bool {
        self[.unit] == "active" || self[.unit].isEmpty && !self[.program].isEmpty
    }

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
        struct Rank: Decodable { let pid: Int? }
        struct Group: Decodable {
            let name: String
            let generation: Int
            let serving: Bool?
            let ranks: [Rank]
        }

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
    static let loginAdvice =
        "`ssh NODE` must work without a question, as root or as a user whose sudo needs no password. "
        + "The field `ssh` of a node, --ssh and $\(sshVariable) say how to connect."

    /// Connects to all these nodes.
    static func connect(_ entries: [NodeEntry], with ssh: String, mayBeLocal: Bool = true) throws
        -> [RemoteNode]
    {
        let (nodes, failures) = try reach(entries, with: ssh, mayBeLocal: mayBeLocal)
        guard failures.isEmpty else {
            throw CommandFailure(
                failures.joined(separator: "\n  "), whatToDo: "Nothing was changed. " + loginAdvice)
        }
        return nodes
    }

    /// The nodes that answer, in the order of the entries, and why the others do not. The search ends early at a node that `isEnough`.
    static func reach(
        _ entries: [NodeEntry], with ssh: String, mayBeLocal: Bool = true,
        until isEnough: (RemoteNode) -> Bool = { _ in false }
    ) throws -> (nodes: [RemoteNode], failures: [String]) {
        let loop = try Loop()
        var untried = entries.map { ways(to: $0, with: ssh, mayBeLocal: mayBeLocal, loop)[...] }
        var jobs: [ShellJob?] = try untried.map { try $0.first?.start(["survey"]) }
        var (nodes, failures) = (
            entries.map { _ in RemoteNode?.none }, entries.map { _ in [String]() }
        )
        while jobs.contains(where: { $0 != nil }),
            !nodes.contains(where: { $0.map(isEnough) ?? false })
        {
            _ = loop.run(within: .seconds(60)) { jobs.contains { $0?.hasEnded ?? false } }
            for case (let index, let job?) in jobs.enumerated() where job.hasEnded {
                jobs[index] = nil
                do {
                    nodes[index] = try untried[index].popFirst()?.knowing(job.value())
                } catch {
                    failures[index].append("\(error)")
                    // A host that is switched off is silent at its address too.
                    if !"\(error)".contains("timed out") {
                        jobs[index] = try untried[index].first?.start(["survey"])
                    }
                }
            }
        }
        return (
            nodes.compactMap { $0 },
            zip(nodes, failures).filter { $0.0 == nil }.flatMap(\.1).uniqued
        )
    }

    /// The ways to a node. Root needs no login on its own host.
    private static func ways(
        to entry: NodeEntry, with ssh: String, mayBeLocal: Bool = true, _ loop: Loop
    )
        -> [RemoteNode]
    {
        // If an option is given twice, ssh uses the first value, which is that of the operator.
        let options =
            "-T -o BatchMode=yes -o ConnectTimeout=10 -o ServerAliveInterval=15 -o LogLevel=ERROR"
        let commands =
            mayBeLocal && geteuid() == 0 && entry.isThisHost
            ? ["setsid --wait sh -c"]
            : entry.destinations.map { "\(ssh) \(options) -- \(shellQuoted($0))" }
        return commands.map {
            RemoteNode(name: entry.name, givenAddress: entry.address, ssh: $0, loop: loop)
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
        // In the user's ssh, the same name may stand for a node of another cluster.
        let addresses = node[.addresses].split(separator: " ").map(String.init)
        if let givenAddress, !givenAddress.hasPrefix("127."), !addresses.isEmpty,
            !addresses.contains(NumericAddress(givenAddress)?.text ?? "")
        {
            throw CommandFailure(Self.otherHost(name, givenAddress))
        }
        return node
    }

    /// The failure of a node whose name or login leads to a host without its address.
    static func otherHost(_ name: String, _ address: String) -> String {
        "\(name): ssh leads to a host that does not have the address \(address)"
    }
}

extension Invocation {
    /// The nodes of --nodes, or else those of the file.
    func nodeEntries() throws -> [NodeEntry] {
        let entries =
            try arguments[.hosts].map { try $0.split(separator: ",").map(nodeEntry) }
            ?? access.file().nodes()
        guard !entries.isEmpty, entries.map(\.name) == entries.map(\.name).uniqued else {
            throw misuse("the list of nodes is empty, or names a node twice")
        }
        return entries
    }

    func nodeEntry(_ word: Substring) throws -> NodeEntry {
        let login = String(word.prefix { $0 != "=" })
        let name = String(login.split(separator: "@").last ?? "")
        let address = NumericAddress(String(word.dropFirst(login.count + 1)))
        guard name.isSafeName, address != nil || !word.contains("=") else {
            throw misuse("a node is [USER@]HOST[=ADDRESS], not \"\(word)\"")
        }
        return NodeEntry(name: name, address: address?.text, login: login)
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
