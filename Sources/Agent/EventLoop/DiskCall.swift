// Every call that changes a disk passes one check. Tests use it to observe these calls and to make any of them fail, as
// a full, read-only or broken disk would. In production the check does nothing.

import Synchronization

/// A call that changes a disk.
package enum DiskCall: Hashable, Sendable {
    /// A file is opened for writing. `empties`: its previous content is lost.
    case open(String, empties: Bool)
    case write(String, [UInt8])
    case sync(String)
    case truncate(String, length: Int)
    case rename(String, to: String)
    case link(String, to: String)
    case remove(String)
    case syncDirectory(String)

    /// The file or directory that the call changes.
    package var path: String {
        switch self {
        case .open(let path, _), .write(let path, _), .sync(let path), .truncate(let path, _),
            .rename(let path, _), .link(let path, _), .remove(let path), .syncDirectory(let path):
            path
        }
    }
}

/// What a test decides about a call.
package enum DiskOutcome: Hashable, Sendable {
    case passes
    /// The call fails with that `errno` and changes nothing.
    case fails(Int32)
    /// Only that many bytes of a write reach the file, then the write fails.
    case tears(after: Int, Int32)
}

/// The hook for tests. Each test guards the files below its own directory.
package enum DiskGate {
    package typealias Guard = @Sendable (DiskCall) -> DiskOutcome

    private static let isGuarded = Atomic<Bool>(false)
    private static let guards = Mutex<[String: Guard]>([:])

    /// Sets the function that is called before every disk call on a file below that directory, from any thread; nil
    /// removes it.
    package static func setGuard(of directory: String, _ watch: Guard?) {
        guards.withLock { guards in
            guards[directory] = watch
            isGuarded.store(!guards.isEmpty, ordering: .releasing)
        }
    }

    static func outcome(of call: DiskCall) -> DiskOutcome {
        guard isGuarded.load(ordering: .acquiring) else { return .passes }
        let watch = guards.withLock { guards in
            guards.first { call.path == $0.key || call.path.hasPrefix($0.key + "/") }?.value
        }
        return watch?(call) ?? .passes
    }

    /// - Throws: the error with which the call must fail.
    static func pass(_ call: DiskCall, _ operation: String) throws(UVError) {
        guard case .fails(let errno) = outcome(of: call) else { return }
        throw UVError(errno: errno, operation: operation, subject: call.path)
    }
}
