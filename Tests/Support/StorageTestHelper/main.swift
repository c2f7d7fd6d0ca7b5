// A program that writes to a store. Tests kill it or fill its disk.
//
//     StorageTestHelper write DIRECTORY   continues to write, and prints each number once it is on disk
//     StorageTestHelper die DIRECTORY N   the same, but kills itself before its Nth change of the disk
//     StorageTestHelper hang DIRECTORY    ends with code 6 although one of its threads hangs
//     StorageTestHelper fill DIRECTORY    writes until the disk is full, frees space, and checks the data

import Base
import CSystem
import Consensus
import EventLoop
import Glibc
import Storage
import Synchronization

/// A store between two restarts. It continues from the data on disk, with several writes pending at a time.
final class Writer {
    let loop: Loop
    let store: DurableStore
    var pending: DurableState
    var isDone = false

    init(_ directory: String) throws {
        loop = try Loop()
        let opened = try DurableStore.open(
            directory: directory, node: NodeID("n1"), cluster: "glm", machine: 0, on: loop)
        store = opened.store
        pending = opened.state
    }

    var count: UInt64 { pending.hardState.term.value }

    func write(then: @escaping (Result<PersistToken, StorageError>) -> Void) {
        let request = step(count + 1, after: pending)
        pending.apply(request)
        store.persist(request, completion: then)
    }
}

func say(_ number: UInt64) {
    var number = number
    guard write(1, &number, 8) == 8 else { exit(70) }
}

func writeForEver(_ directory: String) throws {
    let writer = try Writer(directory)
    say(writer.count)
    func more() {
        writer.write { result in
            guard case .success(let token) = result else { exit(71) }
            say(token.value)
            more()
        }
    }
    for _ in 0..<3 { more() }
    writer.loop.run()
}

/// Kills the process before a certain call. A signal from another process would arrive at a random moment.
func die(in directory: String, atCall last: Int) {
    let calls = Atomic<Int>(0)
    DiskGate.setGuard(of: directory) { _ in
        if calls.add(1, ordering: .relaxed).newValue == last { kill(getpid(), SIGKILL) }
        return .passes
    }
}

/// Fills the disk completely.
func occupy(_ path: String) throws {
    let file = try OpenFile(path, .append)
    do {
        while true { try file.write([UInt8](repeating: 1, count: 4096)) }
    } catch {
        guard error.name == "ENOSPC" else { throw error }
    }
}

/// Writes until the disk is full. The test uses a small disk, so this is fast.
func fill(_ directory: String) throws {
    let ballast = "\(directory)/ballast"
    let writesOnReserve: UInt64 = 1000
    var confirmed: UInt64 = 0
    try withExtendedLifetime(Writer("\(directory)/state")) { writer in
        try occupy(ballast)
        var failure: StorageError?
        while failure == nil, writer.count < 100_000 {
            // The reserve carries the first writes. Then another program gets that space too.
            if writer.count >= writesOnReserve {
                let log = try OpenFile("\(directory)/state/log", .append)
                try log.truncate(toBytes: log.length())
                try occupy(ballast)
            }
            var isAnswered = false
            writer.write { result in
                isAnswered = true
                switch result {
                case .success(let token): confirmed = token.value
                case .failure(let error): failure = error
                }
            }
            guard writer.loop.run(within: .seconds(10), until: { isAnswered }) else { exit(72) }
        }
        guard case .failed(let error) = failure, error.name == "ENOSPC", confirmed >= writesOnReserve else { exit(73) }
        // The disk has space again, but its content is uncertain. So this store must write nothing more.
        try Files.remove(ballast)
        writer.write { result in
            guard case .failure(.closedByFailure) = result else { exit(74) }
            writer.isDone = true
        }
        guard writer.loop.run(within: .seconds(10), until: { writer.isDone }) else { exit(75) }
    }
    let next = try Writer("\(directory)/state")
    var expected = Expected()
    expected.advance(to: next.count)
    guard next.count >= confirmed, next.pending == expected.state else { exit(76) }
    print("confirmed \(confirmed), found \(next.count)")
}

/// Behaves like an agent that has given up its disk.
func hang() throws {
    let loop = try Loop()
    let queue = FileQueue(loop)
    let beginning = Atomic<Bool>(false)
    queue.run({
        beginning.store(true, ordering: .releasing)
        while true { pause() }
    }) { (_: Result<Void, UVError>) in }
    guard loop.run(within: .seconds(10), until: { beginning.load(ordering: .acquiring) }) else {
        exit(77)
    }
    csystem_exit_at_latest(6, 1)
    loop.close()
    exit(78)
}

let words = CommandLine.arguments.dropFirst()
guard words.count >= 2, let verb = words.first, let directory = words.dropFirst().first else {
    exit(64)
}
do {
    switch verb {
    case "die":
        guard let call = words.last.flatMap({ Int($0) }) else { exit(64) }
        die(in: directory, atCall: call)
        try writeForEver(directory)
    case "fill": try fill(directory)
    case "hang": try hang()
    default: try writeForEver(directory)
    }
} catch {
    print("\(error)")
    exit(69)
}
