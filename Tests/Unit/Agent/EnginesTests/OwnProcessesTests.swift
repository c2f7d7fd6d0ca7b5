// Which processes with this agent's mark belong to a known shard.

import Base
import Doctor
import EventLoop
import Glibc
import Host
import Testing

@testable import Engines

extension EnginesTests {
    @Suite struct Own {
        private func start(_ bench: Workbench) -> Bool {
            bench.launch(script: "(note; exec sleep 1000) & wait")
            return bench.runToStart() && bench.run { bench.pids.count == 2 }
        }

        @Test func `processes of a known shard are not reported as abandoned`() throws {
            let bench = try Workbench()
            #expect(start(bench))
            let found = OwnProcesses.find(stateDirectory: bench.state)
            #expect(Set(bench.pids).isSubset(of: found.processes) && found.abandoned.isEmpty)
            bench.host.stop(bench.shard, grace: timeout)
            #expect(bench.runToEnd())
            #expect(OwnProcesses.find(stateDirectory: bench.state) == OwnProcesses())
        }

        @Test func `a single process that has lost its environment counts`() throws {
            let bench = try Workbench()
            bench.launch(script: "exec env -i sleep 1000")
            #expect(bench.runToStart())
            let process = { bench.pids.first.flatMap { ProcessEntry(processID: $0) } }
            #expect(bench.run { process()?.name == "sleep" })
            #expect(OwnProcesses.find(stateDirectory: bench.state).processes == bench.pids)
            bench.host.stop(bench.shard, grace: timeout)
            #expect(bench.runToEnd())
        }

        @Test func `a process whose main thread has ended still counts while another thread runs`() throws {
            let bench = try Workbench()
            let program =
                "import ctypes, threading, time; threading.Thread(target=time.sleep, args=(1000,)).start(); "
                + "ctypes.CDLL(None).pthread_exit(None)"
            bench.launch(script: "(note; exec python3 -c '\(program)') & wait")
            #expect(bench.runToStart() && bench.run { bench.pids.count == 2 })
            let half = { bench.pids.filter { ProcessEntry(processID: $0)?.state == "Z" } }
            #expect(bench.run { !half().isEmpty })
            let found = OwnProcesses.find(stateDirectory: bench.state)
            #expect(Set(half()).isSubset(of: found.processes), "\(half()) of \(found.processes)")
            bench.host.stop(bench.shard, grace: timeout)
            #expect(bench.runToEnd())
        }

        @Test func `a shard without a record is abandoned, and the suggested command ends it`() throws {
            let bench = try Workbench()
            #expect(start(bench))
            bench.host.close()
            // A running shim would write its record again. A stopped one still finishes the write that it has begun.
            let shim = try #require(bench.shim)
            shim.send(signal: SIGSTOP)
            #expect(bench.run { (try? Files.removeTree("\(bench.state)/shards")) != nil })
            let found = OwnProcesses.find(stateDirectory: bench.state)
            shim.send(signal: SIGCONT)
            #expect(found.processes.isEmpty)
            let left = try #require(found.abandoned.first)
            #expect(found.abandoned.count == 1 && left.shard == "\(bench.shard)")
            #expect(Set(bench.pids).isSubset(of: left.processes))
            #expect(left.command.hasPrefix("kill "), "its shim runs: \(left.command)")
            #expect(system(left.command) == 0)
            #expect(bench.run { bench.livingPids.isEmpty && bench.leftovers.isEmpty })
        }

        @Test func `an abandoned shard without a shim is ended by its session`() throws {
            let bench = try Workbench()
            #expect(start(bench))
            bench.host.close()
            let shim = try #require(bench.shim)
            shim.send(signal: SIGKILL)
            #expect(bench.run { (try? Files.removeTree("\(bench.state)/shards")) != nil })
            #expect(bench.run { bench.livingPids.count == 1 }, "what the engine had started stays")
            let left = try #require(OwnProcesses.find(stateDirectory: bench.state).abandoned.first)
            #expect(left.command == "pkill -KILL -s \(shim.processID)")
            #expect(system(left.command) == 0)
            #expect(bench.run { bench.livingPids.isEmpty })
        }
    }
}
