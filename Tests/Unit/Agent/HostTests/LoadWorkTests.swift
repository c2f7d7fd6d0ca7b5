// What counts as the work of a load: with made-up counters, and with real processes.

import Base
import EventLoop
import Glibc
import Testing

@testable import Host

@Suite struct LoadWorkTests {
    /// What each of 40 processes does in one second. All of them use a whole processor.
    struct Rate {
        var name = "sglang::schedul"
        var read: UInt64 = 0
        var minor: UInt64 = 0
        var major: UInt64 = 0
    }

    /// In how many of 120 observations, five seconds apart, the processes have made progress.
    private func moves(at rate: Rate) -> Int {
        var load = LoadWork()
        return (1...120).count { (step: UInt64) in
            let time = step * 5
            let work = ProcessWork(
                name: rate.name, ticks: time * 100, readBytes: rate.read * time,
                minorFaults: rate.minor * time, majorFaults: rate.major * time)
            let processes = (1...40).map {
                (ProcessIdentity(processID: $0, startTicks: 1, boot: ProcessIdentity.currentBoot), work)
            }
            return load.saw(Dictionary(uniqueKeysWithValues: processes), after: .seconds(5))
        }
    }

    @Test(arguments: [
        Rate(read: 500_000), Rate(minor: 120), Rate(major: 4), Rate(name: "bishengir-compi"),
    ])
    func `slow reads, page faults and a compiler are progress`(rate: Rate) {
        #expect(moves(at: rate) >= 20)
    }

    @Test(arguments: [Rate(), Rate(read: 20000, minor: 20), Rate(name: "python3", read: 2_000_000)])
    func `processes that spin, and answer probes and scrapes, make no progress`(rate: Rate) {
        #expect(moves(at: rate) == 0)
    }

    /// The program is a grandchild, as a scheduler is. It stops itself before and after the statement.
    @Test(arguments: [
        ("[os.preadv(file, [buffer], 0) for _ in range(8192)]", true),
        ("[sum(mmap.mmap(file, 0)[::4096]) for _ in range(64)]", true),
        ("[os.read(file, 100) for _ in range(100) if sum(range(50000))]", false),
    ])
    func `a real process that reads or maps a file works, and one that spins does not`(
        statement: String, works: Bool
    ) throws {
        let script = """
            import mmap, os, signal, tempfile
            weights = tempfile.TemporaryFile()
            file, buffer = weights.fileno(), bytearray(1 << 16)
            os.ftruncate(file, 1 << 25)
            os.kill(os.getpid(), signal.SIGSTOP)
            \(statement)
            os.kill(os.getpid(), signal.SIGSTOP)
            """
        let loop = try Loop()
        let shell = try ChildProcess(
            loop, ChildSpecification(executable: "/bin/sh", arguments: ["-c", "python3 -c \"$0\"; exit", script])
        ) { _ in }
        func stopped() -> ProcessEntry? {
            ProcessTable().descendants(of: shell.pid).first { $0.state == "T" }
        }
        try #require(loop.run(within: .seconds(60)) { stopped() != nil })
        let python = try #require(stopped()).identity
        var load = LoadWork()
        _ = load.saw(ProcessWork.ofTree(shell.pid), after: .seconds(5))
        python.send(signal: SIGCONT)
        #expect(loop.run(within: .seconds(60)) { stopped() != nil })
        let hasMoved = load.saw(ProcessWork.ofTree(shell.pid), after: .seconds(5))
        #expect(hasMoved == works)
        python.send(signal: SIGKILL)
        #expect(loop.run(within: .seconds(60)) { shell.exit != nil })
    }
}
