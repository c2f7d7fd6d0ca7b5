// Reads from the storage of the weights, which is often a mount of the network. A call there may never return. So each
// read has a time limit and a thread of its own: the few threads of libuv also write the Raft log.

public import Ascend
import Base
public import EventLoop
import Glibc

public final class WeightStorage {
    private static let pollInterval = Duration.milliseconds(10)

    /// The limits of a look at the directory, and of reading its files. Both fit into the examination of a node.
    private let limits = (directory: Duration.seconds(15), files: Duration.seconds(35))

    private let loop: Loop
    private let files: NodeFiles
    /// The reads that have passed their limit. The same read is not tried again before they return.
    private var late: [String: ThreadJob] = [:]
    private var timers: [ObjectIdentifier: LoopTimer] = [:]
    /// The last reading of the headers. The gate repeats its examination every few seconds.
    private var earlier: Reading?
    /// Who waits for the reading of each directory. Two at once would need twice the memory.
    private var waiting: [String: [(Fact<WeightsDigest>) -> Void]] = [:]

    private struct Reading: Hashable, Sendable {
        let digest: WeightsDigest
        /// Those of the directory and of its entries, before the reading.
        let versions: [String?]
    }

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

    func read(_ request: InventoryRequest, completion: @escaping (Fact<WeightsDigest>) -> Void) {
        guard let path = request.weights else {
            return completion(.unknown(Gap(.notAsked, "weights", "no directory was named")))
        }
        check(path) { [self] gap in
            if let gap { return completion(.unknown(gap)) }
            waiting[path, default: []].append(completion)
            guard waiting[path]?.count == 1 else { return }
            let read: @Sendable () -> Fact<Reading> = { [files, earlier] in
                Self.read(path, files, request.scope, earlier: earlier)
            }
            run("the files in \(path)", within: limits.files, read) { [self] in
                earlier = $0.value
                for completion in waiting.removeValue(forKey: path) ?? [] { completion($0.map(\.digest)) }
            }
        }
    }

    private static func read(
        _ path: String, _ files: NodeFiles, _ scope: InventoryRequest.Scope, earlier: Reading?
    ) -> Fact<Reading> {
        let (place, storage): (String, LocalModelStorage) = (files.root.path(path), LocalModelStorage(root: files.root))
        do {
            let versions: [String?] = try (["."] + Files.list(place).map(\.name)).map {
                FileStatus("\(place)/\($0)")?.version
            }
            let hash: Fact<String> = files.text("\(path)/config.json").map { sha256($0) }
            var digest: WeightsDigest = WeightsDigest(
                path: path, files: try weightFiles(in: place), configurationHash: hash)
            if let earlier, earlier.digest.path == path, earlier.digest.files == digest.files,
                earlier.versions == versions, let contents: ModelContents = earlier.digest.contents,
                contents.whole?.absence == nil, !contents.defects.contains(where: { $0.kind == .unreadable })
            {
                digest.contents = contents
            } else if scope != .image {
                digest.contents = try ModelContents(of: path, in: storage)
            }
            return .known(Reading(digest: digest, versions: versions))
        } catch {
            let gap: Gap = (error as? UVError).map { files.gap(path, $0) } ?? Gap(.unreadable, path, "\(error)")
            guard gap.kind == .notInstalled else { return .unknown(gap) }
            let nearby: [String] = (try? ModelContents(of: path, in: storage))?.whole?.absence?.nearby ?? []
            return .unknown(Gap(.notInstalled, path, nearby.joined(separator: " or ")))
        }
    }

    private func run<Value>(
        _ subject: String, within limit: Duration, _ work: @escaping @Sendable () -> Fact<Value>,
        completion: @escaping (Fact<Value>) -> Void
    ) {
        let timeout = Fact<Value>.unknown(Gap(.timedOut, subject, "no answer within \(limit.wholeSeconds)"))
        late = late.filter { $0.value.result == nil }
        guard late[subject] == nil else { return loop.soon { completion(timeout) } }
        let job: ThreadJob = ThreadJob(work)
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
