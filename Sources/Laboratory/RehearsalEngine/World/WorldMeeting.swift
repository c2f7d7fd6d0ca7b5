// Connects the ranks of a world, like the TCP store of torch.distributed. Rank 0 listens on the dist-init address, and
// all others try to connect to it repeatedly. When all ranks have introduced themselves, rank 0 sends the table of
// addresses. Then every rank connects to every other rank. If sizes or ranks contradict each other, the world fails at
// once.

import Base
import EventLoop

/// The connections of one node to the others. Like the TCP store, its listener stays open as long as the world exists.
final class WorldMeeting {
    enum Event {
        /// All ranks are connected to each other.
        case formed(WorldShape)
        /// The reason why the world could not be formed.
        case failed(String)
        /// These two come only after the world has formed.
        case frame(RankFrame, rank: Int), lost(rank: Int, reason: String)
    }

    private let loop: Loop
    private let arguments: EngineArguments
    private let log: EngineLog
    /// The address of this node for the other nodes. Nil if only the connection to rank 0 can show it.
    private let ownAddress: String?
    private let onEvent: (Event) -> Void

    private(set) var links: [Int: RankLink] = [:]
    private var listener: StreamListener?
    private var accepted: [RankLink] = []
    private var addresses: [Int: Endpoint] = [:]
    /// The ranks that are connected to all others.
    private var meshed: Set<Int> = [0]
    private var retry: LoopTimer?
    /// Nil once the world has formed or failed.
    private var deadline: LoopTimer?

    init(
        _ loop: Loop, _ arguments: EngineArguments, ownAddress: String?, log: EngineLog,
        onEvent: @escaping (Event) -> Void
    ) {
        self.loop = loop
        self.arguments = arguments
        self.ownAddress = ownAddress
        self.log = log
        self.onEvent = onEvent
    }

    func start() {
        deadline = loop.after(arguments.distTimeout) { [weak self] in self?.timeOut() }
        guard let point = arguments.distInit else {
            if arguments.nodeCount == 1 { return finish([ownAddress ?? arguments.host]) }
            return log("no --dist-init-addr: every node waits for the others at itself")
        }
        guard arguments.nodeRank == 0 else { return dialMaster(point, attempt: 0) }
        // Every host can bind all addresses in 127.0.0.0/8, but a real address only if it is its own. So the rehearsal
        // checks this itself.
        if point.host.hasPrefix("127."), let ownAddress, ownAddress != point.host {
            return fail("the TCP store cannot listen on \(point): this node is \(ownAddress)")
        }
        guard listen(on: point, as: "the TCP store") else { return }
        addresses[0] = Endpoint(host: ownAddress ?? point.host, port: point.port)
        log("TCP store listens on \(point), waiting for \(arguments.nodeCount - 1) more nodes")
        if arguments.nodeCount == 1 { finish(table.map(\.host)) }
    }

    private var table: [Endpoint] { (0..<arguments.nodeCount).compactMap { addresses[$0] } }

    private func timeOut() {
        let absent = (0..<arguments.nodeCount).filter {
            $0 != arguments.nodeRank && links[$0] == nil
        }
        let ranks = absent.map(String.init).joined(separator: ", ")
        fail("timed out after \(arguments.distTimeout) waiting for node rank \(ranks) to join")
    }

    private func fail(_ reason: String) {
        if deadline.take() != nil { onEvent(.failed(reason)) }
    }

    private func finish(_ nodes: [String]) {
        guard let shape = try? WorldShape(arguments, nodes: nodes) else {
            return fail("the table of addresses has \(nodes.count) entries")
        }
        for (rank, link) in links {
            // The ranks of SGLang outlast a cut of the network. A rank that exits still closes its connections.
            link.disableKeepAlive()
            link.onFrame = { [weak self] in self?.onEvent(.frame($0, rank: rank)) }
            link.onClosed = { [weak self] in self?.onEvent(.lost(rank: rank, reason: $0)) }
        }
        if deadline.take() != nil { onEvent(.formed(shape)) }
    }

    // MARK: - Accepting higher ranks

    private func listen(on endpoint: Endpoint, as name: String) -> Bool {
        do {
            listener = try StreamListener(loop, on: endpoint) { [weak self] in
                self?.accept(RankLink($0))
            }
        } catch {
            fail("\(name) cannot listen on \(endpoint): \(error)")
        }
        return listener != nil
    }

