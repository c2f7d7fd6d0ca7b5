// The steps of `weights` that the program of a node performs. Each is one process. It reads its order, prints a line
// `progress BYTES STEPS` twice a second, and ends with `done RESULT`, `broken REASON` or `failed REASON`.

import Base
import EventLoop
import Glibc
import Host
public import Shell

enum WeightsJob: Codable, Sendable {
    /// Answers with a `WeightsSurvey`.
    case survey
    /// Answers with a `FileChecksum` for each file.
    case checksums(files: [WeightsSurvey.File], isFresh: Bool)
    /// Offers the files to other nodes, and makes room for the needed ones.
    case prepare(files: [WeightsSurvey.File], needed: [Int], wrong: [String], directories: DirectoryAccess)
    /// Runs the command once for each stream of files. Answers with a `FileChecksum` for each file, stream by stream.
    case fetch(files: [WeightsSurvey.File], streams: [[Int]], command: String)
    case accept(files: [WeightsSurvey.File], checksums: [FileChecksum], directories: DirectoryAccess, mayBeInUse: Bool)
}

/// Runs the job that the standard input orders. `session` is the directory of weights.sh.
public func runWeightsJob(session: String, directory: String, _ console: Console) throws -> Never {
    let runner: JobRunner = JobRunner(
        session: session, directory: WeightsDirectory(directory, caches: "/var/cache/glm-agent"), loop: try Loop(),
        console: console)
    var last: String
    do {
        last = "done " + (try runner.run(WeightsJob(json: JSONValue(parsing: runner.readOrder()))).compact)
    } catch let broken as JobRunner.Broken {
        last = "broken \(broken.reason)"
    } catch {
        last = "failed \(error)"
    }
    for child in runner.children { try child.kill(SIGTERM, wholeGroup: true) }
    try runner.directory.saveChecksums()
    console.outRaw(last.printable + "\n")
    // Other threads may still wait for a disk.
    _exit(runner.isAbandoned ? 1 : 0)
}

