// Everything that a shim writes to the disk. Another thread does that, because a disk may stall. The loop of the shim
// must go on meanwhile: it renews the floating address, and reads the output for which an engine would otherwise wait.

import Base
import EventLoop
import Glibc
import Host
import Synchronization

/// The log and the records of one shard. The loop leaves its changes here, and `write` takes them to the disk.
final class ShimFiles: Sendable {
    /// More output than this does not wait for the disk. It is dropped and counted.
    private static let waitingBytesLimit = 16 << 20

    /// What only the loop can mend.
    struct Problems: Sendable {
        var isSocketMissing = false
        /// An agent has given up this engine, and may have launched another one.
        var hasOtherClaim = false
    }

    private struct Waiting {
        var output: [UInt8] = []
        var lost = LostOutput()
        var status: ShimStatus?
    }

    private let waiting = Mutex(Waiting())
    private let writer: Mutex<Writer>

    init(_ directory: ShardDirectory, _ launch: ShardLaunch, _ claim: ShimClaim) throws(UVError) {
        let log = try RotatingLog(directory: directory.logDirectory, limits: launch.logLimits)
        writer = Mutex(Writer(directory: directory, launch: launch, claim: claim, log: log))
    }

    var hasChanges: Bool { waiting.withLock { !$0.output.isEmpty || $0.status != nil } }

    func append(_ bytes: [UInt8]) {
        waiting.withLock {
            if $0.output.count < Self.waitingBytesLimit { $0.output += bytes } else { $0.lost.add(bytes) }
        }
    }

    /// Also has missing files written again, for example after somebody has removed the directory.
    func store(_ status: ShimStatus) { waiting.withLock { $0.status = status } }

    /// Writes all changes so far. It blocks, and any thread may call it.
    @discardableResult
    func write() -> Problems {
        writer.withLock { writer in
            let changes = waiting.withLock { exchange(&$0, with: Waiting()) }
            writer.log.write(changes.output, thenLost: changes.lost)
            return changes.status.map { writer.keepDirectory($0) } ?? Problems()
        }
    }
}

private final class Writer {
    let log: RotatingLog
    private let directory: ShardDirectory
    private let launch: ShardLaunch
    private let claim: ShimClaim
    /// The identities of the files when they were last written.
    private var written: [String: FileIdentity] = [:]
    private var status: ShimStatus?
    private var touchedAt = Loop.now
    private var lastComplaint = ""

    init(directory: ShardDirectory, launch: ShardLaunch, claim: ShimClaim, log: RotatingLog) {
        self.directory = directory
        self.launch = launch
        self.claim = claim
        self.log = log
        written[directory.launchFile] = FileIdentity(of: directory.launchFile)
    }

    /// A restarted agent finds the engine only through these files. The launch record is last, as its reader needs the
    /// claim.
    func keepDirectory(_ new: ShimStatus) -> ShimFiles.Problems {
        if new != status { written[directory.statusFile] = nil }
        status = new
        attempt { try Files.makeDirectories(directory.path, permissions: 0o700) }
        keep(directory.shimLogFile) {
            let words = try OpenFile(directory.shimLogFile, .append, permissions: 0o600)
            dup2(words.descriptor, STDERR_FILENO)
        }
        let found = ShimClaim.read(from: directory)
        if found == nil { attempt { try claim.make(in: directory) } }
        keep(directory.statusFile) { try Record(new).write(to: directory.statusFile) }
        if Loop.now - touchedAt >= ShimStatus.touchInterval {
            touchedAt = Loop.now
            attempt { try Files.touch(directory.statusFile) }
        }
        attempt(log.keep)
        keep(directory.launchFile) { try Record(launch).write(to: directory.launchFile) }
        // A copy of the directory has a socket on which nobody listens.
        let socket = FileIdentity(of: directory.socketFile)
        let isSocketMissing = socket == nil || socket != written[directory.socketFile] ?? socket
        written[directory.socketFile] = isSocketMissing ? nil : socket
        return .init(isSocketMissing: isSocketMissing, hasOtherClaim: found != nil && found != claim)
    }

    private func keep(_ path: String, _ write: () throws -> Void) {
        if let identity = written[path], identity == FileIdentity(of: path) { return }
        attempt {
            try write()
            written[path] = FileIdentity(of: path)
        }
    }

    /// If a write fails, the next check tries again. Connected agents get everything through the socket.
    private func attempt(_ write: () throws -> Void) {
        do {
            try write()
        } catch {
            if "\(error)" != lastComplaint { complain("\(error)") }
            lastComplaint = "\(error)"
        }
    }
}
