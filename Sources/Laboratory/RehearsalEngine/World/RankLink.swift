// A connection between two rehearsal processes that carries frames.

import Base
import EventLoop

/// A connection that carries frames. It closes when it is deallocated.
final class RankLink {
    /// Called for each frame, in order.
    var onFrame: ((RankFrame) -> Void)?
    /// Called once if the other process is gone or violates the protocol.
    var onClosed: ((String) -> Void)?
    /// Called once when an outgoing connection is established.
    private var onOpened: (() -> Void)?

    private var connection: StreamConnection?
    private var buffer: [UInt8] = []

    /// Connects to another process.
    /// - Throws: an error if the local address does not belong to this host or no socket is left.
    init(
        _ loop: Loop, to endpoint: Endpoint, from localHost: String?, within limit: Duration,
        onOpened: @escaping () -> Void
    ) throws(UVError) {
        self.onOpened = onOpened
        connection = try StreamConnection.connect(
            loop, to: .tcp(endpoint), from: localHost, within: limit
        ) { [weak self] in self?.handle($0) }
        connection?.writeLimitBytes = 64 << 20
    }

    /// Uses an accepted connection.
    init(_ connection: StreamConnection) {
        self.connection = connection
        connection.writeLimitBytes = 64 << 20
        connection.start { [weak self] in self?.handle($0) }
    }

    var isOpen: Bool { connection != nil }
    var peerName: String { connection?.peerName ?? "nobody" }
    var localHost: String? { connection?.localEndpoint?.host }

    func disableKeepAlive() { connection?.disableKeepAlive() }

    func send(_ frame: RankFrame) {
        guard let connection, !connection.write(frame.bytes) else { return }
        if connection.closeReason == nil { fail("does not read what it is sent") }
    }

    func send(_ message: RankMessage) { send(RankFrame(message)) }

    /// Sends a last message and closes the connection after it.
    func sendLast(_ message: RankMessage) {
        send(message)
        connection?.closeWhenWritten(within: .seconds(2))
        connection = nil
        onClosed = nil
    }

    func close() {
        onClosed = nil
        onFrame = nil
        connection?.close()
        connection = nil
    }

    private func handle(_ event: StreamEvent) {
        switch event {
        case .opened: onOpened.take()?()
        case .received(let bytes): receive(bytes)
        case .closed(let reason): fail(reason.description)
        case .peerFinished: break
        }
    }

    private func receive(_ bytes: [UInt8]) {
        buffer += bytes
        guard let frames = RankFrame.take(from: &buffer) else {
            return fail("sent bytes that are not of the rehearsal's protocol")
        }
        for frame in frames where connection != nil { onFrame?(frame) }
    }

    private func fail(_ reason: String) {
        let closed = onClosed
        close()
        closed?(reason)
    }
}
