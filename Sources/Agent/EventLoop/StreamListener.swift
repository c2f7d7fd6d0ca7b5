// Accepts incoming streams.

public import Base
import CLibuv
import Glibc

/// Listens on a TCP port or a Unix socket. Dropping it closes it. Accepted connections stay open.
public final class StreamListener {
    /// The address. If port 0 was requested, it has the port that the system chose.
    public let address: StreamAddress

    private let handle: Handle
    private let onConnection: (StreamConnection) -> Void
    /// libuv would accept all waiting connections at once, and a flood would delay everything else on the loop.
    private static let acceptsPerMillisecond = 8
    private var recentAccepts = 0
    private var delay: LoopTimer?

    /// Listens on a TCP port. Port 0 lets the system choose one.
    /// - Parameters:
    ///   - loop: the loop of the listener.
    ///   - endpoint: the address to bind.
    ///   - onConnection: receives each new connection. A connection that is not kept closes. Bytes arrive after
    ///     ``StreamConnection/start(onEvent:)``.
    /// - Throws: an error if the address cannot be bound, such as EADDRINUSE or EADDRNOTAVAIL.
    public init(
        _ loop: Loop, on endpoint: Endpoint, onConnection: @escaping (StreamConnection) -> Void
    ) throws(UVError) {
        self.onConnection = onConnection
        let local = try SocketAddress(endpoint, operation: "listen on")
        handle = try Handle(uv_tcp_t.self, loop: loop, "create a socket") { uv_tcp_init($0, $1) }
        guard let raw = handle.raw(as: uv_tcp_t.self) else {
            throw UVError(UV_ECANCELED, operation: "listen on", subject: endpoint.description)
        }
        try check(local.withPointer { uv_tcp_bind(raw, $0, 0) }, "listen on", endpoint.description)
        try Self.listen(handle, name: endpoint.description)
        let bound = SocketAddress.endpoint(of: handle.descriptor)
        address = .tcp(bound ?? endpoint)
        handle.owner = self
    }

    /// Listens on a Unix socket. The caller must remove an old socket file at the path. The file is removed when the
    /// listener closes.
    /// - Parameters:
    ///   - loop: the loop of the listener.
    ///   - path: the path of the socket.
    ///   - permissions: the mode of the socket file. It is set before the first connection is accepted.
    ///   - onConnection: receives each new connection. A connection that is not kept closes.
    /// - Throws: an error if the path cannot be bound, such as EADDRINUSE if the file exists.
    public init(
        _ loop: Loop, onUnixPath path: String, permissions: UInt32, onConnection: @escaping (StreamConnection) -> Void
    ) throws(UVError) {
        self.onConnection = onConnection
        address = .unix(path)
        handle = try Handle(uv_pipe_t.self, loop: loop, "create a socket") {
            uv_pipe_init($0, $1, 0)
        }
        guard let raw = handle.raw(as: uv_pipe_t.self) else {
            throw UVError(UV_ECANCELED, operation: "listen on", subject: path)
        }
        try check(uv_pipe_bind(raw, path), "listen on", path)
        try systemCall("set the permissions of", path) { chmod(path, permissions) }
        try Self.listen(handle, name: path)
        handle.owner = self
    }

    /// The address if it is TCP.
    public var endpoint: Endpoint? {
        if case .tcp(let endpoint) = address { endpoint } else { nil }
    }

    /// Stops listening.
    public func close() {
        handle.close()
    }

    private static func listen(_ handle: Handle, name: String) throws(UVError) {
        guard let raw = handle.raw(as: uv_stream_t.self) else { return }
        let result = uv_listen(raw, 511) { raw, status in
            guard status >= 0 else { return }
            Handle.owner(of: raw, as: StreamListener.self)?.acceptInTurn()
        }
        try check(result, "listen on", name)
    }

    /// libuv holds a connection that is not accepted, and offers no further one until then.
    private func acceptInTurn() {
        recentAccepts += 1
        if recentAccepts == 1 {
            delay = handle.loop?.after(.milliseconds(1)) { [weak self] in
                guard let self else { return }
                let isHeld = recentAccepts > Self.acceptsPerMillisecond
                recentAccepts = 0
                if isHeld { accept() }
            }
        }
        if recentAccepts <= Self.acceptsPerMillisecond { accept() }
    }

    private func accept() {
        guard let loop = handle.loop, let server = handle.raw(as: uv_stream_t.self),
            let connection = try? StreamConnection(loop, tcp: endpoint != nil, peerName: address.description),
            let client = connection.handle.raw(as: uv_stream_t.self),
            uv_accept(server, client) == 0
        else { return }
        if let peer = connection.peerEndpoint { connection.peerName = peer.description }
        connection.prepareTCP()
        onConnection(connection)
    }
}
