// Reads from the storage of the weights, which is often a mount of the network. A call there may never return. So each
// read has a time limit and a thread of its own: the few threads of libuv also write the Raft log.

public import Ascend
import Base
public import EventLoop
import Glibc
import Synchronization

public final class WeightStorage {
    private static let pollInterval = Duration.milliseconds(10)

    /// The limits of a look at the directory, and of reading its files. Both fit into the examination of a node.
    private let limits = (directory: Duration.seconds(15), files: Duration.seconds(35))

    private let loop: Loop
    private let files: NodeFiles
    /// The reads that have passed their limit. The same read is not tried again before they return.
    private var late: [String: Job] = [:]
    private var timers: [ObjectIdentifier: LoopTimer] = [:]

    public init(_ loop: Loop, root: HostRoot) {
        self.loop = loop
        files = NodeFiles(root: root)
    }

    /// The result is nil if the storage answers. A missing directory is an answer.
    public func check(_ path: String, completion: @escaping (Gap?) -> Void) {
        // No cache answers `statvfs` for the server.
        let look = { @Sendable [place = files.root.path(path)] () -> Fact<Bool> in
            var status = statvfs()
            guard statvfs(place, &status) != 0, [EIO, ESTALE, ENOTCONN, ETIMEDOUT, EHOSTDOWN].contains(errno) else {
                return .known(true)
            }
            return .unknown(Gap(.unreadable, path, UVError(errno: errno, operation: "look at").message))
        }
        run(path, within: limits.directory, look) { completion($0.gap) }
    }

    /// `earlier` is the digest of the last inventory.
    func read(
        _ request: InventoryRequest, earlier: WeightsDigest?, completion: @escaping (Fact<WeightsDigest>) -> Void
    ) {
        guard let path = request.weights else {
            return completion(.unknown(Gap(.notAsked, "weights", "no directory was named")))
        }
        check(path) { [self] gap in
            if let gap { return completion(.unknown(gap)) }
            let digest = { @Sendable [files] in Self.digest(of: path, files, request.scope, earlier: earlier) }
            run("the files in \(path)", within: limits.files, digest, completion: completion)
        }
    }

    private static func digest(
        of path: String, _ files: NodeFiles, _ scope: InventoryRequest.Scope, earlier: WeightsDigest?
    ) -> Fact<WeightsDigest> {
        do throws(UVError) {
            let listed = try weightFiles(in: files.root.path(path))
            let hash = files.text("\(path)/config.json").map { sha256($0) }
            var digest = WeightsDigest(path: path, files: listed, configurationHash: hash)
            // The gate repeats its examination every few seconds, and the headers of a large model take as long.
            if scope == .launch, let earlier, earlier.path == path, earlier.files == listed,
                earlier.contents?.defects.isEmpty == true
            {
                digest.contents = earlier.contents
            } else if scope != .image {
                digest.contents = ModelReader.read(files.root.path(path), listed)
            }
            return .known(digest)
        } catch {
            return .unknown(files.gap(path, error))
        }
    }

    private func run<Value>(
        _ subject: String, within limit: Duration, _ work: @escaping @Sendable () -> Fact<Value>,
        completion: @escaping (Fact<Value>) -> Void
    ) {
        let timeout = Fact<Value>.unknown(Gap(.timedOut, subject, "no answer within \(limit.wholeSeconds)"))
        late = late.filter { $0.value.result == nil }
        guard late[subject] == nil else { return loop.soon { completion(timeout) } }
        let job = Job(work)
        do throws(UVError) {
            try job.start()
        } catch {
            return loop.soon { completion(.unknown(Gap(.refused, subject, error.description))) }
        }
        let deadline = loop.now + limit
        timers[ObjectIdentifier(job)] = loop.every(Self.pollInterval) { [self] in
            let result = job.result as? Fact<Value>
            guard result != nil || loop.now >= deadline else { return }
            if result == nil { late[subject] = job }
            timers[ObjectIdentifier(job)] = nil
            completion(result ?? timeout)
        }
    }
}

/// Work on a thread for which nobody waits, not even the end of the program.
private final class Job: Sendable {
    private let work: @Sendable () -> any Sendable
    private let value = Mutex<(any Sendable)?>(nil)

    init(_ work: @escaping @Sendable () -> any Sendable) { self.work = work }

    var result: (any Sendable)? { value.withLock { $0 } }

    func start() throws(UVError) {
        let retained = Unmanaged.passRetained(self)
        var thread = pthread_t()
        let code = pthread_create(
            &thread, nil,
            { pointer in
                guard let job = pointer.map({ Unmanaged<Job>.fromOpaque($0).takeRetainedValue() }) else { return nil }
                let result = job.work()
                job.value.withLock { $0 = result }
                return nil
            }, retained.toOpaque())
        guard code == 0 else {
            retained.release()
            throw UVError(errno: code, operation: "start a thread")
        }
        pthread_detach(thread)
    }
}
