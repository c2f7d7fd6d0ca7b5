// The directory of a running store is removed or replaced. No confirmed write may be lost.

import Base
import Consensus
import EventLoop
import Glibc
import Synchronization
import Testing

@testable import Storage

@Suite(.serialized) struct RemovalTests {
    /// Paths below the directory. The first one is the whole directory.
    static let parts = ["", "/log", "/identity", "/lock"]

    @Test(arguments: parts, [false, true])
    func `confirmed writes survive the removal of files and a restart`(part: String, snapshots: Bool) throws {
        try withDirectory { parent in
            let directory = "\(parent)/consensus"
            let steps = writes(seed: 11, count: 40, snapshots: snapshots)
            var identity: StateIdentity?
            do {
                let bench = try StoreBench(directory)
                identity = bench.opened.store.identity
                var restorations = 0
                bench.opened.store.onRestored = { restorations += 1 }
                for (index, step) in steps.enumerated() {
                    if index % 10 == 5 { try Files.removeTree(directory + part) }
                    #expect(try bench.persist([step.request]).allSatisfy { $0.isSuccess })
                }
                #expect(restorations == 4)
            }
            let again = try StoreBench(directory)
            #expect(again.opened.state == steps.last?.after)
            #expect(again.opened.store.identity == identity)
            #expect(again.opened.repairs.isEmpty)
        }
    }

    @Test(arguments: parts) func `a check of the directory writes removed files again`(part: String) throws {
        try withDirectory { parent in
            let directory = "\(parent)/consensus"
            let steps = writes(seed: 12, count: 10)
            do {
                let bench = try StoreBench(directory)
                _ = try bench.persist(steps.map(\.request))
                #expect(try check(bench) == .intact)
                try Files.removeTree(directory + part)
                #expect(try check(bench) == .intact)
            }
            #expect(try StoreBench(directory).opened.state == steps.last?.after)
        }
    }

    /// The process may have ended at any call. A later start must not take an incomplete directory for the complete
    /// one.
    @Test(arguments: parts)
    func `a directory that was restored only in part gets a new id or is refused`(part: String) throws {
        var isComplete = false
        var call = 0
        while !isComplete {
            try withDirectory { parent in
                let directory = "\(parent)/consensus"
                let steps = writes(seed: 15, count: 10)
                var identity: StateIdentity?
                do {
                    let bench = try StoreBench(directory)
                    identity = bench.opened.store.identity
                    _ = try bench.persist(steps.map(\.request))
                    try Files.removeTree(directory + part)
                    let (passed, limit) = (Counter(), call)
                    DiskGate.setGuard(of: directory) { _ in
                        passed.next() <= limit ? .passes : .fails(EIO)
                    }
                    defer { DiskGate.setGuard(of: directory, nil) }
                    isComplete = try check(bench) == .intact
                }
                do {
                    let next = try StoreBench(directory).opened
                    let isWhole = next.state == steps.last?.after
                    #expect(isWhole || next.store.identity.id != identity?.id, "call \(call)")
                } catch StorageError.missing {}
            }
            call += 1
        }
        #expect(call > 3, "a restoration has more calls than that")
    }

    /// `rm -r` removes one file after the other, and the store may write between two of them. `isRestoring`: the log
    /// was removed before.
    @Test(arguments: parts + ["/log.new", "/identity.new"], [false, true])
    func `a write succeeds if files are removed at any of its calls`(part: String, isRestoring: Bool) throws {
        let steps = writes(seed: 11, count: 40, snapshots: true)
        let last = try #require(steps.firstIndex { $0.request.snapshot != nil })
        for call in 1... {
            let calls = Counter()
            try withDirectory { parent in
                let directory = "\(parent)/consensus"
                do {
                    let bench = try StoreBench(directory)
                    _ = try bench.persist(steps[..<last].map(\.request))
                    if isRestoring { try Files.remove("\(directory)/log") }
                    DiskGate.setGuard(of: directory) { _ in
                        if calls.next() == call {
                            #expect(throws: Never.self) { try Files.removeTree(directory + part) }
                        }
                        return .passes
                    }
                    defer { DiskGate.setGuard(of: directory, nil) }
                    let request = isRestoring ? PersistRequest(token: steps[last].request.token) : steps[last].request
                    try #require(try bench.persist([request]).allSatisfy { $0.isSuccess }, "call \(call)")
                    DiskGate.setGuard(of: directory, nil)
                    #expect(try check(bench) == .intact, "call \(call)")
                }
                #expect(try StoreBench(directory).opened.state == steps[isRestoring ? last - 1 : last].after)
            }
            if calls.next() <= call { break }
        }
    }

    /// The kernel reports a failed flush only once. A second attempt would hide the loss.
    @Test func `a restoration is not repeated after a failed flush`() throws {
        try withDirectory { parent in
            let directory = "\(parent)/consensus"
            let bench = try StoreBench(directory)
            try Files.removeTree(directory)
            let flushes = Counter()
            DiskGate.setGuard(of: parent) {
                $0 == .syncDirectory(parent) && flushes.next() == 1 ? .fails(EIO) : .passes
            }
            defer { DiskGate.setGuard(of: parent, nil) }
            #expect(try check(bench) == .failed(.failed(UVError(errno: EIO, operation: "sync", subject: parent))))
        }
    }

    @Test func `a directory that was renamed is written again at its old path`() throws {
        try withDirectory { parent in
            let directory = "\(parent)/consensus"
            let steps = writes(seed: 13, count: 10)
            let bench = try StoreBench(directory)
            _ = try bench.persist(steps.map(\.request))
            #expect(rename(directory, "\(directory).old") == 0)
            try Files.makeDirectories(directory)
            #expect(try check(bench) == .intact)
            // The store holds the lock of the new directory.
            #expect(throws: StorageError.inUse(directory: directory, holder: "\(getpid())")) {
                try StoreBench(directory)
            }
        }
    }

    @Test func `another store's directory at the same path is not changed`() throws {
        try withDirectory { parent in
            let (directory, other) = ("\(parent)/consensus", "\(parent)/other")
            let steps = writes(seed: 14, count: 10)
            do { _ = try StoreBench(other).persist(steps.map(\.request)) }
            let bench = try StoreBench(directory)
            try Files.removeTree(directory)
            #expect(rename(other, directory) == 0)
            let replaced = StorageError.replaced(directory: directory)
            #expect(try check(bench) == .failed(replaced))
            #expect(replaced.description.contains(directory))
            #expect(try bench.persist([steps[0].request]).first?.isSuccess == false)
            bench.loop.close()
            #expect(try StoreBench(directory).opened.state == steps.last?.after)
        }
    }

    private func check(_ bench: StoreBench) throws -> DirectoryState {
        var found: DirectoryState?
        bench.opened.store.checkDirectory { found = $0 }
        _ = bench.loop.run(within: timeout) { found != nil }
        return try #require(found)
    }
}

private final class Counter: Sendable {
    private let count = Atomic(0)

    func next() -> Int { count.add(1, ordering: .relaxed).newValue }
}
