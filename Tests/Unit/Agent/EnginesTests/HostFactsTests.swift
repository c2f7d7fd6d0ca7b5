// What the host knows about a failure.

import Diagnosis
import EventLoop
import Testing

@testable import Engines

@Suite struct HostFactsTests {
    private func title(_ kind: String, _ facts: [LogFinding]) -> String {
        FailureKind.named(kind, saying: "", in: LogContext(host: facts.map(\.line))).title
    }

    @Test func `a kill for lack of memory counts only for a short time`() throws {
        let bench = try Workbench()
        defer { withExtendedLifetime(bench) {} }
        try Files.makeDirectories("\(bench.state)/proc/self", permissions: 0o700)
        func write(_ name: String, _ text: String) throws {
            try Files.replace("\(bench.state)/proc/\(name)", with: Array(text.utf8))
        }
        try write("vmstat", "pgfault 9\noom_kill 4\n")
        try write("self/mounts", "a / ext4 rw 0 0\nb:/x /models nfs4 ro 0 0\nc /model xfs rw 0 0\n")
        var host = HostFacts(modelPath: "/models/glm", directories: [], isRunning: true, root: bench.state)
        host.countKills(at: 0)
        let before = host.findings(at: 0, hasRebooted: false)
        #expect(title("process-killed", before) == "the process was killed")
        #expect(before.last?.line == "The weights are on the network file system /models (nfs4).")
        try write("vmstat", "oom_kill 5\n")
        host.countKills(at: 1)
        #expect(title("process-killed", host.findings(at: 2, hasRebooted: false)).contains("memory"))
        let kills = [before, host.findings(at: 2, hasRebooted: false)].map { findings in
            findings.first { $0.kind == FailureKind.Fact.kills.rawValue }?.count
        }
        #expect(kills == [0, 1])
        #expect(host.findings(at: 600_000_000, hasRebooted: false) == before)
    }

    @Test(arguments: [true, false])
    func `the real kernel is asked only about an engine that the agent saw running`(isRunning: Bool) {
        let host = HostFacts(modelPath: nil, directories: [], isRunning: isRunning)
        let facts = host.findings(at: 0, hasRebooted: true)
        #expect(facts.contains { $0.kind == "host-kills" } == isRunning)
        #expect(title("ended", facts) == "the host has restarted")
    }
}
