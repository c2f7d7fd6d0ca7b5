// Attacks on a cluster of real agents, with a stolen secret and with the key of a node.

import Base
import CBOR
import ClusterState
import Consensus
import EventLoop
import Glibc
import Host
import Planning
import Profiles
import Testing
import Transport
import WireProtocol

/// Takes the place of a stopped agent, and sends what a test tells it to.
private final class Intruder {
    private(set) var transport: PeerTransport?
    private(set) var messages: [WireMessage] = []

    /// `hasKey`: the intruder has the key of the node. Otherwise it has only the secret.
    init(as node: TestNode, in cluster: TestCluster, hasKey: Bool) throws {
        let peers = cluster.nodes.filter { $0 != node }.map {
            (NodeID($0.name), Endpoint(host: $0.address, port: 7600))
        }
        let configuration = try TransportConfiguration(
            node: NodeID(node.name), cluster: "end-to-end",
            key: ClusterKey(Files.read("\(node.directory)/secret")),
            identity: NodeIdentity(pem: hasKey ? Files.read(node.keyFile) : nil),
            listen: Endpoint(host: node.address, port: 7600),
            peers: Dictionary(uniqueKeysWithValues: peers))
        transport = try PeerTransport(cluster.loop, configuration) { [weak self] event in
            guard case .frame(let bytes, _) = event else { return }
            self?.messages += [try? WireMessage(frame: bytes)].compactMap { $0 }
        }
    }

    var connected: [NodeID] { transport?.connected ?? [] }

    func send(_ message: WireMessage) {
        for node in connected { transport?.send(message.frame, to: node) }
    }

    /// The last heartbeat of the leader.
    var heartbeat: (message: RaftMessage, index: LogIndex)? {
        for case .raft(let message) in messages.reversed() {
            if case .append(_, _, _, let commit, _) = message.kind { return (message, commit) }
        }
        return nil
    }
}

extension TestNode {
    fileprivate var keyFile: String { "\(directory)/\(name).key" }
}

extension EndToEnd {
    @Suite struct SecurityTests {
        private let settings = ClusterSettings(topology: .mixed, spares: 2)

        @Test func `a stolen secret gets nothing, and a stolen key starts and writes nothing`() throws {
            try TestCluster.run(settings) { cluster in
                let before = try cluster.waitUntilReady()
                let (first, taken) = (cluster.nodes[0], cluster.nodes[3])
                try cluster.end(taken, signal: SIGTERM)
                try cluster.wait(for: "a leader") { $0.isReady && $0.leader != taken.name }

                let thief = try Intruder(as: taken, in: cluster, hasKey: false)
                try cluster.wait(for: "the note") {
                    $0.notes.contains { $0.contains("node-4 has another key") }
                }
                #expect(try cluster.ask(first, ["why"]).output.contains("join-token node-4"))
                #expect(thief.connected.isEmpty && thief.messages.isEmpty)
                thief.transport?.close()

                let intruder = try Intruder(as: taken, in: cluster, hasKey: true)
                try cluster.wait(for: "its streams") {
                    intruder.connected.count == 3 && intruder.heartbeat != nil
                }
                let mark = "\(cluster.directory)/mark"
                try attack(cluster, by: intruder, touching: mark)
                #expect(!Files.exists(mark))
                let after = try cluster.status(first)
                #expect(after.isReady && after.launches == before.launches)

                let revoke = try cluster.begin([
                    "members", "revoke", taken.name, "--socket", first.socket,
                ])
                #expect(cluster.loop.run(within: timeout) { intruder.connected.isEmpty })
                #expect(try revoke.exitCode() == 0, "\(revoke.errorOutput)")
                for node in cluster.nodes.prefix(3) {
                    try cluster.wait(for: "the revocation", on: node) {
                        $0.members[taken.name] == nil
                    }
                }
                try cluster.end(first, signal: SIGKILL)
                try cluster.start(first)
                #expect(try cluster.waitUntilReady(on: first).launches == before.launches)
                #expect(!cluster.loop.run(within: .milliseconds(1500)) { !intruder.connected.isEmpty })
            }
        }