/// The only command of the key between the nodes. It prints the pieces that the standard input names.
public func sendWeights(session: String) throws {
    let lease: OpenFile = try OpenFile("\(session)/lease", .read)
    func isLeased() -> Bool { flock(lease.descriptor, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK }
    let request: [UInt8] = try readLine(from: STDIN_FILENO, limitBytes: 16 << 20)
    guard isLeased(), let pieces: [FilePiece] = try? [FilePiece](json: JSONValue(parsing: request)) else {
        throw CommandFailure("this key can only read the weights, while `glm-agent weights` runs")
    }
    guard !pieces.isEmpty else { return }
    let offer: WeightsOffer = try WeightsOffer(json: JSONValue(parsing: Files.read("\(session)/offer")))
    try offer.send(pieces, to: STDOUT_FILENO, while: isLeased)
}

/// Reads until the input ends, or until a read has brought the end of a line.
private func readLine(from descriptor: Int32, limitBytes: Int) throws -> [UInt8] {
    var bytes: [UInt8] = []
    var buffer: [UInt8] = Array(repeating: 0, count: 64 << 10)
    while bytes.count < limitBytes {
        let count: Int = try systemCall("read", "the input") { read(descriptor, &buffer, buffer.count) }
        bytes += buffer[..<count]
        if count == 0 || buffer[..<count].contains(UInt8(ascii: "\n")) { break }
    }
    return bytes
}

private final class JobRunner {
    struct Broken: Error { let reason: String }

    private static let reportInterval: Duration = .milliseconds(500)

    let session: String
    let directory: WeightsDirectory
    let loop: Loop
    let console: Console
    private let progress: TransferProgress = TransferProgress()
    private(set) var children: [ChildProcess] = []
    /// Whether the operator's machine is gone.
    private(set) var isAbandoned: Bool = false
    private var isStopped: Bool = false

    init(session: String, directory: WeightsDirectory, loop: Loop, console: Console) {
        (self.session, self.directory, self.loop, self.console) = (session, directory, loop, console)
    }

    func readOrder() throws -> ArraySlice<UInt8> {
        let bytes: [UInt8] = try readLine(from: STDIN_FILENO, limitBytes: 256 << 20)
        let order: ArraySlice<UInt8> = bytes.prefix { $0 != UInt8(ascii: "\n") }
        isStopped = bytes[order.endIndex...].contains { $0 != UInt8(ascii: "\n") }
        return order
    }

    func run(_ job: WeightsJob) throws -> JSONValue {
        let (directory, progress, session): (WeightsDirectory, TransferProgress, String) = (
            directory, progress, session
        )
        switch job {
        case .survey: return try onThread { try directory.survey().json }
        case .checksums(let files, let isFresh):
            // In the order of the streams, the hashing and the sending read each file from the disk only once.
            let streams: [[Int]] = WeightsChain.streams(
                of: files.indices.map { ($0, files[$0].bytes) }, isSingle: false)
            let works: [@Sendable () throws -> [FileChecksum]] = streams.map { stream in
                { try stream.map { try directory.checksum(of: files[$0], isFresh: isFresh, progress) } }
            }
            return zip(streams.joined(), try onThreads(works).joined()).sorted { $0.0 < $1.0 }.map(\.1).json
        case .prepare(let files, let needed, let wrong, let directories):
            return try onThread {
                if !needed.isEmpty {
                    try directory.prepare(for: needed.map { files[$0] }, restarting: wrong, like: directories)
                }
                let offer: WeightsOffer = WeightsOffer(files, in: directory.path, isGrowing: !needed.isEmpty)
                try Files.replace("\(session)/offer", with: Array(offer.json.compact.utf8))
                return .null
            }
        case .fetch(let files, let streams, let command): return try fetch(files, streams, command).json
        case .accept(let files, let checksums, let directories, let mayBeInUse):
            return try onThread {
                try directory.accept(files, checksums, like: directories, mayBeInUse: mayBeInUse)
                return .null
            }
        }
    }

    private func fetch(_ files: [WeightsSurvey.File], _ streams: [[Int]], _ command: String) throws -> [FileChecksum] {
        let errors: OpenFile = try OpenFile("\(session)/errors", .replace)
        let works: [@Sendable () throws -> [FileChecksum]] = try streams.enumerated().map { number, stream in
            let all: [FilePiece] = stream.map { FilePiece(file: $0, offset: directory.arrivedBytes(of: files[$0])) }
            progress.add(bytes: all.reduce(0) { $0 + $1.offset })
            try OpenFile("\(session)/request-\(number)", .replace).write(Array((all.json.compact + "\n").utf8))
            let request: OpenFile = try OpenFile("\(session)/request-\(number)", .read)
            let pipe: (read: Int32, write: Int32) = try makeTransferPipe()
            defer { close(pipe.write) }
            let child: ChildSpecification = ChildSpecification(
                executable: "sh", arguments: ["-c", command],
                descriptors: [request.descriptor, pipe.write, errors.descriptor].map { .inherit($0) }, isDetached: true)
            children.append(try withExtendedLifetime(request) { try ChildProcess(loop, child) { _ in } })
            return { [directory, progress] in
                try stream.map { try directory.receive(files[$0], from: pipe.read, progress) }
            }
        }
        do {
            return Array(try onThreads(works).joined())
        } catch is StreamBreak {
            let lines: [Substring] = try Files.text(errors.path).split(whereSeparator: \.isNewline)
            throw Broken(reason: lines.last.map(String.init) ?? "the connection has ended")
        }
    }

    private func onThread(_ work: @escaping @Sendable () throws -> JSONValue) throws -> JSONValue {
        try onThreads([work])[0]
    }

    /// The first error ends the wait. This thread only reports, and watches the operator's machine.
    private func onThreads<Value: Sendable>(_ works: [@Sendable () throws -> Value]) throws -> [Value] {
        let jobs: [ThreadJob] = works.map { work in ThreadJob { Result<Value, any Error>(catching: work) } }
        for job in jobs { try job.start() }
        var (heard, reported, saved): (Instant, Instant, Instant) = (loop.now, loop.now, loop.now)
        let began: Instant = loop.now
        while !isStopped {
            let values: [Value] = try jobs.compactMap { try ($0.result as? Result<Value, any Error>)?.get() }
            if values.count == jobs.count { return values }
            var input: pollfd = pollfd(fd: STDIN_FILENO, events: Int16(POLLIN), revents: 0)
            if poll(&input, 1, loop.now - began < .seconds(1) ? 5 : 25) > 0 {
                let bytes: [UInt8] = try readLine(from: STDIN_FILENO, limitBytes: 1)
                (heard, isAbandoned) = (loop.now, bytes.isEmpty)
                isStopped = bytes.contains { $0 != UInt8(ascii: "\n") }
            }
            isAbandoned = isAbandoned || loop.now - heard > WeightsSessions.leaseTime
            guard !isAbandoned else { throw PlainError("the operator's machine is gone") }
            if loop.now - reported >= Self.reportInterval {
                reported = loop.now
                console.outRaw("progress \(progress.current.bytes) \(progress.current.steps)\n")
            }
            if loop.now - saved >= .seconds(10) {
                saved = loop.now
                try directory.saveChecksums()
            }
        }
        throw Broken(reason: "it was stopped")
    }
}
