// The files of agents and shims are removed, replaced or made read-only while the cluster runs.

import Base
import EventLoop
import Glibc
import Testing

extension EndToEnd {
    @Suite struct StateRemovalTests {
        @Test func `groups restart and orders work after every node has lost its files`() throws {
            try TestCluster.run(ClusterSettings(spares: 1)) { cluster in
                let before = try cluster.waitUntilReady()
                let (first, last) = (cluster.nodes[0], cluster.nodes[3])
                for node in cluster.nodes { try cluster.removeState(of: node) }
                try cluster.kill(before.group("decode-0")?.pids.last ?? nil)
                let after = try cluster.wait(for: "the next generation") {
                    $0.isReady && $0.group("decode-0")?.generation == 2
                }
                #expect(after.group("prefill-0") == before.group("prefill-0"))
                #expect(after.notes.contains { $0.contains("was removed or replaced") })

                // An empty directory replaces each of them. The cluster's state and the running engines must survive,
                // even if the agent then restarts.
                for part in ["consensus", "shards"] {
                    let path = "\(last.directory)/\(part)"
                    #expect(rename(path, "\(path).old") == 0)
                    try Files.makeDirectories(path)
                }
                // The agent writes this file last.
                try cluster.wait(for: "its identity") {
                    Files.exists("\(last.directory)/consensus/identity")
                }
                try cluster.end(last, signal: SIGKILL)
                try cluster.start(last)
                let adopted = try cluster.wait(for: "its agent", on: last) {
                    $0.isReady && $0.members[last.name] == "alive"
                }
                #expect(adopted.launches == after.launches)
                #expect(!cluster.agentLog(last).contains("probation"))

                try Files.remove(first.socket)
                try cluster.wait(for: "the socket") {
                    Files.exists(first.socket)
                }
                let log = try cluster.ask(first, ["logs", "prefill-0/0"])
                #expect(log.code == 0 || log.output.contains("its log was removed"), "\(log.output)")
                let drain = try cluster.ask(first, ["drain", last.name, "--yes"])
                #expect(drain.code == 0, "\(drain.output)")
                let stop = try cluster.ask(first, ["stop", "--yes"])
                #expect(stop.code == 0, "\(stop.output)")
                #expect(cluster.nodes.allSatisfy { cluster.shards(on: $0).isEmpty })
            }
        }

        private static var canMount: Bool {
            geteuid() == 0 && system("mount --bind /mnt /mnt 2>/dev/null && umount /mnt") == 0
        }

        @Test(.enabled(if: canMount, "a directory is mounted read-only"))
        func `status, doctor and check report a state directory that becomes read-only`() throws {
            try TestCluster.run { cluster in
                let before = try cluster.waitUntilReady()
                let (witness, node) = (cluster.nodes[0], cluster.nodes[3])
                let path = "\(node.directory)/consensus"
                defer { _ = system("umount -l \(path) 2>/dev/null") }
                let close = "mount --bind \(path) \(path) && mount -o remount,ro,bind \(path)"
                #expect(system(close) == 0)
                let isTold = { (status: Status) in
                    status.notes.contains {
                        $0.contains("cannot write its state directory") && $0.contains(path)
                    }
                }
                try cluster.wait(for: "the note", on: witness, until: isTold)
                let doctor = try cluster.ask(witness, ["doctor"])
                #expect(doctor.code == 3)
                #expect(doctor.output.contains("error [0] \(node.name)"), "\(doctor.output)")
                #expect(doctor.output.contains("mount it writable"), "\(doctor.output)")

                // An agent that starts now cannot open a socket to report it.
                try cluster.end(node, signal: SIGTERM)
                try cluster.start(node)
                let agent = try #require(cluster.agents[node])
                #expect(cluster.loop.run(within: timeout) { agent.exit != nil })
                #expect(agent.exit == .exited(code: 6))
                let status = try cluster.ask(node, ["status"])
                #expect(status.code == 4 && status.output.contains("glm-agent check"))
                let check = try cluster.begin(["check", "--config", node.configuration])
                #expect(try check.exitCode() == 2)
                #expect(check.errorOutput.contains("read-only"), "\(check.errorOutput)")

                #expect(system("umount \(path)") == 0)
                try cluster.start(node)
                let after = try cluster.wait(for: "its agent", on: node) {
                    $0.isReady && $0.members[node.name] == "alive" && !isTold($0)
                }
                #expect(after.launches == before.launches)
            }
        }
    }
}