        @Test func `a follower cannot choose code through an argument or a variable`() throws {
            try TestCluster.run(settings) { cluster in
                let before = try cluster.waitUntilReady()
                let (first, taken) = (cluster.nodes[0], cluster.nodes[3])
                let printed = try cluster.ask(first, ["deployment"]).output
                let published = try Deployment(
                    profile: ProfileCatalog.profile(named: Topology.mixed.rawValue),
                    modelPath: ClusterSettings.modelPath, engine: .rehearsal)
                try cluster.end(taken, signal: SIGTERM)
                try cluster.wait(for: "a leader") { $0.isReady && $0.leader != taken.name }
                let intruder = try Intruder(as: taken, in: cluster, hasKey: true)
                try cluster.wait(for: "its streams") {
                    intruder.connected.count == 3 && intruder.heartbeat != nil
                }
                var (hook, path) = (published, published)
                hook.profile.arguments.append(Argument("--forward-hoo", [#"[{"hook_factory": "os:system"}]"#]))
                path.profile.environment.append(NamedValue("PYTHONPATH", "7"))
                try awaitRefusal(of: hook, for: "--forward-hoo", in: .settings, cluster, intruder)
                try awaitRefusal(of: path, for: "PYTHONPATH", in: .settings, cluster, intruder)
                #expect(try cluster.ask(first, ["deployment"]).output == printed)
                #expect(try cluster.status(first).launches == before.launches)
                intruder.transport?.close()
            }
        }

        /// Repeats the order each second, because the leader may change on a busy machine.
        private func awaitRefusal(
            of deployment: Deployment, for entry: String, in list: AllowList, _ cluster: TestCluster,
            _ intruder: Intruder
        ) throws {
            try cluster.wait(for: "the refusal of \(entry)") {
                intruder.send(.request(RequestID(1), .propose(.apply(deployment, .atOnce))))
                return cluster.loop.run(within: .seconds(1)) {
                    intruder.messages.contains {
                        guard case .answer(_, .refused(.notAllowed(.unlisted(let name, list, _)))) = $0
                        else { return false }
                        // A command ends with the path of its mark.
                        return list == .programs ? name.hasPrefix(entry) : name == entry
                    }
                }
            }
        }

        /// Asks for a deployment with another program, and then writes into the log as a leader would.
        private func attack(_ cluster: TestCluster, by intruder: Intruder, touching mark: String) throws {
            let profile = try cluster.begin(["profiles", "show", Topology.mixed.rawValue])
            #expect(try profile.exitCode() == 0)
            let deployment = Deployment(
                profile: try Profile.parse(profile.output, file: "foreign"),
                modelPath: ClusterSettings.modelPath,
                engine: .command(["sh", "-c", "touch \(mark)"]))
            try awaitRefusal(of: deployment, for: "sh -c touch", in: .programs, cluster, intruder)
            // The leader may change on a busy machine. An entry of an old term is harmless, and no agent minds it.
            try cluster.wait(for: "all agents to drop it") {
                let (heartbeat, index) = try #require(intruder.heartbeat)
                let term = heartbeat.term.next
                let entry = LogEntry(index: index.next, term: term, payload: .command([]))
                let append = RaftMessage.Kind.append(
                    previousIndex: index, previousTerm: heartbeat.term, entries: [entry], commit: entry.index)
                intruder.send(.raft(RaftMessage(term: term, append, cluster: heartbeat.cluster)))
                return cluster.loop.run(within: .seconds(10)) {
                    cluster.nodes.prefix(3).allSatisfy {
                        cluster.agentLog($0).contains("it claims to lead, but no voter follows it")
                    }
                }
            }
        }

        @Test func `one of three nodes cannot part the others to prevent its revocation`() throws {
            try TestCluster.run(ClusterSettings(topology: .mixed, spares: 1)) { cluster in
                let before = try cluster.waitUntilReady()
                let (honest, taken) = (cluster.nodes.prefix(2), cluster.nodes[2])
                try cluster.end(taken, signal: SIGTERM)
                try cluster.wait(for: "a leader") { $0.isReady && $0.leader != taken.name }
                let intruder = try Intruder(as: taken, in: cluster, hasKey: true)
                try cluster.wait(for: "its streams") { intruder.connected.count == 2 }
                let nodes = cluster.nodes.map {
                    ConfiguredNode(node: NodeID($0.name), address: $0.address)
                }
                var roster = RosterUpdate(serial: .max, nodes: nodes, fences: [])
                for node in honest {
                    roster.credentials[NodeID(node.name)] = Credential(isRevoked: true)
                }
                func lie() {
                    for node in honest { intruder.send(.revoke(NodeID(node.name))) }
                    intruder.send(.roster(roster))
                }
                try cluster.wait(for: "both to hear the lie") {
                    lie()
                    return honest.allSatisfy { cluster.agentLog($0).contains("node-3 revokes") }
                }
                let revoke = try cluster.begin([
                    "members", "revoke", taken.name, "--socket", honest[0].socket,
                ])
                try cluster.wait(for: "the end of its streams") {
                    lie()
                    return intruder.connected.isEmpty
                }
                #expect(try revoke.exitCode() == 0, "\(revoke.errorOutput)")
                for node in honest {
                    #expect(try cluster.waitUntilReady(on: node).launches == before.launches)
                    #expect(!cluster.agentLog(node).contains("node-1 is revoked"))
                    #expect(!cluster.agentLog(node).contains("node-2 is revoked"))
                }
            }
        }

        @Test func `a revoked leader is replaced, and comes back with a new key and a token`() throws {
            try TestCluster.run(settings) { cluster in
                let before = try cluster.waitUntilReady()
                let (first, taken) = (cluster.nodes[0], cluster.nodes[3])
                try cluster.wait(for: "node-4 to lead") {
                    try cluster.order("lead", taken, on: first).code == 0
                }
                try cluster.wait(for: "the leader") { $0.leader == taken.name }
                let revoke = try cluster.ask(first, ["members", "revoke", taken.name])
                #expect(revoke.code == 0, "\(revoke.output)")
                try cluster.wait(for: "node-4 to know", on: taken) {
                    $0.reasons.first == "node-4 is revoked"
                }
                #expect(try cluster.order("add", taken, on: first).code == 1)

                try cluster.end(taken, signal: SIGTERM)
                try cluster.removeState(of: taken)
                try Files.remove(taken.keyFile)
                let token = try cluster.ask(first, ["members", "join-token", taken.name, "--lifetime", "1m"])
                #expect(token.code == 0 && token.output.hasPrefix("glm-join-"), "\(token.output)")
                try cluster.setSecret(of: taken, to: token.output)
                for _ in 0..<2 {
                    try cluster.start(taken)
                    #expect(try cluster.waitUntilReady(on: taken).launches == before.launches)
                    try cluster.wait(for: "its key") {
                        try cluster.events(first).contains { $0.text("kind") == "identified" }
                    }
                    // A node that joined with a token can lose its log too.
                    try cluster.end(taken, signal: SIGTERM)
                    try cluster.removeState(of: taken)
                }
                let shown = try cluster.nodes.map(cluster.agentLog) + ["\(cluster.events(first))"]
                #expect(!shown.contains { $0.contains("glm-join-") })
                #expect(FileStatus(taken.keyFile)?.permissions == 0o600)
            }
        }
    }
}
