// Before a launch, the installed SGLang parses the command, and the host settings are adjusted.

import Base
import EventLoop
import PretendNode
import Testing

extension EndToEnd {
    @Suite struct PreflightTests {
        @Test func `a group starts only after the installed SGLang accepts its command`() throws {
            let hosts = try (1...2).map {
                try PretendNode(["server": "\($0)", "swappiness": "60", "reserved_ports": ""])
            }
            let directory = try TestCluster.makeDirectory()
            defer { try? Files.removeTree(directory) }
            let python = try StandInPython(in: "\(directory)/python")
            try python.setRefusal("error: unrecognized arguments: --moe-dense-tp")
            try python.setMisfit("a feature is off")
            var settings = ClusterSettings()
            settings.topology = .mixed
            settings.engine = "sglang"
            settings.profileFile = python.profile(extending: Topology.mixed.rawValue)
            settings.weights = "/data/glm-5.1"
            settings.preflight = "check"
            settings.hostTuning = "apply"
            settings.hostRoots = hosts.map(\.directory)
            try TestCluster.run(settings) { cluster in
                try cluster.wait(for: "the gate to close") {
                    $0.group("mixed-0")?.why.contains("SGLang rejects the command of mixed-0/") ?? false
                }
                #expect(cluster.nodes.flatMap { cluster.shards(on: $0) }.isEmpty)
                let words = python.preflightWords
                #expect(words.contains("--tp-size") && !words.contains("sglang.launch_server"))
                #expect(words.contains { $0.hasPrefix("HCCL_BUFFSIZE=") && $0.count > 14 })
                for host in hosts {
                    #expect(try text(host, "vm/swappiness") == "60", "nothing is tuned before")
                }
                try python.setRefusal(nil)
                _ = try cluster.waitUntilReady()
                let command = try cluster.begin([
                    "doctor", "--preflight", "--json", "--socket", cluster.nodes[1].socket,
                ])
                _ = try command.exitCode()
                #expect(!command.output.contains("SGLang rejects"), "\(command.output)")
                #expect(command.output.contains("may not fit the installed SGLang: a feature is off"))
                for host in hosts {
                    #expect(try text(host, "vm/swappiness") == "0")
                    #expect(try text(host, "net/ipv4/ip_local_reserved_ports").contains("60000-60031"))
                }
            }
        }

        @Test(arguments: [
            ("0.0.0.dev7+gabc1234", ["--moe-dense-tp-size"], "check"),
            ("", ["--moe-dense-tp-size"], "off"), ("0.0.0.dev7", [], "off"),
        ])
        func `an SGLang without a known version gets the arguments that its parser accepts`(
            version: String, flags: [String], preflight: String
        ) throws {
            let hosts = try (1...2).map {
                try PretendNode(["server": "\($0)", "sglang": "0.0.0.dev7"])
            }
            let directory = try TestCluster.makeDirectory()
            defer { try? Files.removeTree(directory) }
            let python = try StandInPython(in: "\(directory)/python")
            let kept = flags.isEmpty ? [] : ["--dp-size", "--enable-dp-attention"]
            try python.installSGLang(version, flags: flags + kept)
            var settings = ClusterSettings()
            settings.topology = .mixed
            settings.engine = "sglang"
            settings.profileFile =
                python.profile(extending: Topology.mixed.rawValue)
                + "arguments: {--moe-dense-tp: 1}\n"
            settings.weights = "/data/glm-5.1"
            settings.preflight = preflight
            settings.hostRoots = hosts.map(\.directory)
            try TestCluster.run(settings) { cluster in
                _ = try cluster.waitUntilReady()
                let flag = flags.first ?? "--moe-dense-tp"
                #expect(python.engineWords.contains(flag), "\(python.engineWords)")
                #expect(python.preflightWords.contains(flag) == (preflight == "check"))
            }
        }

        private func text(_ host: PretendNode, _ parameter: String) throws -> String {
            let bytes = try Files.read("\(host.directory)/proc/sys/\(parameter)")
            return String(decoding: bytes, as: UTF8.self).split(separator: "\n").first.map(String.init) ?? ""
        }
    }
}
