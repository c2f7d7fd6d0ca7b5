// The socket of the shim. A client receives the status at once and after every change, as one JSON document per line.
// It may send a `ShimRequest` and nothing else.

import Base
import EventLoop
import Host

/// One request of a client.
struct ShimRequest: Codable, Equatable {
    /// How long the engine has between SIGTERM and SIGKILL.
    var stopWithinMilliseconds: UInt32?
    /// The leader wants the floating address on this node.
    var takesAddress: Bool?

    enum CodingKeys: String, SparseKey { case stopWithinMilliseconds, takesAddress }
}

extension ShimRequest {
    /// Nil if the line asks for nothing.
    init?(line: String) {
        guard let request = try? Self(json: JSONValue(parsing: line)), request != Self() else { return nil }
        self = request
    }
}

/// Accepts connections from agents.
final class ShimServer {
    static let lineLimitBytes = 64 * 1024
    private static let clientLimit = 16

    private final class Client {
        let connection: StreamConnection
        var lines = LineBuffer(limitBytes: lineLimitBytes)

        init(_ connection: StreamConnection) {
            self.connection = connection
        }
    }

    private let loop: Loop
    private let path: String
    private let onRequest: (ShimRequest) -> Void
    private var listener: StreamListener?
    private var clients: [Client] = []
    private var lastLine: [UInt8]?

    init(_ loop: Loop, path: String, onRequest: @escaping (ShimRequest) -> Void) throws(UVError) {
        self.loop = loop
        self.path = path
        self.onRequest = onRequest
        try listen()
    }

    /// Opens the socket, also again after its file was removed. Existing connections stay open.
    func listen() throws(UVError) {
        listener?.close()
        listener = try StreamListener(loop, onUnixPath: path, permissions: 0o600) { [weak self] in
            self?.accept($0)
        }
    }

    func publish(_ status: ShimStatus) {
        let line = Array((Record(status).json.compact + "\n").utf8)
        lastLine = line
        for client in clients { send(line, to: client) }
    }

    /// Stops listening. The kernel still delivers what was published.
    func close() {
        listener?.close()
        listener = nil
    }

    private func accept(_ connection: StreamConnection) {
        guard clients.count < Self.clientLimit else { return connection.close() }
        let client = Client(connection)
        clients.append(client)
        connection.start { [weak self, weak client] event in
            guard let self, let client else { return }
            switch event {
            case .received(let bytes): received(bytes, from: client)
            case .closed: drop(client)
            case .opened, .peerFinished: break
            }
        }
        if let lastLine { send(lastLine, to: client) }
    }

    private func received(_ bytes: [UInt8], from client: Client) {
        for line in client.lines.append(bytes) {
            guard let request = ShimRequest(line: line) else {
                complain("a client sent something else than a request")
                return drop(client)
            }
            onRequest(request)
        }
    }

    /// Sends a line. If the client does not read, it is disconnected. It can connect again and then gets the status.
    private func send(_ line: [UInt8], to client: Client) {
        if !client.connection.write(line) { drop(client) }
    }

    private func drop(_ client: Client) {
        client.connection.close()
        clients.removeAll { $0 === client }
    }
}
