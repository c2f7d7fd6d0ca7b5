// Real processes and real disks. The store's process is killed at random moments and at every write. One disk is really
// full.

import Base
import Consensus
import EventLoop
import Glibc
import Testing

@testable import Storage
@testable import StorageTestHelper

@Suite(.serialized) struct KillTests {
    private static let helper: String = {
        guard let own = realpath("/proc/self/exe", nil) else { return "" }
        defer { free(own) }
        let path = String(cString: own)
        return String(path[..<(path.lastIndex(of: "/") ?? path.startIndex)]) + "/StorageTestHelper"
    }()

    @Test func `all confirmed writes are there after the process was killed at random moments`() throws {
        var generator = SeededGenerator(seed: 11)
        let lives = isNightly ? 200 : 50
        let confirmed = try expectAll(afterLives: 1...lives) { directory, life in
            // Every second life confirms three writes first, however slow the machine is. The others may be killed
            // while they open the store.
            let pause = generator.duration(in: .milliseconds(1)...(.milliseconds(30)))
            return try killedLife(["write", directory], writes: life % 2 * 3, after: pause)
        }
        #expect(confirmed > UInt64(lives), "the program hardly wrote")
    }

    @Test func `a store loses nothing if it is killed at any call that changes the disk`() throws {
        let confirmed = try expectAll(afterLives: 1...150) { directory, life in
            try killedLife(["die", directory, "\(life)"], after: timeout)
        }
        #expect(confirmed > 200, "the program hardly wrote")
    }

    /// Runs the process repeatedly on the same directory and checks the directory after each run.
    /// `live` returns the last write that the process confirmed. This function returns the last one of all runs.
    private func expectAll(
        afterLives lives: ClosedRange<Int>, _ live: (String, Int) throws -> UInt64
    ) throws -> UInt64 {
        var confirmedWrites: UInt64 = 0
        try withDirectory { directory in
            var expected = Expected()
            for life in lives {
                let confirmed = try live(directory, life)
                let state = try StoreBench(directory).opened.state
                let count = state.hardState.term.value
                #expect(count >= confirmed, "life \(life)")
                confirmedWrites = max(confirmedWrites, confirmed)
                try #require(count >= expected.count, "life \(life)")
                expected.advance(to: count)
                try #require(state == expected.state, "life \(life), \(count) writes")
            }
        }
        return confirmedWrites
    }

    /// Waits for that many confirmed writes, then for the pause, and kills the program.
    /// - Returns: the last write that the program confirmed.
    private func killedLife(_ arguments: [String], writes: Int = 0, after pause: Duration) throws -> UInt64 {
        var ends: [Int32] = [0, 0]
        try #require(pipe(&ends) == 0)
        for end in ends { _ = fcntl(end, F_SETFD, FD_CLOEXEC) }
        defer { close(ends[0]) }
        let loop = try Loop()
        var end: ChildExit?
        let child: ChildProcess
        do {
            defer { close(ends[1]) }
            child = try ChildProcess(
                loop,
                ChildSpecification(
                    executable: Self.helper, arguments: arguments, descriptors: [.null, .inherit(ends[1]), .inherit(2)])
            ) { end = $0 }
        }
        // The first number is the count of the earlier lives.
        var confirmed: UInt64 = 0
        for _ in 0..<(writes > 0 ? writes + 1 : 0) {
            confirmed = nextNumber(from: ends[0]) ?? confirmed
        }
        _ = loop.run(within: pause) { end != nil }
        if end == nil { try child.kill(SIGKILL) }
        try #require(loop.run(within: timeout) { end != nil })
        try #require(end == .signalled(SIGKILL), "\(String(describing: end))")
        while let number = nextNumber(from: ends[0]) { confirmed = number }
        return confirmed
    }

    /// The next number that the program printed. Nil if it has ended, or is silent until the timeout.
    private func nextNumber(from pipe: Int32) -> UInt64? {
        var readable = pollfd(fd: pipe, events: Int16(POLLIN), revents: 0)
        var number: UInt64 = 0
        return poll(&readable, 1, Int32(timeout / .milliseconds(1))) == 1 && read(pipe, &number, 8) == 8 ? number : nil
    }

    @Test func `a process whose disk hangs still ends, with its own exit code`() throws {
        let loop = try Loop()
        var end: ChildExit?
        let child = try ChildProcess(
            loop, ChildSpecification(executable: Self.helper, arguments: ["hang", "/"])
        ) { end = $0 }
        defer { withExtendedLifetime(child) {} }
        let hasEnded = loop.run(within: timeout) { end != nil }
        if !hasEnded { try child.kill(SIGKILL) }
        #expect(end == .exited(code: 6))
    }

    @Test(.enabled(if: geteuid() == 0, "a small disk is mounted"))
    func `on a full disk the store uses its reserve, then reports an error and keeps all confirmed data`() throws {
        try withDirectory { directory in
            let loop = try Loop()
            var end: ChildExit?
            let script = "mount -t tmpfs -o size=256k tmpfs \"$1\" && exec \"$2\" fill \"$1\""
            let child = try ChildProcess(
                loop,
                ChildSpecification(
                    executable: "/usr/bin/unshare", arguments: ["-m", "sh", "-c", script, "sh", directory, Self.helper])
            ) { end = $0 }
            defer { withExtendedLifetime(child) {} }
            try #require(loop.run(within: timeout) { end != nil })
            #expect(end == .exited(code: 0))
        }
    }
}
