// Identifies the client of a connection through the kernel, and chooses which connection a full server closes.

import Base
import EventLoop
import Glibc

/// Who has opened a connection.
public enum HTTPPeer: Hashable, Sendable {
    /// The IP address of a TCP client. It is empty if the client has already left.
    case host(String)
    /// A client of a Unix socket, with the credentials that it had when it connected.
    case process(id: Int32, user: UInt32, groups: [UInt32])

    /// The host or the user. The server counts connections and turns by this name.
    public var client: String {
        switch self {
        case .host(let address): address
        case .process(_, let user, _): "\(user)"
        }
    }

    init(socket: Int32) {
        func option(_ name: Int32, count: Int) -> [UInt32] {
            var values = [UInt32](repeating: 0, count: count)
            var bytes = socklen_t(4 * count)
            let result = getsockopt(socket, SOL_SOCKET, name, &values, &bytes)
            return result == 0 ? Array(values.prefix(Int(bytes) / 4)) : []
        }
        let isLocal = option(SO_DOMAIN, count: 1) == [UInt32(AF_UNIX)]
        // These are the process, the user and the primary group.
        let credentials = isLocal ? option(SO_PEERCRED, count: 3) : []
        guard credentials.count == 3 else {
            self = .host(SocketAddress.endpoint(of: socket, isRemote: true)?.host ?? "")
            return
        }
        self = .process(
            id: Int32(bitPattern: credentials[0]), user: credentials[1],
            groups: [credentials[2]] + option(SO_PEERGROUPS, count: 1024))
    }
}

/// The open connections of a server. A client that opens too many of them displaces only its own.
struct ConnectionTable {
    /// The oldest comes first.
    private var open: [(socket: Int32, client: String)] = []
    private var counts: [String: Int] = [:]

    /// Adds a connection. Above the limit, this ends the oldest connection of the client that has the most.
    mutating func add(_ socket: Int32, limit: Int) {
        let client = HTTPPeer(socket: socket).client
        open.append((socket, client))
        counts[client, default: 0] += 1
        guard open.count > limit, let most = counts.values.max(),
            let displaced = open.first(where: { counts[$0.client] == most })?.socket
        else { return }
        remove(displaced)
        // The library notices the shutdown and closes the socket. The kernel then drops what the client has not read.
        var reset = linger(l_onoff: 1, l_linger: 0)
        setsockopt(displaced, SOL_SOCKET, SO_LINGER, &reset, socklen_t(MemoryLayout<linger>.size))
        shutdown(displaced, Int32(SHUT_RDWR))
    }

    mutating func remove(_ socket: Int32) {
        guard let index = open.firstIndex(where: { $0.socket == socket }) else { return }
        let client = open.remove(at: index).client
        counts[client] = counts[client].flatMap { $0 > 1 ? $0 - 1 : nil }
    }
}
