// The streams of one agent to all its peers. This file has the configuration, the listener, and the decision which
// agents may connect. Protocols/transport.md describes the protocol.

public import Base
public import ClusterState
public import EventLoop

/// Connects an agent with its peers and keeps it connected. All traffic is encrypted.
///
/// The transport dials every peer as long as it is configured. Dropping the transport closes it.
public final class PeerTransport {

    private let onEvent: (PeerEvent) -> Void
    let local: LocalEnd
    private var listener: StreamListener?
    private var links: [NodeID: PeerLink] = [:]
    /// Incoming streams that have not sent a hello, the oldest first.
    private var halfOpen: [PeerStream] = []
    /// The hosts of the peers.
    private var hosts: Set<String> = []
    /// The handshakes that began since a moment, by host. Unknown hosts count together, under nil.
    private var handshakes: (since: Instant, counts: [String?: Int]) = (.zero, [:])
    private var limiter = LogLimiter()
    /// When two agents with this peer's name were last seen.
    private var duplicatesSeen: [NodeID: Instant] = [:]
    /// The peers that have connected from another address than theirs.
    private var moved: [NodeID: (host: String, at: Instant)] = [:]

    private var loop: Loop { local.loop }
    private var configuration: TransportConfiguration { local.configuration }

    /// Starts to listen and to dial. Events come from the loop, never from within this call.
    /// - Parameters:
    ///   - loop: the loop of the transport.
    ///   - configuration: the peers and the settings.
    ///   - onEvent: called with every event.
    /// - Throws: an error if the configuration contradicts itself or the address cannot be used.
    public init(_ loop: Loop, _ configuration: TransportConfiguration, onEvent: @escaping (PeerEvent) -> Void) throws {
        local = try LocalEnd(loop, configuration)
        self.onEvent = onEvent
        listener = try StreamListener(loop, on: configuration.listen) { [weak self] in
            self?.accept($0)
        }
        try setPeers(configuration.peers)
    }

    deinit {
        close()
    }

    // MARK: - Using it

    /// Sends a frame to a peer.
    /// - Returns: false if the frame was dropped: there is no stream, its queue is full, or the frame is too long. True
    ///   means that the frame was queued, not that it has arrived.
    @discardableResult
    public func send(_ payload: [UInt8], to node: NodeID) -> Bool {
        payload.count <= configuration.frameLimitBytes && links[node]?.send(payload) == true
    }

    /// The peers with an open stream, sorted by name.
    public var connected: [NodeID] {
        links.filter { $0.value.current != nil }.keys.sorted()
    }

    /// The peers that refuse this agent's secret, sorted by name.
    public var refusing: [NodeID] {
        links.filter { $0.value.isSecretRefused }.keys.sorted()
    }

    /// Why this agent and some of its peers do not accept each other. Each reason appears once.
    public var distrust: [String] {
        links.keys.sorted().compactMap { links[$0]?.distrust }.uniqued
    }

    /// The peers that keep connecting from another address than theirs, with that address.
    public var otherAddresses: [NodeID: String] {
        moved.filter { loop.now - $0.value.at < configuration.dialLimit * 5 }.mapValues(\.host)
    }

    /// While this is false, connections come from any address of the host. Peers refuse them, but learn that address.
    public var hasOwnAddress: Bool {
        get { local.hasOwnAddress }
        set { local.hasOwnAddress = newValue }
    }

    /// The key with which a peer is connected. Nil if it is not connected, or has no key.
    public func key(of node: NodeID) -> NodeKey? { links[node]?.current?.peerKey }

    /// Replaces the credentials. The stream of a peer that they no longer admit is closed and reported.
    public func setCredentials(_ credentials: [NodeID: Credential]) {
        let before = local.credentials
        local.credentials = credentials
        for node in links.keys.sorted() where before[node] != credentials[node] {
            links[node]?.checkCredential()
        }
    }

    /// The peers for which two agents with the same name ran within the last minute, sorted by name.
    public var duplicates: [NodeID] {
        duplicatesSeen.filter { loop.now - $0.value < .seconds(60) }.keys.sorted()
    }

    /// Replaces the list of peers. Unchanged peers keep their streams. The stream of a removed peer is closed and
    /// reported. Peers that are only in `accepting` may connect but are not dialled.
    /// - Throws: an error if an address is invalid. Nothing changes then.
    public func setPeers(_ peers: [NodeID: Endpoint], accepting: [NodeID: Endpoint] = [:]) throws {
        let wanted = try configuration.canonical(peers.merging(accepting) { peer, _ in peer })
        hosts = Set(wanted.values.map(\.host))
        for (node, link) in links.sorted(by: { $0.key < $1.key })
        where wanted[node] != link.endpoint {
            links[node] = nil
            let wasOpen = link.current != nil
            link.close(sayingGoodbye: true)
            if wasOpen { onEvent(.closed(node, .lost(because: "removed from the node list"))) }
        }
        for (node, endpoint) in wanted.sorted(by: { $0.key < $1.key }) where links[node] == nil {
            let link = PeerLink(node, at: endpoint, local, seed: .random(in: 0 ... .max)) {
                [weak self] in self?.report($0)
            }
            links[node] = link
        }
        for (node, link) in links.sorted(by: { $0.key < $1.key }) {
            link.isDialled = peers[node] != nil
            if link.isDialled { loop.soon { [weak link] in link?.dialNow() } }
        }
    }

