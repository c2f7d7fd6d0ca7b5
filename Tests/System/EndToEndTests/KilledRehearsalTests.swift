// A killed rehearsal cannot end its processes itself. They must still all end.

import Base
import EventLoop
import Glibc
import Host
import Testing

extension EndToEnd {
    @Suite struct KilledRehearsalTests {
        @Test func `all processes of a killed rehearsal end, even on a node without an agent`() throws {
            let loop = try Loop()
            defer { loop.close() }
            let directory = try TestCluster.makeDirectory()
            defer { try? Files.removeTree(directory) }
            let site = "\(directory)/site"
            let before = try listeners()
            let rehearsal = try Command(loop, ["rehearse", "--dir", site], outputTo: "\(directory)/rehearse")
            defer { rehearsal.kill() }
            try rehearsal.waitUntilRehearsed()
            let own = try listeners().subtracting(before)
            #expect(!own.isEmpty)

            // The rehearsal would restart this agent after two seconds. Without both, the shims must end by themselves.
            let agent = try #require(TestCluster.processes(of: "\(site)/node-2").first { $0.arguments.contains("run") })
            agent.identity.send(signal: SIGKILL)
            try rehearsal.process.kill(SIGKILL)

            let left = { TestCluster.processes(of: directory).map(\.commandLine) }
            #expect(loop.run(within: timeout) { left().isEmpty }, "\(left())")
            // Other tests on this machine may listen for a moment.
            #expect(
                loop.run(within: timeout) {
                    (try? listeners().isDisjoint(with: own)) == true
                })
            for process in TestCluster.processes(of: directory) {
                process.identity.send(signal: SIGKILL)
            }
        }

        /// All listening TCP sockets in 127.0.0.0/16. The clusters of other tests have other addresses.
        private func listeners() throws -> Set<String> {
            let text = String(decoding: try Files.read("/proc/net/tcp"), as: UTF8.self)
            let rows = text.split(separator: "\n").dropFirst().map { $0.split(separator: " ") }
            // The kernel prints the address as a little-endian number. 0A means LISTEN.
            let listening = rows.filter { $0[3] == "0A" && $0[1].contains("007F:") }
            return Set(listening.map { String($0[1]) })
        }
    }
}
