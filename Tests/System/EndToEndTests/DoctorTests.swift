// The doctor examines a cluster that serves. Each node has a different fault.

import Base
import EventLoop
import Glibc
import Host
import PretendNode
import Testing

extension EndToEnd {
    @Suite struct DoctorTests {
        /// The fault of each node, the number of the check that finds it, the affected dies, and the expected evidence.
        static let faults: [(state: [String: String], check: Int64, dies: [Int64], says: String)] =
            [
                (["alarm": "5"], 8, [5], "health is Alarm: 81078603"),
                (["processes": "4711:4:58953:python3"], 1, [4], "held by process 4711 (python3)"),
                (["vnic_down": "3"], 5, [3], "virtual NIC is DOWN"),
                (["cann": "9.0.0"], 7, [], "CANN: 9.0.0, while most have 8.5.1"),
                (["tls_on": "7 8"], 6, [7, 8], "TLS switch is on, while most dies have it off"),
            ]

        private func pretendNodes() throws -> [PretendNode] {
            try Self.faults.enumerated().map { index, fault in
                let place = ["server": "\(index + 1)", "hostname": "a3-\(index + 1)"]
                return try PretendNode(fault.state.merging(place) { $1 })
            }
        }

        @Test func `the doctor finds five different faults on five nodes from any node`() throws {
            let hosts = try pretendNodes()
            var settings = ClusterSettings()
            settings.spares = 1
            settings.hostRoots = hosts.map(\.directory)
            try TestCluster.run(settings) { cluster in
                let before = try cluster.waitUntilReady()
                let (code, document) = try doctorReport(cluster, cluster.nodes[4])
                #expect(code == 3)
                let findings = document["findings"]?.arrayValue ?? []
                for (index, fault) in Self.faults.enumerated() {
                    let found = findings.filter { $0["check"]?.integerValue == fault.check }
                    #expect(
                        found.contains { finding in
                            finding["severity"]?.stringValue
                                == (fault.check == 5 ? "risk" : "error")
                                && finding["node"]?.stringValue == "node-\(index + 1)"
                                && finding["dies"] == .array(fault.dies.map { .integer($0) })
                                && (finding["evidence"]?.stringValue ?? "").contains(fault.says)
                                && finding["remedy"]?.stringValue?.isEmpty == false
                        }, "\(fault): \(found)")
                }
                // All agents answer and reach each other. The ports in use belong to the running shards.
                for check in [0, 3, 4] {
                    let state = document["checks"]?[check]?["state"]?.stringValue
                    #expect(state == "ok", "check \(check): \(findings)")
                }
                let after = try cluster.waitUntilReady()
                #expect(after.launches == before.launches, "the doctor has disturbed the shards")
            }
            #expect(hosts.flatMap(\.violations).isEmpty)
        }

        @Test func `no command reports a problem while our engines hold the dies of untuned hosts`() throws {
            let hosts = try (1...4).map {
                try PretendNode(["server": "\($0)", "hostname": "a3-\($0)", "swappiness": "60"])
            }
            var settings = ClusterSettings()
            settings.hostTuning = "check"
            settings.hostRoots = hosts.map(\.directory)
            settings.parentDirectory = "/dev/shm"
            try TestCluster.run(settings) { cluster in
                let ranks = try cluster.waitUntilReady().groups.flatMap(\.ranks)
                for (node, host) in zip(cluster.nodes, hosts) {
                    let pid = try #require(ranks.first { $0.node == node.name }?.pid)
                    try host.set(["processes": "\(pid):0:58953:python3"])
                }
                // An agent keeps its inventory for 10 s.
                cluster.pause(.seconds(11))
                let (code, document) = try doctorReport(cluster, cluster.nodes[0])
                #expect(code == 0, "\(document.compact)")
                #expect(document["checks"]?[1]?["state"] == "ok")
                #expect(try cluster.ask(cluster.nodes[0], ["why"]).output == "No problem is known.\n")
                let notes = try cluster.status(cluster.nodes[0]).json.elements("notes")
                #expect(notes.map { $0.text("severity") }.uniqued == ["info"], "\(notes)")
            }
        }

        @Test func `the doctor reports a node whose agent is dead`() throws {
            try TestCluster.run(ClusterSettings(topology: .mixed, spares: 1)) { cluster in
                _ = try cluster.waitUntilReady()
                try cluster.end(cluster.nodes[1], signal: 9)
                try cluster.wait(for: "its death") { $0.members["node-2"] == "dead" }
                let (code, document) = try doctorReport(cluster, cluster.nodes[0])
                #expect(code == 3)
                let found = (document["findings"]?.arrayValue ?? []).filter {
                    $0["check"]?.integerValue == 0
                }
                #expect(found.map { $0["node"]?.stringValue } == ["node-2"], "\(found)")
            }
        }

        @Test func `the doctor reports a shard without a record, with the command that ends it`() throws {
            try TestCluster.run { cluster in
                _ = try cluster.waitUntilReady()
                let node = cluster.nodes[3]
                try cluster.end(node, signal: SIGKILL)
                // A running shim would write the record again.
                let shims = cluster.shards(on: node).filter { $0.arguments.contains("shim") }
                for shim in shims { shim.identity.send(signal: SIGSTOP) }
                try Files.removeTree("\(node.directory)/shards")
                try cluster.start(node)
                try cluster.wait(for: "its agent to be heard again") {
                    $0.json.compact.contains("is held by process")
                }
                var found: JSONValue?
                try cluster.wait(for: "the doctor to find what is left") {
                    let (_, document) = try doctorReport(cluster, cluster.nodes[0])
                    found = document["findings"]?.arrayValue?.first {
                        ($0["evidence"]?.stringValue ?? "").contains("decode-0.g1.r1 still runs")
                    }
                    return found != nil
                }
                #expect(found?["check"] == 1 && found?["severity"] == "error")
                #expect(found?["node"] == "node-4", "\(found?.compact ?? "")")
                let remedy = try #require(found?["remedy"]?.stringValue)
                let command = try #require(remedy.split(separator: ": ").last)
                try cluster.wait(for: "the advice in the status") {
                    $0.json.compact.contains(command)
                }
                #expect(system(String(command)) == 0, "\(remedy)")
                for shim in shims { shim.identity.send(signal: SIGCONT) }
                try cluster.wait(for: "the advice to disappear") {
                    !$0.json.compact.contains(command)
                }
                try cluster.wait(for: "the next generation to serve") {
                    $0.isReady && ($0.group("decode-0")?.generation ?? 0) > 1
                }
            }
        }

