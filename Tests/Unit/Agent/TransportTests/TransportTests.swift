// Real sockets and real TLS on loopback addresses. The suites run one after the other because they share ports.

import Base
import COpenSSL
import ClusterState
import EventLoop
import Testing
import Transport

@Suite(.serialized)
struct TransportTests {}

/// The limit of every wait. It only ends a test that hangs.
let timeout = Duration.seconds(90)

func key(_ byte: UInt8) throws -> ClusterKey {
    try ClusterKey([UInt8](repeating: byte, count: 32))
}

/// The transport of one agent, and all its events.
final class Agent {
    let node: NodeID
    let endpoint: Endpoint
    let identity: NodeIdentity
    var opened: [NodeID] = []
    var closed: [(node: NodeID, reason: PeerCloseReason)] = []
    var failed: [(node: NodeID, reason: PeerCloseReason)] = []
    var frames: [(payload: [UInt8], from: NodeID)] = []
    var lines: [String] = []
    var contested: [NodeID] = []
    var transport: PeerTransport?
    /// Called during the event.
    var onOpened: (NodeID) -> Void = { _ in }

    init(_ node: NodeID, at endpoint: Endpoint) throws {
        identity = try NodeIdentity()
        self.node = node
        self.endpoint = endpoint
    }

    /// What the roster says about this agent once it has joined.
    var credential: [NodeID: Credential] { [node: Credential(key: identity.key)] }

    func start(
        _ loop: Loop, peers: [Agent], cluster: String = "test", secret: UInt8 = 1,
        adjust: (inout TransportConfiguration) -> Void = { _ in }
    ) throws {
        var configuration = TransportConfiguration(
            node: node, cluster: cluster, key: try key(secret), identity: identity,
            listen: endpoint,
            peers: Dictionary(uniqueKeysWithValues: peers.map { ($0.node, $0.endpoint) }))
        configuration.redial = Backoff(initial: .milliseconds(20), limit: .milliseconds(100))
        configuration.handshakeRateLimit = .max
        adjust(&configuration)
        transport = try PeerTransport(loop, configuration) { [weak self] in self?.record($0) }
    }

    private func record(_ event: PeerEvent) {
        switch event {
        case .opened(let node):
            #expect(!isOpen(node), "\(self.node): \(node) was opened twice")
            opened.append(node)
            onOpened(node)
        case .closed(let node, let reason):
            #expect(isOpen(node), "\(self.node): \(node) was closed without being open")
            closed.append((node, reason))
        case .dialFailed(let node, let reason): failed.append((node, reason))
        case .frame(let payload, let node):
            #expect(isOpen(node), "\(self.node): a frame from \(node), which is not open")
            frames.append((payload, node))
        case .contested(let node, _): contested.append(node)
        case .warning(let line): lines.append(line)
        }
    }

    private func isOpen(_ node: NodeID) -> Bool {
        opened.filter { $0 == node }.count > closed.filter { $0.node == node }.count
    }

    /// Discards the recorded events.
    func forget() {
        opened = transport?.connected ?? []
        closed = []
        failed = []
        frames = []
        lines = []
    }

    func isConnected(to agent: Agent) -> Bool {
        transport?.connected.contains(agent.node) == true
    }
}

/// Agents `a`, `b`, `c` and so on. Each has its own address and a port that was free just before.
func agents(_ count: Int, on loop: Loop) throws -> [Agent] {
    // At the exit, OpenSSL would forget the random generators of other threads, and the leak sanitizer would report
    // them.
    OPENSSL_init_crypto(UInt64(OPENSSL_INIT_NO_ATEXIT), nil)
    return try (0..<count).map { index in
        // Other suites take free ports of 127.0.0.1 at the same time.
        let host = "127.78.0.\(index + 1)"
        let probe = try StreamListener(loop, on: Endpoint(host: host, port: 0)) { _ in }
        let endpoint = try #require(probe.endpoint)
        let name = String(UnicodeScalar(UInt8(ascii: "a") + UInt8(index)))
        return try Agent(NodeID(name), at: endpoint)
    }
}