    /// Closes everything at once, without close messages. The peers conclude that this agent is gone, which is correct,
    /// as it is about to end. No event follows.
    public func close() {
        listener = nil
        for stream in halfOpen { stream.abandon() }
        halfOpen = []
        for link in links.values { link.close(sayingGoodbye: false) }
        links = [:]
    }

    /// Passes on the event of a link, and logs failures.
    private func report(_ event: PeerEvent) {
        switch event {
        case .opened(let node): moved[node] = nil
        case .frame, .warning: break
        case .closed(let node, let reason): onEvent(.warning("stream to \(node) \(reason)"))
        case .dialFailed(let node, let reason):
            // Messages about a wrong secret have their own rate limit, so an earlier message about the node does not
            // delay them.
            let subject = reason == .secretRefused ? "secret of \(node)" : node.name
            warn("dial of \(node) failed, \(reason)", about: subject)
        case .contested(let node, let text):
            duplicatesSeen[node] = loop.now
            warn(text, about: "duplicate of \(node)")
        }
        onEvent(event)
    }

    // MARK: - Incoming connections

    private func accept(_ connection: StreamConnection) {
        let host = connection.peerEndpoint?.host ?? ""
        guard mayBeginHandshake(host) else {
            connection.close()
            return warn("rejected a connection from \(host): too many in one second", about: "flood")
        }
        if halfOpen.count >= configuration.halfOpenLimit {
            // A flood from one host or from unknown hosts must not displace the handshakes of other peers.
            let oldest = halfOpen.first {
                $0.address.host == host || !hosts.contains($0.address.host)
            }
            reject(oldest ?? halfOpen[0], "too many connections without a hello")
        }
        do {
            let stream = try PeerStream(local, accepted: connection)
            stream.onEvent = { [weak self, weak stream] event in
                if let stream { self?.handle(event, ofArrival: stream) }
            }
            halfOpen.append(stream)
        } catch {
            warn("cannot accept a connection: \(error)", about: "listener")
        }
    }

    /// A handshake needs a signature, which takes processor time.
    private func mayBeginHandshake(_ host: String) -> Bool {
        if loop.now - handshakes.since >= .seconds(1) { handshakes = (loop.now, [:]) }
        let known = hosts.contains(host) ? host : nil
        handshakes.counts[known, default: 0] += 1
        return handshakes.counts[known, default: 0] <= configuration.handshakeRateLimit
    }

    private func handle(_ event: PeerStreamEvent, ofArrival stream: PeerStream) {
        switch event {
        case .hello(let hello):
            if let refusal = stream.refusal ?? refusal(to: hello, from: stream.address.host) {
                return reject(stream, refusal, answering: stream.isRecognised ? hello : nil)
            }
            halfOpen.removeAll { $0 === stream }
            links[hello.node]?.offer(stream, hello)
        case .ended(let reason): reject(stream, reason.description)
        case .frame: fatalError("a frame on a stream that was not opened")
        }
    }

    private func reject(_ stream: PeerStream, _ why: String, answering hello: Hello? = nil) {
        halfOpen.removeAll { $0 === stream }
        warn("rejected a connection from \(stream.address): \(why.printable)", about: stream.address.host)
        guard let hello else { return stream.abandon() }
        let refusal = Hello.Refusal(isDuplicate: false, reason: why)
        stream.refuse(answering: local.hello(to: hello.node, stream: hello.stream, ended: 0, refusal: refusal))
    }

    /// Why a peer with the right key or secret must be refused; nil if it may connect.
    private func refusal(to hello: Hello, from host: String) -> String? {
        guard hello.version == Hello.currentVersion else {
            return "node \(hello.node) uses version \(hello.version) of the protocol, not " + "\(Hello.currentVersion)"
        }
        guard hello.cluster == configuration.cluster else {
            return "it belongs to cluster \(hello.cluster)"
        }
        guard hello.target == configuration.node else {
            return "node \(hello.node) expects node \(hello.target) at this address; correct its " + "node list"
        }
        guard let link = links[hello.node] else {
            return "node \(hello.node) is not in the node list"
        }
        guard host == link.endpoint.host else {
            moved[hello.node] = (host, loop.now)
            return "node \(hello.node) connects from \(host), but the node list has \(link.endpoint.host)"
        }
        return nil
    }

    /// Logs at most one line per subject in 30 seconds.
    private func warn(_ line: String, about subject: String) {
        if let suffix = limiter.admit(subject, at: loop.now) { onEvent(.warning(line + suffix)) }
    }
}
