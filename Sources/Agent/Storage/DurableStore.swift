// The state directory of a node: its term, vote, log and snapshot.
//
//     identity   the node and cluster that own the directory     lock   the process that uses it
//     log        everything else: a write-ahead log, written again with every snapshot
//
// The snapshot is part of the log file. The replicated state is small, and with a single file there is no order of
// writes between files to get wrong.

public import Base
public import Consensus
public import EventLoop
import Synchronization

/// The store of one node. It writes on another thread, in the order of the calls, and completes on the loop.
public final class DurableStore {
    public typealias Completion = (Result<PersistToken, StorageError>) -> Void

    /// The result of opening a store.
    public struct Opened {
        public let store: DurableStore
        public let state: DurableState
        /// Repairs that were made, for the agent's log; usually empty.
        public let repairs: [String]
    }

    public let directory: String
    public let identity: StateIdentity
    private let queue: FileQueue
    private var lock: DirectoryLock
    private var log: OpenFile
    /// The content of the log file after all writes that have begun.
    private var state: DurableState
    private var recordCount: UInt32
    private typealias Batch = [(request: PersistRequest, completion: Completion)]
    private var waiting: Batch = []
    private var waitingBytes = 0
    private var isWriting = false
    private var hasFailed = false
    private let loop: Loop
    private var slowTimer: LoopTimer?
    private var slowLimit = Duration.seconds(1)
    private var hangLimit = DurableStore.standardHangLimit
    private var waitingBytesLimit = DurableStore.standardWaitingBytesLimit
    private var onSlow: ((SlowWrite) -> Void)?
    /// Called after the directory was removed or replaced and its content was written again.
    public var onRestored: (() -> Void)?

    /// How long a write may take before the disk counts as failed. A burst of other writes causes a shorter delay.
    public static let standardHangLimit = Duration.seconds(30)
    /// How many bytes may wait behind a slow write before the disk counts as failed.
    public static let standardWaitingBytesLimit = 64 << 20

    /// Opens a state directory, or makes it if there is none. This call blocks; use it only at the start of the agent.
    ///
    /// The log file is written again. If an earlier run failed to flush some data, the kernel may still return it from
    /// memory. This run would rely on it, but it would be lost in a power cut.
    ///
    /// A directory from another machine is a copy or was moved. It keeps its content but gets a new id, so that nobody
    /// mistakes its promises for those of the original. `machine` is 0 if the machine is unknown; then nothing is
    /// compared.
    /// - Throws: ``StorageError`` if the directory is in use, belongs to another node, is damaged or is not writable.
    public static func open(
        directory: String, node: NodeID, cluster: String, machine: UInt64, on loop: Loop
    ) throws(StorageError) -> Opened {
        try io {
            let lock = try DirectoryLock(directory: directory)
            let made = try identify(directory, node: node, cluster: cluster, machine: machine)
            let path = "\(directory)/log"
            var (state, repairs) = try readLog(path)
            let identity = made.on(machine)
            if identity != made {
                try write(identity, to: directory)
                if identity.id != made.id {
                    repairs.append(copyWarning(of: directory, made, identity))
                }
            }
            let log = try writeLog(path, holding: state)
            let store = DurableStore(
                directory: directory, identity: identity, lock: lock, log: log, state: state, on: loop)
            return Opened(store: store, state: state, repairs: repairs)
        }
    }

    private init(
        directory: String, identity: StateIdentity, lock: DirectoryLock, log: OpenFile,
        state: DurableState, on loop: Loop
    ) {
        self.loop = loop
        self.directory = directory
        self.identity = identity
        self.lock = lock
        self.log = log
        self.state = state
        recordCount = 1
        queue = FileQueue(loop)
    }

    /// Writes a request and completes on the loop once it is on disk, in the order of the calls. Requests that arrive
    /// during a write share the next flush.
    ///
    /// After a failed write every later one fails too, as the content of the disk is unknown. A write that hangs counts
    /// as failed.
    public func persist(_ request: PersistRequest, completion: @escaping Completion) {
        waiting.append((request, completion))
        waitingBytes += request.byteCount
        writeNext()
    }

