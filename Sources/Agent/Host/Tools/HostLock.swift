// A lock between all processes of this host: flock(2) on a file. The kernel releases it when the last descriptor is
// closed. A child inherits the descriptor. So the lock lasts as long as the tool that it protects, even if the tool's
// parent was killed.

import EventLoop
import Glibc

/// An exclusive lock on a path. It is held while any process has the descriptor open.
final class HostLock {
    enum Attempt {
        case taken(HostLock)
        /// Another process holds the lock.
        case busy
        /// The lock file cannot be made, or another user has made it.
        case impossible
    }

    let descriptor: Int32

    private init(_ descriptor: Int32) {
        self.descriptor = descriptor
    }

    deinit { close(descriptor) }

    /// Tries once without waiting.
    static func attempt(_ path: String) -> Attempt {
        // Read access is enough for a lock. O_CREAT is used only if the file is missing. In a directory that all users
        // can write, the kernel refuses it for another user's file (fs.protected_regular), even to root.
        let flags = O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOFOLLOW
        var descriptor = open(path, flags)
        if descriptor < 0, errno == ENOENT { descriptor = open(path, flags | O_CREAT, 0o600) }
        guard descriptor >= 0 else { return .impossible }
        let lock = HostLock(descriptor)
        // Another user could hold the lock forever, and so keep the agent from examining its node.
        var status = stat()
        guard fstat(descriptor, &status) == 0, [0, geteuid()].contains(status.st_uid) else {
            return .impossible
        }
        fchmod(descriptor, 0o600)
        guard flock(descriptor, LOCK_EX | LOCK_NB) == 0 else { return .busy }
        return .taken(lock)
    }
}
