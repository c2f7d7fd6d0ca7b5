// The directory of a shard is removed, completely or in part, while its engine runs. The agent must keep control of the
// engine.

import Base
import EventLoop
import Glibc
import Host
import Supervision
import Testing

@testable import Engines

extension EnginesTests {
    @Suite struct Removal {
        /// Paths below the state directory. The last one is the whole directory.
        static let parts = [
            "SHARD/launch.json", "SHARD/shim.pid", "SHARD/status.json", "SHARD/shim.sock",
            "SHARD", "shards", "",
        ]

        /// Retries, because the shim may write a file while its directory is being removed.
        private func remove(_ path: String) {
            while (try? Files.removeTree(path)) == nil {}
        }

        @Test(arguments: parts)
        func `an agent that starts after a removal adopts the engine and can stop it`(part: String) throws {
            let bench = try Workbench()
            bench.launch(script: "exec sleep 1000")
            #expect(bench.runToStart())
            let processID = try #require(bench.startedProcess)
            bench.host.close()
            let path = part.replacing("SHARD", with: "shards/\(bench.shard)")
            remove("\(bench.state)/\(path)")
            try bench.replaceHost()
            #expect(try bench.host.adoptAll().map(\.shard) == [bench.shard])
            #expect(bench.runToStart())
            #expect(bench.events == [.adopted(processID: processID)])
            bench.host.stop(bench.shard, grace: timeout)
            #expect(bench.runToEnd())
            #expect(bench.end == .stopped(.signal(SIGTERM)))
        }

        @Test func `a running agent learns how an engine ended, even without the shard directory`() throws {
            let bench = try Workbench()
            bench.launch(script: "exec sleep 1000")
            #expect(bench.runToStart())
            remove(bench.state)
            let engine = try #require(bench.startedProcess.flatMap(ProcessIdentity.init(of:)))
            engine.send(signal: SIGKILL)
            #expect(bench.runToEnd())
            #expect(bench.end == .exited(.signal(SIGKILL), logTail: []))
        }

        @Test func `a running agent learns that a shim ended, even without the shard directory`() throws {
            let bench = try Workbench()
            bench.launch(script: "exec sleep 1000")
            #expect(bench.runToStart())
            let shim = try #require(bench.shim)
            shim.send(signal: SIGSTOP)
            remove(bench.state)
            shim.send(signal: SIGKILL)
            #expect(bench.runToEnd())
            #expect(bench.end == .exited(.unknown, logTail: []))
            #expect(bench.leftovers.isEmpty)
        }

        @Test func `an engine continues to write its log after the log was removed`() throws {
            let bench = try Workbench()
            bench.launch(script: "i=0; while :; do i=$((i+1)); echo line $i; sleep 0.05; done")
            let log = LogReader(bench.directory)
            #expect(bench.run { (try? log.tail(lines: 1).isEmpty) == false })
            remove(bench.directory.logDirectory)
            #expect(bench.run { (try? log.tail(lines: 1).isEmpty) == false })
            bench.host.stop(bench.shard, grace: timeout)
            #expect(bench.runToEnd())
        }

        @Test func `a shim ends its engine if the agent has given up its launch`() throws {
            let bench = try Workbench()
            bench.launch(script: "exec sleep 1000")
            #expect(bench.runToStart())
            let engine = try #require(bench.startedProcess.flatMap(ProcessIdentity.init(of:)))
            bench.host.close()
            // An agent writes this if it finds no claim for too long. The test does it in one step, because the shim
            // restores a claim that is missing.
            try Record(ShimClaim.abandoned).write(to: bench.directory.claimFile)
            #expect(bench.run { !engine.isAlive })
        }
    }
}