        @Test
        func `the doctor reports an error if another process holds a shard's port, and names it`() throws {
            var nonMember: StreamListener?
            try TestCluster.run(
                prepare: { cluster in
                    let port = Endpoint(host: cluster.nodes[2].address, port: 8001)
                    nonMember = try StreamListener(cluster.loop, on: port) { $0.close() }
                    try cluster.startAll()
                },
                { cluster in
                    defer { nonMember?.close() }
                    let holder = "is held by process \(getpid()) "
                    try cluster.wait(for: "a shard to wait for its port") {
                        $0.json.compact.contains(holder)
                    }
                    let (code, document) = try doctorReport(cluster, cluster.nodes[0])
                    let found = (document["findings"]?.arrayValue ?? []).filter {
                        $0["check"]?.integerValue == 4 && $0["severity"] == "error"
                    }
                    #expect(code == 3 && found.map { $0["node"] } == ["node-3"], "\(found)")
                    #expect(found.first?["evidence"]?.stringValue?.contains(holder) == true)
                    let weights = document["checks"]?[12]?["state"]
                    #expect(weights == "info", "a rehearsal needs none")
                    nonMember?.close()
                    nonMember = nil
                    _ = try cluster.waitUntilReady()
                })
        }

        /// A group across both hosts that counts as a real engine, so the launch gate examines the hosts.
        private func gated(_ hosts: [PretendNode]) -> ClusterSettings {
            var settings = ClusterSettings()
            settings.topology = .mixed
            settings.engine = "sglang"
            settings.weights = "/data/glm-5.1"
            settings.hostRoots = hosts.map(\.directory)
            return settings
        }

        @Test func `a group starts if npu-smi cannot list the dies, and the doctor names the suspects`() throws {
            let hosts = try (1...2).map { try PretendNode(["server": "\($0)"]) }
            try hosts[1].set(["npu_smi": "8005", "processes": "4711:4:58953:python3"])
            try TestCluster.run(gated(hosts), prepare: { try start($0, on: hosts) }) { cluster in
                try cluster.wait(for: "the first launch") { ($0.group("mixed-0")?.generation ?? 0) > 0 }
                let shown = try cluster.ask(cluster.nodes[0], ["doctor"]).output
                #expect(shown.contains("davinci_manager held by process 4711 (python3)"), "\(shown)")
                #expect(shown.contains("ret is -8005"), "\(shown)")
            }
        }

        @Test
        func `a group waits while CANN differs between its nodes, but not for accepted findings`() throws {
            let hosts = try [
                PretendNode(["server": "1", "cann": "8.5.1"]),
                PretendNode(["server": "2", "cann": "9.0.0", "alarm": "5"]),
            ]
            var settings = gated(hosts)
            settings.launchGate = "{accept: [{check: 8, node: node-2, die: 5}]}"
            try TestCluster.run(settings, prepare: { try start($0, on: hosts) }) { cluster in
                try cluster.wait(for: "the gate to close") {
                    $0.group("mixed-0")?.why.contains("CANN: ") ?? false
                }
                let status = try cluster.status(cluster.nodes[0])
                let gate = status.json.elements("groups").flatMap { $0.elements("gate") }
                let blocking = gate.filter { $0.text("effect") == "blocks" }
                // CANN differs, and so does HCCL, which is part of it.
                #expect(
                    !blocking.isEmpty
                        && blocking.allSatisfy {
                            $0.number("check") == 7 && !$0.text("remedy").isEmpty
                        }, "\(blocking)")
                #expect(
                    gate.contains {
                        $0.text("effect") == "accepted" && $0.number("check") == 8 && $0["dies"] == [5]
                    }, "\(gate)")
                #expect(
                    status.notes.contains {
                        $0.hasPrefix("accepted by launch_gate: die 5 health is Alarm")
                    }, "\(status.notes)")
                let shown = try cluster.ask(cluster.nodes[1], ["status"]).output
                #expect(shown.contains("check 7: node-1, node-2: CANN: "), "\(shown)")
                try hosts[1].set(["cann": "8.5.1"])
                try cluster.wait(for: "the first launch") {
                    ($0.group("mixed-0")?.generation ?? 0) > 0
                }
            }
            #expect(hosts.flatMap(\.violations).isEmpty)
        }

        /// Starts each agent with the Python of its node, which has SGLang.
        private func start(_ cluster: TestCluster, on hosts: [PretendNode]) throws {
            for (node, host) in zip(cluster.nodes, hosts) {
                try cluster.start(node, environment: host.environment)
            }
        }

        private func doctorReport(
            _ cluster: TestCluster, _ node: TestNode
        ) throws -> (code: Int32, document: JSONValue) {
            let command = try cluster.begin(["doctor", "--json", "--socket", node.socket])
            let code = try command.exitCode()
            return (code, try JSONValue(parsing: command.output))
        }
    }
}
