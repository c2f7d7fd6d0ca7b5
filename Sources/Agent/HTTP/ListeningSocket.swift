// The listening socket of a server. libmicrohttpd could bind one itself but would not report why it fails. Here every
// error has its errno and the address.

public import Base
import EventLoop
import Glibc

/// The address of a server.
public enum HTTPListenAddress: Hashable, Sendable, CustomStringConvertible {
    /// A TCP port on an IP address. Port 0 lets the system choose.
    case tcp(Endpoint)
    /// A Unix socket. Its file gets these permissions before the first connection is accepted.
    case unix(path: String, mode: UInt32)

    public var description: String {
        switch self {
        case .tcp(let endpoint): endpoint.description
        case .unix(let path, _): path
        }
    }
}

/// A bound and listening socket. The owner of the descriptor must close it.
struct ListeningSocket {
    let descriptor: Int32
    /// The address, with the port that the system chose; nil for a Unix socket.
    private(set) var endpoint: Endpoint?
    /// The file of a Unix socket.
    private var file: (path: String, identity: FileIdentity?)?

    private static let type = Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue | SOCK_NONBLOCK.rawValue)

    init(_ address: HTTPListenAddress) throws(UVError) {
        let name = address.description
        let local =
            switch address {
            case .tcp(let endpoint):
                try SocketAddress(endpoint, operation: "read as a numeric host address")
            case .unix(let path, _): try SocketAddress(path: path, operation: "listen on")
            }
        descriptor = try systemCall("listen on", name) { socket(local.family, Self.type, 0) }
        do {
            // Without this option, a restarted agent could not bind its port while old connections are in TIME_WAIT.
            var yes: Int32 = 1
            setsockopt(descriptor, SOL_SOCKET, SO_REUSEADDR, &yes, socklen_t(MemoryLayout<Int32>.size))
            if case .unix(let path, _) = address, Self.isStale(local) { unlink(path) }
            try systemCall("listen on", name) { local.bind(descriptor) }
            if case .unix(let path, let mode) = address {
                // Nobody can connect between `bind` and `listen`, so the permissions are set in time.
                try systemCall("listen on", name) { chmod(path, mode) }
                file = (path, FileIdentity(of: path))
            }
            try systemCall("listen on", name) { listen(descriptor, SOMAXCONN) }
        } catch {
            close(descriptor)
            throw error
        }
        endpoint = SocketAddress.endpoint(of: descriptor)
    }

    /// Whether clients still find a Unix socket at its path.
    var isInPlace: Bool { file.map { FileIdentity(of: $0.path) == $0.identity } ?? true }

    /// Removes the file of a Unix socket, unless another file has taken its place.
    func removeFile() {
        if let file, isInPlace { unlink(file.path) }
    }

    /// Whether the socket file belongs to a process that is gone.
    private static func isStale(_ address: SocketAddress) -> Bool {
        let descriptor = socket(AF_UNIX, type, 0)
        guard descriptor >= 0 else { return false }
        defer { close(descriptor) }
        return address.connect(descriptor) != 0 && errno == ECONNREFUSED
    }
}
