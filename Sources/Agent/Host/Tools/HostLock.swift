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
        /// The lock file cannot be made, so no other process can hold the lock either.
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
        var descriptor = open(path, O_RDONLY | O_CLOEXEC)
        if descriptor < 0, errno == ENOENT {
            descriptor = open(path, O_RDONLY | O_CREAT | O_CLOEXEC, 0o644)
        }
        guard descriptor >= 0 else { return .impossible }
        let lock = HostLock(descriptor)
        guard flock(descriptor, LOCK_EX | LOCK_NB) == 0 else { return .busy }
        return .taken(lock)
    }
}
