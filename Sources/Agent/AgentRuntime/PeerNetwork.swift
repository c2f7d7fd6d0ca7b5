// The streams to the other agents. Their events are inputs of the node machine.
//
// Two agents may have the same node name, for example after a machine or a state directory was copied. Neither knows
// the Raft votes and entries of the other. Peers keep the one that started first and refuse the other, which then ends.

import Base
import ClusterState
import EventLoop
import Node
import Transport

/// Owns the transport of this node.
final class PeerNetwork {
    /// How long a peer must refuse this agent before this agent ends. After a machine was replaced, peers may refuse
    /// the new machine until they notice that the old one is silent.
    private static let duplicateTimeout = Duration.seconds(5)

    let keyFile: KeyFile
    private let driver: NodeDriver
    private let configuration: AgentConfiguration
    private let own: ConfiguredNode
    private let log = AgentLog()
    /// Nil before ``open(onFailure:)`` and after ``close()``.
    private(set) var transport: PeerTransport?
    /// Since when each peer refuses this agent because of another one with the same name.
    private var refusedSince: [NodeID: Instant] = [:]

    init(_ driver: NodeDriver, _ configuration: AgentConfiguration, own: ConfiguredNode, keyFile: KeyFile) {
        self.driver = driver
        self.configuration = configuration
        self.own = own
        self.keyFile = keyFile
    }

    /// Listens, and connects to the contacts of the machine.
    func open(onFailure: @escaping (AgentError) -> Void) throws(AgentError) {
        let endpoint = Endpoint(host: own.address, port: configuration.peerPort)
        do {
            var settings = TransportConfiguration(
                node: own.node, cluster: configuration.cluster,
                key: try ClusterKey(configuration.secret), identity: keyFile.identity,
                listen: endpoint, peers: endpoints(of: driver.machine.contacts))
            settings.credentials = driver.machine.credentials
            settings.machine = MachineNumber.ofBoot(configuration.root)
            settings.startedAt = driver.loop.wallTime
            transport = try PeerTransport(driver.loop, settings) { [weak self] in
                self?.handle($0, onFailure)
            }
        } catch let error as UVError {
            throw AgentError(error, listeningOn: endpoint, field: "peer_port")
        } catch {
            throw AgentError("\(error)")
        }
        connect(to: driver.machine.contacts, accepting: driver.machine.departed)
        driver.give(.keyPresented(keyFile.identity.key, by: own.node))
    }

    func close() { transport.take()?.close() }

    /// Updates the peers after the nodes of the cluster have changed.
    func connect(to contacts: [ConfiguredNode], accepting departed: [ConfiguredNode]) {
        transport?.setCredentials(driver.machine.credentials)
        do {
            try transport?.setPeers(endpoints(of: contacts), accepting: endpoints(of: departed))
        } catch {
            log(.error, "cannot use the agreed list of nodes: \(error)")
        }
    }

    private func endpoints(of nodes: [ConfiguredNode]) -> [NodeID: Endpoint] {
        let pairs = nodes.filter { $0.node != own.node }.map {
            ($0.node, Endpoint(host: $0.address, port: configuration.peerPort))
        }
        // An invalid address in a forged roster must not block the changes of all other peers.
        return Dictionary(pairs.filter { (try? $0.1.canonical()) != nil }) { first, _ in first }
    }

    private func handle(_ event: PeerEvent, _ onFailure: (AgentError) -> Void) {
        switch event {
        case .opened(let node):
            refusedSince[node] = nil
            driver.give(.keyPresented(transport?.key(of: node), by: node))
            driver.give(.streamOpened(node))
        case .frame(let bytes, let node): driver.give(.frame(bytes, from: node))
        case .dialFailed(let node, .duplicate(let reason)):
            driver.give(.streamLost(node))
            guard isDuplicate(refusedBy: node) else { return }
            onFailure(
                AgentError(
                    "another agent runs as node \(own.node): \(reason). This agent ends, and its engines "
                        + "continue to run. If this machine or its state directory is a copy, give it its own "
                        + "node name, address and empty state directory", kind: .duplicate))
        case .contested(let node, _): driver.give(.streamLost(node))
        case .closed(let node, let reason):
            driver.give(.keyPresented(nil, by: node))
            fallthrough
        case .dialFailed(let node, let reason):
            driver.give(reason.isAgentGone ? .agentGone(node) : .streamLost(node))
        case .warning(let text): log(.warning, text)
        }
    }

    /// Records the refusal. One peer that lies must not end an agent that the others accept.
    private func isDuplicate(refusedBy node: NodeID) -> Bool {
        let since = refusedSince[node] ?? driver.loop.now
        refusedSince[node] = since
        return driver.loop.now - since >= Self.duplicateTimeout && refusedSince.count > transport?.connected.count ?? 0
    }
}