    /// Reports slow writes: repeatedly while a write takes too long, and once when it is finished.
    public func watchSlowWrites(
        longerThan limit: Duration = .seconds(1),
        givingUpAfter hangLimit: Duration = DurableStore.standardHangLimit,
        orBehind waitingBytesLimit: Int = DurableStore.standardWaitingBytesLimit,
        _ onSlow: @escaping (SlowWrite) -> Void
    ) {
        slowLimit = limit
        self.hangLimit = hangLimit
        self.waitingBytesLimit = waitingBytesLimit
        self.onSlow = onSlow
    }

    private func writeNext() {
        guard !isWriting, !waiting.isEmpty else { return }
        let batch = waiting
        waiting = []
        waitingBytes = 0
        isWriting = true
        if hasFailed {
            // The completion must not run inside the caller's call or behind a write that hangs.
            loop.soon { [self] in finish(batch, error: .closedByFailure(directory: directory)) }
            return
        }
        run(prepare(batch.map(\.request))) { [self] in finish(batch, error: $0) }
    }

    /// The result of a job.
    private enum Outcome {
        case done(log: OpenFile, lock: DirectoryLock)
        /// The data went to files that are no longer at their paths.
        case misplaced
        case failed(StorageError)
    }

    /// Runs a job. `completion` is called once, also if the store gives up before the job ends.
    private func run(
        _ work: @escaping @Sendable () throws(UVError) -> Outcome, completion: @escaping (StorageError?) -> Void
    ) {
        let job: JobTimes = JobTimes()
        watch(job, giveUp: completion)
        let tracked = { @Sendable () throws(UVError) in
            job.begin()
            defer { job.end() }
            return try work()
        }
        queue.run(tracked) { [self] result in
            // The store gave up before, and the completion was called then.
            guard !hasFailed else { return }
            slowTimer = nil
            if let time: Duration = job.total, time >= slowLimit { onSlow?(.over(time)) }
            switch result {
            case .success(.done(let log, let lock)):
                self.log = log
                self.lock = lock
                completion(nil)
            case .success(.misplaced): restore(completion: completion)
            case .success(.failed(let error)):
                hasFailed = true
                completion(error)
            case .failure(let error):
                hasFailed = true
                completion(.failed(error))
            }
        }
    }

    /// Gives up a write that takes too long. Only timer ticks of this process count. If the process was stopped for a
    /// while, the write may have finished in the meantime.
    private func watch(_ job: JobTimes, giveUp: @escaping (StorageError) -> Void) {
        var waited = Duration.zero
        slowTimer = loop.every(slowLimit) { [weak self] in
            guard let self else { return }
            let running: Duration? = job.running
            if running != nil { waited += slowLimit }
            if waited >= hangLimit || waitingBytes > waitingBytesLimit {
                slowTimer = nil
                hasFailed = true
                giveUp(.hung(directory: directory, after: waited))
            } else if let running, running >= slowLimit {
                onSlow?(.lasts(running))
            }
        }
    }

    /// The job for one batch. It appends to the log, or writes the log again if the batch has a snapshot. It returns
    /// the file for the next batch.
    private func prepare(_ requests: [PersistRequest]) -> @Sendable () throws(UVError) -> Outcome {
        for request in requests { state.apply(request) }
        if requests.contains(where: { $0.snapshot != nil }) {
            recordCount = 1
            let (state, path) = (self.state, log.path)
            return inPlace { () throws(UVError) in try Self.writeLog(path, holding: state) }
        }
        let (log, first) = (self.log, recordCount)
        recordCount += UInt32(requests.count)
        return inPlace { () throws(UVError) in
            var bytes: [UInt8] = []
            for (offset, request) in requests.enumerated() {
                bytes += WriteAheadLog.frame(request, sequence: first + UInt32(offset))
            }
            try log.append(bytes)
            return log
        }
    }

