// A cluster of real agents. Each is a child process of the tests and has an address that no other test uses. After the
// test, every started process is ended, and the test fails if one is left.

import Base
import EventLoop
import Glibc
import Host
import Synchronization
import Testing

final class TestCluster {
    let loop: Loop
    let settings: ClusterSettings
    let directory: String
    let nodes: [TestNode]
    let schema: StatusSchema
    private(set) var agents: [TestNode: ChildProcess] = [:]
    private var commandCount = 0
    private(set) var commands: [Command] = []

    /// Starts a cluster, runs the test on it, and ends the cluster.
    static func run(
        _ settings: ClusterSettings = ClusterSettings(),
        prepare: (TestCluster) throws -> Void = { try $0.startAll() },
        _ body: (TestCluster) throws -> Void
    ) throws {
        let cluster = try TestCluster(settings)
        do {
            try prepare(cluster)
            try body(cluster)
        } catch {
            Issue.record("\(error)\n\(cluster.story)")
        }
        let left = cluster.end()
        #expect(left.isEmpty, "still there: \(left)")
    }

    private init(_ settings: ClusterSettings) throws {
        self.settings = settings
        loop = try Loop()
        schema = try StatusSchema.published()
        let directory = try Self.makeDirectory(in: settings.parentDirectory)
        self.directory = directory
        let network = Self.nextNetwork()
        nodes = (1...settings.topology.nodeCount + settings.spares).map {
            TestNode(name: "node-\($0)", address: "\(network).\($0)", directory: "\(directory)/node-\($0)")
        }
        for node in nodes {
            try Files.makeDirectories(node.directory, permissions: 0o700)
            let text = settings.configuration(of: node, among: nodes, in: directory)
            try Files.replace(node.configuration, with: Array(text.utf8))
            try setSecret(of: node, to: "the secret that all nodes of this cluster share")
        }
        // Each agent asks Python for its packages. For all tests together, that would take a minute of processor time.
        try Files.makeDirectories("\(directory)/no-python", permissions: 0o700)
        symlink("/bin/false", "\(directory)/no-python/python3")
        if let text = settings.profileFile {
            try Files.replace("\(directory)/profile.yaml", with: Array(text.utf8))
        }
    }

    static func makeDirectory(in parent: String = "/tmp") throws -> String {
        var template = Array("\(parent)/glm-e2e-XXXXXX".utf8CString)
        guard let made = mkdtemp(&template) else { throw TestFailure("no temporary directory") }
        return String(cString: made)
    }

    /// Suites that run at the same time have different lanes (Tests/Support/suites.py). Without a lane, the network
    /// depends on the process number.
    private static func nextNetwork() -> String {
        let number = networkCount.withLock { count in
            count += 1
            return count
        }
        let lane = getenv("GLM_TEST_LANE").flatMap { Int(String(cString: $0)) }
        return "127.\(100 + (lane ?? 10 + Int(getpid()) % 140)).\(number)"
    }

    func setSecret(of node: TestNode, to text: String) throws {
        try Files.replace("\(node.directory)/secret", with: Array(text.utf8), permissions: 0o600)
    }

    // MARK: - Agents

    func startAll() throws {
        for node in nodes { try start(node) }
    }

    /// Starts the agent of a node, with additional environment variables.
    func start(_ node: TestNode, environment: [String: String] = [:], program: String = Command.program) throws {
        let log = try OpenFile(node.log, .append, permissions: 0o600)
        var words = environment.map { "\($0.key)=\($0.value)" }.sorted()
        if settings.engine == "rehearsal", settings.hostRoots.isEmpty {
            let path = getenv("PATH").map { String(cString: $0) } ?? ""
            words.insert("PATH=\(directory)/no-python:\(path)", at: 0)
        }
        words += [program, "run", "--config", node.configuration]
        agents[node] = try ChildProcess(
            loop,
            ChildSpecification(
                executable: "/usr/bin/env", arguments: words,
                descriptors: [.null, .inherit(log.descriptor), .inherit(log.descriptor)],
                isDetached: true)
        ) { _ in }
    }

    /// Sends a signal to the agent of a node and waits until the agent ends.
    func end(_ node: TestNode, signal: Int32) throws {
        guard let agent = agents.removeValue(forKey: node) else { return }
        try agent.kill(signal)
        guard loop.run(within: timeout, until: { agent.exit != nil }) else {
            throw TestFailure("the agent of \(node.name) does not end by signal \(signal)")
        }
    }