    private func accept(_ link: RankLink) {
        // A connection that closes without a message was only a port probe.
        accepted = accepted.filter(\.isOpen) + [link]
        link.onFrame = { [weak self, unowned link] in self?.introduce(link, $0.message) }
    }

    /// Handles the first frame of an accepted connection, in which the other rank introduces itself.
    private func introduce(_ link: RankLink, _ hello: RankMessage?) {
        guard let hello, hello.type == .hello else { return link.close() }
        let (rank, name) = (hello.nodeRank, link.peerName)
        if let refusal = refusal(to: rank, sizes: hello.text) {
            link.sendLast(RankMessage(type: .refused, text: refusal))
            return fail("\(name) was refused: \(refusal)")
        }
        adopt(link, rank: rank)
        guard arguments.nodeRank == 0 else { return reportWhenMeshed() }
        log("node rank \(rank) joined from \(name)")
        addresses[rank] = hello.addresses.first
        if table.count == arguments.nodeCount {
            broadcast(RankMessage(type: .peers, addresses: table))
        }
    }

    private func refusal(to rank: Int, sizes: String) -> String? {
        guard (0..<arguments.nodeCount).contains(rank) else {
            return "node rank \(rank) is outside the \(arguments.nodeCount) nodes of this world"
        }
        guard rank != arguments.nodeRank, links[rank] == nil else {
            return "node rank \(rank) is there already"
        }
        guard sizes != arguments.shape.sizes else { return nil }
        return "sizes differ: node rank \(rank) has \(sizes), "
            + "node rank \(arguments.nodeRank) has \(arguments.shape.sizes)"
    }

    // MARK: - Connecting to lower ranks

    private func dialMaster(_ point: Endpoint, attempt: Int) {
        dial(0, at: point, within: .seconds(5))
        links[0]?.onClosed = { [weak self] reason in
            guard let self else { return }
            links[0] = nil
            // Log only every 30th attempt, because attempts may continue for half an hour.
            if attempt.isMultiple(of: 30) {
                log("node rank 0 at \(point) does not answer (\(reason)), trying again")
            }
            retry = loop.after(.milliseconds(300)) { [weak self] in
                self?.dialMaster(point, attempt: attempt + 1)
            }
        }
    }

    private func dial(_ rank: Int, at endpoint: Endpoint, within limit: Duration) {
        do {
            let host = listener?.endpoint?.host ?? ownAddress
            let link = try RankLink(loop, to: endpoint, from: host, within: limit) { [weak self] in
                self?.sayHello(to: rank)
            }
            adopt(link, rank: rank)
        } catch {
            fail("cannot dial node rank \(rank) at \(endpoint): \(error)")
        }
    }

    private func sayHello(to rank: Int) {
        guard let link = links[rank], let host = ownAddress ?? link.localHost,
            listener != nil || listen(on: Endpoint(host: host, port: 0), as: "this rank"),
            let own = listener?.endpoint
        else { return }
        adopt(link, rank: rank)
        link.send(
            RankMessage(type: .hello, text: arguments.shape.sizes, nodeRank: arguments.nodeRank, addresses: [own]))
    }

    // MARK: - Connected ranks

    private func adopt(_ link: RankLink, rank: Int) {
        links[rank] = link
        link.onClosed = { [weak self] in
            self?.fail("node rank \(rank) left while the world was forming: \($0)")
        }
        link.onFrame = { [weak self] in self?.receive($0.message, from: rank) }
    }

    private func receive(_ message: RankMessage?, from rank: Int) {
        guard let message else { return }
        switch message.type {
        case .refused: fail("node rank \(rank) refused: \(message.text)")
        case .peers:
            for (peer, address) in message.addresses.enumerated() {
                addresses[peer] = address
                if peer > 0, peer < arguments.nodeRank {
                    dial(peer, at: address, within: .seconds(20))
                }
            }
            reportWhenMeshed()
        case .meshed:
            meshed.insert(rank)
            guard meshed.count == arguments.nodeCount else { return }
            broadcast(RankMessage(type: .go))
            finish(table.map(\.host))
        case .go: finish(table.map(\.host))
        default: fail("node rank \(rank) sent the unexpected message \(message.type)")
        }
    }

    func broadcast(_ message: RankMessage) {
        for rank in links.keys.sorted() { links[rank]?.send(message) }
    }

    private func reportWhenMeshed() {
        guard !addresses.isEmpty, links.count == arguments.nodeCount - 1 else { return }
        links[0]?.send(RankMessage(type: .meshed))
    }
}
