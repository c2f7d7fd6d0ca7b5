// A lock that allows only one process per directory. The kernel releases it when the process ends for any reason, so
// stale locks are impossible. The pid in the file is only for people.

import EventLoop
import Glibc

/// An exclusive lock on a directory. It is held as long as this object lives.
final class DirectoryLock: Sendable {
    private let file: OpenFile

    /// Whether the lock file is still at its path, where other processes look for it.
    var isInPlace: Bool { file.isInPlace }

    /// Makes the directory if it does not exist.
    /// - Throws: ``StorageError/inUse(directory:holder:)`` if another process has the lock.
    init(directory: String) throws {
        try Files.makeDirectories(directory, permissions: 0o700)
        let path = "\(directory)/lock"
        file = try OpenFile(path, .append, permissions: 0o600)
        guard flock(file.descriptor, LOCK_EX | LOCK_NB) == 0 else {
            guard errno == EWOULDBLOCK else {
                throw UVError(errno: errno, operation: "lock", subject: path)
            }
            let holder = try? Files.text(path, limitBytes: 64).split(separator: "\n").first
            throw StorageError.inUse(directory: directory, holder: holder.map(String.init))
        }
        try file.truncate(toBytes: 0)
        try file.append(Array("\(getpid())\n".utf8))
    }

}
