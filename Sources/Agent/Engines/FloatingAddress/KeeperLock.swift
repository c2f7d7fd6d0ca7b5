// Two shims on one node may want to keep the same address: that of a router, and that of its successor. They agree
// through the names of abstract sockets. The kernel frees a name when its process ends.

import Base
import EventLoop
import Glibc

/// A name that only one shim of a node has. Dropping the lock frees it.
final class KeeperLock {
    enum Name: String {
        /// Its owner takes part in the election.
        case keeper
        /// Its owner waits to become the keeper.
        case successor
    }

    private let descriptor: Int32

    /// Nil if another shim has the name.
    init?(_ name: Name, of address: Endpoint) throws(UVError) {
        let (operation, path) = ("lock", "glm-agent/\(address.host)/\(name)")
        let local = try SocketAddress(path: "\0" + path, operation: operation)
        descriptor = try systemCall(operation, path) {
            socket(AF_UNIX, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        }
        guard local.bind(descriptor) != 0 else { return }
        if errno == EADDRINUSE { return nil }
        throw UVError(errno: errno, operation: operation, subject: path)
    }

    deinit { close(descriptor) }
}
