// The shared config store of an old MemFabric, as an engine sees it. Rank 0 of one prefill group listens on the address
// in ASCEND_MF_STORE_URL. After loading, every rank of all prefill and decode groups registers there. A rank that
// cannot register fails. Each store has an ID, so a decode engine notices if a prompt comes from a prefill engine that
// registered in another store.
//
// The store is only needed to find other ranks. While it is down, registered ranks keep the addresses of the others, so
// prefill and decode continue to work. A new rank waits until the store is back.

import Base
import EventLoop

/// Runs the store until the listener is dropped. The store has no files, so its content is lost then.
func openTransferStore(_ loop: Loop, on endpoint: Endpoint) throws(UVError) -> StreamListener {
    let identity = "\(endpoint)#\(String(loop.now.nanoseconds, radix: 36))"
    var clients: [RankLink] = []
    return try StreamListener(loop, on: endpoint) { connection in
        let link = RankLink(connection)
        clients = clients.filter(\.isOpen) + [link]
        link.onFrame = { [unowned link] frame in
            if frame.message?.type == .register {
                link.send(RankMessage(type: .store, text: identity))
            }
        }
    }
}

/// The registration of one engine in the store. If the store disappears, the engine registers again when it is back.
final class TransferRegistration {
    /// The IDs of all stores in which this engine has been registered, the newest last. Two engines know each other if
    /// they share a store.
    private(set) var stores: [String] = []
    private(set) var isConnected = false

    private let loop: Loop
    private let endpoint: Endpoint
    private let log: EngineLog
    private var attemptsLeft: Int
    private var onFirst: ((Bool) -> Void)?
    private var link: RankLink?
    private var retry: LoopTimer?

    /// Tries the first registration once a second. `completion` gets its result.
    init(_ loop: Loop, at endpoint: Endpoint, attempts: Int, log: EngineLog, completion: @escaping (Bool) -> Void) {
        self.loop = loop
        self.endpoint = endpoint
        self.log = log
        attemptsLeft = attempts
        onFirst = completion
    }

    func dial() {
        link = try? RankLink(loop, to: endpoint, from: nil, within: .seconds(5)) { [weak self] in
            self?.link?.send(RankMessage(type: .register))
        }
        link?.onFrame = { [weak self] in self?.registered($0) }
        link?.onClosed = { [weak self] in self?.lost($0) }
        if link == nil { lost("no socket") }
    }

    private func registered(_ frame: RankFrame) {
        guard let message = frame.message, message.type == .store else { return }
        isConnected = true
        stores = (stores + [message.text]).uniqued
        log("registered in the transfer store at \(endpoint)")
        onFirst.take()?(true)
    }

    private func lost(_ reason: String) {
        if isConnected {
            log("the transfer store at \(endpoint) is gone (\(reason)); its peers stay known")
        }
        isConnected = false
        attemptsLeft -= 1
        if attemptsLeft <= 0, let completion = onFirst.take() { return completion(false) }
        retry = loop.after(.seconds(1)) { [weak self] in self?.dial() }
    }
}