    private func finish(_ batch: Batch, error: StorageError?) {
        isWriting = false
        for (request, completion) in batch {
            completion(error.map { .failure($0) } ?? .success(request.token))
        }
        writeNext()
    }
}

// MARK: - A directory that is removed

extension DurableStore {
    /// Checks the directory without a write, and writes missing files again from memory. Does nothing while a write is
    /// in progress, as each write checks this too.
    public func checkDirectory(completion: @escaping (DirectoryState) -> Void) {
        guard !isWriting, !hasFailed else { return }
        isWriting = true
        let (log, directory) = (self.log, self.directory)
        run(inPlace { log }) { [self] error in
            isWriting = false
            writeNext()
            if let error { return completion(.failed(error)) }
            queue.run(
                { () throws(UVError) in try Files.checkWritable(directory) },
                completion: {
                    if case .failure(let error) = $0 {
                        completion(.refusesWrites(error))
                    } else {
                        completion(.intact)
                    }
                })
        }
    }

    /// Adds a check to a job: its result counts only if the files are still at their paths.
    private func inPlace(
        _ work: @escaping @Sendable () throws(UVError) -> OpenFile
    ) -> @Sendable () throws(UVError) -> Outcome {
        let (log, lock, identity) = (self.log, self.lock, "\(directory)/identity")
        let isKept = { @Sendable (log: OpenFile) in
            log.isInPlace && lock.isInPlace && Files.exists(identity)
        }
        return { () throws(UVError) in
            do throws(UVError) {
                let next = try work()
                return isKept(next) ? .done(log: next, lock: lock) : .misplaced
            } catch {
                // A removal makes a write fail. It may have reached only the temporary file so far.
                guard isKept(log), error.name != "ENOENT" else { return .misplaced }
                throw error
            }
        }
    }

    /// Writes the whole directory again. This process still has everything that it ever acknowledged, so the directory
    /// keeps its identity and the node stays trusted. After a crash before the end, the directory counts as new or is
    /// refused.
    private func restore(completion: @escaping (StorageError?) -> Void) {
        recordCount = 1
        let (directory, identity, lock, state) = (self.directory, self.identity, self.lock, self.state)
        run({
            do throws(StorageError) {
                let files = try Self.io { try Self.restore(directory, identity, lock, state) }
                return .done(log: files.log, lock: files.lock)
            } catch {
                return .failed(error)
            }
        }) { [self] error in
            if error == nil { onRestored?() }
            completion(error)
        }
    }
}

/// The result of a check of the state directory.
public enum DirectoryState: Hashable, Sendable {
    /// The directory exists and is writable.
    case intact
    /// The next write will fail.
    case refusesWrites(UVError)
    /// The directory could not be written again. The store has failed, as after any failed write.
    case failed(StorageError)
}

extension PersistRequest {
    /// The approximate size in memory.
    fileprivate var byteCount: Int {
        entries.reduce(snapshot?.state.count ?? 0) { sum, entry in
            if case .command(let bytes) = entry.payload { sum + bytes.count } else { sum }
        }
    }
}

/// A write that takes too long.
public enum SlowWrite: Hashable, Sendable {
    /// The write is still in progress.
    case lasts(Duration)
    case over(Duration)
}

/// The time of a job on its thread. The waits for a thread and for the loop do not count, because a busy CPU or a
/// paused machine causes them, not the disk.
private final class JobTimes: Sendable {
    private let times: Mutex<(begun: Instant?, total: Duration?)> = Mutex((nil, nil))

    func begin() { times.withLock { $0.begun = Loop.now } }
    func end() { times.withLock { $0 = (nil, $0.begun.map { Loop.now - $0 }) } }

    /// Nil before the job begins, and after its end.
    var running: Duration? { times.withLock { $0.begun.map { Loop.now - $0 } } }
    var total: Duration? { times.withLock { $0.total } }
}
