// Logs that cannot be read are reported. CANN's logs can also be read while the engine runs.

import Base
import Diagnosis
import EventLoop
import Glibc
import Planning
import Supervision
import Testing

@testable import Engines

extension EnginesTests {
    @Suite struct LogProblems {
        /// Collects the reports of a log watch.
        private final class Ear {
            var accounts: [LogAccount] = []
            var problems: [String?] = []
        }

        private func watch(_ bench: Workbench, _ ear: Ear) -> LogWatch {
            LogWatch(
                bench.loop, stateDirectory: bench.state,
                onChange: { _, account in ear.accounts.append(account) },
                onProblem: { _, problem in ear.problems.append(problem) })
        }

        @Test func `an unreadable log is reported once, and once more when it is readable again`() throws {
            let bench = try Workbench()
            let path = EngineLog.current(in: bench.directory.logDirectory)
            // No user, not even root, can read a directory like a file.
            try Files.makeDirectories(path)
            try Files.replace("\(path)/x", with: [], permissions: 0o600)
            let ear = Ear()
            let watch = watch(bench, ear)
            watch.follow(bench.shard, processID: nil)
            #expect(bench.loop.run(within: timeout) { !ear.problems.isEmpty })
            #expect(ear.problems.count == 1)
            #expect(ear.problems.first??.contains("engine.log") == true, "\(ear.problems)")
            try Files.removeTree(path)
            try Files.replace(path, with: Array("all is well\n".utf8), permissions: 0o600)
            #expect(bench.loop.run(within: timeout) { ear.problems.count == 2 })
            #expect(ear.problems.last == .some(nil))
            watch.close()
        }

        /// Otherwise the diagnosis takes the error for a consequence of the end.
        @Test func `an error that reaches the file after the end of its engine is not later than that end`() throws {
            let bench = try Workbench()
            let path = EngineLog.current(in: bench.directory.logDirectory)
            let endedAt = EndTime.now
            try Files.makeDirectories(bench.directory.logDirectory)
            let start = "Load weight begin.\n"
            try Files.replace(path, with: Array(start.utf8), permissions: 0o600)
            let ear = Ear()
            let watch = watch(bench, ear)
            watch.follow(bench.shard, processID: nil)
            try #require(bench.loop.run(within: timeout) { !ear.accounts.isEmpty })
            let error = "Traceback (most recent call last):\nAssertionError: 20 is not divisible by 16\n"
            try Files.replace(path, with: Array((start + error).utf8), permissions: 0o600)
            var isFinished = false
            watch.finish(bench.shard, endedAt: endedAt) { isFinished = true }
            #expect(bench.loop.run(within: timeout) { isFinished })
            let found = try #require(ear.accounts.last?.findings.first)
            #expect(found.time.earliest <= endedAt.microsecondsSinceEpoch)
        }

        @Test func `CANN's logs of a running engine are read only on request`() throws {
            let bench = try Workbench()
            let path = "\(bench.state)/ascend"
            try Files.makeDirectories("\(path)/debug/plog")
            let spec = LaunchSpec(
                node: NodeID("a"), group: bench.shard.group, role: .decode, rank: bench.shard.rank,
                environment: [NamedValue("ASCEND_PROCESS_LOG_PATH", path)], unset: [],
                source: [], argv: ["/bin/sleep", "1000"], host: .none)
            bench.host.launch(bench.shard, spec, .sglang)
            #expect(bench.runToStart())
            let process = try #require(bench.startedProcess)
            let ear = Ear()
            let watch = watch(bench, ear)
            watch.follow(bench.shard, processID: process)
            let line = "[ERROR] HCCL(1,python3):2026-05-06-07:08:09.500.000 [a.cc:1]EI0006 link\n"
            try Files.replace("\(path)/debug/plog/plog-\(process)_2.log", with: Array(line.utf8), permissions: 0o600)
            _ = bench.loop.run(within: .seconds(2)) { !ear.accounts.isEmpty }
            #expect(ear.accounts.isEmpty, "nobody has asked")
            watch.readNow(bench.shard)
            #expect(bench.loop.run(within: timeout) { !ear.accounts.isEmpty })
            #expect(ear.accounts.last?.findings.map(\.kind) == ["EI0006"])
            watch.close()
            bench.host.stop(bench.shard, grace: timeout)
            #expect(bench.runToEnd())
        }
    }
}