    /// Simulates a power loss of a node: agent, shims and engines end at once.
    func lose(_ node: TestNode) throws {
        try end(node, signal: SIGKILL)
        let isGone = loop.run(within: timeout) {
            let left = Self.processes(of: node.directory)
            // Kill the shims first, so that they cannot record how their engine ended.
            let shims = left.filter { $0.isGiven("shim") && $0.name == "glm-agent" }
            for process in shims.isEmpty ? left : shims { process.identity.send(signal: SIGKILL) }
            return left.isEmpty
        }
        guard isGone else { throw TestFailure("\(node.name) could not be ended") }
    }

    /// Kills one engine process that the status named, but only if it belongs to this cluster.
    func kill(_ pid: Int32?) throws {
        let ours = Self.processes(of: directory)
        // A program that sets its own title hides its environment, but its shim does not.
        guard let pid, let process = ProcessEntry(processID: pid),
            ours.contains(where: { [pid, process.parent].contains($0.processID) }),
            process.identity.send(signal: SIGKILL)
        else { throw TestFailure("no process \(pid ?? 0) of this cluster") }
    }

    /// Removes all state files of a node's agent and its shims. These may write at the same time.
    func removeState(of node: TestNode) throws {
        for part in ["consensus", "shards"] {
            try wait(for: "the removal of \(part)") {
                (try? Files.removeTree("\(node.directory)/\(part)")) != nil
            }
        }
    }

    func node(_ name: String?) throws -> TestNode {
        guard let node = nodes.first(where: { $0.name == name }) else {
            throw TestFailure("no node \(name ?? "(none)")")
        }
        return node
    }

    // MARK: - Commands

    /// Starts the program with these arguments.
    func begin(_ words: [String]) throws -> Command {
        commandCount += 1
        let command = try Command(loop, words, outputTo: "\(directory)/command-\(commandCount)")
        commands.append(command)
        return command
    }

    /// Runs a command against a node's agent and waits until the command ends.
    func ask(_ node: TestNode, _ words: [String]) throws -> (code: Int32, output: String) {
        catchUp(node)
        let command = try begin(words + ["--socket", node.socket])
        let code = try command.exitCode()
        return (code, command.output + (code == 0 ? "" : command.errorOutput))
    }

    // MARK: - The end

    /// Processes that belong to a directory, by their environment or their command line.
    static func processes(of directory: String) -> [ProcessEntry] {
        let stamp = "GLM_AGENT_STATE=\(directory)/"
        return ProcessTable().entries.filter { process in
            guard process.processID != getpid(), !process.hasEnded else { return false }
            return process.isGiven("\(directory)/") || process.environment.contains { "\($0)/".hasPrefix(stamp) }
        }
    }

    /// All shards and shims on the node. The agent and running commands are left out.
    func shards(on node: TestNode) -> [ProcessEntry] {
        let others = commands.map(\.process.pid) + [agents[node]?.pid].compactMap { $0 }
        return Self.processes(of: node.directory).filter { !others.contains($0.processID) }
    }

    /// Ends all processes.
    /// - Returns: the processes that could not be ended, and socket files that are left.
    private func end() -> [String] {
        for command in commands where command.process.exit == nil { command.kill() }
        for agent in agents.values { try? agent.kill(SIGTERM) }
        _ = loop.run(within: timeout) { agents.values.allSatisfy { $0.exit != nil } }
        var left = agents.filter { $0.value.exit == nil }
            .map { "the agent of \($0.key.name), which SIGTERM does not end" }
        left += agents.keys.map(\.socket).filter(Files.exists)
        _ = loop.run(within: timeout) {
            let processes = Self.processes(of: directory)
            for process in processes { process.identity.send(signal: SIGKILL) }
            return processes.isEmpty
        }
        left += Self.processes(of: directory).map { "\($0.processID) \($0.commandLine)" }
        agents = [:]
        loop.close()
        try? Files.removeTree(directory)
        return left
    }
}

@available(*, unavailable) extension TestCluster: Sendable {}

extension ProcessEntry {
    /// Whether one of its arguments starts with this text.
    fileprivate func isGiven(_ beginning: String) -> Bool {
        arguments.contains { $0.hasPrefix(beginning) }
    }
}

private let networkCount = Mutex(0)
