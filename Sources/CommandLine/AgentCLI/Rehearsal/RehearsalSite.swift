// The nodes of a rehearsal. Each has its configuration, state, logs and control socket in DIR/NODE, and its own address
// in 127.0.0.0/8, which Linux assigns to this host. `agentConfiguration` lists the differences from the profile.

import Base
import EventLoop
import Planning
import Profiles
import Shell

/// The directory and the nodes of a rehearsal.
struct RehearsalSite {
    /// An absolute path.
    let directory: String
    let nodes: [Node]
    let profile: Profile

    struct Node: Hashable, Sendable {
        let name: String
        let address: String
        /// For example `DIR/node-1`.
        let directory: String

        var socket: String { "\(directory)/agent.sock" }
        var log: String { "\(directory)/agent.log" }
        var configuration: String { "\(directory)/agent.yaml" }
    }

    /// The engines get this path but never read the weights.
    static let modelPath = "/nonexistent/weights"
    /// The longest path for `sockaddr_un`, in bytes.
    private static let socketPathLimit = 107

    /// Chooses the addresses of the nodes. Writes nothing.
    /// - Throws: an error if no addresses are free or the path is too long.
    init(directory: String, profile: Profile, nodeCount: Int) throws {
        let network = try Self.freeNetwork(for: profile, nodeCount: nodeCount)
        self.directory = directory
        self.profile = profile
        nodes = (1...nodeCount).map { number in
            Node(
                name: "node-\(number)", address: "127.0.\(network).\(number)", directory: "\(directory)/node-\(number)")
        }
        let longest = nodes.map(\.socket.utf8.count).max() ?? 0
        guard longest <= Self.socketPathLimit else {
            throw CommandFailure(
                "\(directory) is too long: a socket's path has at most \(Self.socketPathLimit) "
                    + "bytes; name a shorter one with --dir")
        }
    }

    /// Writes the files with which the nodes start.
    /// - Throws: the error of the system.
    func prepare() throws {
        try Files.makeDirectories(directory, permissions: 0o700)
        let secret = (0..<64).map { _ in UInt8.random(in: UInt8(ascii: "a")...UInt8(ascii: "z")) }
        try Files.replace(secretFile, with: secret, permissions: 0o600)
        try Files.replace(profileFile, with: Array(profile.yaml.utf8))
        for node in nodes { try prepare(node) }
    }

    func prepare(_ node: Node) throws(UVError) {
        try Files.makeDirectories(node.directory, permissions: 0o700)
        try Files.replace(node.configuration, with: Array(agentConfiguration(of: node).utf8))
    }

    private var secretFile: String { "\(directory)/secret" }
    /// The complete profile, published or own.
    private var profileFile: String { "\(directory)/profile.yaml" }

    /// The configuration of one node. The times are short, as no real model is loaded. The router listens only on its
    /// node's address, so that several rehearsals can run on one host.
    func agentConfiguration(of node: Node) -> String {
        let list = nodes.map { "  - {name: \($0.name), address: \($0.address)}\n" }.joined()
        let router = profile.router == nil ? "" : "  router: {host: \"{address}\"}\n"
        return """
            cluster: rehearsal
            nodes:
            \(list)node: \(node.name)
            secret_file: \(secretFile)
            state_directory: \(node.directory)
            control_socket: \(node.socket)
            http_listen: \(node.address):7601
            access: {anonymous: read}
            engine: rehearsal
            profile_file: \(profileFile)
            model_path: \(Self.modelPath)
            api_key_file: \(Deployment.noKeyFile)
            host_tuning: "off"
            overrides:
              environment: {GLM_REHEARSAL_LOAD_SECONDS: 1}
            \(router)timing:
              load_stall: 60s
              stop_grace: 5s
              stable_view: 3s
              backoff_initial: 500ms
              backoff_limit: 10s
              plan_grace: 10s
              settle_after: 30s

            """
    }

    // MARK: - Addresses

    /// The third byte of a network 127.0.x.y in which all needed ports are free.
    private static func freeNetwork(for profile: Profile, nodeCount: Int) throws -> Int {
        let loop = try Loop()
        defer { loop.close() }
        let ports = profile.portsOfInterest + [7600, 7601]
        for network in 0...254 {
            let isFree = (1...nodeCount).allSatisfy { number in
                ports.allSatisfy { isPortFree($0, at: "127.0.\(network).\(number)", loop) }
            }
            if isFree { return network }
        }
        throw CommandFailure("no network 127.0.x has the ports \(ports.map(String.init).joined(separator: ", ")) free")
    }

    /// Whether a server could bind that port now.
    private static func isPortFree(_ port: Int, at address: String, _ loop: Loop) -> Bool {
        let endpoint = Endpoint(host: address, port: UInt16(port))
        let listener = try? StreamListener(loop, on: endpoint) { $0.close() }
        listener?.close()
        return listener != nil
    }
}

extension Profile {
    /// The fixed ports of the deployment. If another program uses one, the rehearsal cannot run.
    fileprivate var portsOfInterest: [Int] {
        var ports: [Int] = []
        for role in roles {
            ports += [role.ports.http, role.ports.distInit, role.ports.bootstrap].compactMap { $0 }
        }
        ports += [store?.port, router?.port].compactMap { $0 }
        return Array(Set(ports)).sorted()
    }
}
